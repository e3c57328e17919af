// Properties, rules and privileges of a catalog, a database or a table.

import { useLoad } from "../../core/load.js";
import { checkUpgraded } from "../../core/offer.js";
import { may } from "../../core/rights.js";
import { isDenied, Refusal, read, rows } from "../../core/server.js";
import { name, properties, propertiesOf, strings, text } from "../../core/sql.js";
import { html } from "../../core/view.js";
import { ask } from "../../parts/ask.js";
import { badge, button, card, loaded, mono, muted } from "../../parts/basics.js";
import { sqlCode } from "../../parts/code.js";
import { grid } from "../../parts/grid.js";
import { grantOn } from "../access/actions.js";
import { bindRule, checkRule } from "../modules/rules.js";
import { rowCheck } from "../rules/kinds.js";
import { checkRetention, INTERNAL, kindOf, named } from "./names.js";

/**
 * Returns the answer to SHOW CREATE.
 * @param {string[]} names
 * @param {AbortSignal} signal
 * @param {boolean} [isView]
 */
export async function definition(names, signal, isView) {
  const found = await read(
    `SHOW CREATE ${isView ? "VIEW" : kindOf(names)} ${name(...names)}`,
    signal,
  );
  return found.rows[0][1] ?? "";
}

/**
 * Returns the catalog, the databases and the table whose rules concern an object, the widest first.
 * @param {string[]} names
 */
function places([catalog, database, table]) {
  const levels = database?.split(".") ?? [];
  const around = levels.map((_, at) => [catalog, levels.slice(0, at + 1).join(".")]);
  return [[catalog], ...around, ...(table === undefined ? [] : [[catalog, database, table]])];
}

/**
 * Returns the built-in rules that apply to an object, each with the nearest place that sets it.
 * @param {string[]} names
 * @param {AbortSignal} signal
 * @param {boolean} [isView]
 */
export async function builtInRules(names, signal, isView) {
  /** @type {Map<string, {value: string, on: string}>} */
  const nearest = new Map();
  let isWhole = true;
  for (const place of places(names)) {
    const source = await definition(place, signal, isView && place.length === 3).catch((error) => {
      // A name with a dot need not have a database around it.
      if (!(error instanceof Refusal)) throw error;
      isWhole &&= !isDenied(error);
      return "";
    });
    for (const [rule, value] of propertiesOf(source).filter(([key]) => key.startsWith("rule."))) {
      nearest.set(rule, { value, on: place.join(".") });
    }
  }
  return { nearest, isWhole };
}

/**
 * @param {string[]} names
 * @param {string} key
 * @param {string} value
 */
export const setting = (names, key, value) =>
  `ALTER ${kindOf(names)} ${name(...names)} SET ${properties({ [key]: value })}`;

/**
 * Returns the statement that sets a built-in rule only if it still has its present value.
 * @param {string[]} names
 * @param {string} key
 * @param {string} value
 * @param {string} present
 */
export function replacingRule(names, key, value, present) {
  checkUpgraded();
  return `${setting(names, key, value)} IF ${properties({ [key]: present })}`;
}

/**
 * @param {string[]} names
 * @param {string} [key]
 * @param {string} [value] the value that the page has shown
 * @param {string} [words] explain the property
 */
export function setProperty(names, key, value, words) {
  ask({
    title: `Set a property of ${names.join(".")}`,
    text: words,
    verb: "Set property",
    fields: [
      { key: "key", label: "Property", value: key },
      { key: "value", label: "Value", value, optional: true, keepsBlanks: true },
    ],
    statement: (values) => {
      if (values.key === "history.retention") checkRetention(values.value);
      return setting(names, values.key, values.value);
    },
    plan: async (_, signal, values) => {
      const present = new Map(propertiesOf(await definition(names, signal))).get(values.key) ?? "";
      const isKnown = present === "" || (values.key === key && present === value);
      const losses = isKnown ? [] : [`The present value is replaced: ${present}`];
      if (values.key === "history.retention" && present) {
        losses.push(`A retention below ${present} gives up the older points in time for good.`);
      }

      // Only rules have a condition in SQL.
      if (!values.key.startsWith("rule.")) return { losses, basis: present };
      return { losses, statement: replacingRule(names, values.key, values.value, present) };
    },
    done: "The property was set",
  });
}

/**
 * @param {string[]} names
 * @param {string} key
 * @param {string} value the value that the page has shown
 */
export function removeRule(names, key, value) {
  ask({
    title: `Remove ${key} from ${names.join(".")}?`,
    text: `The setting ${value} ends. A setting of the database or catalog around it applies again.`,
    verb: "Remove rule",
    destroys: true,
    statement: () => replacingRule(names, key, "", value),
    done: "The rule was removed",
  });
}

/** @param {{names: string[], isView?: boolean}} props */
export function Properties({ names, isView }) {
  const state = useLoad("definition", (signal) => definition(names, signal, isView));
  if (names.length < 3 && isDenied(state.error)) return null;
  const mayEdit = !isView && may("ALTER", names);
  const edit = (/** @type {[string, string]} */ [key, value]) =>
    mayEdit &&
    !(names.length === 1 && key === "type") &&
    button("Edit", () => setProperty(names, key, value), "small");
  const list = (/** @type {string} */ source) =>
    grid(
      propertiesOf(source),
      [
        ["Property", ([key]) => mono(key)],
        ["Value", ([, value]) => value, "wide"],
        ["", edit, "actions"],
      ],
      "There is no property.",
    );
  const actions = mayEdit && button("Add", () => setProperty(names), "small");
  const note =
    names[0] !== INTERNAL && !isView && "With the types of SQL: Iceberg's long is bigint here.";
  return [
    card({ title: "Properties", actions }, loaded(state, list)),
    names.length === 3 && state.data && card({ title: "Definition", note }, sqlCode(state.data)),
  ];
}

/** @param {{names: string[]}} props */
export function ViewQuery({ names }) {
  const state = useLoad("query", (signal) => definition(names, signal, true));
  return card({ title: "Query" }, loaded(state, sqlCode));
}

/** @param {{names: string[], isView?: boolean}} props */
export function Rules({ names, isView }) {
  const state = useLoad("rules", async (signal) => {
    const { nearest, isWhole } = await builtInRules(names, signal, isView);
    const builtIn = [...nearest].map(([rule, found]) => {
      return { rule, ...found, check: `${text(rule)} ON ${kindOf(names)} ${name(...names)}` };
    });
    const reach = places(names).map((place) => `${kindOf(place)} ${place.join(".")}`);
    const bound = (await rows(`SHOW COMMIT RULES FROM ${name(names[0])}`, signal))
      .filter((row) => reach.includes(`${row.Type.replace("VIEW", "TABLE")} ${row.Object}`))
      .map(({ Name, Rule, Action, Object: on }) => {
        const value = `${Rule}${Action === "WARN" ? ", warns" : ""}`;
        return { rule: Name, value, on, check: name(Name) };
      });
    return { all: [...builtIn, ...bound], isWhole };
  });
  const list = loaded(state, ({ all }) =>
    grid(
      all,
      [
        ["Rule", (one) => mono(one.rule)],
        ["Setting", (one) => one.value],
        ["Set on", (one) => muted(one.on), "wide"],
        [
          "",
          (one) =>
            one.value !== "off" &&
            !rowCheck(one.rule, one.value) &&
            button("Check", () => checkRule(one.check), "small"),
          "actions",
        ],
      ],
      "No rule applies to the changes here.",
    ),
  );
  const hidden = state.data?.isWhole === false ? " Your privileges may hide some." : "";
  const note = `Conditions that each change must fulfil.${hidden}`;
  return card(
    {
      title: "Commit rules",
      note,
      actions: may("ALTER, PLUGIN", names) && button("Add", () => bindRule(names), "small"),
    },
    list,
  );
}

/** @param {{names: string[], isView?: boolean}} props */
export function Privileges({ names, isView }) {
  const type = isView ? "VIEW" : "TABLE";
  const state = useLoad("privileges", async (signal) => {
    const reaches = ["OBJECT_CATALOG", "OBJECT_DATABASE", "OBJECT_NAME"].map(
      (column, at) => `(${column} IS NULL OR ${named({ [column]: names[at] })})`,
    );
    const where = [`OBJECT_TYPE = '${type}'`, ...reaches].join(" AND ");
    const of = (/** @type {string} */ kind) =>
      `SELECT '${kind}' AS KIND, g.* FROM sys.grants_to_${kind}s g WHERE ${where}`;
    return rows(`${of("role")} UNION ALL ${of("user")}`, signal);
  });
  const reach = (/** @type {Record<string, string>} */ row) => {
    if (row.OBJECT_NAME) return `this ${type.toLowerCase()}`;
    return `all in ${row.OBJECT_DATABASE || row.OBJECT_CATALOG || "the cluster"}`;
  };
  const list = loaded(state, (all) =>
    grid(
      all,
      [
        ["Granted to", (row) => html`${strings(row.GRANTEE)[0] ?? row.GRANTEE} ${badge(row.KIND)}`],
        ["Privileges", (row) => row.PRIVILEGE_TYPE, "wide"],
        ["On", (row) => muted(reach(row))],
      ],
      "Nobody has a privilege that you can see.",
    ),
  );
  const actions = may("GRANT", names) && button("Grant", () => grantOn(type, names), "small");
  return card(
    { title: "Privileges", note: "The roles root and db_admin need none.", actions },
    list,
  );
}
