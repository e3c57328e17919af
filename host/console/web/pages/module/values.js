// The values of a service in JSON: their types, and the way from and to text that people read.
//
// No value passes through a number of JavaScript, which would round it beyond 2^53.

/** @import { Member, NamedType, Shape } from "../../core/offer.js" */

/** The number of structs around a value in an example, and the number of values in it. */
const [EXAMPLE_DEPTH_MAX, EXAMPLE_VALUES_MAX] = [4, 200];
/** The length of the longest JSON that is indented. */
const INDENTED_CHARS_MAX = 100_000;
/** The integer types of Rust, by their greatest values. */
const INTEGERS = new Map(
  [8n, 16n, 32n, 64n].flatMap((bits) => [
    [`0..${2n ** bits - 1n}`, `u${bits}`],
    [`${-(2n ** (bits - 1n))}..${2n ** (bits - 1n) - 1n}`, `i${bits}`],
  ]),
);

const { rawJSON } = /** @type {JSON & {rawJSON: (text: string) => unknown}} */ (JSON);

/** @type {(name: string, value: unknown, context?: {source: string}) => unknown} */
const keepingDigits = (_, value, context) =>
  typeof value === "number" && context ? rawJSON(context.source) : value;

/**
 * Returns a type as the module's author has written it.
 * @param {Shape} shape
 * @returns {string}
 */
export function typeName(shape) {
  switch (shape.kind) {
    case "nothing":
      return "()";
    case "bool":
      return "bool";
    case "text":
      return "String";
    case "integer":
      return INTEGERS.get(`${shape.min}..${shape.max}`) ?? `${shape.min}..=${shape.max}`;
    case "named":
      return shape.name;
    case "optional":
      return `Option<${typeName(shape.inner)}>`;
    case "list":
      return `Vec<${typeName(shape.inner)}>`;
    case "map":
      return `Map<String, ${typeName(shape.inner)}>`;
  }
}

/**
 * Returns the struct or enum that a shape names.
 * @param {Shape | null} shape
 * @param {NamedType[]} types
 */
export const definitionOf = (shape, types) =>
  shape?.kind === "named" ? types.find((type) => type.name === shape.name) : undefined;

/**
 * Returns the structs and enums in some shapes, at any depth.
 * @param {Shape[]} shapes
 * @param {NamedType[]} types
 */
export function typesIn(shapes, types) {
  const [waiting, found] = [[...shapes], /** @type {Set<NamedType>} */ (new Set())];
  for (const shape of waiting) {
    if ("inner" in shape) waiting.push(shape.inner);
    const type = definitionOf(shape, types);
    if (!type || found.has(type)) continue;
    found.add(type);
    const members = type.fields ?? type.variants?.flatMap((variant) => variant.fields) ?? [];
    waiting.push(...members.map((member) => member.shape));
  }
  return [...found];
}

/**
 * Returns a shape without the options around it.
 * @param {Shape} shape
 * @returns {Shape}
 */
export const required = (shape) => (shape.kind === "optional" ? required(shape.inner) : shape);

/**
 * Returns the only texts that the field for a shape can have, if there are such.
 * @param {Shape} shape
 * @param {NamedType[]} types
 */
export const choicesOf = (shape, types) =>
  shape.kind === "bool" ? ["false", "true"] : definitionOf(shape, types)?.choices;

/**
 * Returns the text with which the field for a shape begins. For JSON, that is an example.
 * @param {Shape} shape
 * @param {NamedType[]} types
 */
export function firstText(shape, types) {
  if (shape.kind === "text" || shape.kind === "integer") return "";
  let valuesLeft = EXAMPLE_VALUES_MAX;

  /** @type {(shape: Shape, depth: number) => unknown} */
  const example = (shape, depth) => {
    const type = definitionOf(shape, types);
    if (valuesLeft-- <= 0 || depth > EXAMPLE_DEPTH_MAX) return null;
    if (shape.kind === "list") return [];
    if (shape.kind === "map") return {};
    if (shape.kind === "bool") return false;
    if (shape.kind === "integer") return 0;
    if (shape.kind === "text") return "";
    if (!type) return null;
    if (type.choices) return type.choices[0];

    const variant = type.variants?.[0];
    const members = variant?.fields ?? type.fields ?? [];
    const pairs = members.map((member) => [member.name, example(member.shape, depth + 1)]);
    return Object.fromEntries(variant ? [["type", variant.name], ...pairs] : pairs);
  };
  return choicesOf(shape, types)?.[0] ?? JSON.stringify(example(shape, 0), null, 2);
}

/**
 * Returns the value for the text of a field. The service checks what is inside of a list or struct.
 * @param {string} typed
 * @param {Shape} shape
 * @param {NamedType[]} types
 * @throws {Error} with the advice for the user
 */
export function parsed(typed, shape, types) {
  if (shape.kind === "text" || definitionOf(shape, types)?.choices) return typed;
  if (shape.kind === "integer") {
    const number = /^-?\d+$/.test(typed.trim()) ? BigInt(typed) : null;
    if (number === null || number < BigInt(shape.min) || number > BigInt(shape.max)) {
      throw new Error(`Enter a whole number from ${shape.min} to ${shape.max}.`);
    }
    return rawJSON(String(number));
  }

  try {
    return JSON.parse(typed, keepingDigits);
  } catch (error) {
    throw new Error(`This is no JSON: ${error instanceof Error ? error.message : error}`);
  }
}

/**
 * Returns JSON with a line for each value.
 * @param {string} json
 */
export function indented(json) {
  if (json.length > INDENTED_CHARS_MAX) return json;
  let depth = 0;
  const line = () => `\n${"  ".repeat(Math.max(depth, 0))}`;

  // A list of plain numbers stays on one line, and so does an empty list or object.
  return json.replace(/"(?:[^"\\]|\\.)*"|\[[-\d,]*\]|\{\}|[[\]{},:]/g, (token) => {
    if (token[0] === '"') return token;
    if (token.length > 1) return token.replaceAll(",", ", ");
    if (token === ":") return ": ";
    if (token === ",") return `,${line()}`;
    const opens = token === "[" || token === "{";
    depth += opens ? 1 : -1;
    return opens ? token + line() : line() + token;
  });
}

/**
 * Returns the arguments of a call, or the fields of a variant, as a list.
 * @param {Member[]} members
 */
export const memberList = (members) =>
  members.map(({ name, shape }) => `${name}: ${typeName(shape)}`).join(", ");
