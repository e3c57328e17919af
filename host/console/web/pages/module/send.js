// Sends a call to a service, and repeats it through a failover where that is safe.

import { call, notePosition, Refusal, reason } from "../../core/server.js";
import { verdictOn } from "./verdicts.js";

/** The number of attempts of one call, and the pause between two of them in milliseconds. */
const [ATTEMPTS_MAX, PAUSE_MS] = [8, 1000];
/** Time after which an attempt that can be repeated counts as lost, in milliseconds. */
const ATTEMPT_MS = 20_000;
/** The error for a disk that is nearly full. It can last until somebody makes room. */
const DISK_FULL = 1021;
/** The distance from the latest forgotten date of keys to that of a new key, in seconds. */
const HORIZON_LEAD_SECONDS = 3600;
const OK = 200;

/** @import { Description, ServiceCall } from "../../core/offer.js" */

/**
 * @typedef {object} CallRequest
 * @property {string} path
 * @property {string} body
 * @property {boolean} isCommand
 * @property {string} [key] lets the cluster run a command once, however often it is sent
 *
 * @typedef {object} CallAnswer
 * @property {number} [status] that of the service, if it has answered
 * @property {string} [result] in JSON
 * @property {{error?: string, code?: number, message: string, horizon?: number}} [failure]
 *
 * @typedef {CallAnswer & {attempts: number, ms: number, isInDoubt: boolean}} CallOutcome
 */

function randomName() {
  // Pages without TLS have no `crypto.randomUUID`.
  const random = [...crypto.getRandomValues(new Uint8Array(16))];
  return random.map((byte) => byte.toString(16).padStart(2, "0")).join("");
}

/**
 * Returns a key with a date, by which the cluster refuses the key once it may have forgotten it.
 * @param {number} date in seconds since 1970
 */
const newKey = (date) => `quorate-${date}-${randomName()}`;

/** The page numbers its attempts, so that the cluster runs none after a later one. */
const order = { client: randomName(), lastRequest: 0 };
/** @type {Promise<unknown>} the end of the last command with a key */
let lastCommand = Promise.resolve();

/**
 * @param {Description} module
 * @param {ServiceCall} called
 * @param {string} body
 * @returns {CallRequest}
 */
export function newRequest(module, called, body) {
  const path = `console/call?${new URLSearchParams({ module: module.name, call: called.name })}`;
  const key = newKey(Math.floor(Date.now() / 1000));
  const hasKey = called.is_command && module.has_idempotency_keys;
  return { path, body, isCommand: called.is_command, key: hasKey ? key : undefined };
}

/** @param {CallRequest} request */
export const isRepeatable = (request) => !request.isCommand || request.key !== undefined;

/**
 * @param {number} status
 * @param {string} body
 */
function failureIn(status, body) {
  try {
    const { error, code, message, horizon } = JSON.parse(body);
    if (typeof message === "string") {
      return { error: String(error), code: Number(code), message, horizon };
    }
  } catch {
    // The host answers with a text while the module cannot word the error.
  }
  return { message: body.trim() || `The call has failed with the status ${status}.` };
}

/**
 * Sends a request once.
 * @param {CallRequest} request
 * @returns {Promise<CallAnswer & {verdict: string}>}
 */
async function attempt(request) {
  const signal = isRepeatable(request) ? AbortSignal.timeout(ATTEMPT_MS) : undefined;
  const place = request.key ? `&order=${order.client}.${++order.lastRequest}` : "";
  try {
    const options = { body: request.body, idempotencyKey: request.key, signal };
    const { status, outcome, body, position } = await call(request.path + place, options);
    notePosition(position);
    if (status === OK) return { status, result: body, verdict: "final" };

    const failure = failureIn(status, body);
    return { status, failure, verdict: verdictOn(status, failure.error, outcome) };
  } catch (error) {
    if (!(error instanceof Refusal)) {
      return { failure: { message: "The frontend did not answer." }, verdict: "unknown" };
    }
    return { failure: { message: reason(error) }, verdict: verdictOn(error.code) };
  }
}

/**
 * Sends a request until it has a final answer, or the attempts are used up.
 * @param {CallRequest} request
 * @param {boolean} wasLost
 * @returns {Promise<CallOutcome>}
 */
async function repeat(request, wasLost) {
  const began = performance.now();
  let mayHaveRun = wasLost;
  for (let attempts = 1; ; attempts++) {
    const { verdict, ...answer } = await attempt(request);
    const isLost = verdict === "unknown";

    // Only a key with which nothing can have run may be replaced. Its date came from a slow clock.
    const horizon = answer.failure?.horizon;
    const isExpired = horizon !== undefined;
    if (isExpired && !mayHaveRun) request.key = newKey(horizon + HORIZON_LEAD_SECONDS);
    else mayHaveRun ||= isLost;

    const mayPass = verdict === "retry" && answer.failure?.code !== DISK_FULL;
    const goesOn = isExpired ? !mayHaveRun : mayPass || (isLost && isRepeatable(request));
    if (!goesOn || attempts === ATTEMPTS_MAX) {
      const isInDoubt = request.isCommand && mayHaveRun && verdict !== "final";
      return { ...answer, attempts, ms: performance.now() - began, isInDoubt };
    }
    await new Promise((done) => setTimeout(done, PAUSE_MS));
  }
}

/**
 * Sends a call. A command with a key waits for the earlier ones of this page.
 * @param {CallRequest} request
 * @param {boolean} wasLost true if an earlier attempt may have taken effect
 */
export function send(request, wasLost) {
  if (request.key === undefined) return repeat(request, wasLost);
  const outcome = lastCommand.then(() => repeat(request, wasLost));
  lastCommand = outcome;
  return outcome;
}
