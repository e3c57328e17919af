// The latest commits and statements that a rule has refused.

import { count } from "../../core/format.js";
import { LIVE_MS, useLoad } from "../../core/load.js";
import { rows } from "../../core/server.js";
import { html, useState } from "../../core/view.js";
import { button, card, loaded, mono, muted, when } from "../../parts/basics.js";
import { grid } from "../../parts/grid.js";

/** The number of refusals that are shown at first, and that the cluster keeps. */
const [REFUSALS_FIRST, REFUSALS_MAX] = [10, 1000];

export function Refusals() {
  const [limit, setLimit] = useState(REFUSALS_FIRST);
  const statement = `SELECT * FROM quorate.rule_refusals ORDER BY Time DESC LIMIT ${limit + 1}`;
  const state = useLoad(statement, (signal) => rows(statement, signal), 2 * LIVE_MS);
  const hidden = "To see the reason, you need SELECT on the table.";
  const older = () => setLimit(Math.min(limit * 10, REFUSALS_MAX));
  const list = loaded(state, (all) => [
    grid(
      all?.slice(0, limit) ?? [],
      [
        ["Time", (row) => when(row.Time), "time"],
        ["User", (row) => row.User],
        ["Table", (row) => html`<span title=${row.Object}>${row.Object}</span>`, "name"],
        ["Rule", (row) => mono(row.Rule), "name"],
        ["Reason", (row) => row.Reason || muted(hidden), "wide"],
        ["Refusals", (row) => count(row.Count), "number"],
      ],
      "No rule has refused a commit to a table that you may see.",
    ),
    (all?.length ?? 0) > limit &&
      html`<div class="more">${button("Show older", older, "small")}</div>`,
  ]);
  const note = "The latest refusal for each user, table and rule.";
  return card({ title: "Refused commits", note }, list);
}
