// The requests of a module that wait for other services.

import { count, duration } from "../../core/format.js";
import { LIVE_MS, useRows } from "../../core/load.js";
import { samples } from "../../core/pulse.js";
import { may } from "../../core/rights.js";
import { text } from "../../core/sql.js";
import { html, useShared } from "../../core/view.js";
import { ask } from "../../parts/ask.js";
import { badge, button, card, figures, loaded, muted, notice, when } from "../../parts/basics.js";
import { grid } from "../../parts/grid.js";

/** @import { Row } from "../../core/server.js" */

/** @param {Row} row */
function endRequest(row) {
  ask({
    title: `End the request ${row.Key} in ${row.Outbox}?`,
    loss: () => "It gets no further attempt, and its handler gets the answer Unknown.",
    verb: "End request",
    statement: () => `ALTER SYSTEM END REQUEST ${text(row.Id)}`,
    done: "The request was ended",
  });
}

function resumeOutboxes() {
  ask({
    title: "Resume the outboxes of all modules?",
    loss: () => "Requests cannot be taken back. If this cluster is a copy, it may charge twice.",
    verb: "Resume outboxes",
    statement: () => "ALTER SYSTEM RESUME OUTBOXES",
    done: "The outboxes were resumed",
  });
}

/** @param {Row} row */
function state(row) {
  const label = row.State.toLowerCase().replace("_", " ");
  const tone = ["QUEUED", "SENDING"].includes(row.State) ? "info" : "warn";
  return [badge(label, tone), " ", muted(row.Error)];
}

/** @param {{module: string}} props */
function Requests({ module }) {
  const statement = `SELECT * FROM quorate.outbox WHERE Module = ${text(module)} ORDER BY Created`;
  return loaded(useRows(statement, 2 * LIVE_MS), (all) =>
    grid(
      all,
      [
        ["Request", (row) => [row.Key, " ", muted(row.Outbox)], "name"],
        ["Receiver", (row) => row.Receiver, "minor"],
        ["Made", (row) => when(row.Created)],
        ["Attempts", (row) => count(row.Attempts), "number"],
        ["State", state, "wide"],
        ["", (row) => button("End", () => endRequest(row), "small danger"), "actions"],
      ],
      "No request waits.",
    ),
  );
}

/**
 * Shows nothing for a module without outboxes. The totals are metrics, as the table has a limit.
 * @param {{module: string}} props
 */
export function Outboxes({ module }) {
  const values = [...(useShared(samples).at(-1)?.values ?? [])];
  const ofReceivers = (/** @type {string} */ metric) =>
    values.flatMap(([name, value]) =>
      name.startsWith(`${metric}{module="${module}",`) ? value : [],
    );
  const waiting = ofReceivers("quorate_outbox_requests");
  if (waiting.length === 0) return null;

  const resume = may("OPERATE") && button("Resume", resumeOutboxes, "small");
  return card(
    { title: "Outboxes" },
    ofReceivers("quorate_outbox_held").includes(1) &&
      notice("warn", "A restore or recovery has held all outboxes, so nothing is sent.", resume),
    figures([
      ["Waiting", count(waiting.reduce((sum, requests) => sum + requests))],
      ["Oldest", duration(Math.max(...ofReceivers("quorate_outbox_age_seconds")))],
    ]),
    may("OPERATE") && html`<${Requests} module=${module} />`,
  );
}
