// The diffs of tables and views, each in a card. The browser reads the rows that differ.

import { count, counted } from "../../core/format.js";
import { useLoad } from "../../core/load.js";
import { Refusal, reason } from "../../core/server.js";
import { html, useState } from "../../core/view.js";
import { neededIn } from "../../core/wording.js";
import { metadataDiff } from "../../iceberg/diff-metadata.js";
import { Exceeded } from "../../iceberg/limits.js";
import { choose, loadTable } from "../../iceberg/table.js";
import { badge, button, card, empty, loaded, mono, muted, notice } from "../../parts/basics.js";
import { grid } from "../../parts/grid.js";
import { definition } from "../lake/definition.js";
import { definitionDifference } from "./change.js";
import { RowChanges } from "./diff-sample.js";
import { KINDS, nameOf, seemsEmptied } from "./pairs.js";

/** @import { RowDiff, State } from "../../iceberg/diff.js" */
/** @import { Pair, Side } from "./pairs.js" */

/** The number of differing rows that are shown for a table. */
const SAMPLE_ROWS = 10;
/** The number of diffs that a page computes at first, and after each click. */
const DIFFS_PER_STEP = 10;
const FORBIDDEN = 403;

/** The end of the last diff that was started. One runs at a time, which bounds the memory. */
let last = /** @type {Promise<unknown>} */ (Promise.resolve());

/**
 * @param {(State | undefined)[]} states
 * @param {string[] | undefined} key
 * @param {AbortSignal} signal
 */
function inTurn([old, fresh], key, signal) {
  const mine = last.then(async () => {
    signal.throwIfAborted();
    // Only diffs and rows need the libraries for Parquet.
    const { rowDiff } = await import("../../iceberg/diff.js");
    return rowDiff(old, fresh, { key, sampleRows: SAMPLE_ROWS }, signal);
  });
  last = mine.catch(() => {});
  return mine;
}

/**
 * Loads a table with the user's login, so the catalog decides who sees its rows.
 * @param {Side | undefined} side
 * @param {AbortSignal} signal
 * @returns {Promise<State | undefined>}
 */
export async function stateOf(side, signal) {
  if (!side) return undefined;
  const { names, snapshot = "" } = side;
  const table = await loadTable(names, snapshot ? "all" : "refs", signal);
  return { ...table, ...choose(table.metadata, { snapshot, ref: "" }) };
}

/** @param {{sides: Pair["sides"]}} props */
export function Definitions({ sides }) {
  const state = useLoad("definitions", (signal) =>
    Promise.all(
      sides.map((one) => (one ? definition(one.names, signal, one.row.TABLE_TYPE === "VIEW") : "")),
    ),
  );
  return loaded(state, ([old, fresh]) => definitionDifference(old, fresh));
}

/** @param {RowDiff} found */
function problemOf({ problem, added }) {
  if (!problem) return null;
  const missing = added === undefined ? "not compared" : "counted, but not shown";
  const why = neededIn(reason(problem)).replace(/\.$/, "");
  const advice = problem instanceof Exceeded ? " The Python package has higher limits." : "";
  return notice("warn", `The rows are ${missing}: ${why}.${advice}`);
}

/** @param {RowDiff} found */
function numbers({ rowsBefore, rowsAfter, added, deleted, updated }) {
  const all = [
    rowsBefore !== undefined && ["Rows", `${count(rowsBefore)} → ${count(rowsAfter)}`],
    added !== undefined && ["Added", count(added), added > 0 && "good"],
    deleted !== undefined && ["Deleted", count(deleted), deleted > 0 && "bad"],
    updated && ["Of these, updated", count(updated), "warn"],
  ].flatMap((one) => (one ? [one] : []));
  const items = all.map(
    ([label, value, tone]) =>
      html`<div class=${tone || ""}><dt>${label}</dt><dd>${value}</dd></div>`,
  );
  return all.length > 0 && html`<dl class="tally">${items}</dl>`;
}

/**
 * Returns the changes of columns, properties and definition, one in each line.
 * @param {(State | undefined)[]} states
 */
function metadataChanges([old, fresh]) {
  const { columns, properties, definition: others } = metadataDiff(old, fresh);
  return [
    ...columns.map((one) => ({ ...one, what: ["Column ", mono(one.name)] })),
    ...others.map((one) => ({ ...one, what: one.name[0].toUpperCase() + one.name.slice(1) })),
    ...properties.map((one) => ({ ...one, what: ["Property ", mono(one.name)] })),
  ];
}

/** @param {ReturnType<typeof metadataChanges>} changes */
function changeList(changes) {
  const verdict = (/** @type {typeof changes[0]} */ { before, after }) => {
    if (before === undefined) return badge("added", "good");
    return after === undefined ? badge("dropped", "bad") : badge("changed", "warn");
  };
  const values = (/** @type {typeof changes[0]} */ { before, after }) => [
    before !== undefined && html`<del>${before || '""'}</del>`,
    before !== undefined && after !== undefined && muted(" → "),
    after !== undefined && html`<ins>${after || '""'}</ins>`,
  ];
  return grid(changes, [
    ["Change", verdict],
    ["Part", (one) => one.what],
    ["Value", values, "wide"],
  ]);
}

/** @param {{states: (State | undefined)[], isRenamed: boolean}} props */
function Content({ states, isRenamed }) {
  const [key, setKey] = useState(/** @type {string[] | undefined} */ (undefined));
  const versions = states.map((one) => [one?.snapshot?.["manifest-list"], one?.schema]);
  const state = useLoad(JSON.stringify([versions, key]), (signal) => inTurn(states, key, signal));
  const changes = metadataChanges(states);
  const summary = (/** @type {RowDiff} */ found) => {
    if (found.added === 0 && found.deleted === 0 && !found.problem) {
      const isAll = changes.length === 0 && !isRenamed && states.every(Boolean);
      return empty(isAll ? "No row, column or property differs." : "No row differs.");
    }
    const isEmptied = states[1] && found.rowsAfter === 0 && Number(found.rowsBefore) > 0;
    const lost = `The table is emptied: ${counted(found.rowsBefore, "row")} before, none after.`;
    return [isEmptied && notice("bad", lost), problemOf(found), numbers(found)];
  };
  return [
    loaded(state, summary),
    changes.length > 0 && html`<div class="changes">${changeList(changes)}</div>`,
    html`<${RowChanges} key="rows" found=${state.data} chosen=${key} choose=${setKey} />`,
  ];
}

/** @param {{pair: Pair}} props */
function OfTable({ pair: { kind, sides } }) {
  const key = JSON.stringify(sides.map((one) => [one?.names, one?.snapshot, one?.row.CHANGE_LSN]));
  const state = useLoad(key, async (signal) => [
    await stateOf(sides[0], signal),
    await stateOf(sides[1], signal),
  ]);
  if (state.error instanceof Refusal && state.error.code === FORBIDDEN) {
    const needed = neededIn(state.error.message);
    return notice("info", [html`<b>You may not read this table, so it has no diff.</b> `, needed]);
  }
  return loaded(state, (all) => html`<${Content} states=${all} isRenamed=${kind === "Renamed"} />`);
}

/** @param {{pair: Pair, note?: import("../../core/view.js").View}} props */
export function Diff({ pair, note }) {
  const [old, fresh] = pair.sides;
  const remarks = [
    pair.kind && badge(pair.kind.toLowerCase(), KINDS[pair.kind]),
    pair.kind === "Renamed" && `It was ${nameOf(old)}. `,
    pair.kind === "Replaced" &&
      !pair.isHidden &&
      "A new object has this name. Columns are matched by name. ",
    note,
  ];
  const isView = (fresh ?? old)?.row.TABLE_TYPE === "VIEW";
  const content = isView
    ? html`<${Definitions} sides=${pair.sides} />`
    : html`<${OfTable} pair=${pair} />`;
  const hidden = "You may not read the new object with this name, so it has no diff.";
  const body = pair.isHidden ? notice("info", hidden) : content;
  return html`<div class="diff">${card({ title: pair.name, note: remarks }, body)}</div>`;
}

/**
 * Shows the diffs of the tables and views among some pairs, beginning with emptied tables.
 * @param {{pairs: Pair[]}} props
 */
export function Diffs({ pairs }) {
  const [shown, setShown] = useState(DIFFS_PER_STEP);
  const all = pairs
    .filter(({ sides: [old, fresh] }) => (fresh ?? old)?.row.TABLE_ID)
    .sort((a, b) => Number(seemsEmptied(b)) - Number(seemsEmptied(a)));
  const keyOf = (/** @type {Pair} */ { sides }) => `${sides.map((one) => one?.row.TABLE_ID)}`;
  const more = html`<div class="more">
    ${muted(`The diffs of ${count(shown)} of ${count(all.length)} tables and views`)}
    ${button("Show more diffs", () => setShown(shown + DIFFS_PER_STEP), "small")}
  </div>`;
  return [
    all.slice(0, shown).map((pair) => html`<${Diff} key=${keyOf(pair)} pair=${pair} />`),
    all.length > shown && more,
  ];
}
