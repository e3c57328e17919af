// The live list of changes.

import { LIVE_MS, useLoad } from "../../core/load.js";
import { link } from "../../core/route.js";
import { lsnOf, objects, read, rows } from "../../core/server.js";
import { containing, name, text } from "../../core/sql.js";
import { html, useRef, useState } from "../../core/view.js";
import { anchor, badge, button, loaded, muted, when } from "../../parts/basics.js";
import { grid } from "../../parts/grid.js";
import { actionOf, catalogOf, details, summary } from "./reading.js";

/** @import { Row } from "../../core/server.js" */

/** The number of catalogs whose tags are looked up for one list of changes. */
const CATALOGS_MAX = 20;

/** @param {string} recorded */
export function actionBadge(recorded) {
  const action = recorded.replace("namespace", "database");
  if (/^(drop|purge|erase|delete|truncate)/.test(action)) return badge(action, "bad");
  if (/^(restore|recover|rollback|rule|overwrite)/.test(action)) return badge(action, "warn");
  if (/^(create|register)/.test(action)) return badge(action, "good");
  return badge(action, action === "append" ? "info" : "");
}

/**
 * Returns the tags of the catalogs in which a change names a catalog version.
 * @param {Row[]} changes
 */
export function useTags(changes) {
  const naming = changes.filter((change) => details(change).moment);
  const catalogs = [...new Set(naming.map(catalogOf))].slice(0, CATALOGS_MAX);
  const known = useRef(/** @type {Row[]} */ ([]));
  const state = useLoad(JSON.stringify([catalogs, naming[0]?.Lsn]), async (signal) => {
    // Without its tags, a change still has the catalog version.
    const tagsOf = async (/** @type {string} */ Catalog) => {
      const tags = await rows(`SHOW TAGS FROM ${name(Catalog)}`, signal).catch(() => []);
      return tags.map((tag) => ({ ...tag, Catalog }));
    };
    return (await Promise.all(catalogs.map(tagsOf))).flat();
  });
  known.current = state.data ?? known.current;
  return known.current;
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
  const tags = useTags(state.data?.changes ?? []);
  return loaded(state, ({ changes }) => [
    grid(
      changes,
      [
        ["Time", (row) => when(row.Time), "time"],
        ["User", (row) => row.User || muted("the cluster")],
        ["Action", (row) => actionBadge(actionOf(row))],
        ["Object", (row) => anchor(row.Object, link(["changes", row.Lsn, row.Object])), "name"],
        ["Details", (row) => muted(summary(row, tags)), "wide"],
      ],
      conditions.length > 0 ? "No change fits." : "Nothing that you may see has changed.",
    ),
    !isFixed &&
      changes.length === limit &&
      html`<div class="more">${button("Show older", () => setLimit(limit * 4), "small")}</div>`,
  ]);
}
