// Passes the variables of a file to `src/variables.ts`, which lets no call change them. Only the
// running script knows whether a function runs while it loads, or in a call.

import {
  declaredBy,
  type Insertion,
  isFunction,
  namesIn,
  type SyntaxNode,
  targetsIn,
} from "./syntax.ts";

/** A variable that a function sees, and that is declared outside of that function. */
interface OuterVariable {
  statement: SyntaxNode;
  /** The block or the file with that statement. */
  block: SyntaxNode;
  /** The number of nodes around that block. */
  depth: number;
}

function statementsOf({ type, body }: SyntaxNode): SyntaxNode[] {
  return (type === "Program" || type === "BlockStatement") && Array.isArray(body) ? body : [];
}

/** Returns the variables that a function, a loop, a `catch` or a `switch` declares. */
function otherVariablesOf(node: SyntaxNode): string[] {
  const parameters = [...(isFunction(node) ? (node.params ?? []) : []), node.param];
  const cases = node.cases?.flatMap((it) => it.consequent) ?? [];
  return [...parameters.flatMap(namesIn), ...[node.init, node.left, ...cases].flatMap(declaredBy)];
}

function outerVariable(name: string, around: readonly SyntaxNode[]): OuterVariable | undefined {
  for (const [position, block] of around.entries()) {
    if (otherVariablesOf(block).includes(name)) return undefined;

    const statement = statementsOf(block).find((it) => declaredBy(it).includes(name));
    if (!statement) continue;
    const isOuter = around.slice(0, position).some(isFunction);
    return isOuter ? { statement, block, depth: around.length - position } : undefined;
  }
  return undefined;
}

/** Returns the calls that pass on what a statement declares. */
function keeping(statement: SyntaxNode): Insertion[] {
  const { type } = statement.declaration ?? statement;
  if (type === "FunctionDeclaration") return [];
  const keep = type === "ClassDeclaration" ? "__quorateKeepClass" : "__quorateKeep";
  return declaredBy(statement).map((name) => [
    statement.end,
    `;__quorateIsLoading && ${keep}("${name}", () => ${name});`,
  ]);
}

/** Returns the texts that pass an expression to a function, as its second argument. */
function passing(callee: string, name: string, { start, end }: SyntaxNode): Insertion[] {
  return [
    [start, `${callee}("${name}", (`],
    [end, ")"],
    [end, ")"],
  ];
}

/** Returns whether a node names a constant with an object that the running function has made. */
function isNewObject({ name }: SyntaxNode, around: readonly SyntaxNode[]): boolean {
  if (!name || outerVariable(name, around)) return false;
  for (const block of around) {
    if (otherVariablesOf(block).includes(name)) return false;
    const statement = statementsOf(block).find((it) => declaredBy(it).includes(name));
    if (!statement) continue;
    const value = statement.declarations?.find(({ id }) => id?.name === name)?.init;
    return statement.kind === "const" && /^(New|Array|Object)Expression$/.test(value?.type ?? "");
  }
  return false;
}

/** Returns the calls that check the objects whose members a node writes. */
function memberInsertions(node: SyntaxNode, around: readonly SyntaxNode[]): Insertion[] {
  // No other way leads to the value of a private field.
  if (node.type === "ClassPrivateProperty" && node.value) {
    return passing("__quorateKeepValue", `#${node.key?.id?.name}`, node.value);
  }
  const isWrite = /^(Assignment|Update)Expression$/.test(node.type) || node.operator === "delete";
  if (!isWrite) return [];

  return targetsIn(node.left ?? node.argument).flatMap(({ object, property, computed }) => {
    // A loop that fills a new array then needs no more fuel.
    if (!object || object.type === "Super" || isNewObject(object, around)) return [];
    const checked = passing("__quorateWritten", computed ? "" : (property?.name ?? ""), object);

    const privateName = property?.type === "PrivateName" ? `#${property.id?.name}` : undefined;
    const owner = privateName ?? namesIn(object).find((name) => name === "globalThis");
    const { right } = node;
    return owner && right ? [...checked, ...passing("__quorateKeepValue", owner, right)] : checked;
  });
}

/** Returns the texts to insert into a file with these nodes. */
export function variableInsertions(nodes: [SyntaxNode, readonly SyntaxNode[]][]): Insertion[] {
  const insertions: Insertion[] = [];
  const keptStatements = new Set<SyntaxNode>();
  const markedBlocks = new Map<SyntaxNode, string>();

  for (const [node, around] of nodes) {
    // Other files can see the top level. Elsewhere, only a function lets a variable live on.
    if (around.length === 1) keptStatements.add(node);
    const seen = node.type === "Identifier" && outerVariable(node.name ?? "", around);
    if (seen) keptStatements.add(seen.statement);

    // Of two calls that begin at one offset, the later one in the list is the outer one.
    insertions.unshift(...memberInsertions(node, around));

    if (!/^(Assignment|Update)Expression$/.test(node.type)) continue;
    for (const name of namesIn(node.left ?? node.argument)) {
      const variable = outerVariable(name, around);
      if (!variable) continue;

      // A block in a function notes whether it runs while the script loads.
      let isFromLoading = "true";
      if (variable.block.type !== "Program") {
        isFromLoading = `__quorateIsFromLoading${variable.depth}`;
        markedBlocks.set(variable.block, isFromLoading);
      }
      insertions.push([node.start, `__quorateAssigned("${name}", ${isFromLoading}, `]);
      insertions.push([node.end, ")"]);
    }
  }

  for (const [block, mark] of markedBlocks) {
    insertions.push([block.start + 1, `;const ${mark} = __quorateIsLoading;`]);
  }
  return [...insertions, ...[...keptStatements].flatMap(keeping)];
}
