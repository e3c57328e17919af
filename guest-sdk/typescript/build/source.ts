// Reads one file of the author: refuses what a module cannot do, guards its variables, and keeps
// the doc comments, which the bundle would lose. No line of the file moves.

import path from "node:path";
import { parse } from "@babel/parser";
import { decode } from "@jridgewell/sourcemap-codec";
import * as esbuild from "esbuild";
import {
  ASYNC_REASON,
  LAST_MATCH_MEMBERS,
  LAST_MATCH_REASON,
  LOCALE_REASON,
  NODE_REASON,
  REFUSED_GLOBALS,
} from "../src/refusals.ts";
import { type Insertion, nodesIn, type SyntaxNode } from "./syntax.ts";
import { variableInsertions } from "./variables.ts";

/** The globals that the author's files must not name. Those of Node.js do not exist at all. */
const REASONS: Readonly<Record<string, string>> = {
  ...REFUSED_GLOBALS,
  process: NODE_REASON,
  Buffer: "it belongs to Node.js. Use Uint8Array, TextEncoder and TextDecoder",
  performance: "each frontend would measure another time. Date has the time of the command",
  Intl: LOCALE_REASON,
  Promise: ASYNC_REASON,
  Atomics: "it has one thread, so plain reads and writes are enough",
  ...Object.fromEntries(
    LAST_MATCH_MEMBERS.split(" ")
      .filter((name) => /\w/.test(name))
      .map((name) => [`RegExp.${name}`, LAST_MATCH_REASON]),
  ),
};
const MARK = "__quorateRefused_";

interface Refusal {
  line: number;
  column: number;
  text: string;
}

/** Returns the text of the doc comment before a node. */
function docOf(node: SyntaxNode): string | undefined {
  const comment = node.leadingComments?.findLast((it) => it.type === "CommentBlock");
  if (!comment?.value.startsWith("*")) return undefined;
  const lines = comment.value.split(/\r?\n/).map((line) => line.replace(/^\s*\* ?/, "").trimEnd());
  return lines.join("\n").trim();
}

/** Returns the call that a statement makes, which may be a declaration of the SDK. */
function callIn(statement: SyntaxNode): SyntaxNode | undefined {
  const inner = statement.declaration ?? statement;
  const value =
    inner.type === "ExpressionStatement" ? inner.expression : inner.declarations?.[0]?.init;
  const call = value ?? inner;
  return call.type === "CallExpression" && call.callee?.type !== "Super" ? call : undefined;
}

/** Returns the texts to insert, by their offsets, that pass each doc comment to the SDK. */
function docInsertions(node: SyntaxNode, text: string): Insertion[] {
  const wrapped = (call: string, doc: string, { start, end }: SyntaxNode): Insertion[] => [
    [start, `${call}(${JSON.stringify(doc)}, `],
    [end, ")"],
  ];
  if (node.type === "ObjectExpression") {
    return (node.properties ?? []).flatMap((property) => {
      const [doc, { value }] = [docOf(property), property];
      if (!doc || !value || !/^(Identifier|MemberExpression|CallExpression)$/.test(value.type))
        return [];
      const name = property.shorthand ? `${text.slice(value.start, value.end)}: ` : "";
      return wrapped(`${name}__quorateFieldDoc`, doc, value);
    });
  }
  const isStatement = /^(ExpressionStatement|VariableDeclaration|Export\w+Declaration)$/.test(
    node.type,
  );
  const [doc, call] = isStatement ? [docOf(node), callIn(node)] : [];
  return doc && call ? wrapped("__quorateDoc", doc, call) : [];
}

/** Finds the refused globals. esbuild knows the scopes, so a variable with such a name is none. */
async function refusedGlobals(text: string, loader: esbuild.Loader): Promise<Refusal[]> {
  const names = Object.keys(REASONS).filter((name) => text.includes(name));
  if (names.length === 0) return [];
  const define = Object.fromEntries(names.map((name, at) => [name, `${MARK}${at}`]));
  const { code, map } = await esbuild.transform(text, { loader, define, sourcemap: true });
  const segments = decode(JSON.parse(map).mappings);

  return code.split("\n").flatMap((codeLine, at) =>
    Array.from(codeLine.matchAll(new RegExp(`${MARK}(\\d+)`, "g")), ({ index, 1: number }) => {
      const name = names[Number(number)] ?? "";
      const [, , line = 0, column = 0] = segments[at]?.findLast(([start]) => start <= index) ?? [];
      return { line: line + 1, column, text: `a module cannot use ${name}: ${REASONS[name]}` };
    }),
  );
}

/** Returns the file for the bundle, or `undefined` if esbuild should report its syntax. */
export async function prepared(
  file: string,
  text: string,
): Promise<esbuild.OnLoadResult | undefined> {
  const loader = file.endsWith("ts") ? "ts" : "js";
  let placed: [SyntaxNode, readonly SyntaxNode[]][];
  try {
    const plugins = ["typescript", "decorators"] as const;
    const tree = parse(text, { sourceType: "module", plugins: [...plugins], errorRecovery: true });
    placed = [...nodesIn(tree.program)];
  } catch {
    return undefined;
  }

  const nodes = placed.map(([node]) => node);
  const waits = nodes.filter(
    (it) => it.async || it.await || /^(Await|Import)Expression$/.test(it.type),
  );
  const refusals = [
    ...waits.map(({ loc }) => ({
      ...loc.start,
      text: `a module cannot use async, await or import(): ${ASYNC_REASON}`,
    })),
    ...(await refusedGlobals(text, loader)),
  ];
  // A file outside of the project, such as a linked package, may have parts for other programs.
  if (refusals.length > 0 && !path.relative(".", file).startsWith("..")) {
    const lines = text.split(/\r?\n/);
    const errors = refusals.map(({ line, column, text }) => ({
      text,
      location: { file: path.relative(".", file), line, column, lineText: lines[line - 1] ?? "" },
    }));
    return { errors };
  }

  // At one offset, a call ends first, then a statement follows, and then another call begins.
  const rank = ([, it]: Insertion): number => (it === ")" ? 0 : it.startsWith(";") ? 1 : 2);
  const insertions = nodes.flatMap((node) => docInsertions(node, text));
  insertions.push(...variableInsertions(placed));
  insertions.sort((one, other) => other[0] - one[0] || rank(other) - rank(one));

  let contents = text;
  for (const [offset, inserted] of insertions) {
    contents = contents.slice(0, offset) + inserted + contents.slice(offset);
  }
  return { contents, loader };
}
