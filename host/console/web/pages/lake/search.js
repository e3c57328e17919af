// The search of the tree: by the names of tables, and by those of their columns.

import { edits, useLoad, useSettled } from "../../core/load.js";
import { read } from "../../core/server.js";
import { name, text } from "../../core/sql.js";
import { useMemo, useRef } from "../../core/view.js";
import { INTERNAL, icebergCatalogs, lakeTables, OF_USERS, tablesOf } from "./names.js";

/** Time after which the next search loads the names again, in milliseconds. */
const FRESH_MS = 60_000;
/** The number of columns whose names are loaded, so that a part of a name finds them. */
export const COLUMNS_MAX = 50_000;
/** The number of columns that a lookup of whole names returns, and of the names that it takes. */
export const [LOOKUP_MAX, WORDS_MAX] = [1000, 8];
/** The number of catalogs whose columns are searched. */
const CATALOGS_MAX = 100;

/**
 * @import { Line } from "./tree.js"
 *
 * @typedef {object} Entry a table, or a column
 * @property {string[]} names those of the table
 * @property {string} [column]
 * @property {string} text the full name in lower case
 *
 * @typedef {{entries: Entry[], isPart: boolean}} Columns
 */

/**
 * @param {(string | null)[]} row catalog, database, table and perhaps column
 * @returns {Entry}
 */
function entry(row) {
  const parts = row.map((part) => part ?? "");
  return { names: parts.slice(0, 3), column: parts[3], text: parts.join(".").toLowerCase() };
}

/**
 * Loads the names of all tables, so that each key of a search needs no statement.
 * @param {string} past
 * @param {AbortSignal} signal
 */
async function allTables(past, signal) {
  const lists = past ? [tablesOf(past, signal)] : [lakeTables(signal), tablesOf(INTERNAL, signal)];
  return (await Promise.all(lists)).flat().map(entry);
}

/**
 * Loads the first columns that meet a condition, catalog by catalog.
 * @param {string} past
 * @param {string} where
 * @param {number} limit
 * @param {AbortSignal} signal
 * @returns {Promise<Columns>}
 */
async function someColumns(past, where, limit, signal) {
  const catalogs = past ? [past] : [...(await icebergCatalogs(signal)), INTERNAL];
  let entries = /** @type {Entry[]} */ ([]);
  for (const catalog of catalogs.slice(0, CATALOGS_MAX)) {
    const { rows } = await read(
      `SELECT TABLE_SCHEMA, TABLE_NAME, COLUMN_NAME FROM ${name(catalog, "information_schema", "columns")} ` +
        `WHERE ${where} LIMIT ${limit + 1 - entries.length}`,
      signal,
    );
    entries = entries.concat(rows.map((row) => entry([catalog, ...row])));
    if (entries.length > limit) return { entries: entries.slice(0, limit), isPart: true };
  }
  return { entries, isPart: catalogs.length > CATALOGS_MAX };
}

/**
 * Returns the result of `load` while it is wanted. The next search uses it again, unless it is old.
 * @template T
 * @param {boolean} isWanted
 * @param {(signal: AbortSignal) => Promise<T>} load
 */
function useKept(isWanted, load) {
  const last = useRef({ edit: -1, until: 0, data: /** @type {T | undefined} */ (undefined) });
  return useLoad(String(isWanted), async (signal) => {
    if (!isWanted) return undefined;
    const edit = edits.value;
    if (last.current.edit !== edit || Date.now() > last.current.until) {
      last.current = { edit, data: await load(signal), until: Date.now() + FRESH_MS };
    }
    return last.current.data;
  });
}

/**
 * Returns the lines of the tables whose full names contain all words. The other tables follow if
 * the full name of a column contains all words, each with these columns.
 * @param {Entry[]} tables
 * @param {Entry[]} columns
 * @param {string[]} words
 */
function matches(tables, columns, words) {
  const hasAll = (/** @type {string} */ full) => words.every((word) => full.includes(word));
  /** @type {Map<string, {names: string[], columns: Set<string>}>} */
  const byColumn = new Map();
  for (const { names, column = "", text: full } of columns) {
    if (!hasAll(full) || hasAll(names.join(".").toLowerCase())) continue;
    const key = JSON.stringify(names);
    const table = byColumn.get(key) ?? { names, columns: new Set() };
    byColumn.set(key, table);
    table.columns.add(column);
  }
  /** @type {{names: string[], columns?: Set<string>}[]} */
  const found = [...tables.filter((table) => hasAll(table.text)), ...byColumn.values()];
  /** @type {Line[]} */
  const lines = [];
  found.forEach(({ names, columns: inner }, at) => {
    const last = found[at - 1]?.names ?? [];
    const isNew = names[0] !== last[0];
    if (isNew) lines.push({ names: names.slice(0, 1), icon: "catalog" });
    if (isNew || names[1] !== last[1]) lines.push({ names: names.slice(0, 2), icon: "database" });
    lines.push({ names, icon: "table" });
    for (const column of inner ?? []) lines.push({ names, column, icon: "column" });
  });
  return { lines, total: found.length };
}

/**
 * Searches the tables. Those that are found by a column come later, so that they delay nothing.
 * @param {string} search
 * @param {string} past a catalog at a point in time, which is then the only one
 */
export function useSearch(search, past) {
  const wanted = search.toLowerCase();
  const tables = useKept(wanted !== "", (signal) => allTables(past, signal));
  const first = useKept(wanted !== "", (signal) =>
    someColumns(past, OF_USERS, COLUMNS_MAX, signal),
  );
  // The catalog looks up a whole name quickly, but would read all columns for a part of a name.
  const isSettled = useSettled(wanted) === wanted;
  const needsLookup = wanted !== "" && first.data?.isPart === true;
  const further = useLoad(needsLookup && isSettled ? wanted : "", async (signal) => {
    if (!needsLookup || !isSettled) return undefined;
    const whole = wanted.split(/\s+/, WORDS_MAX).map((word) => word.split(".").at(-1) ?? "");
    const where = `${OF_USERS} AND COLUMN_NAME IN (${whole.map(text).join(", ")})`;
    return someColumns(past, where, LOOKUP_MAX, signal);
  });
  const data = useMemo(() => {
    const columns = (first.data?.entries ?? []).concat(further.data?.entries ?? []);
    return tables.data && matches(tables.data, columns, wanted.split(/\s+/));
  }, [tables.data, first.data, further.data, wanted]);
  const columnError = first.error ?? further.error;
  return {
    state: { data, error: tables.error },
    columnError,
    isSearching: !columnError && (!first.data || (needsLookup && !further.data)),
    isPart: needsLookup,
    isCut: further.data?.isPart === true,
  };
}
