// The checks of rows and the other built-in rules, with the objects on which they are set.

import { count, counted } from "../../core/format.js";
import { useLoad, useSettled } from "../../core/load.js";
import { may } from "../../core/rights.js";
import { setQuery } from "../../core/route.js";
import { text } from "../../core/sql.js";
import { html, onText, useState } from "../../core/view.js";
import { anchor, badge, button, card, loaded, mono, muted, notice } from "../../parts/basics.js";
import { grid } from "../../parts/grid.js";
import { removeRule, setProperty } from "../lake/definition.js";
import { lakeLink } from "../lake/names.js";
import { checkRule } from "../modules/rules.js";
import { OF_METADATA, rowCheck } from "./kinds.js";
import { findSettings, OBJECTS_FIRST } from "./settings.js";

/** @import { Found, Setting } from "./settings.js" */

/** The number of objects that are named beside one built-in rule before a click. */
const PLACES_MAX = 10;

/** @param {Setting} setting */
const place = ({ names }) => anchor(names.join("."), lakeLink(...names));

/** @param {Setting} setting */
const removal = ({ names, key, value }) =>
  may("ALTER", names) && button("Remove", () => removeRule(names, key, value), "small danger");

/** @param {Found} found */
function rowChecks({ settings, read, total, denied, failures }) {
  const checks = settings.flatMap((one) => {
    const check = rowCheck(one.key, one.value);
    return check ? [{ ...one, ...check }] : [];
  });
  const words = "The value off makes an exception here. With warn: before it, a check only warns.";
  const change = (/** @type {Setting} */ { names, key, value }) =>
    may("ALTER", names) && button("Change", () => setProperty(names, key, value, words), "small");
  const isWhole = read === total && denied + failures.length === 0;
  return grid(
    checks,
    [
      ["On", place, "name"],
      ["Property", (one) => mono(one.key)],
      ["Check", (one) => (one.key === "rule.rows" ? mono(one.what) : one.what), "wide"],
      ["Effect", (one) => badge(one.effect, one.effect === "warn" ? "warn" : "")],
      ["", (one) => [change(one), removal(one)], "actions"],
    ],
    isWhole ? "No check of rows is set." : "No check of rows is set on the objects that were read.",
  );
}

/** @param {Setting[]} settings */
function otherRules(settings) {
  const places = (/** @type {string} */ key) => {
    const all = settings.filter((one) => one.key === key);
    const lines = all.map(
      (one) => html`<div>${place(one)} ${muted(one.value)} ${removal(one)}</div>`,
    );
    const rest = lines.splice(PLACES_MAX);
    const more = html`<details><summary>${count(rest.length)} more</summary>${rest}</details>`;
    return [lines, rest.length > 0 && more];
  };
  return grid(
    [...OF_METADATA],
    [
      ["Property", ([key]) => mono(key), "name"],
      ["Condition", ([, [, condition]]) => condition],
      ["Set on", ([key]) => places(key), "wide"],
      ["", ([key]) => button("Check", () => checkRule(text(key)), "small"), "actions"],
    ],
  );
}

/**
 * Says what the lists leave out.
 * @param {Found} found
 * @param {() => void} readAll
 */
function gaps({ read, total, denied, failures }, readAll) {
  const part =
    `The properties below are those of ${count(read)} of ${counted(total, "object")}. ` +
    "Filter by object to see others.";
  return [
    read < total && notice("info", part, button("Read all", readAll, "small")),
    denied > 0 &&
      notice("info", `Your privileges hide the properties of ${counted(denied, "object")}.`),
    failures.length > 0 &&
      notice("warn", `${counted(failures.length, "object")} could not be read. ${failures[0]}`),
  ];
}

/** @param {{filter: string}} props a part of the full names of the objects */
export function BuiltIn({ filter }) {
  const [limit, setLimit] = useState(OBJECTS_FIRST);
  const settled = useSettled(filter.trim());
  const state = useLoad(JSON.stringify([settled, limit]), (signal) =>
    findSettings(settled, limit, signal),
  );
  const actions = html`<input type="search" key="object" placeholder="Filter by object"
    aria-label="Filter by object" value=${filter}
    onInput=${onText((typed) => setQuery("object", typed))} />`;
  const note = "Properties of a catalog, database or table. The most specific value applies.";
  return card(
    { title: "Built-in rules", note, actions },
    loaded(state, (found) => [
      gaps(found, () => setLimit(Infinity)),
      html`<section class="part" aria-label="Checks of rows">
        <h3>Checks of rows</h3>${rowChecks(found)}
      </section>`,
      html`<section class="part" aria-label="Checks of metadata">
        <h3>Checks of metadata</h3>${otherRules(found.settings)}
      </section>`,
    ]),
  );
}
