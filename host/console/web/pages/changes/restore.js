// Tags and the recycle bin, and the ways back that they offer.

import { count, counted, pointInTime, zoned } from "../../core/format.js";
import { LIVE_MS, useLoad, useRows } from "../../core/load.js";
import { checkUpgraded } from "../../core/offer.js";
import { may, TO_RESTORE } from "../../core/rights.js";
import { objects, read, rows } from "../../core/server.js";
import { name, text } from "../../core/sql.js";
import { html, useState } from "../../core/view.js";
import { ask, CONFLICT, undoable, warnings } from "../../parts/ask.js";
import {
  anchor,
  badge,
  button,
  card,
  empty,
  facts,
  loaded,
  mono,
  muted,
  notice,
  when,
} from "../../parts/basics.js";
import { grid } from "../../parts/grid.js";
import { setProperty } from "../lake/definition.js";
import { atMoment, databases, icebergCatalogs, kindOf, lakeLink, tableRow } from "../lake/names.js";
import { Diffs } from "./diff.js";
import { actionBadge } from "./feed.js";
import { ifVersion, nameOf, pairs } from "./pairs.js";

/** @import { Row } from "../../core/server.js" */

/** Time for which the dialog waits for the names that it suggests, in milliseconds. */
const SUGGESTIONS_MS = 3000;

/** @param {{states: string[], planned: string[]}} props `planned` has the names in the plan */
function RestoreDiffs({ states, planned }) {
  const [isOpen, setOpen] = useState(false);
  const state = useLoad(JSON.stringify([states, isOpen]), async (signal) => {
    const [all, names] = [isOpen ? await pairs(states, signal) : [], new Set(planned)];
    return all.filter(({ sides }) => sides.some((one) => names.has(nameOf(one))));
  });
  if (isOpen) return loaded(state, (all) => html`<${Diffs} pairs=${all} scope=${{ states }} />`);
  return html`<div class="more">${button("Show the diff", () => setOpen(true), "small")}</div>`;
}

/**
 * Says what a restore takes from an object.
 * @param {Row} row of the plan
 */
function lossOf({ Object: object, Type, Change, RowsNow, RowsThen, Details }) {
  if (Change === "drop") return [`The ${Type} ${object} is dropped.`];
  if (Change === "bring back") return [];

  // Only the details name the columns that go.
  const [lost, details] = [
    RowsThen ? Number(RowsNow) - Number(RowsThen) : 0,
    Details && ` (${Details})`,
  ];
  if (lost > 0) return [`${object} loses ${count(lost)} of ${counted(RowsNow, "row")}${details}.`];
  return [`The ${Type} ${object} loses its later changes${details}.`];
}

/**
 * @param {string} statement
 * @param {string[]} states the catalog now, and at the point in time of the restore
 * @param {AbortSignal} signal
 */
async function plan(statement, states, signal) {
  const result = await read(`EXPLAIN ${statement}`, signal);
  const all = objects(result);
  const list = grid(all, [
    ["Object", (row) => row.Object, "name"],
    ["Change", (row) => actionBadge(row.Change)],
    ["Rows now", (row) => count(row.RowsNow), "number"],
    ["Rows then", (row) => count(row.RowsThen), "number"],
    ["Details", (row) => muted(row.Details), "wide"],
  ]);
  const failure = result.warning_codes?.[0] === CONFLICT && result.warnings.shift();
  const impossible = all.find((row) => row.Change === "impossible");
  const diffs = html`<${RestoreDiffs} states=${states} planned=${all.map((row) => row.Object)} />`;
  return {
    view: all.length > 0 && [list, warnings(result), diffs],
    refusal:
      failure ||
      (impossible && `${impossible.Object} cannot be restored: ${impossible.Details}`) ||
      (all.length === 0 && "Nothing would change."),
    losses: all.flatMap(lossOf),
    statement: all[0] && statement + ifVersion(all[0].Version),
  };
}

/**
 * Restores a catalog, one of its databases, or a table.
 * @param {string[]} names
 * @param {string} [moment]
 */
export async function restore(names, moment) {
  const [catalog] = names;
  const signal = AbortSignal.timeout(SUGGESTIONS_MS);
  const tags = await rows(`SHOW TAGS FROM ${name(catalog)}`, signal).catch(() => []);
  const hint = "A tag, a catalog version such as 1:4711, or a time such as 2026-12-01 08:00:00 UTC";
  /** @type {import("../../parts/ask.js").Field[]} */
  const fields = [
    {
      key: "moment",
      label: "Point in time",
      value: moment,
      hint,
      suggestions: tags.map((row) => row.Tag),
    },
  ];
  if (names.length === 1) {
    const suggestions = await databases(catalog, signal).catch(() => []);
    fields.push({ key: "database", label: "Only this database", optional: true, suggestions });
  }
  ask({
    title: `Restore ${names.join(".")}`,
    text: "Stop the job that did the damage first. A restore is a new change, so it can be undone.",
    verb: "Restore",
    fields,
    statement: (values) => {
      checkUpgraded();
      const all = values.database ? [catalog, values.database] : names;
      return `RESTORE ${kindOf(all)} ${name(...all)} TO ${text(pointInTime(values.moment))}`;
    },
    plan: (statement, signal, values) =>
      plan(statement, [catalog, atMoment(catalog, pointInTime(values.moment))], signal),
    done: "Restored",
    result: (result) => {
      const [row] = objects(result);
      return undoable(`${counted(row?.Changed, "object")} changed.`, row?.Undo);
    },
  });
}

/** @param {string} catalog */
function createTag(catalog) {
  ask({
    title: `New tag on ${catalog}`,
    text: "A tag keeps all tables of the catalog as they are now, until you drop it.",
    verb: "Create tag",
    fields: [{ key: "tag", label: "Name" }],
    statement: ({ tag }) => `CREATE TAG ${name(tag)} ON CATALOG ${name(catalog)}`,
    done: "The tag was created",
  });
}

/**
 * @param {string} catalog
 * @param {Row} tag
 */
function dropTag(catalog, { Tag, Position }) {
  ask({
    title: `Drop the tag ${Tag}?`,
    loss: () => "Its readers fail, and files that only this tag keeps can be deleted.",
    verb: "Drop tag",
    statement: () => `DROP TAG ${name(Tag)} ON CATALOG ${name(catalog)}`,
    plan: async (_, signal) => {
      const all = await rows(`SHOW TAGS FROM ${name(catalog)}`, signal);
      const basis = all.find((row) => row.Tag === Tag)?.Position ?? "";
      return {
        basis,
        refusal: basis !== Position && "The tag was dropped or made again meanwhile.",
      };
    },
    done: "The tag was dropped",
  });
}

/** @param {Row} [history] a row of quorate.history */
export function retention(history) {
  return history?.RetainedSince
    ? `Each point in time is kept for ${history.Retention}. The oldest is from ${zoned(history.RetainedSince)}.`
    : "Only the points in time that have a tag are kept.";
}

/** @param {{catalog: string, history?: Row}} props */
function TagsOf({ catalog, history }) {
  const acts = (/** @type {Row} */ row) => [
    may(TO_RESTORE, [catalog]) && button("Restore…", () => restore([catalog], row.Tag), "small"),
    may("ALTER", [catalog]) && button("Drop", () => dropTag(catalog, row), "small danger"),
  ];
  const list = loaded(useRows(`SHOW TAGS FROM ${name(catalog)}`, 5 * LIVE_MS), (all) =>
    grid(
      all,
      [
        ["Tag", (row) => anchor(row.Tag, lakeLink(atMoment(catalog, row.Tag)))],
        ["Time", (row) => zoned(row.Time), "minor"],
        ["Catalog version", (row) => mono(row.Position)],
        ["Created by", (row) => row.User, "wide minor"],
        ["", acts, "actions"],
      ],
      "There is no tag.",
    ),
  );
  const words =
    "Keeps each point in time for this long, such as 7d. A shorter time gives up older ones.";
  const retain = () =>
    setProperty([catalog], "history.retention", history?.Retention || "7d", words);
  const actions = may("ALTER", [catalog]) && [
    button("Set retention", retain, "small"),
    button("New tag", () => createTag(catalog), "small"),
  ];
  return card({ title: catalog, note: retention(history), actions }, list);
}

export function Tags() {
  const state = useLoad("catalogs", (signal) =>
    Promise.all([icebergCatalogs(signal), rows("SELECT * FROM quorate.history", signal)]),
  );
  return loaded(state, ([all, histories]) => {
    if (all.length === 0) return empty("There is no Iceberg catalog.");
    return all.map((catalog) => {
      const history = histories.find((row) => row.Catalog === catalog);
      return html`<${TagsOf} key=${catalog} catalog=${catalog} history=${history} />`;
    });
  });
}

/**
 * Returns the statement that brings back an entry of the recycle bin.
 * @param {Row} row
 */
function recovery({ Type, Catalog, Database, Name }) {
  if (Type === "Database") return `RECOVER DATABASE ${name(Catalog, Name)}`;
  if (Type !== "Partition") return `RECOVER TABLE ${name(Catalog, Database, Name)}`;
  const dot = Name.lastIndexOf(".");
  const table = name(Catalog, Database, Name.slice(0, dot));
  return `RECOVER PARTITION ${name(Name.slice(dot + 1))} FROM ${table}`;
}

/**
 * Returns the names before that of an entry of the recycle bin.
 * @param {Row} row
 */
function placeOf({ Type, Catalog, Database }) {
  return Type === "Database" ? Catalog : `${Catalog}.${Database}`;
}

/** @param {Row} entry */
function recover(entry) {
  const { Type, Catalog, Database, Name } = entry;
  const isSame = (/** @type {Row} */ row) => recovery(row) === recovery(entry);
  ask({
    title: `Recover ${Name}`,
    verb: "Recover",
    statement: () => recovery(entry),
    plan: async (_, signal) => {
      const dropped = (await rows("SHOW CATALOG RECYCLE BIN", signal)).filter(isSame);
      const last = dropped.sort((a, b) => a.DropTime.localeCompare(b.DropTime)).at(-1);
      if (!last) return { refusal: "It can no longer be recovered." };
      const isTable = Type === "Table" || Type === "View";
      const isTaken = isTable && (await tableRow([Catalog, Database, Name], signal)) !== undefined;
      const content = Catalog === "default_catalog" ? "definitions" : "snapshots";
      const view = [
        facts([
          ["Comes back as", `${placeOf(entry)}.${Name}`],
          ["With", `its ${content}, properties and privileges`],
          ["Dropped", `${zoned(last.DropTime)} by ${last.User}`],
        ]),
        dropped.length > 1 &&
          notice("info", `This is the last of ${dropped.length} that had this name.`),
      ];
      const refusal = isTaken && "Another table has this name now. Rename that one first.";
      return { view, refusal, basis: `${dropped.length} ${last.DropTime}` };
    },
    done: `${Name} was recovered`,
  });
}

export function Bin() {
  const list = loaded(useRows("SHOW CATALOG RECYCLE BIN", 5 * LIVE_MS), (all) =>
    grid(
      all,
      [
        ["Name", (row) => [muted(`${placeOf(row)}.`), html`<b>${row.Name}</b>`], "name"],
        [
          "Type",
          (row) => [
            badge(row.Type),
            row.PurgesFiles === "true" && badge("files will be deleted", "warn"),
          ],
          "wide minor",
        ],
        ["Dropped", (row) => when(row.DropTime), "titled"],
        ["By", (row) => row.User, "minor"],
        [
          "Expires",
          (row) => (row.RecoverableUntil ? when(row.RecoverableUntil) : "a tag keeps it"),
          "minor",
        ],
        [
          "",
          (row) =>
            may(TO_RESTORE, [row.Catalog]) && button("Recover…", () => recover(row), "small"),
          "actions",
        ],
      ],
      "The recycle bin is empty.",
    ),
  );
  return card({ title: "Dropped objects" }, list);
}
