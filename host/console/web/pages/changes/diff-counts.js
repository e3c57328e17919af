// The column of a list of changes that has the numbers of added and deleted rows.

import { count } from "../../core/format.js";
import { ONCE, useLoad } from "../../core/load.js";
import { reason } from "../../core/server.js";
import { html, useState } from "../../core/view.js";
import { badge, button } from "../../parts/basics.js";
import { DIFFS_PER_STEP, inTurn, statesOf, versionOf } from "./diff-load.js";

/** @import { Pair } from "./pairs.js" */

/** @param {unknown} why */
const unknown = (why) => html`<span title=${reason(why)}>${badge("incomplete", "warn")}</span>`;

const waiting = () => html`<span class="muted" aria-busy="true">…</span>`;

/** @param {{pair: Pair, isEager: boolean}} props */
function Counts({ pair, isEager }) {
  const [isAsked, setAsked] = useState(false);
  const runs = isEager || isAsked;
  const { data, error } = useLoad(
    versionOf(pair) + runs,
    async (signal) => (runs ? inTurn(await statesOf(pair, signal), undefined, signal) : undefined),
    ONCE,
  );
  if (!runs) return button("Count", () => setAsked(true), "small");
  if (error) return unknown(error);
  if (!data) return waiting();
  const { added, deleted, problem } = data;
  if (added === undefined) return unknown(problem);
  const plus = html`<span class=${added ? "good" : ""}>+${count(added)}</span>`;
  const minus = html`<span class=${deleted ? "bad" : ""}>−${count(deleted)}</span>`;
  return html`<span class="counts">${plus} ${minus}</span>`;
}

/**
 * The first tables are counted at once, and each further one after a click.
 * @template T
 * @param {T[]} tables the rows of the list that stand for tables
 * @param {(row: T) => import("../../core/load.js").Loaded<Pair>} pairOf
 * @returns {import("../../parts/grid.js").Column<T>}
 */
export function countsColumn(tables, pairOf) {
  const places = new Map(tables.map((row, at) => [row, at]));
  const cell = (/** @type {T} */ row) => {
    const at = places.get(row);
    if (at === undefined) return "–";
    const { data, error } = pairOf(row);
    if (error) return unknown(error);
    return data ? html`<${Counts} pair=${data} isEager=${at < DIFFS_PER_STEP} />` : waiting();
  };
  return ["Changed rows", cell, "number"];
}
