// The view of a table.

import { bytes, count, millis } from "../../core/format.js";
import { useLoad, useRows } from "../../core/load.js";
import { read, rows } from "../../core/server.js";
import { name, text } from "../../core/sql.js";
import { html } from "../../core/view.js";
import {
  anchor,
  badge,
  beside,
  button,
  card,
  empty,
  facts,
  figures,
  head,
  loaded,
  mono,
  notice,
  tabs,
  when,
} from "../../parts/basics.js";
import { chart } from "../../parts/chart.js";
import { grid, resultGrid } from "../../parts/grid.js";
import { actionBadge, Feed } from "../changes/feed.js";
import { restore } from "../changes/restore.js";
import { runTask } from "../maintenance.js";
import { Privileges, Properties, Rules, setProperty } from "./definition.js";
import { Engines } from "./engines.js";
import { Holds } from "./holds.js";
import { INTERNAL, lakeLink } from "./names.js";
import { columnHistory, columns, metadata, partitioning, SummaryColumns } from "./schemas.js";

/** The number of newest snapshots that are shown. */
const SNAPSHOTS_MAX = 1000;
/** Pause between two looks at the table, in milliseconds. */
const REFRESH_MS = 10_000;

/** @import { Row } from "../../core/server.js" */

/**
 * @param {string[]} names
 * @param {AbortSignal} signal
 */
async function summary([catalog, database, table], signal) {
  const from = name(catalog, "information_schema", "tables");
  const where = `TABLE_SCHEMA = ${text(database)} AND TABLE_NAME = ${text(table)}`;
  const found = await rows(`SELECT * FROM ${from} WHERE ${where}`, signal);
  const row = found.find((one) => one.TABLE_NAME === table && one.TABLE_SCHEMA === database);
  const isView = row?.TABLE_TYPE === "VIEW";
  const isIceberg = catalog !== INTERNAL && !isView;
  if (!row || !isIceberg) return { row, isView, isIceberg };
  const own = `\`Catalog\` = ${text(catalog)} AND \`Database\` = ${text(database)}`;
  const health = await rows(
    `SELECT * FROM quorate.table_health WHERE ${own} AND \`Table\` = ${text(table)}`,
    signal,
  );
  return { row, isView, isIceberg, health: health.find((one) => one.Table === table) };
}

/** @param {string[]} names */
function useSnapshots([catalog, database, table]) {
  const from = name(catalog, database, `${table}$snapshots`);
  const order = `ORDER BY lsn DESC, committed_at DESC LIMIT ${SNAPSHOTS_MAX}`;
  return useRows(`SELECT * FROM ${from} ${order}`, REFRESH_MS);
}

/** @param {{names: string[]}} props */
function Growth({ names }) {
  const state = useSnapshots(names);
  const draw = (
    /** @type {Row[]} */ all,
    /** @type {string} */ title,
    /** @type {number} */ colour,
  ) => {
    // A time has whole seconds, and the newest snapshot of each second stands for it.
    const last = new Map(all.toReversed().map((row) => [millis(row.committed_at), row]));
    const points = [...last].sort(([a], [b]) => a - b);
    const totals = points.map(([, row]) => row[`total_${title.toLowerCase()}`]);
    return chart({
      label: `${title} of the table over its snapshots`,
      times: points.map(([time]) => time),
      series: [{ name: title, values: totals.map((total) => (total ? Number(total) : null)) }],
      format: count,
      steps: true,
      colour,
    });
  };
  const charts = loaded(state, (all) =>
    all.length === 0
      ? empty([
          "No engine has written to this table. ",
          anchor("Connect one", lakeLink(...names, "connect")),
        ])
      : html`<div class="charts">${draw(all, "Rows", 0)}${draw(all, "Files", 1)}</div>`,
  );
  return card({ title: "Rows and files over time" }, charts);
}

/** @param {{names: string[]}} props */
function Snapshots({ names }) {
  const list = loaded(useSnapshots(names), (all) =>
    grid(
      all,
      [
        ["Time", (row) => row.committed_at],
        ["Operation", (row) => actionBadge(row.operation)],
        ["Added", (row) => count(row.added_rows), "number"],
        ["Deleted", (row) => count(row.deleted_rows), "number"],
        ["Rows", (row) => count(row.total_rows), "number"],
        ["Files", (row) => count(row.total_files), "number"],
        ["User", (row) => row.user, "wide"],
        ["Id", (row) => mono(row.snapshot_id), "minor"],
      ],
      "The table has no snapshot.",
    ),
  );
  return card({ title: "Snapshots" }, list);
}

/**
 * @param {string[]} names
 * @param {Row} row
 */
function health(names, row) {
  const isOn = row.Maintenance !== "OFF";
  const words =
    "With maintenance on, old snapshots expire, and files that no table needs are deleted.";
  const toggle = () => setProperty(names, "maintenance", isOn ? "off" : "on", words);
  const actions = button("Run a task", () => runTask(names), "small");
  const state = [
    badge(row.Maintenance.toLowerCase(), row.Maintenance === "ON" ? "good" : ""),
    button(isOn ? "Switch off" : "Switch on", toggle, "link"),
  ];
  return card(
    { title: "Health", actions },
    row.Advice ? notice("warn", row.Advice) : notice("good", "Nothing needs attention."),
    facts([
      ["Maintenance", state],
      ["Mean size of a file", bytes(row.MeanFileBytes)],
      ["Delete files", count(row.DeleteFiles)],
      ["Size of the metadata", bytes(row.MetadataBytes)],
      ["Merged appends", count(row.MergedAppends)],
      ["Sampled conflicts", count(row.SampledConflicts)],
    ]),
  );
}

/** @param {{names: string[]}} props */
function Partitions({ names }) {
  const state = useLoad("partitions", (signal) =>
    read(`SHOW PARTITIONS FROM ${name(...names)}`, signal),
  );
  return card({ title: "Partitions" }, loaded(state, resultGrid));
}

/** @param {{names: string[], tab?: string, about: Awaited<ReturnType<typeof summary>>, row: Row}} props */
function Sections({ names, tab = "overview", about: { isView, isIceberg, health: state }, row }) {
  const table = useLoad(
    "metadata",
    async (signal) => (isIceberg ? metadata(names, signal) : null),
    3 * REFRESH_MS,
  );
  const fields = () => {
    if (table.data === null || (table.error && !table.data))
      return html`<${SummaryColumns} names=${names} />`;
    return loaded({ data: table.data }, columns);
  };
  const isLake = names[0] !== INTERNAL;
  /** @type {Record<string, false | (() => import("../../core/view.js").View)>} */
  const sections = {
    Overview: () => [
      state &&
        figures([
          ["Rows", count(row.TABLE_ROWS)],
          ["Size", bytes(row.DATA_LENGTH)],
          ["Data files", count(state.DataFiles)],
          ["Snapshots", count(state.Snapshots)],
          ["Last change", when(row.UPDATE_TIME)],
        ]),
      isIceberg && html`<${Growth} names=${names} />`,
      beside(card({ title: "Columns" }, fields()), state && health(names, state)),
      isIceberg && html`<${Holds} names=${names} />`,
    ],
    History: () => [
      isIceberg &&
        card(
          { title: "History of the columns" },
          loaded(table, (one) => one && columnHistory(one)),
        ),
      card({ title: "Changes" }, html`<${Feed} exactly=${names.join(".")} size=${10} />`),
    ],
    Snapshots: isIceberg && (() => html`<${Snapshots} names=${names} />`),
    Partitions:
      !isView &&
      (() =>
        isIceberg
          ? loaded(table, (one) => one && partitioning(one))
          : html`<${Partitions} names=${names} />`),
    Properties: () => html`<${Properties} names=${names} isView=${isView} />`,
    Rules: isLake && (() => html`<${Rules} names=${names} isView=${isView} />`),
    Privileges: () => html`<${Privileges} names=${names} isView=${isView} />`,
    Connect: isIceberg && (() => html`<${Engines} names=${names} />`),
  };
  const offered = Object.keys(sections).filter((label) => sections[label]);
  const chosen = offered.find((label) => label.toLowerCase() === tab) ?? "Overview";
  const href = (/** @type {string} */ label) => lakeLink(...names, label.toLowerCase());
  const show = sections[chosen];
  return [
    tabs(offered.map((label) => ({ label, href: href(label), isCurrent: label === chosen }))),
    show ? show() : null,
  ];
}

/** @param {{names: string[], tab?: string}} props */
export function Table({ names, tab }) {
  const [catalog, database, table] = names;
  const state = useLoad("table", (signal) => summary(names, signal), REFRESH_MS);
  const { row, isView, isIceberg } = state.data ?? {};
  /** @type {[string, string][]} */
  const path = [
    ["Catalogs", lakeLink()],
    [catalog, lakeLink(catalog)],
    [database, lakeLink(catalog, database)],
  ];
  const kind = isView ? "View" : isIceberg ? `Iceberg v${row?.VERSION}` : row?.ENGINE;
  const note = row && [badge(kind), " ", row.TABLE_COMMENT];
  const actions = row && catalog !== INTERNAL && button("Restore…", () => restore(names));
  const missing = "There is no such table, or you have no privilege on it. ";
  return [
    head({ title: table, path, note, actions }),
    loaded(state, (about) =>
      about.row
        ? html`<${Sections} names=${names} tab=${tab} about=${about} row=${about.row} />`
        : empty([missing, anchor("See the recycle bin", "#/changes/bin")]),
    ),
  ];
}
