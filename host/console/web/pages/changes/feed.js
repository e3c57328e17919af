// The live list of changes.

import { counted } from "../../core/format.js";
import { LIVE_MS, useLoad } from "../../core/load.js";
import { link } from "../../core/route.js";
import { lsnOf, objects, read } from "../../core/server.js";
import { containing, text } from "../../core/sql.js";
import { html, useState } from "../../core/view.js";
import { anchor, badge, button, loaded, muted, when } from "../../parts/basics.js";
import { grid } from "../../parts/grid.js";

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
  "held-snapshots": "a hold has kept the snapshot",
};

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

/** @param {string} recorded */
export function actionBadge(recorded) {
  const action = recorded.replace("namespace", "database");
  if (/^(drop|purge|erase|delete|truncate)/.test(action)) return badge(action, "bad");
  if (/^(restore|recover|rollback|rule|overwrite)/.test(action)) return badge(action, "warn");
  if (/^(create|register)/.test(action)) return badge(action, "good");
  return badge(action, action === "append" ? "info" : "");
}

/** @param {Row} change */
function summary(change) {
  const all = details(change);
  const list = (/** @type {string} */ key) => [all[key]].flat().join(", ");
  const parts = [
    all["added-rows"] && `+${counted(list("added-rows"), "row")}`,
    all["deleted-rows"] && `−${counted(list("deleted-rows"), "row")}`,
    all["equality-deletes"] && counted(list("equality-deletes"), "equality delete"),
    all["previous-id"] && all["total-rows"] && `now ${counted(list("total-rows"), "row")}`,
    all["removed-snapshots"] && `removed ${counted(list("removed-snapshots"), "snapshot")}`,
    ...Object.entries(LISTS).map(([key, words]) => all[key] && `${words} ${list(key)}`),
    all["old-name"] && `was ${all["old-name"]}`,
    all.moment && `${change.Action.endsWith(" branch") ? "begun at" : "to"} ${all.moment}`,
    all["changed-properties"] &&
      !change.Action.startsWith("create") &&
      `set ${list("changed-properties")}`,
    all.reason,
    all.text,
  ];
  return parts.filter(Boolean).join(" · ");
}

/**
 * @param {object} props
 * @param {number} props.size the number of changes that are shown at first
 * @param {boolean} [props.isFixed] true if older changes are not offered
 * @param {string} [props.exactly] the name of the only object
 * @param {string} [props.object] a part of the names of the objects
 * @param {string} [props.user] a part of the names of the users
 */
export function Feed({ size, isFixed, exactly, object, user }) {
  const [limit, setLimit] = useState(size);
  const conditions = [
    exactly && `Object = ${text(exactly)}`,
    object && `Object LIKE ${containing(object)}`,
    user && `\`User\` LIKE ${containing(user)}`,
  ].filter(Boolean);
  const state = useLoad(
    JSON.stringify([conditions, limit]),
    // Later looks read only what is new.
    async (signal, /** @type {{changes: Row[], lsn: number} | undefined} */ last) => {
      const where = [`Lsn > ${last?.lsn ?? 0}`, ...conditions].join(" AND ");
      const result = await read(
        `SELECT * FROM quorate.changes WHERE ${where} LIMIT ${limit}`,
        signal,
      );
      const changes = [...objects(result), ...(last?.changes ?? [])].slice(0, limit);
      return { changes, lsn: Math.max(lsnOf(result.position), Number(changes[0]?.Lsn ?? 0)) };
    },
    LIVE_MS,
  );
  return loaded(state, ({ changes }) => [
    grid(
      changes,
      [
        ["Time", (row) => when(row.Time), "time"],
        ["User", (row) => row.User || muted("the cluster")],
        ["Action", (row) => actionBadge(row.Action)],
        ["Object", (row) => anchor(row.Object, link(["changes", row.Lsn, row.Object])), "name"],
        ["Details", (row) => muted(summary(row)), "wide"],
      ],
      conditions.length > 0 ? "No change fits." : "Nothing that you may see has changed.",
    ),
    !isFixed &&
      changes.length === limit &&
      html`<div class="more">${button("Show older", () => setLimit(limit * 4), "small")}</div>`,
  ]);
}
