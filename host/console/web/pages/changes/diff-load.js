// Loads the two states of a table or view, and compares rows once for all parts of a page.

import { route } from "../../core/route.js";
import { session } from "../../core/server.js";
import { Exceeded } from "../../iceberg/limits.js";
import { choose, loadTable, loadView } from "../../iceberg/table.js";
import { nameOf, tablesNamed } from "./pairs.js";

/** @import { RowDiff, State } from "../../iceberg/diff.js" */
/** @import { Pair, Side } from "./pairs.js" */

/** The number of diffs that a page computes at first, and after each click. */
export const DIFFS_PER_STEP = 10;
/** The number of differing rows that are shown for a table. */
const SAMPLE_ROWS = 10;
/** The number of results that a page keeps. */
const KEPT_MAX = 3 * DIFFS_PER_STEP;

/** @type {Map<string, RowDiff>} by all that was compared */
const kept = new Map();
for (const shared of [route, session]) shared.watch(() => kept.clear());
/** The end of the last diff that was started. One runs at a time, which bounds the memory. */
let last = /** @type {Promise<unknown>} */ (Promise.resolve());

/**
 * @param {(State | undefined)[]} states
 * @param {string[] | undefined} key
 * @param {AbortSignal} signal
 */
export function inTurn([old, fresh], key, signal) {
  const mine = last.then(async () => {
    signal.throwIfAborted();
    // Only diffs and rows need the libraries for Parquet.
    const { rowDiff } = await import("../../iceberg/diff.js");
    const id = JSON.stringify([old, fresh, key]);
    const found =
      kept.get(id) ?? (await rowDiff(old, fresh, { key, sampleRows: SAMPLE_ROWS }, signal));
    if (!found.problem || found.problem instanceof Exceeded) kept.set(id, found);
    if (kept.size > KEPT_MAX) kept.delete([...kept.keys()][0]);
    return found;
  });
  last = mine.catch(() => {});
  return mine;
}

/**
 * Refuses a name that could load another object.
 * @param {Side} side
 * @param {AbortSignal} signal
 */
async function checkName(side, signal) {
  if (!side.names[1].includes(".")) return;
  const kind = side.row.TABLE_TYPE === "VIEW" ? "view" : "table";
  const { length } = await tablesNamed(side.names, signal, kind === "view");
  if (length > 1) {
    throw new Error(
      `${length} namespaces have a ${kind} ${nameOf(side)}; rename one of the ${kind}s`,
    );
  }
}

/**
 * @param {Pair} pair
 * @param {AbortSignal} signal
 */
export async function viewsOf({ sides }, signal) {
  for (const side of sides) if (side) await checkName(side, signal);
  return Promise.all(sides.map((side) => side && loadView(side.names, signal)));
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
  await checkName(side, signal);
  const table = await loadTable(names, snapshot ? "all" : "refs", signal);
  return { ...table, ...choose(table.metadata, { snapshot, ref: "" }) };
}

/**
 * @param {Pair} pair
 * @param {AbortSignal} signal
 */
export const statesOf = async ({ sides }, signal) => [
  await stateOf(sides[0], signal),
  await stateOf(sides[1], signal),
];

/**
 * Returns a text that changes with each side of a pair.
 * @param {Pair} pair
 */
export const versionOf = ({ sides }) =>
  JSON.stringify(
    sides.map((one) => [one?.names, one?.snapshot, one?.row.TABLE_ID, one?.row.CHANGE_LSN]),
  );
