// The syntax tree of Babel, as far as the build reads it.

export interface SyntaxNode {
  type: string;
  start: number;
  end: number;
  loc: { start: { line: number; column: number } };
  leadingComments?: { type: string; value: string }[];
  async?: boolean;
  await?: boolean;
  computed?: boolean;
  declare?: boolean;
  shorthand?: boolean;
  kind?: string;
  name?: string;
  operator?: string;
  argument?: SyntaxNode;
  arguments?: SyntaxNode[];
  body?: SyntaxNode | SyntaxNode[];
  callee?: SyntaxNode;
  cases?: { consequent: SyntaxNode[] }[];
  declaration?: SyntaxNode | null;
  declarations?: SyntaxNode[];
  elements?: (SyntaxNode | null)[];
  expression?: SyntaxNode;
  id?: SyntaxNode | null;
  init?: SyntaxNode | null;
  key?: SyntaxNode;
  left?: SyntaxNode;
  object?: SyntaxNode;
  param?: SyntaxNode | null;
  parameter?: SyntaxNode;
  params?: SyntaxNode[];
  properties?: SyntaxNode[];
  property?: SyntaxNode;
  right?: SyntaxNode;
  value?: SyntaxNode;
}

/** A text that the build adds to a file, with its offset. */
export type Insertion = [offset: number, text: string];

/** Returns all nodes below a value, each with the nodes around it, the innermost first. */
export function* nodesIn(
  value: unknown,
  around: readonly SyntaxNode[] = [],
): Generator<[SyntaxNode, readonly SyntaxNode[]]> {
  if (typeof value !== "object" || value === null) return;
  let inner = around;
  if ("type" in value) {
    yield [value as SyntaxNode, around];
    inner = [value as SyntaxNode, ...around];
  }
  for (const [name, part] of Object.entries(value)) {
    if (name !== "loc" && !name.endsWith("Comments")) yield* nodesIn(part, inner);
  }
}

/** Returns whether the code in a node can run later than the code around it. */
export function isFunction({ type }: SyntaxNode): boolean {
  return /Function|Method|^Class\w*Property$/.test(type);
}

/** Returns the variables and members that a pattern, such as `{ a, b: [c.d] }`, writes. */
export function targetsIn(pattern: SyntaxNode | null | undefined): SyntaxNode[] {
  if (!pattern) return [];
  if (pattern.type === "Identifier" || pattern.type === "MemberExpression") return [pattern];
  const { properties = [], elements = [], value, left, argument, parameter, expression } = pattern;
  const parts = [...properties, ...elements, value, left, argument, parameter, expression];
  return parts.flatMap(targetsIn);
}

/** Returns the variables that a pattern declares or assigns. */
export function namesIn(pattern: SyntaxNode | null | undefined): string[] {
  return targetsIn(pattern).flatMap(({ name }) => name ?? []);
}

/** Returns the variables, or the class or function, that a statement declares. */
export function declaredBy(statement: SyntaxNode | null | undefined): string[] {
  const inner = statement?.declaration ?? statement;
  if (!inner || inner.declare || !/^(Variable|Class|Function)Declaration$/.test(inner.type))
    return [];
  return (inner.declarations ?? [inner]).flatMap(({ id }) => namesIn(id));
}
