// The page of one active module: its tables and calls, and beside them the chosen one.

import { link } from "../core/route.js";
import { html } from "../core/view.js";
import { anchor, badge, empty, head } from "../parts/basics.js";
import { icon } from "../parts/icons.js";
import { CallForm, kindBadge, typesCard } from "./module/call.js";
import { docText } from "./module/docs.js";
import { CallCharts, CallFigures } from "./module/figures.js";
import { callLink, moduleLink, tableLink, tableTitle } from "./module/names.js";
import { overview } from "./module/overview.js";
import { columnsCard, TableRows } from "./module/rows.js";
import { definitionOf } from "./module/values.js";

/** @import { Description } from "../core/offer.js" */
/** @import { View } from "../core/view.js" */

/**
 * @param {Description} module
 * @param {string} current the address of the chosen view
 */
function outline(module, current) {
  /** @type {(symbol: import("../parts/icons.js").Icon, label: string, href: string) => View} */
  const item = (symbol, label, href) =>
    html`<a href=${href} title=${label} aria-current=${href === current ? "page" : undefined}>
      ${icon(symbol)}<span>${label}</span>
    </a>`;
  const tables = module.tables.map((table) =>
    item("table", tableTitle(module, table), tableLink(module, table)),
  );
  const calls = module.calls.map(({ name, is_command }) =>
    item(is_command ? "command" : "search", name, callLink(module, name)),
  );
  return html`<nav class="outline" aria-label="Tables and calls">
    ${item("activity", "Overview", moduleLink(module))}
    ${tables.length > 0 && html`<h2>Tables</h2>`}${tables}
    ${calls.length > 0 && html`<h2>Calls</h2>`}${calls}
  </nav>`;
}

/**
 * @param {Description} module
 * @param {string} current the address of the chosen view
 */
function content(module, current) {
  /** @type {[string, string][]} */
  const above = [["Modules", link(["modules"])]];
  if (current === moduleLink(module)) {
    const actions = badge(`version ${module.version}`, "good");
    const note = docText(module.doc);
    return [head({ title: module.name, path: above, note, actions }), overview(module)];
  }

  above.push([`${module.name}@${module.version}`, moduleLink(module)]);
  const table = module.tables.find((one) => tableLink(module, one) === current);
  if (table) {
    const note = docText(definitionOf(table.row, module.types)?.doc);
    return [
      head({ title: tableTitle(module, table), path: above, note }),
      html`<${TableRows} module=${module} table=${table} />`,
      columnsCard(module, table),
    ];
  }

  const call = module.calls.find(({ name }) => callLink(module, name) === current);
  if (call) {
    return [
      head({ title: call.name, path: above, note: docText(call.doc), actions: kindBadge(call) }),
      html`<${CallForm} module=${module} call=${call} />`,
      html`<${CallFigures} module=${module.name} call=${call.name} />`,
      html`<${CallCharts} module=${module.name} call=${call.name} usesFuel=${call.is_command} />`,
      typesCard(module, call),
    ];
  }

  const words = ["The active version lacks it. ", anchor("See what it has", moduleLink(module))];
  return [head({ title: "There is no such table or call", path: above }), empty(words)];
}

/** @param {import("../main.js").Place} place */
export function Module({ path, offer }) {
  const module = offer.modules.find(({ name }) => name === path[0]);
  if (!module) {
    const words = [
      "It is not active, or your privileges do not include it. ",
      anchor("Go to the page Modules", link(["modules"])),
    ];
    return html`<div class="page">${head({ title: "There is no such module" })}${empty(words)}</div>`;
  }

  const current = moduleLink(module, ...path.slice(1));
  return html`<div class="module">
    ${outline(module, current)}
    <div class="page" key=${current}>${content(module, current)}</div>
  </div>`;
}
