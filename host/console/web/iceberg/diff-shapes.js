// Chooses the columns and types in which the rows of both sides of a diff are compared.
//
// The columns are those of the later side. So a column that was dropped, renamed or widened changes
// no row, and a new one changes only the rows that have a value in it.

import { identity, typeName } from "./diff-metadata.js";
import { inner } from "./table.js";
import { isNumeric } from "./values.js";

/** @import { Field, Type } from "./table.js" */

/**
 * A compared column, with the field that reads it on each side.
 * @typedef {object} Shape
 * @property {string} name
 * @property {Field} before
 * @property {Field} after
 * @property {boolean} numeric
 * @property {{as: string, convert: (text: string) => string}} [cast] for types that do not fit
 */

/** The id of a field that reads as NULL, because no file has it. */
const ABSENT_ID = -1;
const WIDER = new Map(Object.entries({ int: "long", float: "double", date: "timestamp" }));

/**
 * Returns the precision and the scale of a decimal.
 * @param {Type} type
 */
const digits = (type) =>
  `${type}`
    .match(/^decimal\((\d+), *(\d+)\)$/)
    ?.slice(1)
    .map(Number);

/**
 * @param {Type} narrow
 * @param {Type} wide
 */
function widens(narrow, wide) {
  const [few, many] = [digits(narrow), digits(wide)];
  if (few && many) return few[1] === many[1] && few[0] <= many[0];
  return WIDER.get(`${narrow}`) === wide;
}

/**
 * Returns the types in which both sides are read.
 * @param {Type} old
 * @param {Type} fresh
 * @param {boolean} byId
 * @returns {Type[]}
 */
function common(old, fresh, byId) {
  if (typeof old === "string" || typeof fresh === "string" || old.type !== fresh.type) {
    if (widens(old, fresh)) return [fresh, fresh];
    return widens(fresh, old) ? [old, old] : [old, fresh];
  }
  const pairs = matched(inner(old), inner(fresh), byId && fresh.type === "struct", byId);
  return [0, 1].map((side) => {
    const fields = pairs.map((pair) => pair[side]);
    if (fresh.type === "struct") return { type: "struct", fields };
    if (fresh.type === "list") return { type: "list", element: fields[0].type };
    return { type: "map", key: fields[0].type, value: fields[1].type };
  });
}

/**
 * Returns two fields of one name for each later field.
 * @param {Field[]} old
 * @param {Field[]} fresh
 * @param {boolean} byId
 * @param {boolean} [innerById] the same for the fields within these
 * @returns {Field[][]}
 */
function matched(old, fresh, byId, innerById = byId) {
  const had = new Map(old.map((field) => [identity(field, byId), field]));
  return fresh.map((now) => {
    const absent = byId ? now : { id: ABSENT_ID, name: now.name, type: now.type };
    const was = had.get(identity(now, byId)) ?? absent;
    const [before, after] = common(was.type, now.type, innerById);
    return [
      { ...was, name: now.name, type: before },
      { ...now, type: after },
    ];
  });
}

/**
 * Compares numbers as numbers, and all other values of different types as text.
 * @param {Field[]} pair
 * @returns {Shape}
 */
function shape([before, after]) {
  const types = [before.type, after.type];
  const plain = { name: after.name, before, after, numeric: types.every(isNumeric) };
  if (typeName(before.type) === typeName(after.type)) return plain;
  if (!plain.numeric) return { ...plain, cast: { as: "text", convert: (text) => text } };
  if (types.includes("float") || types.includes("double")) {
    const wide = (/** @type {Field} */ one) =>
      one.type === "float" ? { ...one, type: "double" } : one;
    const convert = (/** @type {string} */ text) => `${Number(text)}`;
    return { ...plain, before: wide(before), after: wide(after), cast: { as: "double", convert } };
  }
  const scale = Math.max(...types.map((type) => digits(type)?.[1] ?? 0));
  const convert = (/** @type {string} */ text) => {
    const [whole, fraction = ""] = text.split(".");
    return scale ? `${whole}.${fraction.padEnd(scale, "0")}` : whole;
  };
  return { ...plain, cast: { as: "decimal", convert } };
}

/**
 * @param {Field[]} old
 * @param {Field[]} fresh
 * @param {boolean} byId false if only names pair the columns
 */
export const shapes = (old, fresh, byId) => matched(old, fresh, byId).map(shape);

/**
 * Returns the shape that reads only one column, or only one field in the structs of a column.
 * @param {Shape[]} all
 * @param {string[]} path
 * @returns {Shape | undefined}
 */
export function narrowed(all, path) {
  const column = all.find((one) => one.name === path[0]);
  if (!column || path.length === 1) return column;
  /** @type {(field: Field, names: string[]) => Field | undefined} */
  const only = (field, [name, ...rest]) => {
    if (name === undefined) return field;
    if (typeof field.type === "string" || field.type.type !== "struct") return undefined;
    const child = field.type.fields.find((one) => one.name === name);
    const kept = child && only(child, rest);
    return kept && { ...field, type: { type: "struct", fields: [kept] } };
  };
  const [before, after] = [column.before, column.after].map((one) => only(one, path.slice(1)));
  return before && after && { name: path.join("."), before, after, numeric: false };
}
