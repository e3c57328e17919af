// The page SQL: an editor, the results of its statements, and their history.

import { csv } from "../core/csv.js";
import { counted } from "../core/format.js";
import { edits } from "../core/load.js";
import { setQuery } from "../core/route.js";
import { isUnsupported, Refusal, reason, run, session } from "../core/server.js";
import { destroys, hasSecret, name, statements } from "../core/sql.js";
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
import { ask, spendClick, warnings } from "../parts/ask.js";
import { button, card, empty, head, notice } from "../parts/basics.js";
import { coloured } from "../parts/code.js";
import { resultGrid } from "../parts/grid.js";

/** The number of scripts in the history, and the length of the longest one that is kept. */
const [HISTORY_MAX, SCRIPT_CHARS_MAX] = [50, 20_000];
/** The numbers of last results and of first skipped statements of a script that are shown. */
const [RESULTS_MAX, SKIPPED_MAX] = [100, 8];
/** Time for which the first statement waits for the first catalog, in milliseconds. */
const BEGIN_MS = 10_000;
/** The examples for every cluster. */
const HOST_EXAMPLES = ["SHOW MODULES", "SHOW FRONTENDS", "SHOW GRANTS"];
const HOST_NOTE = "Statements for the modules and the cluster.";

/** @import { Offer } from "../core/offer.js" */
/** @import { Carried, Result } from "../core/server.js" */
/** @import { View } from "../core/view.js" */

/** @type {Carried} */
const NEW_SESSION = { state: "", in_force: [] };
/** The cards of a script: that of its error, and those of its last results, of `done` in all. */
const NOTHING_RUN = {
  error: /** @type {View} */ (null),
  results: /** @type {View[]} */ ([]),
  done: 0,
};

// These outlast a visit of another page.
const draft = new Shared("");
const outcome = new Shared(NOTHING_RUN);
/** The session on the server. No frontend keeps it, so each statement brings it along. */
let carried = new Shared(NEW_SESSION);
const running = new Shared(/** @type {AbortController | null} */ (null));
/** The user to whom these values belong. */
let owner = "";
session.watch(() => session.value || running.value?.abort());

/** Ends when the session is in its first catalog. */
let beginning = /** @type {Promise<void> | undefined} */ (undefined);
/** True if the session began while the catalog was active. */
let hadCatalog = false;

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
 * @param {Offer["lake"]} lake
 */
async function runAll(all, lake) {
  const stop = new AbortController();
  running.set(stop);
  outcome.set(NOTHING_RUN);
  // A script stays in its session, also if the page begins another one.
  const options = { carried, signal: stop.signal };
  await beginning;
  for (const [at, statement] of all.entries()) {
    const began = performance.now();
    try {
      const result = await run(statement, options);
      const results = [...outcome.value.results, resultCard(statement, result, began)];
      outcome.set({ error: null, results: results.slice(-RESULTS_MAX), done: at + 1 });
    } catch (error) {
      const last = options.carried.value;
      const ways =
        isUnsupported(error) &&
        (await lake?.editor.waysToRows(statement, last, stop.signal).catch(() => null));
      const cause = stop.signal.aborted ? "Stopped. A change may still take effect." : error;
      outcome.set({ ...outcome.value, error: errorCard(all, at, cause, ways) });
      break;
    }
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

/** @param {string} statement */
function noteOf(statement) {
  const shown = hasSecret(statement) ? statement.split(/['"]/)[0] : statement;
  return html`<span class="statement">${shown}</span>`;
}

/**
 * @param {string} statement
 * @param {Result} result
 * @param {number} began
 */
function resultCard(statement, result, began) {
  const [hasRows, ms] = [result.columns.length > 0, Math.round(performance.now() - began)];
  const title = `${hasRows ? counted(result.rows.length, "row") : "Done"} in ${ms} ms`;
  const actions = hasRows && button("Download CSV", () => download(result), "small");
  const note = noteOf(statement);
  return card({ title, note, actions }, warnings(result), hasRows && resultGrid(result));
}

/** @param {HTMLElement | null} element */
const reveal = (element) => void element?.scrollIntoView({ block: "nearest" });

/**
 * Returns the card for the failure of a script, which scrolls into sight.
 * @param {string[]} all
 * @param {number} at the index of the statement that failed
 * @param {unknown} error
 * @param {View} ways
 */
function errorCard(all, at, error, ways) {
  const title = error instanceof Refusal ? `Error ${error.code}` : "Error";
  const skipped = all.slice(at + 1);
  const place = html`<div class="inner">
    <p>Statement ${at + 1} of ${all.length} failed. Skipped: ${counted(skipped.length, "statement")}</p>
    <div class="muted">${skipped.slice(0, SKIPPED_MAX).map(noteOf)}${skipped.length > SKIPPED_MAX && "…"}</div>
  </div>`;
  const content = [notice("bad", reason(error)), all.length > 1 && place, ways];
  return html`<div key="error" ref=${reveal}>${card({ title, note: noteOf(all[at]) }, content)}</div>`;
}

/** @param {import("../main.js").Place} place */
export function Editor({ query, user, offer }) {
  // Without the catalog, a session could not leave the catalog that it is in.
  if (owner !== user || hadCatalog !== offer.hasCatalog) {
    if (owner !== user) [draft.value, outcome.value] = ["", NOTHING_RUN];
    [owner, hadCatalog, carried] = [user, offer.hasCatalog, new Shared(NEW_SESSION)];
    // After a failure the editor begins in no catalog, as each other client does.
    beginning = offer.lake?.editor.begin(carried, AbortSignal.timeout(BEGIN_MS)).catch(() => {});
  }
  const [text, stop, inForce] = [useShared(draft), useShared(running), useShared(carried).in_force];
  // Other tabs change the stored history too.
  const stored = () => /** @type {string[]} */ (recall("localStorage", `history.${user}`) ?? []);
  const [history, setHistory] = useState(stored);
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
    spendClick();
    if (!hasSecret(script) && script.length <= SCRIPT_CHARS_MAX) {
      keep([script, ...stored().filter((one) => one !== script)].slice(0, HISTORY_MAX));
    }
    if (!all.some(destroys)) return runAll(all, offer.lake);
    const statement = () => all.filter(destroys).join(";\n");
    const act = async () => void runAll(all, offer.lake);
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
  const reset = !stop && button("Reset", () => carried.set(NEW_SESSION), "small");
  const { error, results, done } = useShared(outcome);
  const dropped = `The results of the first ${counted(done - results.length, "statement")} are not shown.`;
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
        ${error}
        ${done > results.length && notice("warn", `${dropped} Run the script in parts to see all.`)}
        ${results}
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
