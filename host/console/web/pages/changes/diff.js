// The diffs of tables and views, each in a card. The browser reads the rows that differ.

import { count, counted, difference } from "../../core/format.js";
import { ONCE, useLoad } from "../../core/load.js";
import { Refusal, reason } from "../../core/server.js";
import { html, useState } from "../../core/view.js";
import { metadataDiff, viewDiff } from "../../iceberg/diff-metadata.js";
import { badge, button, card, empty, loaded, mono, muted, notice } from "../../parts/basics.js";
import { grid } from "../../parts/grid.js";
import { definition } from "../lake/definition.js";
import { withoutInherited } from "./diff-guards.js";
import { incomplete } from "./diff-incomplete.js";
import { DIFFS_PER_STEP, inTurn, statesOf, versionOf, viewsOf } from "./diff-load.js";
import { RowChanges } from "./diff-sample.js";
import { KINDS, nameOf, seemsEmptied } from "./pairs.js";

/** @import { RowDiff, State } from "../../iceberg/diff.js" */
/** @import { Scope } from "./diff-incomplete.js" */
/** @import { Pair } from "./pairs.js" */

const FORBIDDEN = 403;

/**
 * @param {string} before
 * @param {string} after
 * @param {boolean} [isExact] see {@link difference}
 */
export function definitionDifference(before, after, isExact) {
  const lines = difference(before, after, isExact);
  if (lines.every(({ sign }) => sign === " ")) return empty("The definition stayed the same.");
  const drawn = lines.map(({ sign, line }) => {
    const Tag = { "+": "ins", "-": "del", " ": "span" }[sign];
    return html`<${Tag}>${sign} ${line}<//>`;
  });
  return html`<pre class="difference">${drawn}</pre>`;
}

/** @param {{sides: Pair["sides"]}} props */
export function Definitions({ sides }) {
  const state = useLoad(
    "definitions",
    (signal) =>
      Promise.all(
        sides.map((one) =>
          one ? definition(one.names, signal, one.row.TABLE_TYPE === "VIEW") : "",
        ),
      ),
    ONCE,
  );
  return loaded(state, ([old, fresh]) => definitionDifference(old, fresh));
}

/** @param {unknown} error */
const clause = (error) => reason(error).replace(/\.$/, "");

/** @param {RowDiff} found */
function problemOf({ problem, added, mayBeEmptied }) {
  const missing = added === undefined ? "not compared" : "counted, but not shown";
  const sentences = [
    problem && `The rows are ${missing}: ${clause(problem)}.`,
    mayBeEmptied && "The table may be empty now: it has too many deletes to tell.",
  ];
  return sentences.filter(Boolean).join(" ");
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
 * @param {ReturnType<typeof metadataDiff>} found
 */
function metadataChanges({ columns, properties, definition: others }) {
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

/** @param {{states: (State | undefined)[], pair: Pair, scope: Scope}} props */
function Content({ states, pair, scope }) {
  const [key, setKey] = useState(/** @type {string[] | undefined} */ (undefined));
  const state = useLoad(
    JSON.stringify([states, key]),
    (signal) => inTurn(states, key, signal),
    ONCE,
  );
  const changes = metadataChanges(withoutInherited(metadataDiff(...states), pair, scope));
  const summary = (/** @type {RowDiff} */ found) => {
    if (found.added === 0 && found.deleted === 0 && !found.problem) {
      const isAll = changes.length === 0 && pair.kind !== "Renamed" && states.every(Boolean);
      return empty(isAll ? "No row, column or property differs." : "No row differs.");
    }
    const isEmptied = states[1] && found.rowsAfter === 0 && Number(found.rowsBefore) > 0;
    const lost = `The table is emptied: ${counted(found.rowsBefore, "row")} before, none after.`;
    const problem = problemOf(found);
    return [
      isEmptied && notice("bad", lost),
      problem && incomplete(problem, pair.name, scope),
      numbers(found),
    ];
  };
  return [
    loaded(state, summary),
    changes.length > 0 && html`<div class="changes">${changeList(changes)}</div>`,
    html`<${RowChanges} key="rows" found=${state.data} chosen=${key} choose=${setKey} />`,
  ];
}

/**
 * @param {string} kind
 * @param {unknown} error
 */
function notLoaded(kind, error) {
  if (error instanceof Refusal && error.code === FORBIDDEN) {
    return notice("info", [
      html`<b>You may not read this ${kind}, so it has no diff.</b> `,
      error.message,
    ]);
  }
  return notice("bad", `The ${kind} is not compared: ${clause(error)}.`);
}

/** @param {{pair: Pair, scope: Scope}} props */
function OfView({ pair, scope }) {
  const state = useLoad(versionOf(pair), (signal) => viewsOf(pair, signal), ONCE);
  if (state.error) return notLoaded("view", state.error);
  return loaded(state, ([old, fresh]) => {
    if (!fresh) return html`<${Definitions} sides=${pair.sides} />`;
    const all = metadataChanges(withoutInherited(viewDiff(old, fresh), pair, scope));
    if (all.length === 0) return empty("No query, column or property differs.");
    const queries = all.filter((one) => one.name.startsWith("query ("));
    const others = all.filter((one) => !queries.includes(one));
    return [
      others.length > 0 && html`<div class="changes">${changeList(others)}</div>`,
      queries.map(
        ({ what, before = "", after = "" }) =>
          html`<section class="part"><h3>${what}</h3>${definitionDifference(before, after, true)}</section>`,
      ),
    ];
  });
}

/** @param {{pair: Pair, scope: Scope}} props */
function OfTable({ pair, scope }) {
  const state = useLoad(versionOf(pair), (signal) => statesOf(pair, signal), ONCE);
  if (state.error) return notLoaded("table", state.error);
  return loaded(state, (all) => html`<${Content} states=${all} pair=${pair} scope=${scope} />`);
}

/** @param {{pair: Pair, scope: Scope, note?: import("../../core/view.js").View}} props */
export function Diff({ pair, scope, note }) {
  const [old, fresh] = pair.sides;
  const remarks = [
    pair.kind && badge(pair.kind.toLowerCase(), KINDS[pair.kind]),
    pair.kind === "Renamed" && `It was ${nameOf(old)}. `,
    pair.kind === "Replaced" &&
      !pair.isHidden &&
      "Another object has this name now. Columns are matched by name. ",
    pair.formerName && `It was ${pair.formerName}. `,
    note,
  ];
  const isView = (fresh ?? old)?.row.TABLE_TYPE === "VIEW";
  const content = isView
    ? html`<${OfView} pair=${pair} scope=${scope} />`
    : html`<${OfTable} pair=${pair} scope=${scope} />`;
  const itself = isView ? "this view" : "this table";
  const other = pair.kind === "Replaced" && !fresh ? "the new object with this name" : itself;
  const remedy = "A diff needs the SELECT privilege on both sides.";
  const hidden = `You may not read ${other}, so it has no diff. ${remedy}`;
  const body = pair.isHidden ? notice("info", hidden) : content;
  return html`<div class="diff">${card({ title: pair.name, note: remarks }, body)}</div>`;
}

/**
 * Shows the diffs of the tables and views among some pairs, beginning with emptied tables.
 * @param {{pairs: Pair[], scope: Scope}} props
 */
export function Diffs({ pairs, scope }) {
  const [shown, setShown] = useState(DIFFS_PER_STEP);
  const all = pairs
    .filter(({ sides: [old, fresh] }) => (fresh ?? old)?.row.TABLE_ID)
    .sort((a, b) => Number(seemsEmptied(b)) - Number(seemsEmptied(a)));
  const keyOf = (/** @type {Pair} */ { sides }) => `${sides.map((one) => one?.row.TABLE_ID)}`;
  const more = html`<div class="more">
    ${muted(`The diffs of ${count(shown)} of ${count(all.length)} tables and views`)}
    ${button("Show more diffs", () => setShown(shown + DIFFS_PER_STEP), "small")}
  </div>`;
  const hidden = pairs.filter((pair) => !pair.name).length;
  const unseen = `This diff is incomplete: you may not see ${count(hidden)} of the changed objects.`;
  return [
    hidden > 0 && notice("warn", unseen),
    all
      .slice(0, shown)
      .map((pair) => html`<${Diff} key=${keyOf(pair)} pair=${pair} scope=${scope} />`),
    all.length > shown && more,
  ];
}
