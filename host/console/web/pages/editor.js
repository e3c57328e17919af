// The page SQL: an editor, the results of its statements, and their history.

import { counted, csv } from "../core/format.js";
import { edits } from "../core/load.js";
import { setQuery } from "../core/route.js";
import { isUnsupported, Refusal, reason, run, session } from "../core/server.js";
import { destroys, hasSecret, name, settingsAfter, statements } from "../core/sql.js";
import {
  html,
  onText,
  recall,
  remember,
  Shared,
  useEffect,
  useRef,
  useShared,
  useState,
} from "../core/view.js";
import { ask, warnings } from "../parts/ask.js";
import { button, card, empty, head, notice } from "../parts/basics.js";
import { coloured } from "../parts/code.js";
import { resultGrid } from "../parts/grid.js";

/** The number of scripts in the history, and the length of the longest one that is kept. */
const [HISTORY_MAX, SCRIPT_CHARS_MAX] = [50, 20_000];
/** The number of last statements of a script whose results are shown. */
const RESULTS_MAX = 10;
/** Time for which the first statement waits for the first settings, in milliseconds. */
const BEGIN_MS = 10_000;
/** The examples for every cluster. */
const HOST_EXAMPLES = ["SHOW MODULES", "SHOW FRONTENDS", "SHOW GRANTS"];
const HOST_NOTE = "Statements for the modules and the cluster.";

/** @import { Offer } from "../core/offer.js" */
/** @import { Result } from "../core/server.js" */
/** @import { View } from "../core/view.js" */
/** @typedef {{statement: string, ms: number, result?: Result, error?: unknown, ways?: View}} Outcome */

// These outlast a visit of another page.
const draft = new Shared("");
const outcomes = new Shared(/** @type {Outcome[]} */ ([]));
/** Statements such as USE and SET. Each statement has a new session, in which these run first. */
const settings = new Shared(/** @type {string[]} */ ([]));
const running = new Shared(/** @type {AbortController | null} */ (null));
/** The user to whom these values belong. */
let owner = "";
session.watch(() => session.value || running.value?.abort());

/** Ends when the editor knows the settings with which it begins. */
let beginning = Promise.resolve();
/** The pages for the catalog, if the settings were made while it was active. */
let settingsLake = /** @type {Offer["lake"]} */ (undefined);

/** @param {Offer["lake"]} lake */
async function begin(lake) {
  const user = owner;
  const first = await lake?.editor.firstSettings(AbortSignal.timeout(BEGIN_MS));
  if (first && user === owner && lake === settingsLake) settings.set(first);
}

/**
 * Returns statements that the active modules and the host answer.
 * @param {Offer} offer
 */
function examples({ lake, modules }) {
  const ofModules = modules.flatMap(({ tables }) =>
    tables.slice(0, 1).map(({ path }) => `SELECT * FROM ${name(...path)} LIMIT 20`),
  );
  return [...(lake?.editor.EXAMPLES ?? []), ...ofModules, ...HOST_EXAMPLES];
}

/**
 * Runs statements up to the first error.
 * @param {string[]} all
 */
async function runAll(all) {
  const stop = new AbortController();
  running.set(stop);
  outcomes.set([]);
  await beginning;
  for (const statement of all) {
    /** @type {Outcome} */
    const outcome = { statement, ms: -performance.now() };
    try {
      outcome.result = await run(statement, { settings: settings.value, signal: stop.signal });
      settings.set(settingsAfter(settings.value, statement));
    } catch (error) {
      outcome.error = stop.signal.aborted
        ? new Error("Stopped. A change may still take effect.")
        : error;
    }
    if (isUnsupported(outcome.error)) {
      const ways = settingsLake?.editor.waysToRows(statement, settings.value, stop.signal);
      outcome.ways = await ways?.catch(() => undefined);
    }
    outcome.ms += performance.now();
    outcomes.set([...outcomes.value, outcome].slice(-RESULTS_MAX));
    if (outcome.error) break;
  }
  running.set(null);
  edits.set(edits.value + 1);
}

/** @param {Result} result */
function download({ columns, rows }) {
  const anchor = document.createElement("a");
  anchor.href = URL.createObjectURL(new Blob(["\ufeff", csv(columns, rows)], { type: "text/csv" }));
  anchor.download = "result.csv";
  anchor.click();
  URL.revokeObjectURL(anchor.href);
}

/** @param {Outcome} outcome */
function shown({ statement, ms, result, error, ways }) {
  const note = html`<span class="statement">${hasSecret(statement) ? statement.split(/['"]/)[0] : statement}</span>`;
  if (!result) {
    const title = error instanceof Refusal ? `Error ${error.code}` : "Error";
    return card({ title, note }, notice("bad", reason(error)), ways);
  }
  const hasRows = result.columns.length > 0;
  const title = `${hasRows ? counted(result.rows.length, "row") : "Done"} in ${Math.round(ms)} ms`;
  const actions = hasRows && button("Download CSV", () => download(result), "small");
  return card({ title, note, actions }, warnings(result), hasRows && resultGrid(result));
}

/** @param {import("../main.js").Place} place */
export function Editor({ query, user, offer }) {
  // Each statement would fail after a setting that only the module before understood.
  if (owner !== user || settingsLake !== offer.lake) {
    if (owner !== user) [draft.value, outcomes.value] = ["", []];
    [owner, settingsLake, settings.value] = [user, offer.lake, []];
    // After a failure the editor begins without settings, as each other client does.
    beginning = begin(offer.lake).catch(() => {});
  }
  const [text, stop, inForce] = [useShared(draft), useShared(running), useShared(settings)];
  const [history, setHistory] = useState(
    /** @type {string[]} */ (recall("localStorage", `history.${user}`) ?? []),
  );
  const area = useRef(/** @type {HTMLTextAreaElement | null} */ (null));
  const take = (/** @type {string} */ script) => {
    draft.set(script);
    area.current?.focus();
  };
  // An address can bring a text, but only the user runs it.
  useEffect(() => {
    take(query.get("text") ?? draft.value);
    if (query.has("text")) setQuery("text", "");
  }, [query.get("text")]);
  const keep = (/** @type {string[]} */ scripts) => {
    setHistory(scripts);
    remember("localStorage", `history.${user}`, scripts);
  };
  const start = () => {
    const { selectionStart = 0, selectionEnd = 0 } = area.current ?? {};
    const script = (draft.value.slice(selectionStart, selectionEnd) || draft.value).trim();
    const all = statements(script);
    if (running.value || all.length === 0) return;
    if (!hasSecret(script) && script.length <= SCRIPT_CHARS_MAX) {
      keep([script, ...history.filter((one) => one !== script)].slice(0, HISTORY_MAX));
    }
    if (!all.some(destroys)) return runAll(all);
    const statement = () => all.filter(destroys).join(";\n");
    const act = async () => void runAll(all);
    ask({ title: "This takes something away", verb: "Run", destroys: true, statement, act });
  };
  const press = (/** @type {KeyboardEvent} */ event) => {
    if (event.key !== "Enter" || !(event.ctrlKey || event.metaKey)) return;
    event.preventDefault();
    start();
  };
  const list = (/** @type {string[]} */ scripts) => {
    const item = (/** @type {string} */ script) =>
      html`<li><button type="button" title=${script} onClick=${() => take(script)}>${script}</button></li>`;
    return html`<ul class="scripts">${scripts.map(item)}</ul>`;
  };
  const clear = () =>
    ask({
      title: "Clear the history?",
      verb: "Clear",
      destroys: true,
      act: async () => void keep([]),
    });
  const reset = button("Reset", () => settings.set([]), "small");
  const results = useShared(outcomes);
  return html`<div class="page">
    ${head({ title: "SQL", note: offer.lake?.editor.NOTE ?? HOST_NOTE })}
    <div class="workbench">
      <div>
        <div class="card editor" key="editor">
          <div class="text">
            <pre aria-hidden="true">${coloured(text)}${"\n"}</pre>
            <textarea ref=${area} value=${text} onInput=${onText((typed) => draft.set(typed))}
              onKeyDown=${press} aria-label="Statements" placeholder=${examples(offer)[0]}
              spellcheck=${false} autocapitalize="none" autocomplete="off" />
          </div>
          <footer>
            ${stop ? button("Stop", () => stop.abort()) : button("Run", start, "primary")}
            <span class="muted"><kbd>Ctrl</kbd> <kbd>Enter</kbd> runs all, or the selection</span>
          </footer>
        </div>
        ${inForce.length > 0 && notice("info", `In force: ${inForce.join("; ")}`, reset)}
        ${results.map(shown)}
      </div>
      <div>
        ${card(
          { title: "History", actions: history.length > 0 && button("Clear", clear, "small") },
          history.length > 0 ? list(history) : empty("This browser keeps what you run."),
        )}
        ${card({ title: "Examples" }, list(examples(offer)))}
      </div>
    </div>
  </div>`;
}
