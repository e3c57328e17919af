// The dialog of each action. It shows the statement, and its plan if it has one, before it is sent.

import { edits, useLoad, useSettled } from "../core/load.js";
import { route } from "../core/route.js";
import { read, reason, run, session } from "../core/server.js";
import {
  html,
  onText,
  Shared,
  useLayoutEffect,
  useRef,
  useShared,
  useState,
} from "../core/view.js";
import { button, loaded, notice } from "./basics.js";
import { sqlCode } from "./code.js";

/** Time for which the message about a finished action stays, in milliseconds. */
const TOAST_MS = 5000;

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
 * @property {string[]} [choices] the only values; the first one is the default
 * @property {string[]} [suggestions]
 * @property {(values: Values) => boolean} [shown]
 *
 * @typedef {object} Plan
 * @property {View} view
 * @property {boolean} allows false if the action would fail or do nothing
 * @property {string} [statement] replaces the action's statement, to tie it to this plan
 * @property {string} [done] replaces the action's message after success
 *
 * @typedef {object} Action
 * @property {string} title
 * @property {View} [text]
 * @property {string} verb the label of the button
 * @property {boolean} [destroys]
 * @property {Field[]} [fields]
 * @property {(values: Values) => string} [statement]
 * @property {string[]} [settings] statements that run first, in the same session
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
 * Returns the statement for the values, or nothing while a value is of no use.
 * @param {Action} action
 * @param {Values} values
 */
function statementOf(action, values) {
  try {
    return action.statement?.(values) ?? "";
  } catch {
    return "";
  }
}

/** @param {{action: Action}} props */
function Question({ action }) {
  const first = action.fields?.map((one) => [one.key, one.value ?? one.choices?.[0] ?? ""]);
  const [values, setValues] = useState(/** @type {Values} */ (Object.fromEntries(first ?? [])));
  const [state, setState] = useState(
    /** @type {{runs?: true, error?: string, end?: View, done?: string}} */ ({}),
  );
  const fields = action.fields?.filter((field) => field.shown?.(values) ?? true) ?? [];
  const isFilled = fields.every((field) => field.optional || values[field.key]);
  const wanted = isFilled ? statementOf(action, values) : "";
  const settled = useSettled(wanted);
  const plans = Boolean(action.plan && wanted && !state.end);
  const plan = useLoad(plans && settled === wanted ? wanted : "", async (signal) =>
    plans && settled === wanted ? action.plan?.(wanted, signal, values) : undefined,
  );
  const statement = plan.data?.statement ?? wanted;
  const done = plan.data?.done ?? action.done;
  const isReady = isFilled && !!(statement || !action.statement) && (!plans || plan.data?.allows);
  const secret = fields.filter((field) => field.type === "password").map(({ key }) => [key, "***"]);
  const shown = secret.length
    ? statementOf(action, { ...values, ...Object.fromEntries(secret) })
    : statement;

  const submit = async (/** @type {SubmitEvent} */ event) => {
    event.preventDefault();
    if (!isReady || state.runs) return;
    const [form, mine] = [new FormData(/** @type {HTMLFormElement} */ (event.target)), asked.value];
    setState({ runs: true });
    try {
      const end = await (action.act?.(values, form) ?? send(action, statement, values));
      if (end) setState({ end, done });
      else if (asked.value === mine) close();
      if (done && (!end || asked.value !== mine)) showToast(done);
    } catch (error) {
      setState({ error: reason(error) });
      if (asked.value !== mine) showToast(reason(error));
    }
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
    input(field, values[field.key], (value) =>
      setValues((old) => ({ ...old, [field.key]: value })),
    ),
  );
  return html`<form class=${kind} onSubmit=${submit}>
    <h2 id="question">${action.title}</h2>
    ${action.text && html`<p class="muted">${action.text}</p>`}
    ${inputs}
    ${plans && html`<section class="plan" aria-label="Plan">${loaded(plan, (one) => one?.view)}</section>`}
    ${statement && sqlCode([...(action.settings ?? []), shown].join(";\n"))}
    <footer>
      ${state.error && notice("bad", state.error)}
      <button type="button" autofocus=${fields.length === 0} onClick=${close}>
        ${state.runs ? "Hide" : "Cancel"}
      </button>
      <button class=${action.destroys ? "primary danger" : "primary"} disabled=${!isReady || state.runs}>
        ${state.runs ? "Working…" : action.verb}
      </button>
    </footer>
  </form>`;
}

/** @param {HTMLElement | null} element */
const focus = (element) => element?.focus();

/**
 * Sends the statement of an action. Returns what the user has to read, if there is something.
 * @param {Action} action
 * @param {string} statement
 * @param {Values} values
 */
async function send(action, statement, values) {
  const authorization = action.authorization?.(values);
  const result = await run(statement, { settings: action.settings, authorization });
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
