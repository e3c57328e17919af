// The latest lines that modules and rules have written on the frontend that answers.

import { count, zoned } from "../../core/format.js";
import { LIVE_MS, useRows, useSettled } from "../../core/load.js";
import { setQuery } from "../../core/route.js";
import { containing, text } from "../../core/sql.js";
import { html, onText, useState } from "../../core/view.js";
import { badge, button, card, loaded, mono, muted } from "../../parts/basics.js";
import { grid } from "../../parts/grid.js";

/** @import { Row } from "../../core/server.js" */

/** The number of lines that are shown at first, and that a frontend keeps of one module. */
const [LINES_FIRST, LINES_MAX] = [100, 1000];

/** @type {Record<string, import("../../parts/basics.js").Tone>} */
const TONES = { TRAP: "bad", ERROR: "bad", WARN: "warn" };

/**
 * @param {string[]} names
 * @param {string} chosen
 */
function moduleChoice(names, chosen) {
  const options = [...new Set([...names, chosen])]
    .filter(Boolean)
    .map((one) => html`<option value=${one}>${one}</option>`);
  return html`<select key="module" aria-label="Module" value=${chosen}
    onInput=${onText((name) => setQuery("module", name))}>
    <option value="">All modules</option>${options}
  </select>`;
}

/** @param {{query: URLSearchParams}} props */
export function Logs({ query }) {
  const [module, typed] = [query.get("module") ?? "", query.get("text") ?? ""];
  const [limit, setLimit] = useState(LINES_FIRST);
  const part = useSettled(typed);
  const conditions = [
    module && `Module = ${text(module)}`,
    part && `\`Text\` LIKE ${containing(part)}`,
  ].filter(Boolean);
  const where = conditions.length > 0 ? `WHERE ${conditions.join(" AND ")} ` : "";
  // Each look reads all lines again, because a proxy may pass it to another frontend.
  const state = useRows(
    `SELECT * FROM quorate.module_log ${where}ORDER BY Number DESC LIMIT ${limit + 1}`,
    2 * LIVE_MS,
  );
  const names = useRows("SHOW MODULES").data?.map((row) => row.Name) ?? [];
  const actions = [
    moduleChoice(names, module),
    html`<input type="search" key="text" placeholder="Filter by text" aria-label="Filter by text"
      value=${typed} onInput=${onText((value) => setQuery("text", value))} />`,
  ];
  const frontend = state.data?.[0]?.Address;
  const note = [
    frontend ? ["Lines of the frontend ", html`<b>${frontend}</b>`] : "Lines of this frontend",
    " since its start, the newest first. ",
    mono("quorate module logs"),
    " asks all frontends.",
  ];
  const rest = html`<div class="more">
    ${muted(`The newest ${count(limit)} lines`)}
    ${limit < LINES_MAX && button("Show older", () => setLimit(LINES_MAX), "small")}
  </div>`;
  const list = (/** @type {Row[]} */ all) => [
    grid(
      all.slice(0, limit),
      [
        ["Time", (row) => zoned(row.Time.slice(0, 19)), "time"],
        ["Module", (row) => `${row.Module}@${row.Version}`],
        ["Level", (row) => badge(row.Level.toLowerCase(), TONES[row.Level])],
        ["Text", (row) => html`<code class="line">${row.Text}</code>`, "wide"],
        ["LSN", (row) => muted(row.Lsn), "number minor"],
      ],
      conditions.length > 0 ? "No line fits." : "No module has written a line on this frontend.",
    ),
    all.length > limit && rest,
  ];
  return card({ title: "Logs", note, actions }, loaded(state, list));
}
