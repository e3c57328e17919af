// Lists all members of the metadata of a table or view, except those that this file names.

import { allFields } from "./table.js";
import { defaultValue } from "./values.js";

/** @import { State } from "./diff.js" */
/** @import { Type, ViewState } from "./table.js" */

/** The columns, the definition, the properties and the rows of a diff show these. */
const SHOWN_ELSEWHERE = `current-schema-id current-snapshot-id default-sort-order-id default-spec-id
  format-version partition-spec partition-specs properties schema schemas sort-orders table-uuid
  current-version-id representations schema-id view-uuid`;
/** These tell how a state has come about. */
const HISTORY = `last-column-id last-partition-id last-sequence-number last-updated-ms metadata-log
  next-row-id snapshot-log snapshots summary timestamp-ms version-id version-log versions`;
/** Branches and points in time do not show the table's own values for these. */
const FENCED = "location partition-statistics statistics";
const LEFT_OUT = new Set(`${SHOWN_ELSEWHERE} ${HISTORY} ${FENCED}`.split(/\s+/));
/** The columns of a diff show these members of a field. */
const OF_COLUMNS = "doc id initial-default name required type write-default".split(" ");
/** The catalog pins snapshots with tags whose names begin so. */
const PIN_PREFIX = "quorate-moment-";

/**
 * Returns JSON that is equal exactly for equal values. A missing value is null.
 * @param {any} value
 * @returns {string}
 */
export function canonical(value = null) {
  if (Object.is(value, -0)) return "-0";
  if (value === null || typeof value !== "object") return JSON.stringify(value);
  if (Array.isArray(value)) return `[${value.map(canonical).join(", ")}]`;
  const member = (/** @type {string} */ key) => `${JSON.stringify(key)}: ${canonical(value[key])}`;
  return `{${Object.keys(value).sort().map(member).join(", ")}}`;
}

/**
 * Works as {@link canonical} for a default. Engines write one float with more or fewer digits.
 * @param {unknown} value
 * @param {Type} type
 */
export const canonicalDefault = (value, type) =>
  (type === "float" && defaultValue(value, type)) || canonical(value);

/**
 * @param {State | ViewState} state
 * @returns {Record<string, string>}
 */
export function members({ metadata: { refs, ...others }, schema }) {
  const found = /** @type {Map<string, any>} */ (new Map(Object.entries(others)));
  for (const [name, { type, ...ref }] of Object.entries(refs ?? {})) {
    const { "snapshot-id": _, ...retention } = ref;
    if (!name.startsWith(PIN_PREFIX))
      found.set(`${type} ${name}`, name === "main" ? retention : ref);
  }
  for (const { path, ...field } of allFields(schema.fields)) {
    for (const [key, value] of Object.entries(field)) {
      if (!OF_COLUMNS.includes(key)) found.set(`${key} of column ${path.join(".")}`, value);
    }
  }
  const ids = found.get("encryption-keys")?.map((/** @type {any} */ key) => key["key-id"]);
  return Object.fromEntries(
    [...found.set("encryption-keys", ids)]
      .filter(([name]) => !LEFT_OUT.has(name))
      .map(([name, value]) => [name, canonical(value)])
      .filter(([, text]) => !["null", "[]", "{}"].includes(text)),
  );
}

/**
 * Returns the names of the fields of the current partitioning.
 * @param {State} state
 */
export function partitionNames({ metadata: table }) {
  const spec = table["partition-specs"].find((one) => one["spec-id"] === table["default-spec-id"]);
  const named = spec?.fields.map((one) => [`partition field ${one["field-id"]}`, one.name]);
  return Object.fromEntries(named ?? []);
}

/**
 * Names the new statistics files of a table whose snapshot has stayed. A branch inherits no such
 * files, so a missing one means nothing.
 * @param {State} old
 * @param {State} fresh
 */
export function newStatistics({ metadata: old }, { metadata: fresh }) {
  if (old["current-snapshot-id"] !== fresh["current-snapshot-id"]) return [];
  return /** @type {const} */ (["partition-statistics", "statistics"]).flatMap((name) => {
    const [had, has] = [old, fresh].map(
      (it) => it[name]?.map((one) => one["statistics-path"]) ?? [],
    );
    return has.filter((path) => !had.includes(path)).map((after) => ({ name, after }));
  });
}
