// The page Maintenance: open tasks, their results, and the space that they have freed.

import { bytes, count, counted } from "../core/format.js";
import { LIVE_MS, useLoad, useRows } from "../core/load.js";
import { checkUpgraded } from "../core/offer.js";
import { may } from "../core/rights.js";
import { objects, rows } from "../core/server.js";
import { name, text, whole } from "../core/sql.js";
import { html } from "../core/view.js";
import { ask, inform } from "../parts/ask.js";
import {
  badge,
  button,
  card,
  figures,
  head,
  loaded,
  muted,
  notice,
  when,
} from "../parts/basics.js";
import { code } from "../parts/code.js";
import { grid } from "../parts/grid.js";
import { Holds, target } from "./lake/holds.js";
import { withCase } from "./lake/names.js";

/** The number of open tasks, of results and of tables with advice that are listed. */
const ROWS_MAX = 100;
/** The number of failures in a row from which the catalog counts a task as failing. */
const FAILING = 3;
/** The form suggests compaction for a table with so many files of less than this mean size. */
const [MANY_FILES, SMALL_FILE_BYTES] = [5, 64 << 20];

/** @import { Row } from "../core/server.js" */

/** @type {Record<string, import("../parts/basics.js").Tone>} */
const TONES = { DONE: "good", RUNNING: "info", PAUSED: "warn", FAILED: "bad" };
/** @type {Record<string, string>} */
const KINDS = {
  expire: "Expire snapshots",
  clean: "Clean up unused files",
  merge: "Compact small files",
};

/** @param {Row} row a task, or the answer to EXECUTE */
function outcome(row) {
  const parts = [
    Number(row.Snapshots) > 0 && counted(row.Snapshots, "snapshot"),
    Number(row.Files) > 0 && counted(row.Files, "file"),
    Number(row.Bytes) > 0 && bytes(row.Bytes),
    row.Message,
  ];
  return parts.filter(Boolean).join(" · ");
}

/**
 * Runs a task for a table now.
 * @param {string[]} names
 * @param {string} suggested
 */
function runTask(names, suggested) {
  const expires = (/** @type {Record<string, string>} */ { task }) => task === KINDS.expire;
  ask({
    title: `Run a task for ${names.join(".")}`,
    loss: ({ task }) =>
      task !== KINDS.merge &&
      "Expired snapshots and deleted files do not come back. What a tag or another pin keeps stays.",
    verb: "Run task",
    fields: [
      { key: "task", label: "Task", value: suggested, choices: Object.values(KINDS) },
      {
        key: "older",
        label: "Older than",
        optional: true,
        shown: expires,
        hint: "A time in UTC, such as 2026-12-01 00:00:00",
      },
      { key: "keep", label: "Snapshots to keep", type: "number", optional: true, shown: expires },
    ],
    statement: ({ task, older, keep }) => {
      const limits = [
        older && `older_than => ${text(older.replace(/ UTC$/, ""))}`,
        keep && `retain_last => ${whole(keep)}`,
      ];
      const call = {
        [KINDS.expire]: `expire_snapshots(${limits.filter(Boolean).join(", ")})`,
        [KINDS.clean]: "remove_orphan_files()",
        [KINDS.merge]: "rewrite_data_files()",
      }[task];
      return `ALTER TABLE ${name(...names)} EXECUTE ${call}`;
    },
    done: "The task is done",
    result: (result) => notice("good", outcome(objects(result)[0]) || "There was nothing to do."),
  });
}

/** @param {Row} row of quorate.table_health */
const isFragmented = (row) =>
  Number(row.DeleteFiles) > 0 ||
  (Number(row.DataFiles) >= MANY_FILES && Number(row.MeanFileBytes) < SMALL_FILE_BYTES);

/** @param {Row} row of quorate.table_health */
export function taskButton(row) {
  const names = [row.Catalog, row.Database, row.Table];
  const suggested = isFragmented(row) ? KINDS.merge : KINDS.expire;
  return may("ALTER", names) && button("Run a task", () => runTask(names, suggested), "small");
}

function explainCompaction() {
  inform("Set up compaction", [
    html`<p>No worker can compact the tables of this catalog. Install the wheel of Quorate with this extra, and start Quorate again:</p>`,
    code('pip install "PATH_OF_THE_WHEEL[compaction]"'),
    html`<p>A worker can also use Spark, Trino or StarRocks. The manual has that under Compaction.</p>`,
  ]);
}

/** @param {Row} row of quorate.table_health */
export function adviceOf(row) {
  const lacksEngine = row.MergeWorker === "" && isFragmented(row);
  return [row.Advice, " ", lacksEngine && button("Set up compaction", explainCompaction, "link")];
}

/** @param {Row[]} all rows of quorate.table_health that have advice */
export function attention(all) {
  const list = grid(all, [
    ["Table", target, "name"],
    ["Advice", adviceOf, "wide"],
    ["", taskButton, "actions"],
  ]);
  return all.length > 0 && card({ title: "Tables that need attention" }, list);
}

/** @param {"Pause" | "Resume"} verb */
function switchAll(verb) {
  ask({
    title: `${verb} all maintenance?`,
    text:
      verb === "Pause"
        ? "No task of any catalog runs until you resume."
        : "Tasks that are due run again.",
    verb,
    statement: () => `${verb.toUpperCase()} MAINTENANCE`,
    done: verb === "Pause" ? "Maintenance is paused" : "Maintenance goes on",
  });
}

/**
 * @param {Row[]} all
 * @param {[title: string, column: string]} time
 * @param {string} none
 */
function tasks(all, [title, column], none) {
  const result = (/** @type {Row} */ row) =>
    outcome(row) || (row.State === "DONE" ? "nothing to do" : "");
  return grid(
    all,
    [
      ["Task", (row) => KINDS[row.Kind] ?? row.Kind],
      ["For", target, "name"],
      ["State", (row) => badge(row.State.toLowerCase(), TONES[row.State])],
      [title, (row) => when(row[column]), "titled"],
      ["Result", (row) => muted(result(row)), "wide"],
      ["Worker", (row) => muted(row.Worker), "minor"],
    ],
    none,
  );
}

/**
 * Returns the counts of each catalog and kind of task. Only who may alter a catalog sees its counts,
 * so in other catalogs the tasks of the user's tables are counted.
 * @param {AbortSignal} signal
 */
async function countsOf(signal) {
  const counts = await rows("SELECT * FROM quorate.maintenance_counts", signal);
  if (may("OPERATE")) return counts;

  const own = await rows(
    `SELECT \`Catalog\`, Kind, SUM(Files) AS Files, SUM(Bytes) AS Bytes, SUM(State = 'DONE') AS Done,
     SUM(State = 'DUE') AS Due, SUM(State = 'RUNNING') AS Running, SUM(Failures >= ${FAILING}) AS Failing
     FROM quorate.maintenance GROUP BY ${withCase("`Catalog`")}, Kind`,
    signal,
  );
  return [...counts, ...own.filter((row) => !counts.some((one) => one.Catalog === row.Catalog))];
}

/** @param {AbortSignal} signal */
function statusOf(signal) {
  checkUpgraded("This page shows and changes a pause");
  return rows("SELECT Paused FROM quorate.maintenance_status", signal);
}

export function Maintenance() {
  const from = "SELECT * FROM quorate.maintenance";
  const counts = useLoad("counts", countsOf, 2 * LIVE_MS);
  const status = useLoad("status", statusOf, LIVE_MS);
  const open = useRows(
    `${from} WHERE State NOT IN ('DONE', 'FAILED') ORDER BY DueTime LIMIT ${ROWS_MAX}`,
    3 * LIVE_MS,
  );
  const ended = useRows(
    `${from} WHERE State IN ('DONE', 'FAILED') ORDER BY EndTime DESC, Task DESC LIMIT ${ROWS_MAX}`,
    3 * LIVE_MS,
  );
  const advised = useRows(
    `SELECT * FROM quorate.table_health WHERE Advice IS NOT NULL LIMIT ${ROWS_MAX}`,
  );
  const first = useRows(
    "SELECT Maintenance FROM quorate.table_health WHERE Maintenance <> 'OFF' LIMIT 1",
  );
  const totals = (/** @type {Row[]} */ all) => {
    const sum = (/** @type {string} */ column, kind = "") =>
      all
        .filter((row) => !kind || row.Kind === kind)
        .reduce((total, row) => total + Number(row[column]), 0);
    return (
      all.length > 0 &&
      figures([
        ["Space freed", bytes(sum("Bytes", "clean"))],
        ["Files deleted", count(sum("Files", "clean"))],
        ["Tasks done", count(sum("Done"))],
        ["Due or running", count(sum("Due") + sum("Running"))],
        ["Failing", count(sum("Failing"))],
      ])
    );
  };
  const off =
    "Maintenance is on for no table that you may see. To switch it on, give a catalog the property maintenance = on.";
  const isPaused = status.data?.[0].Paused === "1";
  const verb = isPaused ? "Resume" : "Pause";
  const actions = status.data && may("OPERATE") && button(verb, () => switchAll(verb));
  const note = [
    "Commits make tasks due, and workers take them.",
    !may("OPERATE") &&
      " The sums cover the catalogs that you may alter, and the recent tasks of your other tables.",
  ];
  return html`<div class="page">
    ${head({ title: "Maintenance", note, actions })}
    ${loaded(status, () => isPaused && notice("warn", "Maintenance is paused."))}
    ${first.data?.length === 0 && notice("info", off)}
    ${loaded(counts, totals)}
    ${advised.data && attention(advised.data)}
    ${card(
      { title: "Open tasks" },
      loaded(open, (all) => tasks(all, ["Due", "DueTime"], "No task is open.")),
    )}
    ${card(
      { title: "Results" },
      loaded(ended, (all) => tasks(all, ["Ended", "EndTime"], "No task has ended yet.")),
    )}
    <${Holds} />
  </div>`;
}
