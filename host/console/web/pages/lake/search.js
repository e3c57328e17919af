// The search of the tree: by the names of tables, and by those of their columns and fields.

import { USUAL_MS, useLoad, useSettled } from "../../core/load.js";
import { read } from "../../core/server.js";
import { name, nameIn, text, tokens } from "../../core/sql.js";
import { useMemo } from "../../core/view.js";
import { INTERNAL, icebergCatalogs, lakeTables, OF_USERS, tablesOf } from "./names.js";

/** The number of columns whose names are loaded, so that a part of a name finds them. */
export const COLUMNS_MAX = 50_000;
/** The number of columns that a lookup of whole names returns, and of the names that it takes. */
export const [LOOKUP_MAX, WORDS_MAX] = [1000, 8];
/** The number of catalogs whose columns are searched. */
const CATALOGS_MAX = 100;

/**
 * @import { Line } from "./tree.js"
 *
 * @typedef {object} Entry a table, or a column or nested field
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
 * Returns the name of a column, and the paths of the fields in its type, such as `place.city` for
 * `array<struct<city string, zip decimal(5, 0)>>`. Lists and maps add nothing to a path.
 * @param {string} column
 * @param {string} type
 */
function pathsOf(column, type) {
  const paths = [column];
  if (!type.includes("struct<")) return paths;

  const open = /** @type {{path: string, isStruct: boolean}[]} */ ([]);
  let [path, before] = [column, ""];
  for (const token of tokens(type).filter((one) => one.kind !== "space")) {
    const around = open.at(-1);
    if (["<", "("].includes(token.text)) open.push({ path, isStruct: before === "struct" });
    else if ([">", ")"].includes(token.text)) path = open.pop()?.path ?? column;
    else if (around?.isStruct && ["<", ","].includes(before)) {
      path = `${around.path}.${nameIn(token)}`;
      paths.push(path);
    }
    before = token.text;
  }
  return paths;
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
      `SELECT TABLE_SCHEMA, TABLE_NAME, COLUMN_NAME, COLUMN_TYPE FROM ${name(catalog, "information_schema", "columns")} ` +
        `WHERE ${where} LIMIT ${limit + 1 - entries.length}`,
      signal,
    );
    const found = rows.flatMap(([database, table, column, type]) =>
      pathsOf(column ?? "", type ?? "").map((path) => entry([catalog, database, table, path])),
    );
    entries = entries.concat(found);
    if (entries.length > limit) return { entries: entries.slice(0, limit), isPart: true };
  }
  return { entries, isPart: catalogs.length > CATALOGS_MAX };
}

/**
 * Returns the result of `load` during a search. Each pause in typing loads it again.
 * @template T
 * @param {string} settled the text of the search at the last pause
 * @param {(signal: AbortSignal) => Promise<T>} load
 */
function useNames(settled, load) {
  const loadIfWanted = async (/** @type {AbortSignal} */ signal) =>
    settled ? load(signal) : undefined;
  return useLoad(String(settled !== ""), loadIfWanted, USUAL_MS, settled);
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
  const settled = useSettled(wanted);
  const tables = useNames(settled, (signal) => allTables(past, signal));
  const first = useNames(settled, (signal) => someColumns(past, OF_USERS, COLUMNS_MAX, signal));
  // The catalog looks up a whole name quickly, but would read all columns for a part of a name.
  const isSettled = settled === wanted;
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
