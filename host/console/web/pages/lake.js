// The page Lake: the tree, and beside it the chosen catalog, database or table.

import { momentOf } from "../core/rights.js";
import { html } from "../core/view.js";
import { loaded } from "../parts/basics.js";
import { branchBar, useBranchVersion } from "./changes/branches.js";
import { Catalog, Database, Home } from "./lake/places.js";
import { Table } from "./lake/table.js";
import { momentBar } from "./lake/travel.js";
import { Tree } from "./lake/tree.js";

/** @param {import("../main.js").Place} place */
export function Lake({ path, query }) {
  const names = path.slice(0, 3);
  const Shown = [Home, Catalog, Database, Table][names.length];
  const past = momentOf(names[0]).moment && names[0];
  // Each new version draws the page anew, so that a merge takes nothing newer than the page shows.
  const content = loaded(useBranchVersion(names[0]), (version) => [
    version ? branchBar(names[0], version) : momentBar(names[0]),
    html`<${Shown} key=${version} names=${names} tab=${path[3]} isBranch=${version !== ""} />`,
  ]);
  return html`<div class="lake ${names.length > 0 ? "has-choice" : ""}">
    <${Tree} key=${past} past=${past} chosen=${names} search=${query.get("search") ?? ""} />
    <div class="page" key=${JSON.stringify(names)}>
      ${content}
    </div>
  </div>`;
}
