// The rows of a module's table, page by page.
//
// The query has no order and no count, because either can read the whole table. The rows come in
// the order in which the module stores them, and the frontend stops reading after the page.

import { count } from "../../core/format.js";
import { useSettled } from "../../core/load.js";
import { name, text } from "../../core/sql.js";
import { html, onText, useState } from "../../core/view.js";
import { badge, card, empty, failure, loaded, mono, muted } from "../../parts/basics.js";
import { grid, resultGrid } from "../../parts/grid.js";
import { docText } from "./docs.js";
import { useLiveRows } from "./live-rows.js";
import { editorLink } from "./names.js";
import { definitionOf, typeName } from "./values.js";

const PAGE_ROWS = 50;
/** The number of pages. Each reads the rows of those before it, so a filter must lead further. */
const PAGES_MAX = 100;
/** The comparisons for a number. A key serves no range of texts. */
const OPERATORS = ["=", ">=", "<="];

/** @import { Description, ModuleTable, TableColumn } from "../../core/offer.js" */
/** @typedef {{operator: string, value: string}} Filter */

/**
 * Returns the type and the comment of a column of a service, as its author has written them.
 * @param {Description} module
 * @param {ModuleTable} table
 * @param {TableColumn} column
 */
function declarationOf(module, table, column) {
  const field = definitionOf(table.row, module.types)?.fields?.find(
    (it) => it.name === column.name,
  );
  return { doc: field?.doc, type: field ? typeName(field.shape) : column.key_type };
}

/**
 * Returns the condition for a filter, which has a value as the table shows it.
 * @param {TableColumn} column
 * @param {boolean} isBool
 * @param {Filter} filter
 */
function conditionOf(column, isBool, { operator, value }) {
  const [quoted, word] = [name(column.name), value.trim()];
  // The table shows bytes that are no text as their digits, which are a text as well.
  if (column.is_bytes && /^0x([\da-f]{2})+$/i.test(word)) {
    return `${quoted} IN (x'${word.slice(2)}', ${text(value)})`;
  }
  if (!column.is_integer) return `${quoted} = ${text(value)}`;
  if ((isBool ? /^(true|false|0|1)$/i : /^-?\d+$/).test(word))
    return `${quoted} ${operator} ${word}`;
  throw new Error(`Enter ${isBool ? "true or false" : "a whole number"} for ${column.name}.`);
}

/**
 * Returns the query for a table, without its limit.
 * @param {Description} module
 * @param {ModuleTable} table
 * @param {Map<string, Filter>} filters by the names of their columns
 */
function queryOf(module, table, filters) {
  const conditions = table.columns.flatMap((column) => {
    const filter = filters.get(column.name);
    const isBool = /^(Option<)*bool\b/.test(declarationOf(module, table, column).type ?? "");
    return filter?.value ? [conditionOf(column, isBool, filter)] : [];
  });
  const where = conditions.length > 0 ? ` WHERE ${conditions.join(" AND ")}` : "";
  return `SELECT * FROM ${name(...table.path)}${where}`;
}

/**
 * @param {TableColumn} column
 * @param {Filter} filter
 * @param {(filter: Filter) => void} change
 */
function filterField(column, filter, change) {
  const operators = html`<select aria-label=${`Comparison for ${column.name}`} value=${filter.operator}
    onInput=${onText((operator) => change({ ...filter, operator }))}>
    ${OPERATORS.map((one) => html`<option value=${one}>${one}</option>`)}
  </select>`;
  return html`<div class="filter" key=${column.name}>
    <span>${column.name}</span>${column.is_integer ? operators : html`<span>=</span>`}
    <input type="search" aria-label=${`Filter by ${column.name}`} placeholder="any" spellcheck=${false}
      value=${filter.value} onInput=${onText((value) => change({ ...filter, value }))} />
  </div>`;
}

/**
 * @param {number} page
 * @param {number} found the number of rows of the query, which asks for one more than a page has
 * @param {(page: number) => void} turn
 */
function pager(page, found, turn) {
  const [first, hasMore] = [page * PAGE_ROWS, found > PAGE_ROWS];
  const isLast = page + 1 === PAGES_MAX;
  const range = `Rows ${count(first + 1)} to ${count(first + Math.min(found, PAGE_ROWS))}`;
  return html`<div class="more">
    <button type="button" class="small" disabled=${page === 0} onClick=${() => turn(page - 1)}>Previous</button>
    ${found > 0 && muted(hasMore && isLast ? `${range}. Use a filter to see later rows.` : range)}
    <button type="button" class="small" disabled=${!hasMore || isLast} onClick=${() => turn(page + 1)}>Next</button>
  </div>`;
}

/** @param {{module: Description, table: ModuleTable}} props */
export function TableRows({ module, table }) {
  const [filters, setFilters] = useState(/** @type {Map<string, Filter>} */ (new Map()));
  const [turned, setTurned] = useState({ query: "", page: 0 });
  const settled = useSettled(filters);
  let [query, problem] = ["", /** @type {unknown} */ (undefined)];
  try {
    query = queryOf(module, table, settled);
  } catch (error) {
    problem = error;
  }

  // Another filter begins on the first page.
  const page = turned.query === query ? turned.page : 0;
  const limited = (/** @type {number} */ rows) =>
    `${query} LIMIT ${rows}${page > 0 ? ` OFFSET ${page * PAGE_ROWS}` : ""}`;
  const state = useLiveRows(module, query && limited(PAGE_ROWS + 1));

  const fields = table.columns
    .filter((column) => column.is_constrainable)
    .map((column) =>
      filterField(column, filters.get(column.name) ?? { operator: "=", value: "" }, (filter) =>
        setFilters((old) => new Map(old).set(column.name, filter)),
      ),
    );
  const isFiltered = [...settled.values()].some((filter) => filter.value !== "");
  const none = isFiltered ? "No row fits." : "The table has no row that you may see.";
  const rows = loaded(state, ({ result }) => [
    result?.rows.length
      ? resultGrid({ ...result, rows: result.rows.slice(0, PAGE_ROWS) })
      : empty(page > 0 ? "There are no more rows." : none),
    result &&
      (result.rows.length > 0 || page > 0) &&
      pager(page, result.rows.length, (next) => setTurned({ query, page: next })),
  ]);
  const actions =
    query &&
    html`<a class="button small" href=${editorLink(module, limited(PAGE_ROWS))}>Open in SQL</a>`;
  return card(
    { title: "Rows", actions: [state.isLive && badge("live", "good"), actions] },
    fields.length > 0 && html`<div class="filters">${fields}</div>`,
    problem ? failure(problem) : rows,
  );
}

/**
 * Describes the columns of a service's table, as far as its row is a struct.
 * @param {Description} module
 * @param {ModuleTable} table
 */
export function columnsCard(module, table) {
  const lines = table.columns.map((column) => ({
    ...column,
    ...declarationOf(module, table, column),
  }));
  const role = (/** @type {TableColumn} */ { key_type, is_constrainable }) =>
    key_type ? badge("key", "info") : is_constrainable && badge("index");
  return (
    table.row &&
    card(
      { title: "Columns" },
      grid(lines, [
        ["Column", (line) => html`<b>${line.name}</b>`],
        ["Lookup", role],
        ["Type", ({ type }) => type && mono(type)],
        ["Comment", ({ doc }) => muted(docText(doc)), "wide"],
      ]),
    )
  );
}
