// Commit rules: their bindings, and the dialogs that try, add, change, check and drop them.

import { count, zoned } from "../../core/format.js";
import { LIVE_MS, useRows } from "../../core/load.js";
import { checkUpgraded } from "../../core/offer.js";
import { may } from "../../core/rights.js";
import { objects, rows } from "../../core/server.js";
import { name, properties, text } from "../../core/sql.js";
import { html, onText } from "../../core/view.js";
import { ask, report } from "../../parts/ask.js";
import { badge, button, card, loaded, mono, muted, notice, when } from "../../parts/basics.js";
import { grid } from "../../parts/grid.js";
import { ifVersion } from "../changes/pairs.js";
import { builtInRules, replacingRule, setting } from "../lake/definition.js";
import { kindOf } from "../lake/names.js";
import { OF_METADATA, OF_ROWS, rowCheck } from "../rules/kinds.js";

/** @import { Row } from "../../core/server.js" */
/** @import { Field, Plan, Values } from "../../parts/ask.js" */

const BUILT_IN = new Map([...OF_METADATA, ...OF_ROWS]);
/** The other choices of the form. */
const [EXPRESSION, INSTALLED, WARNS] = ["An expression", "An installed rule", "gets a warning"];
/** The rule of each binding with an expression. */
const CEL = "cel";
/** The number of findings that a form shows. */
const FINDINGS_MAX = 5;

/** @param {string} rule a quoted binding, or a built-in rule with its place */
export function checkRule(rule) {
  report("Check of a rule", `CHECK COMMIT RULE ${rule}`, (result) => findings(objects(result)));
}

/** @param {Row[]} all the answer to `CHECK COMMIT RULE` */
function findings(all) {
  return grid(
    all,
    [
      ["Kind", (row) => badge(row.Kind, row.Kind === "commit" ? "" : "bad")],
      ["Object", (row) => row.Object, "name"],
      ["Reason", (row) => row.Reason, "wide"],
      ["Time", (row) => muted(zoned(row.Time)), "minor"],
    ],
    "No table and no recent change breaks this rule.",
  );
}

/**
 * @param {string | undefined} value
 * @param {"warn" | "bad"} tone the colour of a number above 0
 */
const tally = (value, tone) => (Number(value) ? badge(count(Number(value)), tone) : muted(value));

/**
 * Shows the dry run of a statement that creates or changes a binding.
 * @param {string} statement
 * @param {AbortSignal} signal
 */
async function dryRun(statement, signal) {
  const view = grid(
    await rows(`EXPLAIN ${statement}`, signal),
    [
      ["Dry run on", (row) => [row.Cases, " ", row.Extent === "SAMPLE" && badge("sample")]],
      ["Evaluated", (row) => count(row.Tried), "number"],
      ["Refused", (row) => tally(row.Refused, "warn"), "number"],
      ["Failed", (row) => tally(row.Failed, "bad"), "number"],
      ["For example", (row) => row.Object && `${row.Object}: ${row.Reason}`, "wide"],
    ],
    "The same rule needs no dry run to warn.",
  );
  return { view };
}

/**
 * Returns the fields of a binding, with the values of the present one if there is any.
 * @param {(values: Values) => string} kind returns `EXPRESSION`, `INSTALLED` or a built-in rule
 * @param {Row} [old]
 * @returns {Promise<Field[]>}
 */
async function bindingFields(kind, old) {
  // Only operators can list the installed rules. Others type the name.
  const modules = await rows("SHOW MODULES").catch(() => []);
  const own = modules.filter((row) => row.Kind === "rule" && row.State !== "RETIRED");
  const { check, message } = JSON.parse(old?.Properties ?? "{}");
  const isExpression = (/** @type {Values} */ values) => kind(values) === EXPRESSION;
  const isInstalled = (/** @type {Values} */ values) => kind(values) === INSTALLED;
  return [
    {
      key: "check",
      label: "Condition",
      value: check,
      lines: (value, set) =>
        html`<textarea aria-label="Condition" rows="2" spellcheck=${false} value=${value}
          placeholder="In CEL, such as: lost_rows <= 1000" onInput=${onText(set)} />`,
      shown: isExpression,
    },
    { key: "message", label: "Message", value: message, optional: true, shown: isExpression },
    {
      key: "using",
      label: "Name and version",
      value: old?.Rule,
      shown: isInstalled,
      suggestions: own.map((row) => `${row.Name}@${row.Version}`),
    },
    {
      key: "settings",
      label: "Settings",
      value: old?.Properties,
      hint: 'A JSON object, such as {"property": "team"}.',
      optional: true,
      shown: isInstalled,
    },
    {
      key: "effect",
      label: "A change that breaks it",
      value: old?.Action === "WARN" ? WARNS : undefined,
      choices: ["is refused", WARNS],
    },
  ];
}

/**
 * Returns the clauses of a binding. Throws while the settings are no JSON object of plain values.
 * @param {string} kind
 * @param {Values} values
 * @param {Row} [old] the binding whose other settings are removed
 */
function clauses(kind, { check, message, using, settings, effect }, old) {
  const wanted = kind === EXPRESSION ? { check, message } : JSON.parse(settings || "{}");
  const isObject = Object.getPrototypeOf(wanted) === Object.prototype;
  if (!isObject || Object.values(wanted).some((value) => typeof value === "object")) {
    throw new TypeError("The settings must be a JSON object of plain values.");
  }
  const pairs = [
    ...Object.keys(JSON.parse(old?.Properties ?? "{}")).map((key) => [key, ""]),
    ...Object.entries(wanted).flatMap(([key, value]) => (value === "" ? [] : [[key, `${value}`]])),
  ];
  const listed = pairs.length > 0 ? `PROPERTIES ${properties(Object.fromEntries(pairs))} ` : "";
  return {
    using: `USING ${text(kind === EXPRESSION ? CEL : using)}`,
    rest: `${listed}${effect === WARNS ? "WARN" : "REFUSE"}`,
  };
}

/**
 * Plans a built-in rule. An object has one value for each, which hides those of the places around
 * it. So a check of rows joins the one that applies, and any other value replaces it.
 * @param {string[]} names
 * @param {string} key
 * @param {string} value
 * @param {AbortSignal} signal
 * @returns {Promise<Plan>}
 */
async function planBuiltIn(names, key, value, signal) {
  const present = (await builtInRules(names, signal)).nearest.get(key);
  const own = present?.on === names.join(".") ? present.value : "";
  const [old, fresh] = [present?.value ?? "off", value].map((one) => rowCheck(key, one));
  if (key === "rule.rows" && old && fresh && old.effect !== "off" && fresh.effect !== "off") {
    const both = `${fresh.effect === "warn" ? "warn:" : ""}${old.what} AND ${fresh.what}`;
    const effect =
      fresh.effect === "warn"
        ? "only warns, and refuses nothing"
        : "refuses, and no longer just warns";
    return {
      statement: replacingRule(names, key, both, own),
      view: notice(
        "info",
        `The check ${old.what} of ${present?.on} stays. New rows must pass both.`,
      ),
      losses:
        old.effect === fresh.effect
          ? []
          : [`All checks of an object have one effect. So ${old.what} then ${effect}.`],
    };
  }

  const rule = text(`${key}=${value.replace(/^warn:/, "")}`);
  const check = `CHECK COMMIT RULE USING ${rule} ON ${kindOf(names)} ${name(...names)}`;
  const words =
    "A check of rows has no dry run. On a table, the statement warns if present rows break it.";
  const replaces = present && present.value !== value;
  return {
    statement: replacingRule(names, key, value, own),
    view: OF_ROWS.has(key) ? notice("info", words) : html`<${FirstFindings} check=${check} />`,
    losses: replaces
      ? [`The setting ${present.value} of ${present.on} no longer applies here.`]
      : [],
  };
}

/**
 * Tries a rule and adds it to an object. Without `names`, the dialog asks for the object.
 * @param {string[]} [names]
 */
export async function bindRule(names) {
  const isBinding = (/** @type {Values} */ { rule }) => !BUILT_IN.has(rule);
  const place = [
    { key: "catalog", label: "Catalog" },
    { key: "database", label: "Database", optional: true },
    {
      key: "table",
      label: "Table",
      optional: true,
      shown: (/** @type {Row} */ { database }) => !!database,
    },
  ];
  const settings = [...BUILT_IN].map(([key, [value, hint]]) => {
    return {
      key,
      label: "Setting",
      value,
      hint,
      shown: (/** @type {Row} */ { rule }) => rule === key,
    };
  });
  const on = (/** @type {Values} */ { catalog, database, table }) =>
    names ?? [catalog, database, database && table].filter(Boolean);
  const settingOf = (/** @type {Values} */ values) =>
    `${values.effect === WARNS ? "warn:" : ""}${values[values.rule]}`;
  ask({
    title: names ? `Add a rule to ${names.join(".")}` : "Add a rule",
    verb: "Add rule",
    fields: [
      ...(names ? [] : place),
      { key: "rule", label: "Rule", choices: [EXPRESSION, INSTALLED, ...BUILT_IN.keys()] },
      ...settings,
      { key: "binding", label: "Name of the binding", shown: isBinding },
      ...(await bindingFields(({ rule }) => rule)),
    ],
    statement: (values) => {
      const all = on(values);
      if (!isBinding(values)) return setting(all, values.rule, settingOf(values));
      const { using, rest } = clauses(values.rule, values);
      return `CREATE COMMIT RULE ${name(values.binding)} ${using} ON ${kindOf(all)} ${name(...all)} ${rest}`;
    },
    plan: (statement, signal, values) =>
      isBinding(values)
        ? dryRun(statement, signal)
        : planBuiltIn(on(values), values.rule, settingOf(values), signal),
    done: "The rule was added",
  });
}

/**
 * The check of a built-in rule reads all tables, so the form does not wait for it.
 * @param {{check: string}} props
 */
function FirstFindings({ check }) {
  return loaded(useRows(check), (all) => [
    findings(all.slice(0, FINDINGS_MAX)),
    all.length > FINDINGS_MAX && muted(`At least ${count(all.length - FINDINGS_MAX)} more`),
  ]);
}

/** @param {Row} row */
async function change(row) {
  const kind = row.Rule === CEL ? EXPRESSION : INSTALLED;
  ask({
    title: `Change the rule ${row.Name}`,
    verb: "Change rule",
    fields: await bindingFields(() => kind, row),
    statement: (values) => {
      checkUpgraded();
      const { using, rest } = clauses(kind, values, row);
      return `ALTER COMMIT RULE ${name(row.Name)} ${using} ${rest}${ifVersion(row.Version)}`;
    },
    plan: dryRun,
    done: "The rule was changed",
  });
}

/** @param {Row} row */
function drop(row) {
  ask({
    title: `Drop the rule ${row.Name}?`,
    loss: () => `The rule and its settings are gone, and it no longer guards ${row.Object}.`,
    verb: "Drop rule",
    statement: () => {
      checkUpgraded();
      return `DROP COMMIT RULE ${name(row.Name)}${ifVersion(row.Version)}`;
    },
    done: "The rule was dropped",
  });
}

/** @param {Row} row */
function described({ Rule, Properties }) {
  if (Rule === CEL) return mono(JSON.parse(Properties).check);
  return [mono(Rule), " ", muted(Properties.replace(/^{}$/, ""))];
}

export function Bindings() {
  const acts = (/** @type {Row} */ row) => [
    button("Check", () => checkRule(name(row.Name)), "small"),
    may("ALTER, PLUGIN", [row.Catalog]) && [
      button("Change", () => change(row), "small"),
      button("Drop", () => drop(row), "small danger"),
    ],
  ];
  const list = loaded(useRows("SHOW COMMIT RULES", 2 * LIVE_MS), (all) =>
    grid(
      all,
      [
        ["Binding", (row) => html`<b>${row.Name}</b>`],
        ["Rule", described, "wide"],
        ["On", (row) => row.Object, "name"],
        [
          "Effect",
          (row) => [
            badge(row.Action.toLowerCase()),
            row.State !== "ACTIVE" && badge(row.State.toLowerCase(), "warn"),
          ],
        ],
        ["Refusals", (row) => tally(row.Refusals, "warn"), "number"],
        ["Warnings", (row) => tally(row.Warnings, "warn"), "number"],
        ["Failures", (row) => tally(row.Failures, "bad"), "number"],
        ["Last", (row) => when(row.ObjectionTime), "minor"],
        ["", acts, "actions"],
      ],
      "No rule of your own is bound to an object.",
    ),
  );
  return card({ title: "Rules of your own" }, list);
}
