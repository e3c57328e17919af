// The first rows of a table. The browser reads them from the table's files.

import { count } from "../../core/format.js";
import { ONCE, useLoad } from "../../core/load.js";
import { link, route } from "../../core/route.js";
import { Refusal, reason } from "../../core/server.js";
import { html, onText, useShared, useState } from "../../core/view.js";
import { choose, hasVariant, loadTable } from "../../iceberg/table.js";
import { isNumeric } from "../../iceberg/values.js";
import { button, card, empty, loaded, mono, notice } from "../../parts/basics.js";
import { resultGrid } from "../../parts/grid.js";

/** @import { Metadata, Version } from "../../iceberg/table.js" */

/** The number of rows that are shown. */
const ROWS_MAX = 100;
/** The characters of a value that are shown. */
const CELL_CHARS_MAX = 1000;

/**
 * @param {Awaited<ReturnType<typeof loadTable>>} table
 * @param {Version} version
 * @param {AbortSignal} signal
 */
async function read(table, version, signal) {
  const { snapshot, schema } = choose(table.metadata, version);
  const fields = schema.fields.filter((field) => !hasVariant(field));
  const omitted = schema.fields.filter(hasVariant).map((field) => field.name);
  if (!snapshot) return { fields, omitted, rows: [] };
  // Only this view needs the libraries for Parquet.
  const { firstRows } = await import("../../iceberg/scan.js");
  const rows = await firstRows(table, { snapshot, fields, count: ROWS_MAX + 1 }, signal);
  return { fields, omitted, rows, id: snapshot["snapshot-id"] };
}

/** @param {unknown} error */
function refusal(error) {
  if (error instanceof Refusal) return reason(error);
  const why = reason(error).replace(/\.$/, "");
  return `The console cannot read these rows: ${why}. Use a query engine.`;
}

/** @param {string | null} cell */
function shortened(cell) {
  if (cell === null || cell.length <= CELL_CHARS_MAX) return cell;
  return `${cell.slice(0, CELL_CHARS_MAX)}… (${count(cell.length)} characters)`;
}

/** @param {Awaited<ReturnType<typeof read>>} found */
function content({ fields, omitted, rows }) {
  if (rows.length === 0) return empty("There are no rows.");
  const columns = fields.map(({ name, type }) => ({ name, numeric: isNumeric(type) }));
  const shown = rows.slice(0, ROWS_MAX).map((row) => row.map(shortened));
  const words = `The console cannot read the type variant, and leaves out: ${omitted.join(", ")}`;
  return [
    omitted.length > 0 && notice("info", words),
    resultGrid({ columns, rows: shown, warnings: [], position: null }),
  ];
}

/**
 * @param {Metadata} table
 * @param {Version} version
 */
function picker(table, { snapshot, ref }) {
  const refs = Object.entries({ main: { type: "branch" }, ...table.refs });
  if (refs.length === 1 && !snapshot && !ref) return null;
  const open = (/** @type {string} */ name) => {
    const { path, query } = route.value;
    location.hash = link(path, { ...Object.fromEntries(query), snapshot: "", ref: name });
  };
  return html`<select aria-label="Branch or tag" value=${snapshot ? "" : ref || "main"}
    onChange=${onText(open)}>
    ${snapshot && html`<option value="">snapshot</option>`}
    ${refs.map(([name, { type }]) => html`<option value=${name}>${type} ${name}</option>`)}
  </select>`;
}

/** @param {{names: string[]}} props the catalog may be a point in time */
export function Rows({ names }) {
  const { query } = useShared(route);
  const [round, setRound] = useState(0);
  const version = { snapshot: query.get("snapshot") ?? "", ref: query.get("ref") ?? "" };
  const state = useLoad(
    JSON.stringify([names, version, round]),
    async (signal) => {
      const table = await loadTable(names, version.snapshot ? "all" : "refs", signal);
      try {
        return { table, found: await read(table, version, signal) };
      } catch (error) {
        return { table, refused: refusal(error) };
      }
    },
    ONCE,
  );
  const { table, found } = state.data ?? {};
  const size = found?.rows.length ?? 0;
  const all = size === 1 ? "The only row" : `All ${size} rows`;
  const extent = size > ROWS_MAX ? `The first ${ROWS_MAX} rows` : all;
  const note = size > 0 && [`${extent} of snapshot `, mono(found?.id)];
  const actions = [
    table && picker(table.metadata, version),
    button("Read again", () => setRound(round + 1)),
  ];
  const body = loaded(state, (one) =>
    one.found ? content(one.found) : notice("warn", one.refused),
  );
  return html`<div class="rows">${card({ title: "Rows", note, actions }, body)}</div>`;
}
