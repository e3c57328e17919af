// The snapshots, branches and tags of a table, and the chart of its branch `main`.

import { count, millis, rowCount, zoned } from "../../core/format.js";
import { useLoad, useRows } from "../../core/load.js";
import { checkUpgraded } from "../../core/offer.js";
import { may } from "../../core/rights.js";
import { link } from "../../core/route.js";
import { isUnsupported, reason, rows } from "../../core/server.js";
import { name } from "../../core/sql.js";
import { html } from "../../core/view.js";
import { ask, undoable } from "../../parts/ask.js";
import {
  anchor,
  badge,
  button,
  card,
  empty,
  facts,
  loaded,
  mono,
  notice,
} from "../../parts/basics.js";
import { chart } from "../../parts/chart.js";
import { grid } from "../../parts/grid.js";
import { actionBadge } from "../changes/feed.js";
import { lakeLink } from "./names.js";

/** The number of newest snapshots that are shown. */
const SNAPSHOTS_MAX = 1000;
/** Pause between two looks at a table, in milliseconds. */
export const REFRESH_MS = 10_000;

/** @import { Row } from "../../core/server.js" */

/**
 * @param {string[]} names
 * @param {string} relation
 */
const select = ([catalog, database, table], relation) =>
  `SELECT * FROM ${name(catalog, database, `${table}$${relation}`)}`;

/** @param {Row} snapshot */
const total = (snapshot) => rowCount(snapshot.total_rows, snapshot.rows_exact);

/**
 * Returns snapshots, the newest first.
 * @param {string[]} names
 * @param {string} [where]
 */
export function useSnapshots(names, where = "") {
  const [from, limit] = [select(names, "snapshots"), `LIMIT ${SNAPSHOTS_MAX}`];
  const statement = `${from} ${where} ORDER BY sequence_number DESC, ordinal DESC ${limit}`;
  return useLoad(statement, (signal) => rows(statement, signal), REFRESH_MS);
}

/**
 * @param {string[]} names
 * @param {Row[]} main the snapshots of the branch, the newest first
 */
export function growth(names, main) {
  const title = "Rows and files over time";
  if (main.length === 0) {
    const connect = anchor("Connect a query engine", lakeLink(...names, "connect"));
    return card({ title }, empty(["The branch main has no snapshot. ", connect]));
  }
  // The last snapshot of each second stands for it. A writer's slow clock does not change the order.
  const points = /** @type {Map<number, Row>} */ (new Map());
  let time = 0;
  for (const row of main.toReversed()) {
    time = Math.max(time, millis(row.committed_at));
    points.set(time, row);
  }
  if (points.size < 2) return null;
  const charts = ["Rows", "Files"].map((what, colour) => {
    const totals = [...points.values()].map((row) => row[`total_${what.toLowerCase()}`]);
    return chart({
      label: `${what} of the table over its snapshots`,
      times: [...points.keys()],
      series: [{ name: what, values: totals.map((one) => (one ? Number(one) : null)) }],
      format: count,
      steps: true,
      colour,
    });
  });
  const note =
    main.some((row) => row.rows_exact === "0") && "With delete files, row counts are estimates.";
  return card({ title, note }, html`<div class="charts">${charts}</div>`);
}

/**
 * @param {string[]} names
 * @param {Row} target
 */
function rollBack(names, target) {
  const to = (/** @type {Row} */ row) =>
    `ALTER TABLE ${name(...names)} EXECUTE rollback_to_snapshot(${BigInt(row.snapshot_id)})`;
  /** @type {Row | undefined} */
  let current;
  ask({
    title: `Roll back ${names.join(".")}`,
    text: "The branch main moves to this snapshot. The columns stay, and so do the other snapshots until they expire.",
    verb: "Roll back",
    statement: () => to(target),
    plan: async (statement, signal) => {
      checkUpgraded();
      [current] = await rows(`${select(names, "snapshots")} WHERE is_current = 1`, signal);
      const view = facts([
        ["Snapshot", `${target.operation} of ${zoned(target.committed_at)}`],
        ["Rows", `${current ? total(current) : 0} → ${total(target)}`],
      ]);
      const warning =
        target.is_current_ancestor === "0" &&
        notice("warn", "This snapshot is not in main: it is on another branch, or was taken back.");
      return {
        view: [view, warning],
        refusal: current?.snapshot_id === target.snapshot_id && "This is the current snapshot.",
        losses: ["The table loses all changes of its rows since this snapshot."],
        statement: `${statement} IF SNAPSHOT ${BigInt(current?.snapshot_id ?? -1)}`,
      };
    },
    done: "Rolled back",
    result: () => undoable(`Rows now: ${total(target)}`, current && to(current)),
  });
}

/** @param {{names: string[]}} props */
export function Snapshots({ names }) {
  const [state, refs] = [useSnapshots(names), useRows(select(names, "refs"), REFRESH_MS)];
  const rowsAt = (/** @type {Record<string, string>} */ query) =>
    link(["lake", ...names, "rows"], query);
  const byId = new Map(state.data?.map((row) => [row.snapshot_id, row]));
  const named = (/** @type {Row[]} */ all) =>
    grid(
      all,
      [
        ["Name", (row) => anchor(row.name, rowsAt({ ref: row.name })), "name"],
        ["Type", (row) => badge(row.type.toLowerCase())],
        ["Rows", (row) => total(byId.get(row.snapshot_id) ?? {}), "number"],
        ["Snapshot", (row) => mono(row.snapshot_id), "wide minor"],
      ],
      "The table has no branch and no tag.",
    );
  const marks = (/** @type {Row} */ row) => [
    row.is_current === "1" && badge("current", "good"),
    row.is_current_ancestor === "0" && badge("not in main"),
    JSON.parse(row.refs || "[]").map((/** @type {string} */ one) => badge(one, "info")),
  ];
  const mayRollBack = may("UPDATE", names);
  const back = (/** @type {Row} */ row) =>
    mayRollBack &&
    row.is_current === "0" &&
    button("Roll back…", () => rollBack(names, row), "small");
  const diff = (/** @type {Row} */ { snapshot_id: snapshot }) =>
    html`<a class="button small" href=${link(["lake", ...names, "diff"], { snapshot })}>Changed rows</a>`;
  const open = (/** @type {Row} */ { snapshot_id: id, committed_at: time }) =>
    html`<a href=${rowsAt({ snapshot: id })}>${zoned(time)}</a><small class="id">${id}</small>`;
  const list = (/** @type {Row[]} */ all) =>
    grid(
      all,
      [
        ["Snapshot", open, "name"],
        ["Operation", (row) => [actionBadge(row.operation), marks(row)], "wide"],
        ["Added", (row) => count(row.added_rows), "number"],
        ["Deleted", (row) => count(row.deleted_rows), "number"],
        ["Rows", total, "number"],
        ["Files", (row) => count(row.total_files), "number"],
        ["User", (row) => row.user, "minor user"],
        ["", (row) => [back(row), " ", diff(row)], "actions wrapping"],
      ],
      "The table has no snapshot.",
    );
  const note = state.data?.length === SNAPSHOTS_MAX && `The newest ${count(SNAPSHOTS_MAX)}.`;
  return [
    card(
      { title: "Branches and tags" },
      isUnsupported(refs.error) ? empty(reason(refs.error)) : loaded(refs, named),
    ),
    card({ title: "Snapshots", note }, loaded(state, list)),
  ];
}
