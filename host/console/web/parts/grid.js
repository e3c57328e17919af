// Tables of data.

import { count } from "../core/format.js";
import { html, useState } from "../core/view.js";
import { button, empty } from "./basics.js";

/** The number of rows that are shown at first. Each click doubles it. */
const FIRST_ROWS = 200;

/** @import { View } from "../core/view.js" */

/**
 * A column's title, the content of its cells, and its kind. `wide` takes the free space and wraps,
 * `name` and `cut` are shortened, and `minor` is left out on a narrow screen. There a row flows like
 * text, and only a `number` or a `titled` cell has its title.
 * @template T
 * @typedef {[title: string, cell: (row: T) => View, kind?: string]} Column
 */

/**
 * @template T
 * @param {{rows: T[], columns: Column<T>[], isRaw?: boolean}} props
 */
function Grid({ rows, columns, isRaw }) {
  const [shown, setShown] = useState(FIRST_ROWS);
  const titles = columns.map(
    ([title, , kind]) =>
      html`<th scope="col" class=${kind}>${title || html`<span class="unseen">Actions</span>`}</th>`,
  );
  const line = (/** @type {T} */ row) =>
    columns.map(
      ([title, cell, kind]) => html`<td class=${kind} data-title=${title}>${cell(row)}</td>`,
    );
  const more = html`<div class="more">
    <span class="muted">${count(shown)} of ${count(rows.length)} rows</span>
    ${button("Show more", () => setShown(shown * 2), "small")}
  </div>`;
  return html`<div class="grid ${isRaw ? "" : "flowing"}">
      <table>
        <thead><tr>${titles}</tr></thead>
        <tbody>${rows.slice(0, shown).map((row) => html`<tr>${line(row)}</tr>`)}</tbody>
      </table>
    </div>
    ${rows.length > shown && more}`;
}

/**
 * @template T
 * @param {T[]} rows
 * @param {Column<T>[]} columns
 * @param {View} [none] the words in the place of a table without rows
 */
export function grid(rows, columns, none) {
  return rows.length === 0 && none
    ? empty(none)
    : html`<${Grid} rows=${rows} columns=${columns} />`;
}

/**
 * Shows a result as the server has sent it.
 * @param {import("../core/server.js").Result} result
 */
export function resultGrid({ columns, rows }) {
  /** @type {Column<(string | null)[]>[]} */
  const all = columns.map(({ name, numeric }, at) => [
    name || " ",
    (row) => row[at] ?? html`<span class="null">NULL</span>`,
    numeric ? "number" : "raw",
  ]);
  return html`<${Grid} rows=${rows} columns=${all} isRaw />`;
}
