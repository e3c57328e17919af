// The counts and problems of the start page. The page does not wait for them.

import { bytes, count, counted, rowCount } from "../../core/format.js";
import { useLoad } from "../../core/load.js";
import { samples } from "../../core/pulse.js";
import { may } from "../../core/rights.js";
import { link } from "../../core/route.js";
import { objects, read, rows } from "../../core/server.js";
import { useShared } from "../../core/view.js";
import { anchor, figures, loaded, notice } from "../../parts/basics.js";
import { problems } from "../cluster/problems.js";
import { attention } from "../maintenance.js";

/** The number of tables with advice that are listed. The page Maintenance has more. */
const ADVISED_MAX = 5;
const FROM = "FROM quorate.table_health";
const COUNTS = "COUNT(*) AS n_tables, COUNT(Advice) AS n_advised, SUM(DataFiles) AS n_files";
const SUMS = `SUM(TotalRows) AS n_rows, MIN(RowsExact) AS is_exact, SUM(TotalBytes) AS n_bytes,
  COUNT(CASE WHEN TotalBytes IS NULL AND Snapshots > 0 THEN 1 END) AS n_unsized`;

/** @param {AbortSignal} signal */
async function totals(signal) {
  const [sums] = await rows(`SELECT ${COUNTS}, ${SUMS} ${FROM}`, signal);
  const limit = Math.min(Number(sums.n_advised), ADVISED_MAX);
  const statement = `SELECT * ${FROM} WHERE Advice IS NOT NULL LIMIT ${limit}`;
  const advised = limit > 0 ? await rows(statement, signal) : [];
  return { sums, advised };
}

export function Totals() {
  const state = useLoad("totals", totals);
  return loaded(state, ({ sums, advised }) => [
    figures([
      ["Iceberg tables", count(sums.n_tables)],
      ["Rows", rowCount(sums.n_rows, sums.is_exact)],
      ["Size", [sums.n_bytes && Number(sums.n_unsized) > 0 && "at least ", bytes(sums.n_bytes)]],
      ["Data files", count(sums.n_files)],
      ["Need attention", anchor(counted(sums.n_advised, "table"), link(["maintenance"]))],
    ]),
    attention(advised),
  ]);
}

export function ClusterProblems() {
  const look = async (/** @type {AbortSignal} */ signal) =>
    may("OPERATE") ? read("SHOW FRONTENDS", signal) : undefined;
  const { data } = useLoad("frontends", look);
  const metrics = useShared(samples).at(-1)?.values ?? new Map();
  if (!data) return null;
  return problems({ frontends: objects(data), warnings: data.warnings, backups: [], metrics })
    .filter(({ tone }) => tone !== "info")
    .map(({ tone, what }) => notice(tone, what, anchor("Cluster", link(["cluster"]))));
}
