// The page Modules: what is active and installed, the activations so far, and the logs.

import { bytes, count } from "../core/format.js";
import { LIVE_MS, useRows } from "../core/load.js";
import { may } from "../core/rights.js";
import { link } from "../core/route.js";
import { call, isDenied, objects, read } from "../core/server.js";
import { text } from "../core/sql.js";
import { html } from "../core/view.js";
import { ask, report, warnings } from "../parts/ask.js";
import {
  badge,
  button,
  card,
  facts,
  head,
  loaded,
  mono,
  muted,
  notice,
  tabs,
  timeline,
} from "../parts/basics.js";
import { grid } from "../parts/grid.js";
import { ActiveModules } from "./modules/active.js";
import { Logs } from "./modules/logs.js";

/** The size of the largest module that a cluster takes. */
const MODULE_BYTES_MAX = 16 << 20;

/** @import { Result, Row } from "../core/server.js" */

/** @type {Record<string, import("../parts/basics.js").Tone>} */
const TONES = {
  ACTIVE: "good",
  MIGRATING: "warn",
  SCHEDULED: "info",
  ERROR: "bad",
  NOTICE: "warn",
};

/** The properties of a plan that its dialog does not list: most are for programs. */
const UNLISTED = `Verdict VerdictCode Token Digest Gate FromModule ToName Voters MissingVoter
  RefusingFrontend ToModule ConvertsFirst LacksOnlyToken`.split(/\s+/);

/** @param {Row} row */
const idOf = (row) => `${row.Name}@${row.Version}`;

/** @param {Result} result rows with a property and its value */
function listed(result) {
  const words = (/** @type {string} */ key) =>
    key.replace(/(?<=.)[A-Z]/g, (first) => ` ${first.toLowerCase()}`);
  return facts(
    objects(result)
      .filter((row) => row.Value)
      .map((row) => [words(row.Property), row.Value]),
  );
}

/** @param {boolean} hasCatalog only the catalog runs commit rules */
function upload(hasCatalog) {
  ask({
    title: hasCatalog ? "Upload a module or a rule" : "Upload a module",
    text: "The file goes to all frontends, and each checks that it can run it. Nothing is activated.",
    verb: "Upload",
    fields: [
      { key: "component", label: "Component (.wasm)", type: "file" },
      { key: "signature", label: "Signature (.minisig)", type: "file", optional: true },
    ],
    act: async (_, form) => {
      const [body, signed] = /** @type {File[]} */ ([form.get("component"), form.get("signature")]);
      if (body.size > MODULE_BYTES_MAX)
        throw new Error(`A module has at most ${bytes(MODULE_BYTES_MAX)}.`);
      if (signed.size > 4096)
        throw new Error("This is no signature of minisign: the file is too long.");
      const query =
        signed.size > 0 ? `?${new URLSearchParams({ signature: await signed.text() })}` : "";
      const { name, version, refusals } = await call(`console/module${query}`, { body });
      const refused = /** @type {string[]} */ (refusals).map((line) => notice("bad", line));
      return [notice("good", `${name}@${version} is installed.`), refused];
    },
    done: "Uploaded",
  });
}

/** @param {Row} row */
function check(row) {
  report(`Check of ${idOf(row)}`, `CHECK MODULE ${text(idOf(row))}`, (result) =>
    grid(objects(result), [
      ["Severity", (one) => badge(one.Severity.toLowerCase(), TONES[one.Severity.toUpperCase()])],
      ["Subject", (one) => one.Subject],
      ["Finding", (one) => one.Finding, "wide"],
    ]),
  );
}

/** @param {Result} plan */
function propertiesIn(plan) {
  return Object.fromEntries(objects(plan).map((row) => [row.Property, row.Value]));
}

/**
 * Returns the plan of an activation or a rollback, and the statement that holds only for this plan.
 * @param {string} statement
 * @param {AbortSignal} signal
 */
async function plan(statement, signal) {
  const result = await read(`EXPLAIN ${statement}`, signal);
  const first = propertiesIn(result);
  const token = first.Token;
  // A rollback takes no token, so one that loses values is the activation of the previous version.
  const isRefused = first.VerdictCode === "REFUSED";
  const isLossy = statement.startsWith("ROLLBACK") && isRefused && token && first.ToModule;
  const head = isLossy ? `ACTIVATE MODULE ${text(first.ToModule)}` : statement;
  const isActivation = head.startsWith("ACTIVATE");
  const approval = isActivation && token ? ` BREAKING ${text(token)}` : "";
  // Without its token, each breaking change would be refused.
  const final = approval ? propertiesIn(await read(`EXPLAIN ${head}${approval}`, signal)) : first;
  const allows = final.VerdictCode === "ACTIVATES";
  const rows = result.rows.filter(([key]) => !UNLISTED.includes(key ?? ""));
  const from = first.FromModule;
  const source = from ? ` FROM ${text(from)}` : isActivation ? " FROM NONE" : "";
  const view = [
    listed({ ...result, rows }),
    !allows && notice("bad", final.Verdict),
    allows && approval && notice("warn", "This accepts all that the plan lists as breaking."),
    warnings(result),
  ];
  const done = first.ConvertsFirst === "true" ? "The conversion has begun" : undefined;
  return { view, allows, statement: head + source + approval, done };
}

/**
 * @param {Row} row
 * @param {Row[]} all
 */
function activate(row, all) {
  const isKnown = all.some((one) => one.Name === row.Name && one.Kind);
  const places = ["Beside the default module", "In the place of the default module"];
  ask({
    title: `Activate ${idOf(row)}`,
    text: "All frontends change at the same log entry. Clients stay connected.",
    verb: "Activate",
    fields: isKnown ? [] : [{ key: "place", label: "Place", choices: places }],
    statement: ({ place }) =>
      `ACTIVATE MODULE ${text(idOf(row))}${place === places[0] ? " BESIDE" : ""}`,
    plan,
    done: `${idOf(row)} is active`,
  });
}

/**
 * Returns the buttons of a module.
 * @param {Row} row
 * @param {Row[]} all
 */
function actionsOf(row, all) {
  const [id, isBeside] = [idOf(row), row.Kind === "beside"];
  const place = isBeside ? ` ${text(row.Name)}` : "";
  /** @type {(verb: string, words: string, statement: string) => unknown} */
  const ending = (verb, words, statement) => {
    const action = { title: `${verb} ${id}?`, text: words, verb, destroys: true, done: "Done" };
    return button(verb, () => ask({ ...action, statement: () => statement }), "small danger");
  };
  const rollBack = () =>
    ask({
      title: `Roll back ${id}`,
      verb: "Roll back",
      statement: () => `ROLLBACK MODULE${place}`,
      plan,
      done: "The previous module is active",
    });
  const retire = ending(
    "Retire",
    "Its file is removed from all frontends.",
    `RETIRE MODULE ${text(id)}`,
  );
  if (row.State === "RETIRED") return [];
  if (row.Kind === "rule") return [retire];
  if (row.State === "SCHEDULED")
    return [ending("Call off", "It stays installed.", `CANCEL MODULE ACTIVATION${place}`)];
  if (row.State === "INSTALLED") {
    return [
      button("Check", () => check(row), "small"),
      button("Activate…", () => activate(row, all), "small"),
      retire,
    ];
  }
  const stop = ending(
    "Deactivate",
    "Its clients fail from then on. Its rows stay.",
    `DEACTIVATE MODULE${place}`,
  );
  const hasOther = all.some((one) => one !== row && one.State !== "RETIRED" && one.Kind !== "rule");
  return [hasOther && button("Roll back…", rollBack, "small"), isBeside && stop];
}

/** @param {Row[]} all */
function installed(all) {
  const describe = (/** @type {Row} */ row) =>
    report(idOf(row), `SHOW MODULE ${text(idOf(row))}`, listed);
  const remarks = (/** @type {Row} */ row) =>
    [
      row.Migration,
      row.Scheduled,
      row.Upgrade,
      row.RefusedBy && `refused by frontend ${row.RefusedBy}`,
    ]
      .filter(Boolean)
      .join(" · ");
  return grid(all, [
    ["Module", (row) => button(idOf(row), () => describe(row), "link")],
    [
      "State",
      (row) => [badge(row.State.toLowerCase(), TONES[row.State]), row.Kind && badge(row.Kind)],
    ],
    ["Size", (row) => bytes(row.SizeBytes), "number minor"],
    ["Digest", (row) => mono(row.Digest.slice(0, 12)), "minor"],
    ["Remarks", (row) => muted(remarks(row)), "wide"],
    ["", (row) => /** @type {import("../core/view.js").View} */ (actionsOf(row, all)), "actions"],
  ]);
}

/**
 * @param {Row[]} history
 * @param {Row[]} modules
 */
function activations(history, modules) {
  const events = history.map((row) => {
    const isActive = modules.some(
      (one) => idOf(one) === row.To && one.ActiveSinceLsn === row.Lsn && one.Kind,
    );
    const isRefused = row.OutcomeCode === "REFUSED";
    const parts = [
      row.Time,
      row.User && `by ${row.User}`,
      `at LSN ${count(row.Lsn)}`,
      row.From && `after ${row.From}`,
    ];
    return {
      title: html`<b>${row.To || row.From}</b> ${row.Outcome} ${isActive && badge("active", "good")}`,
      note: parts.filter(Boolean).join(" · "),
      tone: /** @type {"bad" | "good" | ""} */ (isRefused ? "bad" : isActive ? "good" : ""),
    };
  });
  return timeline(events.reverse());
}

/** @param {{offer: import("../core/offer.js").Offer}} props */
function Overview({ offer }) {
  const [modules, history] = [
    useRows("SHOW MODULES", LIVE_MS),
    useRows("SHOW MODULE HISTORY", LIVE_MS),
  ];
  // A user of a module needs no list of versions.
  const isUser = isDenied(modules.error) && offer.modules.length > 0;
  const showsActive = offer.modules.length > 0 || !(offer.hasCatalog || offer.problem);
  return [
    showsActive && html`<${ActiveModules} modules=${offer.modules} />`,
    !isUser && card({ title: "Installed" }, loaded(modules, installed)),
    !isDenied(history.error) &&
      card(
        { title: "Time line" },
        loaded(history, (all) => activations(all, modules.data ?? [])),
      ),
  ];
}

/** @param {import("../main.js").Place} place */
export function Modules({ path, query, offer }) {
  const isLogs = path[0] === "logs";
  const work = offer.hasCatalog
    ? "executes statements and evaluates commit rules"
    : "keeps the state and answers clients";
  const note = `The code that ${work}. It can be replaced while clients work.`;
  return html`<div class="page">
    ${head({ title: "Modules", note, actions: may("PLUGIN") && button("Upload", () => upload(offer.hasCatalog), "primary") })}
    ${tabs([
      { label: "Overview", href: link(["modules"]), isCurrent: !isLogs },
      { label: "Logs", href: link(["modules", "logs"]), isCurrent: isLogs },
    ])}
    <${isLogs ? Logs : Overview} query=${query} offer=${offer} />
  </div>`;
}
