// The reasons for which maintenance keeps snapshots and files.

import { counted } from "../../core/format.js";
import { useLoad } from "../../core/load.js";
import { isDenied, rows } from "../../core/server.js";
import { anchor, badge, card, loaded, muted, when } from "../../parts/basics.js";
import { grid } from "../../parts/grid.js";
import { lakeLink, named, withCase } from "./names.js";

/** The number of pins that are listed. */
const HOLDS_MAX = 100;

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
  const [Catalog, Database, Table] = names;
  // The catalog looks up only the names that are compared with `=`.
  const part = (/** @type {Row} */ own) => `SELECT * FROM quorate.holds WHERE ${named(own)}`;
  const from = Table
    ? `(${part({ Catalog, Scope: "CATALOG" })} UNION ALL ${part({ Catalog, Database, Table })}) AS around`
    : "quorate.holds";
  const places = ["`Catalog`", "`Database`", "`Table`"];
  const same = `${places.join(", ")}, Kind, \`Until\``;
  return rows(
    `SELECT ${same}, MIN(Name) AS Name, MIN(Since) AS Since, MIN(Reason) AS Reason, COUNT(*) AS Holds
     FROM ${from}
     GROUP BY ${places.map(withCase).join(", ")}, Kind, \`Until\`, CASE WHEN Kind = 'BACKUP' THEN '' ELSE Name END
     ORDER BY COALESCE(\`Table\`, '') <> '', ${same} LIMIT ${HOLDS_MAX + 1}`,
    signal,
  );
}

/** @param {{names?: string[]}} props the table; all pins without one */
export function Holds({ names = [] }) {
  const state = useLoad(JSON.stringify(names), (signal) => holds(names, signal));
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
