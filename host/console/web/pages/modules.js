// The page Modules: what is active and installed, the activations so far, and the logs.

import { bytes, count, zoned } from "../core/format.js";
import { LIVE_MS, useRows } from "../core/load.js";
import { checkUpgraded } from "../core/offer.js";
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
/** @import { View } from "../core/view.js" */
/** @import { Action, Field, Plan, Values } from "../parts/ask.js" */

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
  RefusingFrontend ToModule ConvertsFirst LacksOnlyToken Loss PossibleLoss`.split(/\s+/);

const QUORUM = "A majority (QUORUM). The others wait until they can run it";
/** @type {Field} */
const GATE = { key: "gate", label: "Voters that must be ready", choices: ["All", QUORUM] };
const NEEDS_PLUGIN = "Checks and changes of modules need the privilege PLUGIN.";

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

/**
 * Says what a plan breaks, beginning with stored values.
 * @param {(property: string) => string[]} all returns the values of a property of the plan
 */
function lossesIn(all) {
  const [lost, endangered] = [all("Loss"), all("PossibleLoss")];
  const others = all("Breaking").filter(
    (one) => !["nothing", ...lost, ...endangered].includes(one),
  );
  const losses = [
    ...lost.map((one) => `Stored values will be lost: ${one}`),
    ...endangered.map((one) => `Stored values may be lost: ${one}`),
    ...others.map((one) => `Breaking change: ${one}`),
  ];
  return losses.length > 0
    ? losses
    : ["The migration may change rows in ways that cannot be checked."];
}

/**
 * Returns the plan of an activation or a rollback, and the statement that holds only for this plan.
 * @param {string} statement
 * @param {AbortSignal} signal
 * @param {Values} values
 * @returns {Promise<Plan>}
 */
async function plan(statement, signal, { gate }) {
  const result = await read(`EXPLAIN ${statement}`, signal);
  const all = (/** @type {string} */ property) =>
    result.rows.flatMap(([key, value]) => (key === property && value ? [value] : []));
  const [[from], [to], [token]] = [all("FromModule"), all("ToModule"), all("Token")];
  const lacksToken = all("LacksOnlyToken")[0] === "true";
  const isRefused = all("VerdictCode")[0] === "REFUSED" && !lacksToken;
  const mayHelp = gate !== QUORUM && 2 * all("MissingVoter").length < Number(all("Voters")[0]);
  const advice =
    mayHelp && all("MissingVoter").length > 0
      ? "Not all voters are ready. Wait, or choose a majority. "
      : "";

  // A rollback takes no token, so one that needs it is the activation of the previous version.
  const isRollback = statement.startsWith("ROLLBACK");
  const needsApproval = !isRefused && token && (lacksToken || !isRollback);
  const [head, quorum] = [statement.replace(/ QUORUM$/, ""), gate === QUORUM ? " QUORUM" : ""];
  const source = `FROM ${from ? text(from) : "NONE"}${quorum}`;
  const activation = `${isRollback ? `ACTIVATE MODULE ${text(to ?? "")}` : head} ${source}`;
  // A rollback may break clients, and below level 10 lose values, without any token.
  const breaks = needsApproval || (!isRefused && !all("Breaking").includes("nothing"));
  const isListed = (/** @type {string} */ key) =>
    !UNLISTED.includes(key) && !(breaks && key === "Breaking");
  return {
    view: [
      listed({ ...result, rows: result.rows.filter(([key]) => isListed(key ?? "")) }),
      warnings(result),
    ],
    refusal: isRefused && advice + all("Verdict")[0].replace(/^it/, "It"),
    statement: isRollback ? `${head} TO ${text(to ?? "")}${quorum}` : activation,
    losses: breaks ? lossesIn(all) : [],
    approved: needsApproval ? `${activation} BREAKING ${text(token)}` : undefined,
    done: all("ConvertsFirst")[0] === "true" ? "The conversion has begun" : undefined,
  };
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
    fields: [...(isKnown ? [] : [{ key: "place", label: "Place", choices: places }]), GATE],
    statement: ({ place, gate }) =>
      `ACTIVATE MODULE ${text(idOf(row))}${place === places[0] ? " BESIDE" : ""}` +
      (gate === QUORUM ? " QUORUM" : ""),
    plan,
    done: `${idOf(row)} is active`,
  });
}

/**
 * Returns the reason why an active module has no way back, as far as the history tells it.
 * @param {Row} row
 * @param {Row[]} all
 * @param {Row[]} history
 */
function rollbackObstacle(row, all, history) {
  const since = history.find((one) => one.To === idOf(row) && one.Lsn === row.ActiveSinceLsn);
  if (!row.Kind || since?.OutcomeCode !== "ACTIVATED") return false;
  if (!since.From) return "There is no earlier version to roll back to.";
  const isRetired = all.some((one) => idOf(one) === since.From && one.State === "RETIRED");
  return isRetired && `The earlier version, ${since.From}, is retired.`;
}

/**
 * Returns the buttons of a module.
 * @param {Row} row
 * @param {Row[]} all
 * @param {string | false} noWayBack the reason why a rollback cannot work
 */
function actionsOf(row, all, noWayBack) {
  const [id, isBeside] = [idOf(row), row.Kind === "beside"];
  const place = isBeside ? ` ${text(row.Name)}` : "";
  const denial = !may("PLUGIN") && NEEDS_PLUGIN;
  /** @type {(verb: string, statement: () => string, words: Partial<Action>) => View} */
  const ending = (verb, statement, words) => {
    const action = { title: `${verb} ${id}?`, verb, destroys: true, done: "Done", statement };
    return button(verb, () => ask({ ...action, ...words }), "small danger", denial);
  };
  const rollBack = () =>
    ask({
      title: `Roll back ${id}`,
      verb: "Roll back",
      fields: [GATE],
      statement: ({ gate }) =>
        `ROLLBACK MODULE${place} FROM ${text(id)}${gate === QUORUM ? " QUORUM" : ""}`,
      plan,
      done: "The previous module is active",
    });
  const retire = ending("Retire", () => `RETIRE MODULE ${text(id)}`, {
    loss: () => "Its file is removed from all frontends, so no rollback can go to this version.",
  });
  if (row.State === "RETIRED") return [];
  if (row.Kind === "rule") return [retire];
  if (row.State === "SCHEDULED")
    return [
      ending("Call off", () => `CANCEL MODULE ACTIVATION${place}`, { text: "It stays installed." }),
    ];
  if (row.State === "INSTALLED") {
    return [
      button("Check", () => check(row), "small", denial),
      button("Activate…", () => activate(row, all), "small", denial),
      retire,
    ];
  }
  const deactivation = () => {
    checkUpgraded();
    return `DEACTIVATE MODULE${place} FROM ${text(id)}`;
  };
  const stop = ending("Deactivate", deactivation, {
    loss: () => "Its clients fail from then on. Its rows stay.",
  });
  return [button("Roll back…", rollBack, "small", denial || noWayBack), isBeside && stop];
}

/**
 * @param {Row[]} all
 * @param {Row[]} history
 */
function installed(all, history) {
  const describe = (/** @type {Row} */ row) =>
    report(idOf(row), `SHOW MODULE ${text(idOf(row))}`, listed);
  const noWayBack = (/** @type {Row} */ row) => rollbackObstacle(row, all, history);
  const remarks = (/** @type {Row} */ row) =>
    [
      row.Migration,
      row.Scheduled,
      row.Upgrade,
      row.RefusedBy && `refused by frontend ${row.RefusedBy}`,
      noWayBack(row),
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
    ["", (row) => actionsOf(row, all, noWayBack(row)), "actions"],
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
      zoned(row.Time),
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
    !isUser &&
      card(
        { title: "Installed", note: !may("PLUGIN") && NEEDS_PLUGIN },
        loaded(modules, (all) => installed(all, history.data ?? [])),
      ),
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
