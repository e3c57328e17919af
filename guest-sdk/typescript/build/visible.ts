// Hashes the source of each function `visible`. The host asks for the approval token if such a hash
// changes, because the new function may show more rows.

import { createHash } from "node:crypto";
import { parse } from "@babel/parser";
import type { VisibleSources } from "../src/declared.ts";
import { declaredBy, isFunction, nodesIn, type SyntaxNode } from "./syntax.ts";

/** A name that follows no dot. The bundle gives each variable of its top level its own name. */
const NAME = /(?<![\w$]|[^.]\.)[A-Za-z_$][\w$]*/g;

function hash(text: string): string {
  return String(createHash("sha256").update(text).digest().readBigUInt64BE());
}

/** Returns the statements of the function around the whole bundle. */
function topLevelOf(script: string): SyntaxNode[] {
  const { body } = parse(script, { attachComment: false }).program;
  const block = (body.at(-1) as unknown as SyntaxNode).expression?.callee?.body as SyntaxNode;
  return block.body as SyntaxNode[];
}

/** Returns the option `visible` in a call of `table`, unless other code could replace it. */
function visibleIn({ callee, arguments: values }: SyntaxNode): SyntaxNode | undefined {
  const options = callee?.property?.name === "table" ? values?.[2]?.properties : undefined;
  if (options?.some((option) => option.computed || !option.key?.name)) return undefined;
  return options?.findLast((option) => option.key?.name === "visible");
}

export function visibleSources(script: string): VisibleSources {
  const textOf = (node?: SyntaxNode): string => (node ? script.slice(node.start, node.end) : "");
  const statements = topLevelOf(script);

  // A statement such as `admins.add("ann")` belongs to the variable with which it begins.
  const definitions = new Map<string, string[]>();
  for (const statement of statements) {
    const text = textOf(statement);
    const isChange = /^(Call|Assignment)Expression$/.test(statement.expression?.type ?? "");
    const names = isChange ? (text.match(/^[\w$]+/) ?? []) : declaredBy(statement);
    for (const name of names) definitions.set(name, [...(definitions.get(name) ?? []), text]);
  }

  const hashWithDefinitions = (code: string): string => {
    const texts = new Set([code]);
    for (const text of texts) {
      const used = (text.match(NAME) ?? []).flatMap((name) => definitions.get(name) ?? []);
      for (const definition of used) texts.add(definition);
    }
    return hash([...texts].join("\n"));
  };

  // In a function, `visible` could come from a parameter.
  const nodes = [...nodesIn(statements.filter((it) => textOf(it).includes(".table(")))];
  const calls = nodes.filter(([node]) => node.callee?.property?.name === "table");
  const tables: VisibleSources["tables"] = {};
  for (const [tag, [only, other]] of Map.groupBy(calls, ([it]) => textOf(it.arguments?.[0]))) {
    const option = only && !other && !only[1].some(isFunction) && visibleIn(only[0]);
    if (!option || !/^\d+$/.test(tag)) continue;
    const isAlwaysTrue = textOf(option.value) === "() => true";
    tables[Number(tag)] = { hash: hashWithDefinitions(textOf(option)), isAlwaysTrue };
  }
  return { tables, whole: hash(script) };
}
