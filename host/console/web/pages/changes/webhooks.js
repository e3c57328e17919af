// The webhooks, with their lag and their errors.

import { count } from "../../core/format.js";
import { LIVE_MS, useRows } from "../../core/load.js";
import { name } from "../../core/sql.js";
import { html } from "../../core/view.js";
import { ask } from "../../parts/ask.js";
import { badge, button, card, loaded, muted, when } from "../../parts/basics.js";
import { grid } from "../../parts/grid.js";

/** @import { Row } from "../../core/server.js" */

/** @param {Row} row */
function drop(row) {
  ask({
    title: `Drop the webhook ${row.Name}?`,
    loss: () => "Events that still wait are never sent.",
    verb: "Drop webhook",
    statement: () => `DROP WEBHOOK ${name(row.Name)}`,
    done: "The webhook was dropped",
  });
}

/** @param {Row} row */
function state({ State, Message }) {
  return [badge(State.toLowerCase(), Message ? "warn" : "good"), " ", muted(Message)];
}

export function Webhooks() {
  const list = loaded(useRows("SHOW WEBHOOKS", 2 * LIVE_MS), (all) =>
    grid(
      all,
      [
        ["Webhook", (row) => html`<b>${row.Name}</b>`],
        ["On", (row) => [row.Object, " ", muted(row.Events)], "name"],
        ["Receiver", (row) => row.Receiver, "minor"],
        ["State", state, "wide"],
        ["Waiting", (row) => count(row.Pending), "number"],
        ["Oldest", (row) => when(row.PendingSince)],
        ["Delivered", (row) => count(row.Delivered), "number"],
        ["Gaps", (row) => count(row.Gaps), "number"],
        ["", (row) => button("Drop", () => drop(row), "small danger"), "actions"],
      ],
      "You have no webhook. CREATE WEBHOOK name ON CATALOG lake TO receiver adds one.",
    ),
  );
  return card({ title: "Webhooks" }, list);
}
