// The first view of a module: its figures, and the lists of its calls, statements and tables.

import { OTHER_CALLS, sumOf } from "../../core/call-counts.js";
import { traffic } from "../../core/traffic.js";
import { html, useShared } from "../../core/view.js";
import { anchor, badge, card, mono, muted } from "../../parts/basics.js";
import { grid } from "../../parts/grid.js";
import { kindBadge } from "./call.js";
import { summaryOf } from "./docs.js";
import { CallCharts, CallFigures, FIGURES } from "./figures.js";
import { callLink, editorLink, tableLink, tableTitle } from "./names.js";
import { Outboxes } from "./outboxes.js";
import { definitionOf } from "./values.js";

/** @import { Description, ModuleTable, ServiceCall } from "../../core/offer.js" */
/** @import { Column } from "../../parts/grid.js" */

/** @param {{module: Description}} props */
function Calls({ module }) {
  const { totals } = useShared(traffic);
  /** @type {{call?: ServiceCall, counts: import("../../core/call-counts.js").CallCounts}[]} */
  const lines = module.calls.map((call) => ({
    call,
    counts: sumOf(totals, module.name, call.name),
  }));
  const others = sumOf(totals, module.name, OTHER_CALLS);
  if (others.calls > 0) lines.push({ counts: others });

  /** @type {Column<typeof lines[0]>[]} */
  const numbers = FIGURES.map(([label, text]) => [label, (line) => text(line.counts), "number"]);
  const title = (/** @type {typeof lines[0]} */ { call }) =>
    call
      ? html`${anchor(call.name, callLink(module, call.name))} ${kindBadge(call)}
          <div class="muted">${summaryOf(call.doc)}</div>`
      : muted("Other requests");
  return card({ title: "Calls" }, grid(lines, [["Call", title, "wide"], ...numbers]));
}

/** @param {Description} module */
function statements(module) {
  const open = (/** @type {string} */ syntax) =>
    html`<a class="button small" href=${editorLink(module, syntax)}>Open in SQL</a>`;
  return card(
    { title: "Statements" },
    grid(
      module.statements,
      [
        ["Statement", ({ syntax }) => mono(syntax), "wide"],
        ["Kind", ({ writes }) => (writes ? badge("writes", "info") : badge("reads"))],
        ["", ({ syntax }) => open(syntax), "actions"],
      ],
      "The module describes no statement.",
    ),
  );
}

/** @param {Description} module */
function tables(module) {
  const title = (/** @type {ModuleTable} */ table) =>
    html`${anchor(tableTitle(module, table), tableLink(module, table))}
      <div class="muted">${summaryOf(definitionOf(table.row, module.types)?.doc)}</div>`;
  return card(
    { title: "Tables" },
    grid(
      module.tables,
      [
        ["Table", title, "badges"],
        ["Columns", ({ columns }) => columns.map((column) => column.name).join(", "), "wide"],
      ],
      "The module shows no table to SQL.",
    ),
  );
}

/** @param {Description} module */
export function overview(module) {
  return [
    html`<${CallFigures} module=${module.name} />`,
    html`<${Outboxes} module=${module.name} />`,
    module.calls.length > 0 ? html`<${Calls} module=${module} />` : statements(module),
    tables(module),
    html`<${CallCharts} module=${module.name} />`,
  ];
}
