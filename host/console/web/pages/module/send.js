// Sends a call to a service, and repeats it through a failover where that is safe.

import { call, notePosition, Refusal, reason } from "../../core/server.js";

/** The number of attempts of one call, and the pause between two of them in milliseconds. */
const [ATTEMPTS_MAX, PAUSE_MS] = [8, 1000];
/** Time after which an attempt that can be repeated counts as lost, in milliseconds. */
const ATTEMPT_MS = 20_000;
/** The error for a call that has crashed. With any other status 500, the outcome is unknown. */
const MODULE_ABORTED = 1815;
/** The error for a disk that is nearly full. It can last until somebody makes room. */
const DISK_FULL = 1021;
/** The distance from the latest forgotten date of keys to that of a new key, in seconds. */
const HORIZON_LEAD_SECONDS = 3600;
const [OK, FORBIDDEN, FAILED, UNAVAILABLE] = [200, 403, 500, 503];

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

/**
 * Returns a key with a date, by which the cluster refuses the key once it may have forgotten it.
 * @param {number} date in seconds since 1970
 */
function newKey(date) {
  // Pages without TLS have no `crypto.randomUUID`.
  const random = [...crypto.getRandomValues(new Uint8Array(16))];
  return `quorate-${date}-${random.map((byte) => byte.toString(16).padStart(2, "0")).join("")}`;
}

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
 * Sends a request once. `isLost` means that its outcome is unknown, and `isBusy` that it was not run
 * but may be later. `isJudged` means that the answer also holds for earlier attempts.
 * @param {CallRequest} request
 * @returns {Promise<CallAnswer & {isLost?: boolean, isBusy?: boolean, isJudged?: boolean}>}
 */
async function attempt(request) {
  const signal = isRepeatable(request) ? AbortSignal.timeout(ATTEMPT_MS) : undefined;
  try {
    const options = { body: request.body, idempotencyKey: request.key, signal };
    const { status, body, position } = await call(request.path, options);
    notePosition(position);
    if (status === OK) return { status, result: body, isJudged: true };

    const failure = failureIn(status, body);
    const isLost = status === FAILED && failure.code !== MODULE_ABORTED;
    const isBusy = status === UNAVAILABLE;
    return {
      status,
      failure,
      isLost,
      isBusy,
      isJudged: !isLost && !isBusy && status !== FORBIDDEN,
    };
  } catch (error) {
    if (!(error instanceof Refusal)) {
      return { failure: { message: "The frontend did not answer." }, isLost: true };
    }
    return { failure: { message: reason(error) }, isBusy: error.code === UNAVAILABLE };
  }
}

/**
 * Sends a request until it has a final answer, or the attempts are used up.
 * @param {CallRequest} request
 * @param {boolean} wasLost true if an earlier attempt may have taken effect
 * @returns {Promise<CallOutcome>}
 */
export async function send(request, wasLost) {
  const began = performance.now();
  let mayHaveRun = wasLost;
  for (let attempts = 1; ; attempts++) {
    const { isLost = false, isBusy, isJudged, ...answer } = await attempt(request);

    // Only a key with which nothing can have run may be replaced. Its date came from a slow clock.
    const horizon = answer.failure?.horizon;
    const isExpired = horizon !== undefined;
    if (isExpired && !mayHaveRun) request.key = newKey(horizon + HORIZON_LEAD_SECONDS);
    else mayHaveRun ||= isLost;

    const mayPass = isBusy && answer.failure?.code !== DISK_FULL;
    const goesOn = isExpired ? !mayHaveRun : mayPass || (isLost && isRepeatable(request));
    if (!goesOn || attempts === ATTEMPTS_MAX) {
      const isInDoubt = request.isCommand && mayHaveRun && !isJudged;
      return { ...answer, attempts, ms: performance.now() - began, isInDoubt };
    }
    await new Promise((done) => setTimeout(done, PAUSE_MS));
  }
}
