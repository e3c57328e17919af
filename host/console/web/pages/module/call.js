// One call of a service: the form that makes it, its answer, and its types.

import { counted } from "../../core/format.js";
import { useLiveQuery } from "../../core/live.js";
import { reason } from "../../core/server.js";
import { html, onText, useState } from "../../core/view.js";
import { badge, button, card, empty, facts, mono, muted, notice } from "../../parts/basics.js";
import { code } from "../../parts/code.js";
import { docText } from "./docs.js";
import { isRepeatable, newRequest, send } from "./send.js";
import {
  choicesOf,
  firstText,
  indented,
  jsonOf,
  memberList,
  required,
  typeName,
  typesIn,
} from "./values.js";

/** @import { Description, Member, NamedType, ServiceCall } from "../../core/offer.js" */
/** @import { CallOutcome, CallRequest } from "./send.js" */
/** @typedef {{text: string, presence: string}} Entry what the user has entered for an argument */

/** The ways to send an optional argument. Only an option of an option tells the last two apart. */
const [GIVEN, LEFT_OUT, NULL] = ["Value", "Leave out", "null"];

/** @param {ServiceCall} call */
export const kindBadge = (call) => (call.is_command ? badge("command", "info") : badge("query"));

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
 * @returns {{member?: string, problem?: string}}
 */
function memberOf({ name, shape }, { text, presence }, types) {
  if (presence === LEFT_OUT) return {};
  try {
    const json = presence === NULL ? "null" : jsonOf(text, required(shape), types);
    return { member: `${JSON.stringify(name)}:${json}` };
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
 * @param {CallRequest} request
 * @param {CallOutcome} outcome
 * @param {() => void} sendAgain
 * @param {boolean} isLive
 */
function answerCard(request, outcome, sendAgain, isLive) {
  const { status, result, failure, attempts, ms, isInDoubt } = outcome;
  const note = [
    status && `Status ${status}`,
    `${Math.round(ms)} ms`,
    attempts > 1 && counted(attempts, "attempt"),
  ];
  const kind = failure?.error && html`<b>${failure.error}</b> ${muted(`error ${failure.code}`)}`;
  const doubt = isRepeatable(request)
    ? notice(
        "warn",
        "The command may have taken effect. Sent again with the same key, it runs at most once.",
        button("Send again", sendAgain, "small"),
      )
    : notice("warn", "The command may have taken effect: look before you repeat it.");
  const actions = [
    failure && badge("failed", "bad"),
    isLive ? badge("live", "good") : !failure && badge("done", "good"),
  ];
  return card(
    { title: "Answer", note: note.filter(Boolean).join(" · "), actions },
    failure ? notice("bad", [kind, html`<p>${failure.message}</p>`]) : code(indented(result ?? "")),
    isInDoubt && doubt,
  );
}

/**
 * Shows the answer to a call. That of a query stays current.
 * @param {{module: Description, call: ServiceCall, request: CallRequest, outcome: CallOutcome,
 *   sendAgain: () => void}} props
 */
function Answer({ module, call, request, outcome, sendAgain }) {
  // The arguments stay text, so that no integer is rounded.
  const query = `{"call":${JSON.stringify(call.name)},"arguments":${request.body}}`;
  const live = useLiveQuery(module.name, request.isCommand ? undefined : query);
  if (!live.outcome) return answerCard(request, outcome, sendAgain, false);

  const { result, status = 200, error, code, message } = live.outcome;
  const failure = message === undefined ? undefined : { error, code, message };
  const newest = { ...outcome, status, result: JSON.stringify(result), failure };
  return answerCard(request, newest, sendAgain, live.isLive);
}

/** @param {{module: Description, call: ServiceCall}} props */
export function CallForm({ module, call }) {
  const [entries, setEntries] = useState(/** @type {Record<string, Entry>} */ ({}));
  const [showsProblems, setShowsProblems] = useState(false);
  const [last, setLast] = useState(
    /** @type {{request: CallRequest, outcome?: CallOutcome} | null} */ (null),
  );
  const isRunning = last !== null && !last.outcome;

  // After a swap, an argument keeps its text only if it has kept its type.
  const fields = call.arguments.map((argument) => {
    const key = JSON.stringify([argument.name, argument.shape]);
    const entry = entries[key] ?? firstEntry(argument, module.types);
    return { argument, key, entry, ...memberOf(argument, entry, module.types) };
  });

  /** @type {(request: CallRequest, wasLost: boolean) => Promise<void>} */
  const start = async (request, wasLost) => {
    setLast({ request });
    setLast({ request, outcome: await send(request, wasLost) });
  };
  const submit = (/** @type {SubmitEvent} */ event) => {
    event.preventDefault();
    const hasProblem = fields.some((field) => field.problem);
    setShowsProblems(hasProblem);
    if (hasProblem || isRunning) return;
    const members = fields.flatMap((field) => field.member ?? []);
    start(newRequest(module, call, `{${members.join(",")}}`), false);
  };

  const inputs = fields.map(({ argument, key, entry, problem }, at) => {
    const change = (/** @type {Entry} */ next) => setEntries((old) => ({ ...old, [key]: next }));
    return html`<${ArgumentField} key=${key} id="argument-${at}" argument=${argument} entry=${entry}
      problem=${showsProblems ? problem : undefined} types=${module.types} change=${change} />`;
  });
  const form = html`<form class="inner" onSubmit=${submit}>
    ${inputs.length > 0 ? inputs : html`<p class="muted">This call has no arguments.</p>`}
    <div class="actions">
      <button class="primary" disabled=${isRunning}>${call.is_command ? "Run command" : "Run query"}</button>
    </div>
  </form>`;

  const waiting = isRunning
    ? html`<div class="loading" role="status" aria-label="Loading"></div>`
    : empty(["The call returns ", mono(typeName(call.result)), "."]);
  const answer = last?.outcome
    ? html`<${Answer} module=${module} call=${call} request=${last.request} outcome=${last.outcome}
        sendAgain=${() => start(last.request, true)} />`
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
