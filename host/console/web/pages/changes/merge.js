// The differences between a branch and main, and the merge that publishes them.

import { count, counted, rowCount } from "../../core/format.js";
import { ONCE, useLoad } from "../../core/load.js";
import { objects, read, reason } from "../../core/server.js";
import { name } from "../../core/sql.js";
import { html } from "../../core/view.js";
import { allFields } from "../../iceberg/table.js";
import { ask, inform, undoable, warnings } from "../../parts/ask.js";
import { anchor, badge, button, card, loaded, muted, notice } from "../../parts/basics.js";
import { grid } from "../../parts/grid.js";
import { atMoment, lakeLink } from "../lake/names.js";
import { Definitions, Diffs } from "./diff.js";
import { countsColumn } from "./diff-counts.js";
import { statesOf } from "./diff-load.js";
import { actionBadge } from "./feed.js";
import { branchNamed, ifVersion, pairs, statesOfBranch } from "./pairs.js";

/** @import { Result, Row } from "../../core/server.js" */
/** @import { Column } from "../../parts/grid.js" */
/** @import { Pair } from "./pairs.js" */
/** @typedef {import("../../core/load.js").Loaded<Pair[]>} Pairs */

/** @type {Record<string, import("../../parts/basics.js").Tone>} */
const TONES = { passed: "good", warning: "warn", refused: "bad", conflict: "bad" };
const [IF_ALLOWED, ALWAYS] = ["Rebase them if the table allows it", "Rebase them in all tables"];
/** The number of tables whose columns the dialog compares. */
const COMPARED_MAX = 100;

/**
 * @param {string} catalog
 * @param {string} branch
 */
const mergeOf = (catalog, branch) => `MERGE BRANCH ${name(branch)} INTO ${name(catalog)}`;

/** @param {Row} row */
const namesOf = (row) => [row.Database, row.Name].filter(Boolean);

/**
 * Returns a key of `TONES` with its reason. The key is empty if the plan has not judged the row.
 * @param {Row} row
 */
function verdictOf(row) {
  if (row.Conflict) return { kind: "conflict", reason: row.Conflict };
  if (row.Finding === "refusal") return { kind: "refused", reason: row.Rules };
  if (row.Rules === "passed")
    return { kind: "passed", reason: row.Finding === "remark" ? row.Note : "" };
  return { kind: row.Finding === "warning" ? "warning" : "", reason: row.Rules };
}

/** @param {Row} row */
const stops = (row) => TONES[verdictOf(row).kind] === "bad";

/**
 * Returns the changes of the branch, beginning with those that stop the merge, and the changes
 * that only main has.
 * @param {Result} plan
 */
function sides(plan) {
  const all = objects(plan).sort((a, b) => Number(stops(b)) - Number(stops(a)));
  return {
    ofBranch: all.filter((row) => row.Change !== "none"),
    ofLake: all.filter((row) => row.Change === "none"),
  };
}

/**
 * @param {string} catalog
 * @param {string} branch
 * @returns {Record<string, Column<Row>>}
 */
function columns(catalog, branch) {
  const rowsIn =
    (/** @type {string} */ place, /** @type {string} */ key) => (/** @type {Row} */ row) => {
      if (!row[key]) return "–";
      // In main, the new name of a table leads to no table, or to another one.
      if (place === catalog && row.Change === "rename") return count(row[key]);
      return anchor(count(row[key]), lakeLink(place, ...namesOf(row), "rows"));
    };
  const object = (/** @type {Row} */ row) =>
    html`<b>${namesOf(row).join(".")}</b> ${muted(row.Details)}<div>${verdictOf(row).reason}</div>`;
  // The plan's numbers can be estimates. The diff has the exact ones.
  const change = (/** @type {Row} */ row) => [
    actionBadge(`${row.Change} ${row.Kind}`),
    Number(row.RowsInLake) > 0 && row.RowsOnBranch === "0" && badge("seems emptied", "bad"),
  ];
  const verdict = (/** @type {Row} */ row) => {
    const { kind } = verdictOf(row);
    return badge(kind || "not evaluated", TONES[kind]);
  };
  return {
    object: ["Object", object, "wide"],
    change: ["Change", change, "badges"],
    inLake: ["Rows in main", rowsIn(catalog, "RowsInLake"), "number"],
    onBranch: ["On branch", rowsIn(atMoment(catalog, branch), "RowsOnBranch"), "number"],
    verdict: ["Result", verdict],
  };
}

/**
 * @param {string} catalog
 * @param {string} branch
 * @param {AbortSignal} signal
 */
const pairsOfBranch = async (catalog, branch, signal) =>
  pairs(await statesOfBranch(catalog, branch, signal), signal);

/**
 * Returns the columns for the changes of a branch, with the numbers of their diffs.
 * @param {ReturnType<typeof columns>} all
 * @param {Row[]} planned
 * @param {Pairs} paired
 */
function withCounts({ verdict, ...others }, planned, { data, error }) {
  const pairOf = (/** @type {Row} */ row) => {
    if (error || !data) return { error };
    const [found, second] = data.filter(({ sides }) => {
      const side = sides[row.Change === "drop" ? 0 : 1];
      return side?.names[1] === row.Database && side.names[2] === row.Name;
    });
    return found && !found.isHidden && !second
      ? { data: found }
      : { error: "The table has no diff that you may see." };
  };
  const tables = planned.filter((row) => row.Kind === "table");
  return [...Object.values(others), countsColumn(tables, pairOf), verdict];
}

/**
 * Says what a merge takes from main. Rows are compared with the branch's base, because main keeps
 * those that it has appended since.
 * @param {Row[]} planned
 * @param {Pair[]} paired
 */
function lossesOf(planned, paired) {
  const ends = /** @type {Record<string, string>} */ ({ drop: "dropped", replace: "replaced" });
  const ended = planned
    .filter((row) => ends[row.Change])
    .map((row) => `The ${row.Kind} ${namesOf(row).join(".")} is ${ends[row.Change]} in main.`);
  const shrunk = paired.flatMap(({ kind, name, sides }) => {
    const [old, fresh] = sides.map((one) => Number(one?.row.TABLE_ROWS || Number.NaN));
    return kind !== "Replaced" && fresh < old
      ? [
          `${name} loses ${rowCount(old - fresh, sides[1]?.row.ROWS_EXACT)} of ${counted(old, "row")}.`,
        ]
      : [];
  });
  return [...ended, ...shrunk];
}

/**
 * Says which columns a merge drops. Only the ids of fields tell a drop from a rename.
 * @param {Pairs} paired
 * @param {AbortSignal} signal
 */
async function lostColumns({ data, error }, signal) {
  if (!data) return [`Rows or columns may be lost. They could not be compared: ${reason(error)}`];

  const kept = data.filter(
    ({ kind, sides }) =>
      kind !== "Replaced" &&
      sides.length > 0 &&
      sides.every((one) => one?.row.TABLE_TYPE === "BASE TABLE"),
  );
  const losses = [];
  let uncompared = Math.max(kept.length - COMPARED_MAX, 0);
  for (const pair of kept.slice(0, COMPARED_MAX)) {
    const states = await statesOf(pair, signal).catch(() => []);
    const [old, fresh] = states.map((state) => allFields(state?.schema.fields ?? []));
    if (!fresh) uncompared++;
    const ids = new Set(fresh?.map((field) => field.id));
    const dropped = old?.filter((field) => !ids.has(field.id)) ?? [];
    const names = dropped.map((field) => field.path.join(".")).join(", ");
    if (names) losses.push(`${pair.name} loses ${counted(dropped.length, "column")}: ${names}`);
  }
  if (uncompared > 0)
    losses.push(
      `Columns may be lost in ${counted(uncompared, "table")}, which the console could not compare.`,
    );
  return losses;
}

/**
 * @param {string} catalog
 * @param {string} branch
 * @param {string} version the version of the branch that the user has seen
 */
export function merge(catalog, branch, version) {
  ask({
    title: `Merge ${branch} into ${catalog}`,
    text:
      "Main gets all these changes at once. The merge fails if the branch changes again, or if " +
      "main would get other changes. Rebased appends are added to the rows that main has by then.",
    verb: "Merge",
    fields: [
      {
        key: "appends",
        label: "Appends to a table that main has changed too",
        choices: [IF_ALLOWED, ALWAYS],
      },
    ],
    statement: ({ appends }) =>
      mergeOf(catalog, branch) + (appends === ALWAYS ? " WITH APPENDS" : "") + ifVersion(version),
    plan: async (statement, signal) => {
      // The plan comes last. It fails if the pairs are those of a later version.
      /** @type {Pairs} */
      const paired = await pairsOfBranch(catalog, branch, signal).then(
        (data) => ({ data }),
        (error) => ({ error }),
      );
      const ofColumns = await lostColumns(paired, signal);
      const plan = await read(`EXPLAIN ${statement}`, signal);
      const { ofBranch, ofLake } = sides(plan);
      const all = withCounts(columns(catalog, branch), ofBranch, paired);
      const none = "The branch has no change that you may see. A merge brings it up to date.";
      const behind = `Main has changed ${counted(ofLake.length, "other object")} since the branch began.`;
      const view = [
        warnings(plan),
        html`<div class="merge">${grid(ofBranch, all, none)}</div>`,
        ofLake.length > 0 && notice("info", behind),
      ];
      const stopped = ofBranch.filter(stops).length;
      return {
        view,
        refusal:
          stopped > 0 &&
          `The merge would fail for ${counted(stopped, "object")}. The list begins with the reasons.`,
        losses: [...lossesOf(ofBranch, paired.data ?? []), ...ofColumns],
      };
    },
    done: "Merged",
    result: (result) => {
      const [{ Changed, Undo }] = objects(result);
      return [
        undoable(`${counted(Changed, "object")} changed.`, Undo),
        Undo &&
          html`<p class="muted">This statement fails once a merged table has a later commit.</p>`,
      ];
    },
  });
}

/**
 * Returns the button that compares the definitions of an object with one name on both sides.
 * @param {string[]} catalogs main and the branch
 * @param {Row} row
 */
function definitionButton(catalogs, row) {
  if (row.Change === "rename" || row.Conflict || row.Kind === "branch") return null;
  const [inLake, onBranch] = catalogs.map((catalog) => ({
    names: [catalog, ...namesOf(row)],
    row: { TABLE_TYPE: row.Kind.toUpperCase() },
  }));
  const both = [row.Change !== "create" && inLake, row.Change !== "drop" && onBranch];
  const note = "The location and gc.enabled of a branch protect main, and are not merged.";
  const open = () =>
    inform(
      namesOf(row).join("."),
      html`<p class="muted">${note}</p><${Definitions} sides=${both} />`,
    );
  return button("Definition", open, "small");
}

/** @param {{place: string, paired: Pairs, planned: Row[]}} props */
function BranchDiffs({ place, paired, planned }) {
  // A new table gets the grants of its name only with the merge. Until then, a reader of the old
  // table may not see it, and would take the old one for dropped.
  const replaced = new Set(
    planned.filter((row) => row.Change === "replace").map((row) => namesOf(row).join(".")),
  );
  const marked = (/** @type {Pair} */ pair) =>
    pair.kind === "Dropped" && replaced.has(pair.name)
      ? { ...pair, kind: "Replaced", isHidden: true }
      : pair;
  const note = "Each diff compares the branch with main as it was when the branch began.";
  return loaded(paired, (all) => [
    all.length > 0 && html`<p class="muted">${note}</p>`,
    html`<${Diffs} pairs=${all.map(marked)} scope=${{ branch: place }} />`,
  ]);
}

/** @param {{catalog: string, branch: string}} props */
export function BranchDifferences({ catalog, branch }) {
  const [statement, place] = [`EXPLAIN ${mergeOf(catalog, branch)}`, atMoment(catalog, branch)];
  // The version is read first, so that nothing on the page is older. With the version, the plan
  // also has a conflict wherever main would get something else than the diffs show.
  const state = useLoad(
    statement,
    async (signal) => {
      const { Version } = await branchNamed(catalog, branch, signal);
      return { version: Version, plan: await read(statement + ifVersion(Version), signal) };
    },
    ONCE,
  );
  const all = columns(catalog, branch);
  const paired = useLoad(
    `${statement} ${state.data?.version}`,
    (signal) => pairsOfBranch(catalog, branch, signal),
    ONCE,
  );
  return loaded(state, ({ version, plan }) => {
    const actions = [
      html`<a class="button" href=${lakeLink(place)}>Browse</a>`,
      button("Merge…", () => merge(catalog, branch, version), "primary"),
    ];
    const { ofBranch, ofLake } = sides(plan);
    return [
      warnings(plan),
      card(
        { title: `Changed on ${place}`, note: "A merge publishes these changes.", actions },
        grid(
          ofBranch,
          [
            ...withCounts(all, ofBranch, paired),
            ["", (row) => definitionButton([catalog, place], row), "actions"],
          ],
          "The branch has no change that you may see.",
        ),
      ),
      ofLake.length > 0 &&
        card(
          {
            title: "Changed only in main",
            note: "The branch still reads the older state. A merge leaves these as they are.",
          },
          grid(ofLake, [all.object, all.inLake, all.onBranch]),
        ),
      html`<${BranchDiffs} place=${place} paired=${paired} planned=${ofBranch} />`,
    ];
  });
}
