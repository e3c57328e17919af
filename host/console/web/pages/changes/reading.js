// Reads the details of a row of quorate.changes, and puts them into words.

import { counted } from "../../core/format.js";

/** @import { Row } from "../../core/server.js" */

/** The details that list names, with the words before the names. */
const LISTS = {
  "added-columns": "added",
  "changed-columns": "changed",
  "renamed-columns": "renamed a column to",
  "dropped-columns": "dropped",
  "created-branches": "new branch",
  "created-tags": "new tag",
  "moved-refs": "moved",
  "dropped-refs": "dropped the branch or tag",
  "held-snapshots": "a pin has kept the snapshot",
};
/** The number of tags that are named for one catalog version. */
const TAGS_MAX = 3;

/**
 * Returns the details of a change. Ids of snapshots become texts, which keep all their digits.
 * @param {Row} change
 * @returns {Record<string, string | number | string[] | undefined>}
 */
export function details(change) {
  const exact = change.Details.replace(/"(?:[^"\\]|\\.)*"|-?\d{16,}/g, (found) =>
    found.startsWith('"') ? found : `"${found}"`,
  );
  try {
    return JSON.parse(exact) ?? {};
  } catch {
    return { details: change.Details };
  }
}

/**
 * Returns the catalog of a change. Its name has neither a dot nor `@`.
 * @param {Row} change
 */
export const catalogOf = (change) => change.Object.split(/[.@]/)[0];

/**
 * Returns the action of a change. Iceberg calls the snapshot of a compaction `replace`, but a
 * replaced table or view has this action too. A stored change from 0.6.0 has the action of its last
 * snapshot, which is an append also after a delete.
 * @param {Row} change
 */
export function actionOf(change) {
  const { operation, "deleted-rows": deleted } = details(change);
  if (change.Action === "append" && Number(deleted) > 0) return "overwrite";
  return change.Action === "replace" && operation === "replace" ? "compaction" : change.Action;
}

/**
 * Names the catalog version to which a restore went, or at which a merged branch began. A change
 * records only the version, so the name is that of the tags that the version had by then.
 * @param {Row} change
 * @param {Row[]} tags rows of SHOW TAGS, with their `Catalog`
 */
export function pointOf(change, tags) {
  const [{ moment }, catalog] = [details(change), catalogOf(change)];
  const names = tags
    .filter((tag) => tag.Catalog === catalog && tag.Position === moment)
    .filter((tag) => tag.CreateTime <= change.Time)
    .slice(0, TAGS_MAX)
    .map((tag) => tag.Tag);
  return names.length > 0 ? `tag ${names.join(", ")} (${moment})` : `catalog version ${moment}`;
}

/** @param {Row} change */
function rowsOf(change) {
  const all = details(change);
  const amount = (/** @type {string} */ key, /** @type {string} */ noun) =>
    counted(String(all[key]), noun);
  // The counts are those of a whole commit, which may have appended before it has compacted.
  if (
    actionOf(change) === "compaction" &&
    !(Number(all["added-rows"] ?? 0) > Number(all["deleted-rows"] ?? 0))
  ) {
    if (!all["added-rows"]) return ["wrote no data file"];
    const files = all["added-files"] ? ` into ${amount("added-files", "file")}` : "";
    return [`rewrote ${amount("added-rows", "row")}${files}`];
  }
  return [
    all["added-rows"] && `+${amount("added-rows", "row")}`,
    all["deleted-rows"] && `−${amount("deleted-rows", "row")}`,
    all["equality-deletes"] && amount("equality-deletes", "equality delete"),
    all["previous-id"] && all["total-rows"] && `now ${amount("total-rows", "row")}`,
  ];
}

/**
 * @param {Row} change
 * @param {Row[]} tags see {@link pointOf}
 */
export function summary(change, tags) {
  const all = details(change);
  const list = (/** @type {string} */ key) => [all[key]].flat().join(", ");
  // The change of a tag or a branch has the current name of its catalog.
  const isRenamed = change.CurrentName?.includes(".") && change.CurrentName !== change.Object;
  const parts = [
    // The text of a warning has the name already.
    all.rule && change.Action !== "rule warning" && `rule ${all.rule}`,
    ...rowsOf(change),
    all["removed-snapshots"] && `removed ${counted(list("removed-snapshots"), "snapshot")}`,
    ...Object.entries(LISTS).map(([key, words]) => all[key] && `${words} ${list(key)}`),
    all["old-name"] && `was ${all["old-name"]}`,
    isRenamed && `now called ${change.CurrentName}`,
    all.moment &&
      `${change.Action.endsWith(" branch") ? "begun at" : "to"} ${pointOf(change, tags)}`,
    all["changed-properties"] &&
      !change.Action.startsWith("create") &&
      `set ${list("changed-properties")}`,
    all.reason,
    all.text,
  ];
  return parts.filter(Boolean).join(" · ");
}
