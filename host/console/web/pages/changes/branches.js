// The branches of a catalog, and the bar above a branch on the page Lake.

import { LIVE_MS, useLoad } from "../../core/load.js";
import { may, momentOf } from "../../core/rights.js";
import { link } from "../../core/route.js";
import { rows } from "../../core/server.js";
import { name, properties, text } from "../../core/sql.js";
import { html } from "../../core/view.js";
import { ask } from "../../parts/ask.js";
import { anchor, button, card, loaded, when } from "../../parts/basics.js";
import { grid } from "../../parts/grid.js";
import { icon } from "../../parts/icons.js";
import { atMoment, lakeLink } from "../lake/names.js";
import { sameView } from "../lake/travel.js";
import { merge } from "./merge.js";
import { ifVersion } from "./pairs.js";

/** @import { Row } from "../../core/server.js" */

/**
 * Returns the branches of a catalog.
 * @param {string} catalog
 * @param {AbortSignal} signal
 */
function branchesOf(catalog, signal) {
  const statement = `SELECT * FROM quorate.branches WHERE \`Catalog\` = ${text(catalog)}`;
  return rows(statement, signal);
}

/**
 * Finds out whether a name such as `lake@dev` is a branch. A tag has the same form.
 * @param {string} [catalog]
 */
export function useIsBranch(catalog = "") {
  const { present, moment } = momentOf(catalog);
  const state = useLoad(catalog, async (signal) => {
    const all = moment ? await branchesOf(present, signal) : [];
    return all.some((row) => row.Catalog === present && row.Name === moment);
  });
  return moment ? state : { data: false };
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
        hint: "A tag, a catalog version such as 1:4711, or a time. The default is now.",
      },
      {
        key: "expiry",
        label: "Expire after",
        value: "never",
        hint: "A time without a write, such as 7d, after which the branch goes with its changes.",
      },
    ],
    statement: ({ branch, moment, expiry }) =>
      `CREATE BRANCH ${name(branch)} ON CATALOG ${name(catalog)}${moment && ` AS OF ${text(moment)}`} ` +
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
    text: "Its unmerged changes are lost for good. Merged changes stay in main.",
    verb: "Drop branch",
    destroys: true,
    statement: () => `DROP BRANCH ${name(branch)} ON CATALOG ${name(catalog)}${ifVersion(version)}`,
    done: "The branch was dropped",
  });
}

/**
 * @param {string} catalog
 * @param {string} branch
 */
const review = (catalog, branch) => [
  html`<a class="button small" href=${link(["branches"], { catalog, branch })}>Compare</a>`,
  button("Merge…", () => merge(catalog, branch), "small"),
];

/** @param {{catalog: string}} props */
export function BranchesOf({ catalog }) {
  const mayManage = may("ALTER", [catalog]) || may("CREATE BRANCH", [catalog]);
  const acts = (/** @type {Row} */ { Name, Version }) => [
    review(catalog, Name),
    mayManage && button("Drop", () => drop(catalog, Name, Version), "small danger"),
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

/** @param {string} catalog such as `lake@dev` */
export function branchBar(catalog) {
  const { present, moment: branch } = momentOf(catalog);
  return html`<section class="notice info moment" aria-label="Branch">
    ${icon("branch")}
    <div>This is the branch <b>${branch}</b> of ${present}. Engines and SQL can change it.</div>
    <span class="actions">
      ${review(present, branch)}
      <a class="button small" href=${sameView(present, "")}>Back to ${present}</a>
    </span>
  </section>`;
}
