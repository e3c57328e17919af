// One call of a service: the form that makes it, its answer, and its types.

import { OutcomeUnknown, Refused } from "../../client/index.js";
import { reason } from "../../core/server.js";
import { callService, useLiveQuery } from "../../core/services.js";
import { html, onText, useState } from "../../core/view.js";
import { badge, button, card, empty, facts, mono, muted, notice } from "../../parts/basics.js";
import { code } from "../../parts/code.js";
import { docText } from "./docs.js";
import {
  choicesOf,
  firstText,
  indented,
  memberList,
  parsed,
  required,
  typeName,
  typesIn,
} from "./values.js";

/** @import { Description, Member, NamedType, ServiceCall } from "../../core/offer.js" */
/** @import { Outcome } from "../../core/services.js" */
/** @typedef {{values: Record<string, unknown>, outcome?: Outcome, ms?: number}} Run */
/** @typedef {{text: string, presence: string}} Entry what the user has entered for an argument */

/** The ways to send an optional argument. Only an option of an option tells the last two apart. */
const [GIVEN, LEFT_OUT, NULL] = ["Value", "Leave out", "null"];
/** The time within which a second click belongs to the first one, in milliseconds. */
const DOUBLE_CLICK_MS = 500;

/**
 * Shows the kind of a call, and who may make it if the service says so.
 * @param {ServiceCall} call
 */
export function kindBadge({ is_command, access }) {
  const kind = is_command ? badge("command", "info") : badge("query");
  if (!access) return kind;
  return html`${kind} ${badge(access === "public" ? "public" : `role ${access.role}`)}`;
}

/**
 * @param {Member} argument
 * @param {NamedType[]} types
 * @returns {Entry}
 */
function firstEntry({ shape }, types) {
  const presence = shape.kind === "optional" ? LEFT_OUT : GIVEN;
  return { text: firstText(required(shape), types), presence };
}

/**
 * Returns the member of the request for an argument, or the reason why there is none.
 * @param {Member} argument
 * @param {Entry} entry
 * @param {NamedType[]} types
 * @returns {{member?: [string, unknown], problem?: string}}
 */
function memberOf({ name, shape }, { text, presence }, types) {
  if (presence === LEFT_OUT) return {};
  try {
    return { member: [name, presence === NULL ? null : parsed(text, required(shape), types)] };
  } catch (error) {
    return { problem: reason(error) };
  }
}

/** @param {string[]} all */
const options = (all) => all.map((one) => html`<option value=${one}>${one}</option>`);

/**
 * @param {{argument: Member, id: string, entry: Entry, problem?: string, types: NamedType[],
 *   change: (entry: Entry) => void}} props
 */
function ArgumentField({ argument, id, entry, problem, types, change }) {
  const [shape, choices] = [required(argument.shape), choicesOf(required(argument.shape), types)];
  const isJson = !choices && shape.kind !== "text" && shape.kind !== "integer";
  const common = {
    id,
    value: entry.text,
    onInput: onText((text) => change({ text, presence: GIVEN })),
    "aria-invalid": problem ? "true" : undefined,
    "aria-describedby": problem && `${id}-problem`,
  };
  // A text can have several lines, but Enter sends the form, as it does in the other fields.
  const press = (/** @type {KeyboardEvent} */ event) => {
    const sends = event.ctrlKey || event.metaKey || !(isJson || event.shiftKey);
    if (event.key !== "Enter" || event.isComposing || !sends) return;
    event.preventDefault();
    /** @type {HTMLTextAreaElement} */ (event.target).form?.requestSubmit();
  };

  let control = html`<textarea ...${common} class=${isJson ? "json" : ""} onKeyDown=${press}
    rows=${entry.text.split("\n").length} spellcheck=${false} autocapitalize="none" />`;
  if (choices) control = html`<select ...${common}>${options(choices)}</select>`;
  if (shape.kind === "integer") control = html`<input ...${common} autocomplete="off" />`;

  const outer = argument.shape;
  const isTwice = outer.kind === "optional" && outer.inner.kind === "optional";
  const presence = html`<select aria-label=${`Send ${argument.name}`} value=${entry.presence}
    onInput=${onText((presence) => change({ ...entry, presence }))}>
    ${options(isTwice ? [LEFT_OUT, NULL, GIVEN] : [LEFT_OUT, GIVEN])}
  </select>`;
  return html`<div class="field argument ${entry.presence === GIVEN ? "" : "unused"}">
    <label for=${id}>${argument.name}</label><small>${typeName(outer)}</small>
    <div>${control}${outer.kind === "optional" && presence}</div>
    ${argument.doc && html`<p class="muted">${docText(argument.doc)}</p>`}
    ${problem && html`<p class="problem" id="${id}-problem" role="alert">${problem}</p>`}
  </div>`;
}

/**
 * Shows an error of the client. After a time limit, the last refusal among its causes says more.
 * @param {unknown} error
 */
function failureNotice(error) {
  let cause = error;
  while (cause instanceof Error && !(cause instanceof Refused)) cause = cause.cause;
  if (!(cause instanceof Refused)) {
    return notice("bad", reason(error instanceof OutcomeUnknown ? error.cause : error));
  }
  const kind = cause.error && html`<b>${cause.error}</b> ${muted(`error ${cause.code}`)}`;
  return notice("bad", [kind, html`<p>${cause.message}</p>`]);
}

/**
 * Shows the answer to a call. That of a query stays current.
 * @param {{module: Description, call: ServiceCall, run: Run, sendAgain: (key: string) => void}} props
 */
function Answer({ module, call, run, sendAgain }) {
  const live = useLiveQuery(module, call.name, call.is_command ? undefined : run.values);
  const { result, error } = live.outcome ?? run.outcome ?? {};
  const status = error instanceof Refused ? error.status : !error && 200;
  const note = [status && `Status ${status}`, `${Math.round(run.ms ?? 0)} ms`];

  let state = !error && badge("done", "good");
  if (live.isLive) state = badge("live", "good");
  else if (live.isLive === false && !error) state = badge("out of date", "warn");
  const actions = [Boolean(error) && badge("failed", "bad"), state];
  return card(
    { title: "Answer", note: note.filter(Boolean).join(" · "), actions },
    error ? failureNotice(error) : code(indented(JSON.stringify(result))),
    call.is_command &&
      error instanceof OutcomeUnknown &&
      notice(
        "warn",
        "The command may have taken effect. Sent again with the same key, it runs at most once.",
        button("Send again", () => sendAgain(error.key), "small"),
      ),
  );
}

/** @param {{module: Description, call: ServiceCall}} props */
export function CallForm({ module, call }) {
  const [entries, setEntries] = useState(/** @type {Record<string, Entry>} */ ({}));
  const [showsProblems, setShowsProblems] = useState(false);
  const [last, setLast] = useState(/** @type {Run | null} */ (null));
  // A command may be answered between the two halves of a double click.
  const [justSent, setJustSent] = useState(/** @type {typeof entries | null} */ (null));
  const isRunning = last !== null && !last.outcome;
  const isBusy = isRunning || (call.is_command && justSent === entries);

  // After a swap, an argument keeps its text only if it has kept its type.
  const fields = call.arguments.map((argument) => {
    const key = JSON.stringify([argument.name, argument.shape]);
    const entry = entries[key] ?? firstEntry(argument, module.types);
    return { argument, key, entry, ...memberOf(argument, entry, module.types) };
  });

  /** @type {(values: Run["values"], key?: string) => Promise<void>} */
  const start = async (values, key) => {
    const began = performance.now();
    setLast({ values });
    const outcome = await callService(module.name, call.name, values, key);
    setLast({ values, outcome, ms: performance.now() - began });
  };
  const submit = (/** @type {SubmitEvent} */ event) => {
    event.preventDefault();
    const hasProblem = fields.some((field) => field.problem);
    setShowsProblems(hasProblem);
    if (hasProblem || isBusy) return;
    setJustSent(entries);
    setTimeout(() => setJustSent((sent) => (sent === entries ? null : sent)), DOUBLE_CLICK_MS);
    start(Object.fromEntries(fields.flatMap(({ member }) => (member ? [member] : []))));
  };

  const inputs = fields.map(({ argument, key, entry, problem }, at) => {
    const change = (/** @type {Entry} */ next) => setEntries((old) => ({ ...old, [key]: next }));
    return html`<${ArgumentField} key=${key} id="argument-${at}" argument=${argument} entry=${entry}
      problem=${showsProblems ? problem : undefined} types=${module.types} change=${change} />`;
  });
  const form = html`<form class="inner" onSubmit=${submit}>
    ${inputs.length > 0 ? inputs : html`<p class="muted">This call has no arguments.</p>`}
    <div class="actions">
      <button class="primary" disabled=${isBusy}>${call.is_command ? "Run command" : "Run query"}</button>
    </div>
  </form>`;

  const waiting = isRunning
    ? html`<div class="loading" role="status" aria-label="Loading"></div>`
    : empty(["The call returns ", mono(typeName(call.result)), "."]);
  const answer = last?.outcome
    ? html`<${Answer} module=${module} call=${call} run=${last}
        sendAgain=${(/** @type {string} */ key) => start(last.values, key)} />`
    : card({ title: "Answer" }, waiting);
  return html`<div class="call">${card({ title: "Arguments" }, form)}${answer}</div>`;
}

/**
 * Describes the structs and enums that a call takes or returns.
 * @param {Description} module
 * @param {ServiceCall} call
 */
export function typesCard(module, call) {
  const shapes = [...call.arguments.map((argument) => argument.shape), call.result];
  const parts = typesIn(shapes, module.types).map(({ name, doc, fields, choices, variants }) => {
    /** @type {Parameters<typeof facts>[0]} */
    const lines = [];
    for (const field of fields ?? []) {
      lines.push([field.name, [mono(typeName(field.shape)), " ", muted(docText(field.doc))]]);
    }
    for (const variant of variants ?? []) {
      lines.push([`type: "${variant.name}"`, mono(memberList(variant.fields))]);
    }
    if (choices) lines.push(["one of", mono(choices.join(", "))]);
    return html`<div class="part"><h3>${name} ${muted(docText(doc))}</h3>${facts(lines)}</div>`;
  });
  return parts.length > 0 && card({ title: "Types" }, parts);
}
