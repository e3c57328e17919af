// Folds the many changes of one catalog version, such as a step of a merge, into one line.

/** @import { Row } from "../../core/server.js" */

/**
 * A line of the list. A fold has `inner` changes, and a `change` only if one has caused the others.
 * @typedef {{change?: Row, inner: Row[]}} Line
 */

/** So many changes of one catalog version keep their own lines. */
const UNFOLDED_MAX = 10;

/**
 * Tells whether a change is about the tag that a large merge or restore has while it runs.
 * @param {Row} change
 */
const isOfInnerTag = (change) =>
  change.Action.endsWith(" tag") && /@running_(merge|restore)_[\d-]+$/.test(change.Object);

/** @param {Row} change */
const isCause = (change) => /^(merge branch|restore (catalog|database))$/.test(change.Action);

/**
 * @param {Row[]} changes
 * @returns {Line[]}
 */
export const unfolded = (changes) => changes.map((change) => ({ change, inner: [] }));

/**
 * @param {Row[]} changes
 * @returns {Line[]}
 */
export function folded(changes) {
  const groups = /** @type {Row[][]} */ ([]);
  for (const change of changes.filter((one) => !isOfInnerTag(one))) {
    const last = groups.at(-1);
    if (last?.[0].Lsn === change.Lsn && last[0].User === change.User) last.push(change);
    else groups.push([change]);
  }
  return groups.flatMap((all) => {
    if (all.length <= UNFOLDED_MAX) return unfolded(all);
    const change = all.find(isCause);
    return { change, inner: all.filter((one) => one !== change) };
  });
}
