// Commit rules: their bindings, and the dialogs that add, check and drop them.

import { useRows } from "../../core/load.js";
import { objects, rows } from "../../core/server.js";
import { name, properties, text } from "../../core/sql.js";
import { html } from "../../core/view.js";
import { ask, report } from "../../parts/ask.js";
import { badge, button, card, loaded, mono, muted } from "../../parts/basics.js";
import { grid } from "../../parts/grid.js";
import { kindOf } from "../lake/names.js";

/** @import { Row } from "../../core/server.js" */

/** The built-in rules: the value that switches each on, and its condition. */
const BUILT_IN = new Map([
  ["rule.columns", ["keep", "No column can be dropped or renamed."]],
  ["rule.naming", ["snake_case", "New names have only small letters, digits and _."]],
  ["rule.append-only", ["on", "A table loses no rows."]],
  ["rule.no-drop", ["on", "No table or view is dropped."]],
  ["rule.max-format-version", ["2", "No table gets a higher format version."]],
  ["rule.required-properties", ["owner", "Each table has these properties."]],
]);

/** @param {string} rule a quoted binding, or a built-in rule with its place */
export function checkRule(rule) {
  report("Check of a rule", `CHECK COMMIT RULE ${rule}`, (result) =>
    grid(
      objects(result),
      [
        ["Kind", (row) => badge(row.Kind, row.Kind === "commit" ? "" : "bad")],
        ["Object", (row) => row.Object, "name"],
        ["Reason", (row) => row.Reason, "wide"],
        ["Time", (row) => muted(row.Time), "minor"],
      ],
      "No table and no recent change breaks this rule.",
    ),
  );
}

/**
 * Adds a built-in or an installed rule to an object. Without `names`, the dialog asks for it.
 * @param {string[]} [names]
 */
export async function bindRule(names) {
  // Only operators can list the installed rules. Others type the name.
  const modules = await rows("SHOW MODULES").catch(() => []);
  const own = modules.filter((row) => row.Kind === "rule" && row.State !== "RETIRED");
  const OWN = "An installed rule";
  const isOwn = (/** @type {Record<string, string>} */ { rule }) => rule === OWN;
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
  ask({
    title: names ? `Add a rule to ${names.join(".")}` : "Add a rule",
    verb: "Add rule",
    fields: [
      ...(names ? [] : place),
      { key: "rule", label: "Rule", choices: [...BUILT_IN.keys(), OWN] },
      ...settings,
      {
        key: "using",
        label: "Name and version",
        shown: isOwn,
        suggestions: own.map((row) => `${row.Name}@${row.Version}`),
      },
      { key: "binding", label: "Name of the binding", shown: isOwn },
      {
        key: "effect",
        label: "A change that breaks it",
        choices: ["is refused", "gets a warning"],
      },
    ],
    statement: (values) => {
      const all =
        names ?? [values.catalog, values.database, values.database && values.table].filter(Boolean);
      const [on, warns] = [`${kindOf(all)} ${name(...all)}`, values.effect !== "is refused"];
      if (isOwn(values)) {
        return `CREATE COMMIT RULE ${name(values.binding)} USING ${text(values.using)} ON ${on}${warns ? " WARN" : ""}`;
      }
      return `ALTER ${on} SET ${properties({ [values.rule]: `${warns ? "warn:" : ""}${values[values.rule]}` })}`;
    },
    done: "The rule was added",
  });
}

/** @param {Row} row */
function drop(row) {
  ask({
    title: `Drop the rule ${row.Name}?`,
    text: `It no longer judges the changes of ${row.Object}.`,
    verb: "Drop rule",
    destroys: true,
    statement: () => `DROP COMMIT RULE ${name(row.Name)}`,
    done: "The rule was dropped",
  });
}

export function Bindings() {
  const acts = (/** @type {Row} */ row) => [
    button("Check", () => checkRule(name(row.Name)), "small"),
    button("Drop", () => drop(row), "small danger"),
  ];
  const list = loaded(useRows("SHOW COMMIT RULES"), (all) =>
    grid(
      all,
      [
        ["Binding", (row) => html`<b>${row.Name}</b>`],
        ["Rule", (row) => mono(row.Rule)],
        ["On", (row) => row.Object, "name"],
        [
          "Effect",
          (row) => [
            badge(row.Action.toLowerCase()),
            row.State !== "ACTIVE" && badge(row.State.toLowerCase(), "warn"),
          ],
        ],
        ["Settings", (row) => muted(row.Properties.replace(/^{}$/, "")), "wide minor"],
        ["", acts, "actions"],
      ],
      "No installed rule is bound to an object.",
    ),
  );
  const builtIn = grid(
    [...BUILT_IN],
    [
      ["Property", ([key]) => mono(key)],
      ["Condition", ([, [, condition]]) => condition, "wide"],
      ["", ([key]) => button("Check", () => checkRule(text(key)), "small"), "actions"],
    ],
  );
  const note =
    "Properties switch them on. The page Lake shows those of each catalog, database and table.";
  return [
    card({ title: "Rules of your own", actions: button("Add a rule", bindRule, "small") }, list),
    card({ title: "Built-in rules", note }, builtIn),
  ];
}
