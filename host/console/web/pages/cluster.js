// The page Cluster: frontends, their problems, writes, elections and backups.

import { bytes, count, duration, timeText } from "../core/format.js";
import { LIVE_MS, useLoad, useRows } from "../core/load.js";
import { elections, samples } from "../core/pulse.js";
import { may } from "../core/rights.js";
import { isDenied, objects, read } from "../core/server.js";
import { properties, text, whole } from "../core/sql.js";
import { html, useShared } from "../core/view.js";
import { ask } from "../parts/ask.js";
import {
  badge,
  beside,
  button,
  card,
  figures,
  head,
  loaded,
  mono,
  muted,
  notice,
  timeline,
} from "../parts/basics.js";
import { chart } from "../parts/chart.js";
import { grid } from "../parts/grid.js";
import { addressOf, problems } from "./cluster/problems.js";

/** The number of backups that are listed. */
const BACKUPS_MAX = 6;

/** @import { Row } from "../core/server.js" */

/** @param {Row} row */
function transfer(row) {
  ask({
    title: `Make ${addressOf(row)} the leader?`,
    text: "Writes pause briefly. Clients stay connected.",
    verb: "Transfer leadership",
    statement: () => `ALTER SYSTEM TRANSFER LEADER TO ${text(addressOf(row))}`,
    done: "The leadership was transferred",
  });
}

/** @param {Row[]} all */
function frontends(all) {
  const role = (/** @type {Row} */ row) =>
    badge(row.Role.toLowerCase(), row.Role === "LEADER" ? "info" : "");
  const state = (/** @type {Row} */ row) => {
    if (row.Alive !== "true") return badge("no answer", "bad");
    return row.ErrMsg ? badge("see above", "warn") : badge("healthy", "good");
  };
  const lag = (/** @type {Row} */ { LagLsn, LagMs }) => {
    if (Number(LagLsn) === 0) return LagLsn ? "none" : "–";
    return `${count(LagLsn)} behind, ${count(LagMs)} ms`;
  };
  const mayLead = (/** @type {Row} */ row) => row.Role === "FOLLOWER" && row.Alive === "true";
  return grid(all, [
    ["Frontend", (row) => html`<b>${addressOf(row)}</b>`],
    ["Console port", (row) => row.HttpPort, "titled"],
    ["Role", role],
    ["State", state],
    ["Applied", (row) => count(row.AppliedLsn), "number"],
    ["Lag", lag, "number"],
    ["Digest", (row) => row.StateDigest && mono(row.StateDigest), "titled"],
    ["Version", (row) => row.Version, "wide minor"],
    [
      "",
      (row) => may("NODE") && mayLead(row) && button("Make leader", () => transfer(row), "small"),
      "actions",
    ],
  ]);
}

function Writes() {
  const all = useShared(samples);
  const pairs = all.slice(1).map((sample, at) => [all[at], sample]);
  /** Returns the growth of a counter between each two samples of one frontend. */
  const growth = (/** @type {string} */ metric) =>
    pairs.map(([old, fresh]) => {
      const grown = (fresh.values.get(metric) ?? 0) - (old.values.get(metric) ?? 0);
      return old.address === fresh.address ? Math.max(grown, 0) : 0;
    });
  const mean = (/** @type {string[]} */ ...stages) => {
    const of = (/** @type {string} */ part) =>
      stages.map((stage) => growth(`quorate_write_stage_seconds_${part}{stage="${stage}"}`));
    const [sums, counts] = [of("sum"), of("count")];
    return pairs.map((_, at) => {
      const stage = counts.findIndex((one) => one[at] > 0);
      return stage < 0 ? null : (1000 * sums[stage][at]) / counts[stage][at];
    });
  };
  const times = pairs.map(([, fresh]) => fresh.time);
  const entries = growth("quorate_committed_lsn");
  const rate = pairs.map(([old, fresh], at) => (1000 * entries[at]) / (fresh.time - old.time));
  const charts = html`<div class="charts">
    ${chart({
      label: "Log entries per second",
      times,
      series: [{ name: "Log entries per second", values: rate }],
      format: (value) => value.toFixed(1),
    })}
    ${chart({
      label: "Mean latency in milliseconds",
      times,
      series: [
        { name: "Commit", values: mean("replicate", "forward") },
        { name: "Disk", values: mean("append") },
      ],
      format: (value) => `${value.toFixed(1)} ms`,
    })}
  </div>`;
  const note = "At this frontend, since the console was opened.";
  return card(
    { title: "Writes and latency", note },
    times.length > 0 ? charts : loaded({}, () => null),
  );
}

/** @param {{all: Row[]}} props */
function Elections({ all }) {
  const events = useShared(elections).map(({ time, term, leader, isFirst }, at) => {
    const row = all.find((one) => Number(one.NodeId) === leader);
    const who = html`<b>${row ? addressOf(row) : `Frontend ${leader}`}</b>`;
    return {
      title: [who, isFirst ? ` leads in term ${term}` : ` was elected for term ${term}`],
      note: `${timeText(time)}${isFirst ? ", when the console was opened" : ""}`,
      tone: /** @type {"good" | ""} */ (at === 0 ? "good" : ""),
    };
  });
  return card({ title: "Elections", note: "Each election begins a new term." }, timeline(events));
}

/**
 * @param {Row[]} settings
 * @param {boolean} hasCatalog
 */
function schedule(settings, hasCatalog) {
  const value = (/** @type {string} */ key) => settings.find((row) => row.Key === key)?.Value;
  ask({
    title: "Schedule backups",
    text: `A backup has the whole state of the cluster${hasCatalog ? ", but not the files of the tables" : ""}.`,
    verb: "Save",
    loss: ({ keep }) =>
      Number(keep) > 0 &&
      Number(keep) < (Number(value("backup_keep")) || Infinity) &&
      `All but the newest ${keep} backups are deleted.`,
    fields: [
      {
        key: "place",
        label: "Location",
        value: value("backup_location"),
        optional: true,
        hint: "Such as s3://backups/quorate. Without a location, no backup is scheduled.",
      },
      {
        key: "seconds",
        label: "Seconds between backups",
        type: "number",
        value: value("backup_interval_seconds"),
      },
      {
        key: "keep",
        label: "Backups to keep",
        type: "number",
        value: value("backup_keep"),
        hint: "Older ones are deleted.",
      },
    ],
    statement: ({ place, seconds, keep }) => {
      const all = {
        backup_location: place,
        backup_interval_seconds: whole(seconds),
        backup_keep: whole(keep),
      };
      // A setting that was not edited keeps the value that another operator may have given it.
      const edited = Object.entries(all).filter(([key, one]) => one !== value(key));
      return edited.length > 0
        ? `ADMIN SET FRONTEND CONFIG ${properties(Object.fromEntries(edited))}`
        : "";
    },
    done: "The schedule was saved",
  });
}

/** @param {{state: import("../core/load.js").Loaded<Row[]>, hasCatalog: boolean}} props */
function Backups({ state, hasCatalog }) {
  const settings = useRows("ADMIN SHOW FRONTEND CONFIG LIKE 'backup%'").data;
  const list = loaded(state, (all) =>
    grid(
      all.filter((row) => !row.Error).slice(0, BACKUPS_MAX),
      [
        [
          "Age",
          (row) => html`<time title="${row.Time} UTC">${duration(Number(row.AgeSeconds))}</time>`,
        ],
        [hasCatalog ? "Catalog version" : "Position", (row) => mono(row.Position)],
        ["Size", (row) => bytes(row.Bytes), "number"],
        [
          "File",
          (row) =>
            html`<span title=${row.Location}>${muted(row.Location.split("/").at(-1))}</span>`,
          "wide cut",
        ],
      ],
      "There is no scheduled backup yet.",
    ),
  );
  const note = settings?.find((row) => row.Key === "backup_location")?.Value;
  return card(
    {
      title: "Backups",
      note,
      actions: settings && button("Schedule", () => schedule(settings, hasCatalog), "small"),
    },
    list,
  );
}

/** @param {import("../main.js").Place} place */
export function Cluster({ offer: { hasCatalog } }) {
  const state = useLoad("frontends", (signal) => read("SHOW FRONTENDS", signal), LIVE_MS);
  const backups = useRows("SHOW PROC '/backups'", 5 * LIVE_MS);
  const metrics = useShared(samples).at(-1)?.values ?? new Map();
  const all = state.data ? objects(state.data) : [];
  const status = (/** @type {import("../core/server.js").Result} */ { warnings }) => {
    if (state.old) return notice("warn", "The present state of the frontends is unknown.");
    const seen = { frontends: all, warnings, backups: backups.data ?? [], metrics, hasCatalog };
    const found = problems(seen);
    const leader = all.find((row) => row.Role === "LEADER");
    const alive = all.filter((row) => row.Alive === "true");
    const shown = found.map(({ tone, what, cure }) =>
      notice(tone, html`<b>${what}</b><p>${cure}</p>`),
    );
    return [
      found.length > 0 ? shown : notice("good", "All frontends answer, and report no problem."),
      figures([
        ["Leader", leader ? addressOf(leader) : "none"],
        ["Frontends that answer", `${alive.length} of ${all.length}`],
        ["Last log entry", count((leader ?? alive[0])?.AppliedLsn)],
        ["Module", (leader ?? alive[0])?.Module || "none"],
        ["Cluster version", (leader ?? alive[0])?.Level],
      ]),
      card({ title: "Frontends" }, frontends(all)),
    ];
  };
  return html`<div class="page">
    ${head({ title: "Cluster" })}
    ${loaded(state, status)}
    <${Writes} />
    ${beside(html`<${Elections} all=${all} />`, !isDenied(backups.error) && html`<${Backups} state=${backups} hasCatalog=${hasCatalog} />`)}
  </div>`;
}
