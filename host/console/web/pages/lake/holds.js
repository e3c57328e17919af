// The reasons for which maintenance keeps snapshots and files.

import { counted } from "../../core/format.js";
import { useLoad } from "../../core/load.js";
import { isDenied, rows } from "../../core/server.js";
import { text } from "../../core/sql.js";
import { anchor, badge, card, loaded, muted, when } from "../../parts/basics.js";
import { grid } from "../../parts/grid.js";
import { lakeLink } from "./names.js";

/** The number of pins that are listed. */
const HOLDS_MAX = 100;
/** Pause between two looks at the pins, in milliseconds. */
const REFRESH_MS = 30_000;

/** @import { Row } from "../../core/server.js" */

/**
 * Returns a link to the catalog, database or table of a row.
 * @param {Row} row
 */
export function target(row) {
  const names = [row.Catalog, row.Database, row.Table].filter(Boolean);
  return anchor(names.join(".") || "all catalogs", lakeLink(...names));
}

/**
 * Returns the pins on a table and on its catalog, or all. Scheduled backups share one row.
 * @param {string[]} names
 * @param {AbortSignal} signal
 */
function holds(names, signal) {
  const places = ["`Catalog`", "`Database`", "`Table`"];
  const own = names.map((one, at) => `${places[at]} = ${text(one)}`);
  // The catalog looks up only the names that are compared with `=`.
  const parts = [`${own[0]} AND \`Scope\` = 'CATALOG'`, own.join(" AND ")];
  const around = parts.map((part) => `SELECT * FROM quorate.holds WHERE ${part}`);
  const from = names.length > 0 ? `(${around.join(" UNION ALL ")}) AS around` : "quorate.holds";
  const same = `${places.join(", ")}, Kind, \`Until\``;
  return rows(
    `SELECT ${same}, MIN(Name) AS Name, MIN(Since) AS Since, MIN(Reason) AS Reason, COUNT(*) AS Holds
     FROM ${from}
     GROUP BY ${same}, CASE WHEN Kind = 'BACKUP' THEN '' ELSE Name END
     ORDER BY COALESCE(\`Table\`, '') <> '', ${same} LIMIT ${HOLDS_MAX + 1}`,
    signal,
  );
}

/** @param {{names?: string[]}} props the table; all pins without one */
export function Holds({ names = [] }) {
  const state = useLoad(JSON.stringify(names), (signal) => holds(names, signal), REFRESH_MS);
  if (isDenied(state.error)) return null;
  const label = (/** @type {Row} */ row) =>
    row.Kind === "BACKUP" && Number(row.Holds) > 1 ? counted(row.Holds, "backup") : row.Name;
  const list = (/** @type {Row[]} */ all) =>
    grid(
      all.slice(0, HOLDS_MAX),
      [
        ["Pin", (row) => badge(row.Kind.toLowerCase())],
        ["Name", label, "name"],
        ["For", target, "name"],
        ["Since", (row) => when(row.Since), "titled"],
        ["Until", (row) => when(row.Until), "titled"],
        ["Reason", (row) => muted(row.Reason), "wide"],
      ],
      "Nothing pins snapshots or files beyond their age.",
    );
  const isCut = (state.data?.length ?? 0) > HOLDS_MAX;
  const note = isCut ? `The first ${HOLDS_MAX}; quorate.holds has all.` : undefined;
  return card({ title: "Why files are kept", note }, loaded(state, list));
}
