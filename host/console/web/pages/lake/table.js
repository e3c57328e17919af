// The view of a table.

import { bytes, count, rowCount } from "../../core/format.js";
import { useLoad } from "../../core/load.js";
import { may, momentOf } from "../../core/rights.js";
import { read, rows } from "../../core/server.js";
import { name } from "../../core/sql.js";
import { html } from "../../core/view.js";
import { loadTable } from "../../iceberg/table.js";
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
  notice,
  tabs,
  when,
} from "../../parts/basics.js";
import { resultGrid } from "../../parts/grid.js";
import { Feed } from "../changes/feed.js";
import { adviceOf, taskButton } from "../maintenance.js";
import { Privileges, Properties, Rules, setProperty, ViewQuery } from "./definition.js";
import { Engines } from "./engines.js";
import { IcebergPartitions, TableFiles } from "./files.js";
import { Holds } from "./holds.js";
import { INTERNAL, lakeLink, named, tableRow } from "./names.js";
import { Rows } from "./rows.js";
import { columnHistory, columns, partitioning, SummaryColumns } from "./schemas.js";
import { growth, REFRESH_MS, Snapshots, useSnapshots } from "./snapshots.js";
import { TableDiff } from "./table-diff.js";
import { pastActions } from "./travel.js";

/** @import { Row } from "../../core/server.js" */

/**
 * @param {string[]} names
 * @param {AbortSignal} signal
 */
async function summary([catalog, database, table], signal) {
  const row = await tableRow([catalog, database, table], signal);
  const isView = row?.TABLE_TYPE === "VIEW";
  const isIceberg = catalog !== INTERNAL && !isView;
  if (!row || !isIceberg || momentOf(catalog).moment) return { row, isView, isIceberg };
  const where = named({ Catalog: catalog, Database: database, Table: table });
  const health = await rows(`SELECT * FROM quorate.table_health WHERE ${where}`, signal);
  return { row, isView, isIceberg, health: health.at(0) };
}

/** @param {{names: string[], row: Row, state?: Row}} props the past has no `state` of health */
function Content({ names, row, state }) {
  const main = useSnapshots(names, "WHERE is_current_ancestor = 1");
  const [current] = main.data ?? [];
  const unsized = html`<span class="muted" title="The writer states no size in its snapshots.">not reported</span>`;
  return [
    figures([
      ["Rows", rowCount(row.TABLE_ROWS, state?.RowsExact ?? current?.rows_exact)],
      ["Size", current && !row.DATA_LENGTH ? unsized : bytes(row.DATA_LENGTH)],
      ["Data files", count(current?.total_files || state?.DataFiles)],
      state ? ["Snapshots", count(state.Snapshots)] : ["Last operation", current?.operation ?? "–"],
      ["Last change", when(row.UPDATE_TIME)],
    ]),
    loaded(main, (all) => growth(names, all)),
  ];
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
  const actions = taskButton(row);
  const state = [
    badge(row.Maintenance.toLowerCase(), row.Maintenance === "ON" ? "good" : ""),
    may("ALTER", names) && button(isOn ? "Switch off" : "Switch on", toggle, "link"),
  ];
  return card(
    { title: "Health", actions },
    row.Advice ? notice("warn", adviceOf(row)) : notice("good", "Nothing needs attention."),
    facts([
      ["Maintenance", state],
      ["Mean size of a file", bytes(row.MeanFileBytes)],
      ["Delete files", count(row.DeleteFiles)],
      ["Size of the metadata", bytes(row.MetadataBytes)],
      ["Rebased appends", count(row.MergedAppends)],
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

/**
 * @param {{names: string[], tab?: string, isBranch: boolean, row: Row,
 *   about: Awaited<ReturnType<typeof summary>>}} props
 */
function Sections({ names, tab = "overview", isBranch, about, row }) {
  const { isView, isIceberg, health: state } = about;
  const table = useLoad(
    "metadata",
    async (signal) => (isIceberg ? (await loadTable(names, "refs", signal)).metadata : null),
    3 * REFRESH_MS,
  );
  const fields = () => {
    if (table.data === null || (table.error && !table.data))
      return html`<${SummaryColumns} names=${names} />`;
    return loaded({ data: table.data }, columns);
  };
  const isNow = !momentOf(names[0]).moment;
  const isLake = names[0] !== INTERNAL;
  /** @type {Record<string, false | (() => import("../../core/view.js").View)>} */
  const sections = {
    Overview: () => [
      isIceberg && html`<${Content} names=${names} row=${row} state=${state} />`,
      isView && html`<${ViewQuery} names=${names} />`,
      beside(card({ title: "Columns" }, fields()), state && health(names, state)),
      isIceberg && isNow && html`<${Holds} names=${names} />`,
    ],
    Rows: isIceberg && (() => html`<${Rows} names=${names} />`),
    Diff: isIceberg && (() => html`<${TableDiff} names=${names} isBranch=${isBranch} />`),
    History:
      (isNow || isIceberg) &&
      (() => [
        isIceberg &&
          card(
            { title: "History of the columns" },
            loaded(table, (one) => one && columnHistory(one)),
          ),
        isNow &&
          card({ title: "Changes" }, html`<${Feed} exactly=${names.join(".")} size=${10} />`),
      ]),
    Snapshots: isIceberg && (() => html`<${Snapshots} names=${names} />`),
    Partitions:
      !isView &&
      (() =>
        isIceberg
          ? loaded(
              table,
              (one) => one && partitioning(one, html`<${IcebergPartitions} names=${names} />`),
            )
          : html`<${Partitions} names=${names} />`),
    Files: isIceberg && (() => html`<${TableFiles} names=${names} />`),
    Properties: () => html`<${Properties} names=${names} isView=${isView} />`,
    Rules: isNow && isLake && (() => html`<${Rules} names=${names} isView=${isView} />`),
    Privileges: isNow && (() => html`<${Privileges} names=${names} isView=${isView} />`),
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

/** @param {{names: string[], tab?: string, isBranch: boolean}} props */
export function Table({ names, tab, isBranch }) {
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
  const actions = !isBranch && pastActions(names);
  const missing = momentOf(catalog).moment
    ? `This ${isBranch ? "branch" : "point in time"} has no such table, or you have no privilege on it.`
    : [
        "There is no such table, or you have no privilege on it. ",
        anchor("See the recycle bin", "#/changes/bin"),
      ];
  return [
    head({ title: table, path, note, actions }),
    loaded(state, (about) =>
      about.row
        ? html`<${Sections} names=${names} tab=${tab} isBranch=${isBranch} about=${about} row=${about.row} />`
        : empty(missing),
    ),
  ];
}
