// The page Branches: the branches of all catalogs, or the changes of one branch.

import { useLoad } from "../core/load.js";
import { link } from "../core/route.js";
import { html } from "../core/view.js";
import { empty, head, loaded } from "../parts/basics.js";
import { BranchesOf } from "./changes/branches.js";
import { BranchDifferences } from "./changes/merge.js";
import { icebergCatalogs } from "./lake/names.js";

function AllBranches() {
  return loaded(useLoad("catalogs", icebergCatalogs), (all) =>
    all.length === 0
      ? empty("There is no Iceberg catalog.")
      : all.map((one) => html`<${BranchesOf} key=${one} catalog=${one} />`),
  );
}

/** @param {import("../main.js").Place} place */
export function Branches({ query }) {
  const [catalog, branch] = [query.get("catalog"), query.get("branch")];
  if (catalog && branch) {
    return html`<div class="page" key=${JSON.stringify([catalog, branch])}>
      ${head({ title: branch, path: [["Branches", link(["branches"])]] })}
      <${BranchDifferences} catalog=${catalog} branch=${branch} />
    </div>`;
  }
  const note = "Change tables on a branch, review the changes, and merge them into main.";
  return html`<div class="page">${head({ title: "Branches", note })}<${AllBranches} /></div>`;
}
