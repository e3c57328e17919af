// The branches of a catalog, and the bar above a branch on the page Lake.

import { pointInTime } from "../../core/format.js";
import { LIVE_MS, ONCE, useLoad } from "../../core/load.js";
import { may, momentOf } from "../../core/rights.js";
import { link } from "../../core/route.js";
import { rows } from "../../core/server.js";
import { name, properties, text } from "../../core/sql.js";
import { html } from "../../core/view.js";
import { ask } from "../../parts/ask.js";
import { anchor, button, card, loaded, when } from "../../parts/basics.js";
import { grid } from "../../parts/grid.js";
import { icon } from "../../parts/icons.js";
import { atMoment, lakeLink, named } from "../lake/names.js";
import { sameView } from "../lake/travel.js";
import { merge } from "./merge.js";
import { branchNamed, ifVersion } from "./pairs.js";

/** @import { Row } from "../../core/server.js" */

/**
 * Returns the branches of a catalog.
 * @param {string} catalog
 * @param {AbortSignal} signal
 */
function branchesOf(catalog, signal) {
  const statement = `SELECT * FROM quorate.branches WHERE ${named({ Catalog: catalog })}`;
  return rows(statement, signal);
}

/**
 * Returns the version of a branch such as `lake@dev`, or the empty text. A tag has the same form.
 * @param {string} [catalog]
 */
export function useBranchVersion(catalog = "") {
  const { present, moment } = momentOf(catalog);
  const state = useLoad(
    catalog,
    async (signal) => {
      const all = moment ? await branchesOf(present, signal) : [];
      return all.find((row) => row.Catalog === present && row.Name === moment)?.Version ?? "";
    },
    ONCE,
  );
  return moment ? state : { data: "" };
}

/** @param {string} catalog */
function create(catalog) {
  ask({
    title: `New branch of ${catalog}`,
    text: "A branch is a writable copy of all tables. It copies no file.",
    verb: "Create branch",
    fields: [
      { key: "branch", label: "Name" },
      {
        key: "moment",
        label: "Begin at",
        optional: true,
        hint: "A tag, a catalog version such as 1:4711, or a time with its zone. The default is now.",
      },
      {
        key: "expiry",
        label: "Expire after",
        value: "never",
        hint: "A time without a write, such as 7d, after which the branch goes with its changes.",
      },
    ],
    statement: ({ branch, moment, expiry }) =>
      `CREATE BRANCH ${name(branch)} ON CATALOG ${name(catalog)}${moment && ` AS OF ${text(pointInTime(moment))}`} ` +
      `PROPERTIES ${properties({ "expire-after": expiry })}`,
    done: "The branch was created",
  });
}

/**
 * @param {string} catalog
 * @param {string} branch
 * @param {string} version
 */
function drop(catalog, branch, version) {
  ask({
    title: `Drop the branch ${branch}?`,
    loss: () => "Its unmerged changes are lost for good. Merged changes stay in main.",
    verb: "Drop branch",
    statement: () => `DROP BRANCH ${name(branch)} ON CATALOG ${name(catalog)}${ifVersion(version)}`,
    done: "The branch was dropped",
  });
}

/**
 * @param {string} catalog
 * @param {string} branch
 * @param {() => void} open opens the dialog of the merge
 */
const review = (catalog, branch, open) => [
  html`<a class="button small" href=${link(["branches"], { catalog, branch })}>Compare</a>`,
  button("Merge…", open, "small"),
];

/** @param {{catalog: string}} props */
export function BranchesOf({ catalog }) {
  const mayManage = may("ALTER", [catalog]) || may("CREATE BRANCH", [catalog]);
  // The list shows no change, so the dialog is the review, and it begins with the newest version.
  const mergeNewest = async (/** @type {Row} */ row) => {
    const newest = await branchNamed(catalog, row.Name, AbortSignal.timeout(LIVE_MS)).catch(
      () => row,
    );
    merge(catalog, row.Name, newest.Version);
  };
  const acts = (/** @type {Row} */ row) => [
    review(catalog, row.Name, () => mergeNewest(row)),
    mayManage && button("Drop", () => drop(catalog, row.Name, row.Version), "small danger"),
  ];
  const state = useLoad(catalog, (signal) => branchesOf(catalog, signal), 5 * LIVE_MS);
  const list = loaded(state, (all) =>
    grid(
      all,
      [
        ["Branch", (row) => anchor(row.Name, lakeLink(atMoment(catalog, row.Name))), "name"],
        ["Created by", (row) => row.Creator, "wide minor"],
        ["Main as of", (row) => when(row.Time), "minor"],
        ["Last write", (row) => when(row.LastUsed), "titled"],
        ["Expires", (row) => (row.Expires ? when(row.Expires) : "never"), "titled"],
        ["", acts, "actions"],
      ],
      "There is no branch.",
    ),
  );
  const actions = mayManage && button("New branch", () => create(catalog), "small");
  const note = `Engines write on a branch through the warehouse ${catalog}@NAME.`;
  return card({ title: catalog, note, actions }, list);
}

/**
 * @param {string} catalog such as `lake@dev`
 * @param {string} version no part of the page is older than this version of the branch
 */
export function branchBar(catalog, version) {
  const { present, moment: branch } = momentOf(catalog);
  return html`<section class="notice info moment" aria-label="Branch">
    ${icon("branch")}
    <div>This is the branch <b>${branch}</b> of ${present}. Engines and SQL can change it.</div>
    <span class="actions">
      ${review(present, branch, () => merge(present, branch, version))}
      <a class="button small" href=${sameView(present, "")}>Back to ${present}</a>
    </span>
  </section>`;
}
