// The dialog of each action. It shows the loss, the plan and the statement before that is sent.
//
// A plan is made once, and the statement holds only for the state that was shown. If that state has
// changed, the action fails, and the dialog shows no other plan until the user asks for one.

import { edits, useLoad, useSettled } from "../core/load.js";
import { route } from "../core/route.js";
import { Refusal, read, reason, run, session } from "../core/server.js";
import { statements } from "../core/sql.js";
import {
  html,
  onText,
  Shared,
  useLayoutEffect,
  useMemo,
  useRef,
  useShared,
  useState,
} from "../core/view.js";
import { button, loaded, notice } from "./basics.js";
import { sqlCode } from "./code.js";

/** Time for which the message about a finished action stays, in milliseconds. */
const TOAST_MS = 5000;
/** The time, in milliseconds, and the distance, in pixels, within which two clicks are one. */
const DOUBLE_CLICK = { ms: 500, pixels: 4 };
/** Time limit for the last look at the basis of a plan, in milliseconds. */
const CHECK_MS = 30_000;
/** The error of a statement whose condition no longer holds. */
export const CONFLICT = 1020;

/** @import { View } from "../core/view.js" */
/** @import { Result } from "../core/server.js" */

/**
 * @typedef {Record<string, string>} Values
 *
 * @typedef {object} Field
 * @property {string} key
 * @property {string} label
 * @property {"password" | "number" | "file" | "datetime-local"} [type]
 * @property {(value: string, set: (value: string) => void) => View} [lines] draws several inputs
 * @property {string} [value] the first value
 * @property {string} [hint]
 * @property {boolean} [optional]
 * @property {boolean} [keepsBlanks] true if blanks around the value belong to it
 * @property {string[]} [choices] the only values; the first one is the default
 * @property {string[]} [suggestions]
 * @property {(values: Values) => boolean} [shown]
 *
 * @typedef {object} Plan
 * @property {View} [view]
 * @property {string | false} [refusal] the reason why the action would fail or do nothing
 * @property {string[]} [losses] what the user has to accept first
 * @property {string} [statement] replaces the action's statement, to tie it to this plan
 * @property {string} [approved] replaces that statement once the user has accepted the losses
 * @property {string} [basis] the state that was read, for a statement that has no condition in SQL.
 *   The dialog plans again just before it sends, and fails if this text has changed
 * @property {string} [done] replaces the action's message after success
 *
 * @typedef {object} Action
 * @property {string} title
 * @property {View} [text]
 * @property {string} verb the label of the button
 * @property {boolean} [destroys]
 * @property {Field[]} [fields]
 * @property {(values: Values) => string | false} [loss] what the user has to accept first
 * @property {(values: Values) => string} [statement] may be a script. Throws for a useless value
 * @property {(values: Values) => string | undefined} [authorization] replaces the session's token
 * @property {(statement: string, signal: AbortSignal, values: Values) => Promise<Plan>} [plan]
 * @property {(values: Values, form: FormData) => Promise<View>} [act] replaces sending the statement
 * @property {(result: Result) => View} [result] keeps the dialog open with this content
 * @property {string} [done] the message after success
 */

const asked = new Shared(/** @type {{view: View} | null} */ (null));
const toast = new Shared("");
let toastTimer = /** @type {ReturnType<typeof setTimeout> | undefined} */ (undefined);
const close = () => asked.set(null);
route.watch(close);
session.watch(() => session.value || close());

// A click that opens, confirms or closes a dialog puts something else under the pointer. The second
// half of a double click must not press that.
let lastClick = /** @type {MouseEvent | undefined} */ (undefined);
let spentClick = lastClick;
/** Makes the present click the only one of a double click. */
export const spendClick = () => (spentClick = lastClick);
asked.watch(spendClick);
addEventListener("click", dropSecondClick, { capture: true });
addEventListener("keydown", dropHeldEnter, { capture: true });

/** @param {MouseEvent} click */
function dropSecondClick(click) {
  // The keyboard's clicks have no place.
  if (click.detail === 0) return;
  const isSecond =
    spentClick &&
    click.timeStamp - spentClick.timeStamp < DOUBLE_CLICK.ms &&
    Math.hypot(click.x - spentClick.x, click.y - spentClick.y) < DOUBLE_CLICK.pixels;
  lastClick = click;
  if (!isSecond) return;
  click.preventDefault();
  click.stopPropagation();
}

/**
 * The keyboard repeats a key that is held, and each repetition of Enter would act again.
 * @param {KeyboardEvent} press
 */
function dropHeldEnter(press) {
  if (press.key !== "Enter" || !press.repeat) return;
  press.preventDefault();
  press.stopPropagation();
}

/**
 * Shows a short message for its whole time. The timer of the message before ends here, and not in
 * an effect: effects run after the next frame, and that timer could remove this message first.
 * @param {string} message
 */
function showToast(message) {
  clearTimeout(toastTimer);
  toastTimer = setTimeout(() => toast.set(""), TOAST_MS);
  toast.set(message);
}

/** @param {Action} action */
export function ask(action) {
  asked.set({ view: html`<${Question} key=${action} action=${action} />` });
}

/**
 * Opens a dialog with the result of a statement that changes nothing.
 * @param {string} title
 * @param {string} statement
 * @param {(result: Result) => View} show
 */
export function report(title, statement, show) {
  const Report = () => {
    const state = useLoad(statement, (signal) => read(statement, signal));
    const all = (/** @type {Result} */ result) => [warnings(result), show(result)];
    return [sqlCode(statement), loaded(state, all)];
  };
  inform(title, html`<${Report} />`);
}

/**
 * Opens a dialog that only shows something.
 * @param {string} title
 * @param {View} content
 */
export function inform(title, content) {
  const view = html`<div class="sheet wide">
    <h2 id="question">${title}</h2>
    ${content}
    <footer>${button("Close", close)}</footer>
  </div>`;
  asked.set({ view });
}

/** @param {Result} result */
export const warnings = (result) => result.warnings.map((text) => notice("warn", text));

/**
 * Returns the message of a success, with the statement that takes the change back.
 * @param {string} message
 * @param {string} [undo]
 */
export const undoable = (message, undo) => [
  notice("good", message),
  undo && [html`<p>To undo this change, run:</p>`, sqlCode(undo)],
];

/**
 * @param {Field} field
 * @param {string} value
 * @param {(value: string) => void} set
 */
function input({ key, label, type, hint, optional, choices, suggestions, lines }, value, set) {
  if (lines) {
    return html`<fieldset key=${key}><legend>${label}</legend>${lines(value, set)}</fieldset>`;
  }
  const common = { name: key, id: `field-${key}`, onInput: onText(set), required: !optional };
  const options = (choices ?? suggestions)?.map(
    (one) => html`<option value=${one}>${one}</option>`,
  );
  const control = choices
    ? html`<select ...${common} value=${value}>${options}</select>`
    : html`<input ...${common} type=${type ?? "text"} spellcheck=${false}
        value=${type === "file" ? undefined : value} min=${type === "number" ? 0 : undefined}
        autocomplete=${type === "password" ? "new-password" : "off"}
        step=${type === "datetime-local" ? 1 : undefined} list=${suggestions && `list-${key}`} />`;
  return html`<div class="field" key=${key}>
    <label for=${common.id}>${label}</label>${optional && html`<small>optional</small>`}
    ${control}
    ${suggestions && html`<datalist id="list-${key}">${options}</datalist>`}
    ${hint && html`<p class="muted">${hint}</p>`}
  </div>`;
}

/**
 * Returns the statement for the values, or the reason why one of them is of no use.
 * @param {Action} action
 * @param {Values} values
 * @returns {{wanted: string, mistake?: string}}
 */
function statementOf(action, values) {
  try {
    return { wanted: action.statement?.(values) ?? "" };
  } catch (error) {
    return { wanted: "", mistake: reason(error) };
  }
}

/**
 * Returns the values without the blanks around them. A name that exists already keeps its blanks.
 * @param {Field[]} fields
 * @param {Values} typed
 * @returns {Values}
 */
function trimmed(fields, typed) {
  const pairs = fields.map(({ key, type, keepsBlanks, value, choices, suggestions }) => {
    const isOffered = [value, choices, suggestions].flat().includes(typed[key]);
    return [key, isOffered || keepsBlanks || type === "password" ? typed[key] : typed[key].trim()];
  });
  return Object.fromEntries(pairs);
}

/**
 * Returns the plan of a statement. Unlike the data of a page, it stays until `key` changes.
 * @param {Action} action
 * @param {string} statement empty while there is nothing to plan
 * @param {Values} values
 * @param {string} key
 */
function usePlan(action, statement, values, key) {
  const isSettled = useSettled(statement) === statement;
  const kept = useMemo(() => /** @type {{plan?: Plan}} */ ({}), [key]);
  const state = useLoad(isSettled ? key : "", async (signal) => {
    if (!statement || !isSettled) return undefined;
    const plan = kept.plan ?? (await action.plan?.(statement, signal, values));
    kept.plan ??= plan;
    return kept.plan;
  });
  return { data: kept.plan, error: kept.plan ? undefined : state.error };
}

/**
 * @param {string[]} losses
 * @param {boolean} isAccepted
 * @param {() => void} toggle
 */
function lossNotice(losses, isAccepted, toggle) {
  const content = html`<ul>${losses.map((loss) => html`<li>${loss}</li>`)}</ul>
    <label><input type="checkbox" checked=${isAccepted} onChange=${toggle} />
      ${losses.length > 1 ? `I accept all ${losses.length} losses` : "I accept this loss"}</label>`;
  return html`<section class="loss" aria-label="Loss">${notice("warn", content)}</section>`;
}

/** @param {{action: Action}} props */
function Question({ action }) {
  const first = action.fields?.map((one) => [one.key, one.value ?? one.choices?.[0] ?? ""]);
  const [typed, setTyped] = useState(/** @type {Values} */ (Object.fromEntries(first ?? [])));
  const [reviews, setReviews] = useState(0);
  const [accepted, setAccepted] = useState("");
  const [state, setState] = useState(
    /** @type {{runs?: true, key?: string, error?: unknown, end?: View, done?: string}} */ ({}),
  );
  const values = trimmed(action.fields ?? [], typed);
  const fields = action.fields?.filter((field) => field.shown?.(values) ?? true) ?? [];
  const isFilled = fields.every((field) => field.optional || values[field.key]);
  const { wanted, mistake } = isFilled ? statementOf(action, values) : { wanted: "" };

  const key = `${reviews} ${wanted}`;
  const plans = Boolean(action.plan && wanted && !state.end);
  const planned = usePlan(action, plans ? wanted : "", values, key);
  const plan = planned.data;
  const error = (state.key === key && state.error) || planned.error;
  const isTiedByPlan = (plan?.statement ?? plan?.basis) !== undefined;
  const isConflict = error instanceof Refusal && error.code === CONFLICT;
  const isOutdated = isConflict || Boolean(error && isTiedByPlan);
  const mayReview = isOutdated || Boolean(planned.error || plan?.refusal);
  const obstacle = mistake ?? (error ? reason(error) : plan?.refusal);

  const losses = [...new Set([action.loss?.(values) || [], plan?.losses ?? []].flat())];
  const offer = JSON.stringify([key, losses, plan?.approved]);
  const isAccepted = accepted === offer;
  const statement = (isAccepted && plan?.approved) || (plan?.statement ?? wanted);
  const isPossible = !isOutdated && (plans ? plan && !plan.refusal : wanted || !action.statement);
  const isReady = isFilled && isPossible && (isAccepted || losses.length === 0) && !state.runs;

  const submit = async (/** @type {SubmitEvent} */ event) => {
    event.preventDefault();
    if (!isReady) return;
    const [form, mine] = [new FormData(/** @type {HTMLFormElement} */ (event.target)), asked.value];
    const done = plan?.done ?? action.done;
    spendClick();
    setState({ runs: true });
    try {
      if (plan?.basis !== undefined) await checkBasis(action, wanted, values, plan.basis);
      const end = await (action.act?.(values, form) ?? send(action, statement, values));
      if (end) setState({ end, done });
      else if (asked.value === mine) close();
      if (done && (!end || asked.value !== mine)) showToast(done);
    } catch (error) {
      setState({ key, error });
      if (asked.value !== mine) showToast(reason(error));
    }
    edits.set(edits.value + 1);
  };
  const review = () => {
    spendClick();
    if (isTiedByPlan || !isConflict) return setReviews(reviews + 1);
    // The statement has the version that the page has shown, so the page must show the new one.
    close();
    edits.set(edits.value + 1);
  };

  const kind = `sheet ${action.plan || fields.some((one) => one.lines) ? "wide" : ""}`;
  if (state.end) {
    return html`<div class=${kind}>
      <h2 id="question">${state.done ?? action.title}</h2>
      ${state.end}
      <footer><button type="button" ref=${focus} onClick=${close}>Close</button></footer>
    </div>`;
  }
  const inputs = fields.map((field) =>
    input(field, typed[field.key], (value) => setTyped((old) => ({ ...old, [field.key]: value }))),
  );
  const secret = fields.filter((field) => field.type === "password").map(({ key }) => [key, "***"]);
  const masked = statementOf(action, { ...values, ...Object.fromEntries(secret) }).wanted;
  const showsPlan = plans && !planned.error && (!plan || plan.view);
  const toggle = () => setAccepted(isAccepted ? "" : offer);
  return html`<form class=${kind} onSubmit=${submit}>
    <h2 id="question">${action.title}</h2>
    ${losses.length > 0 && !mistake && !plan?.refusal && lossNotice(losses, isAccepted, toggle)}
    ${action.text && html`<p class="muted">${action.text}</p>`}
    ${inputs}
    ${showsPlan && html`<section class="plan" aria-label="Plan">${loaded(planned, (one) => one.view)}</section>`}
    ${statement && sqlCode(secret.length > 0 && !plan?.statement ? masked : statement)}
    <footer>
      ${obstacle && notice("bad", obstacle, mayReview && button("Review again", review, "small"))}
      <button type="button" autofocus=${fields.length === 0} onClick=${close}>
        ${state.runs ? "Hide" : "Cancel"}
      </button>
      <button class=${action.destroys || losses.length > 0 ? "primary danger" : "primary"} disabled=${!isReady}>
        ${state.runs ? "Working…" : action.verb}
      </button>
    </footer>
  </form>`;
}

/**
 * Fails if the state on which a plan rests has changed.
 * @param {Action} action
 * @param {string} statement
 * @param {Values} values
 * @param {string} basis
 */
async function checkBasis(action, statement, values, basis) {
  const plan = await action.plan?.(statement, AbortSignal.timeout(CHECK_MS), values);
  if (plan?.basis !== basis) {
    throw new Refusal("This has changed since it was shown, so nothing was done.", CONFLICT);
  }
}

/** @param {HTMLElement | null} element */
const focus = (element) => element?.focus();

/**
 * Sends the statements of an action in one request. Returns what the user has to read, if anything.
 * @param {Action} action
 * @param {string} script
 * @param {Values} values
 */
async function send(action, script, values) {
  const [all, authorization] = [statements(script), action.authorization?.(values)];
  const result = await run(all[all.length - 1], { settings: all.slice(0, -1), authorization });
  if (action.result || result.warnings.length > 0)
    return [action.result?.(result), warnings(result)];
}

/** The place of dialogs and of short messages. */
export function Overlays() {
  const [shown, message] = [useShared(asked), useShared(toast)];
  const dialog = useRef(/** @type {HTMLDialogElement | null} */ (null));
  useLayoutEffect(() => {
    if (!shown) dialog.current?.close();
    else if (!dialog.current?.open) dialog.current?.showModal();
  }, [shown]);
  return html`<dialog ref=${dialog} aria-labelledby="question" onCancel=${close}>${shown?.view}</dialog>
    <div role="status">${message && html`<div class="toast">${message}</div>`}</div>`;
}
