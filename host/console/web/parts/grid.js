// Tables of data.

import { count } from "../core/format.js";
import { html, useState } from "../core/view.js";
import { button, empty } from "./basics.js";

/** The number of rows that are shown at first, and that each click adds. */
const ROWS_STEP = 200;

/** @import { View } from "../core/view.js" */

/**
 * A column's title, the content of its cells, and its kind. `wide` takes the free space and wraps,
 * and `minor` is left out on a narrow screen.
 * @template T
 * @typedef {[title: string, cell: (row: T) => View, kind?: string]} Column
 */

/**
 * @template T
 * @param {{rows: T[], columns: Column<T>[]}} props
 */
function Grid({ rows, columns }) {
  const [shown, setShown] = useState(ROWS_STEP);
  const titles = columns.map(
    ([title, , kind]) =>
      html`<th scope="col" class=${kind}>${title || html`<span class="unseen">Actions</span>`}</th>`,
  );
  const line = (/** @type {T} */ row) =>
    html`<tr>${columns.map(([, cell, kind]) => html`<td class=${kind}>${cell(row)}</td>`)}</tr>`;
  const more = html`<div class="more">
    <span class="muted">${count(shown)} of ${count(rows.length)} rows</span>
    ${button("Show more", () => setShown(shown * 2), "small")}
  </div>`;
  return html`<div class="grid">
      <table>
        <thead><tr>${titles}</tr></thead>
        <tbody>${rows.slice(0, shown).map(line)}</tbody>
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
 * @param {View} [none]
 */
export function resultGrid({ columns, rows }, none) {
  /** @type {Column<(string | null)[]>[]} */
  const all = columns.map(({ name, numeric }, at) => [
    name || " ",
    (row) => row[at] ?? html`<span class="null">NULL</span>`,
    numeric ? "number" : "raw",
  ]);
  return grid(rows, all, none);
}
