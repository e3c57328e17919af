// Chooses the columns and types in which the rows of both sides of a diff are compared.
//
// The columns are those of the later side. So a column that was dropped, renamed or widened changes
// no row, and a new one changes only the rows that have a value in it. A column that takes the name
// of a dropped one is compared with that one.

import { castOf, digits } from "./diff-casts.js";
import { identity, kindOf, typeName } from "./diff-metadata.js";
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
 */

/** The id of a field that reads as NULL, because no file has it. */
export const ABSENT_ID = -1;
const PROMOTIONS = ["int long", "float double", "date timestamp", "date timestamp_ns"];

/**
 * @param {Type} narrow
 * @param {Type} wide
 */
function widens(narrow, wide) {
  const [few, many] = [digits(narrow), digits(wide)];
  if (few && many) return few[1] === many[1] && few[0] <= many[0];
  return (narrow === "unknown" && !kindOf(wide)) || PROMOTIONS.includes(`${narrow} ${wide}`);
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
  const pairs = matched(inner(old), inner(fresh), byId);
  return [0, 1].map((side) => {
    const fields = pairs.map((pair) => pair[side]);
    if (fresh.type === "struct") return { type: "struct", fields };
    const parts = fields.map(({ id, name, type }) => ({ [name]: type, [`${name}-id`]: id }));
    return Object.assign({ type: fresh.type }, ...parts);
  });
}

/**
 * Returns two fields of one name for each later field.
 * @param {Field[]} old
 * @param {Field[]} fresh
 * @param {boolean} byId
 * @returns {Field[][]}
 */
function matched(old, fresh, byId) {
  const had = new Map(old.map((field) => [identity(field, byId), field]));
  const kept = new Set(fresh.map((field) => identity(field, byId)));
  const dropped = old.filter((field) => !kept.has(identity(field, byId)));
  return fresh.map((now) => {
    const was = had.get(identity(now, byId)) ?? dropped.find((one) => one.name === now.name);
    if (!was) return [{ id: ABSENT_ID, name: now.name, type: "unknown" }, now];
    const [before, after] = common(was.type, now.type, byId);
    return [
      { ...was, name: now.name, type: before },
      { ...now, type: after },
    ];
  });
}

/**
 * @param {Field[]} pair
 * @returns {Shape}
 */
function shape([before, after]) {
  const numeric = isNumeric(after.type) && (before.id === ABSENT_ID || isNumeric(before.type));
  return { name: after.name, before, after, numeric };
}

/**
 * Returns the two fields of a column, and each pair of fields within them.
 * @param {{name: string, before: Field, after: Field}} column
 * @returns {(typeof column)[]}
 */
export function fieldPairs(column) {
  const { name, before, after } = column;
  if (kindOf(before.type) !== kindOf(after.type)) return [column];
  const had = inner(before.type);
  const within = inner(after.type).flatMap((now, at) =>
    fieldPairs({ name: `${name}.${now.name}`, before: had[at], after: now }),
  );
  return [column, ...within];
}

/**
 * Returns the pairs of fields whose types have no common one, with the cast of each side.
 * @param {Shape[]} columns
 */
export function mismatches(columns) {
  const outline = (/** @type {Field} */ { type }) => kindOf(type) || typeName(type);
  return columns
    .flatMap(fieldPairs)
    .filter(({ before, after }) => before.id !== ABSENT_ID && outline(before) !== outline(after))
    .map(({ name, before, after }) => ({
      name,
      isNested: Boolean(kindOf(before.type) || kindOf(after.type)),
      before: { id: before.id, ...castOf(before.type, after.type) },
      after: { id: after.id, ...castOf(after.type, before.type) },
    }));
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
    if (name === undefined || field.id === ABSENT_ID) return field;
    if (typeof field.type === "string" || field.type.type !== "struct") return undefined;
    const child = field.type.fields.find((one) => one.name === name);
    const kept = child && only(child, rest);
    return kept && { ...field, type: { type: "struct", fields: [kept] } };
  };
  const [before, after] = [column.before, column.after].map((one) => only(one, path.slice(1)));
  return before && after && { name: path.join("."), before, after, numeric: false };
}
