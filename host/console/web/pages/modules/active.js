// The active modules that the user may use, each with the way to its page.

import { sumOf } from "../../core/call-counts.js";
import { counted } from "../../core/format.js";
import { traffic } from "../../core/traffic.js";
import { html, useShared } from "../../core/view.js";
import { anchor, badge, card, muted } from "../../parts/basics.js";
import { grid } from "../../parts/grid.js";
import { summaryOf } from "../module/docs.js";
import { FIGURES, sourceOf } from "../module/figures.js";
import { moduleLink } from "../module/names.js";

/** @import { Description } from "../../core/offer.js" */

/** @param {Description} module */
function contents({ tables, calls, statements }) {
  const requests =
    calls.length > 0 ? counted(calls.length, "call") : counted(statements.length, "statement");
  return muted(`${counted(tables.length, "table")}, ${requests}`);
}

/** @param {{modules: Description[]}} props */
export function ActiveModules({ modules }) {
  const seen = useShared(traffic);
  const title = (/** @type {Description} */ module) =>
    html`<b>${anchor(module.name, moduleLink(module))}</b> ${badge(module.version)}
      <div class="muted">${summaryOf(module.doc)}</div>`;
  /** @type {import("../../parts/grid.js").Column<Description>[]} */
  const numbers = FIGURES.slice(0, 3).map(([label, text]) => [
    label,
    (module) => (seen.counted.length > 0 ? text(sumOf(seen.totals, module.name)) : "–"),
    "number",
  ]);
  const none = "No active module is open to you. You need GRANT USE MODULE ON MODULE name.";
  return card(
    { title: "Active", note: modules.length > 0 && sourceOf(seen) },
    grid(modules, [["Module", title, "wide"], ["Offers", contents], ...numbers], none),
  );
}
