// Sends calls in their order, one request at a time, until each has an answer.
//
// The calls that wait meanwhile share the next request, each with its own key and its own answer.
// Each request has a higher number than the last, and the cluster runs no command of an earlier one
// after it. So a call that has ended without an answer neither holds back nor follows a later one.

import { Departures } from "./departure.js";
import { hasStatus, KeyExpired, NoAnswer, Refused, refusalIn } from "./errors.js";
import { attemptMs, exchange, lsnIn, Silence } from "./frontends.js";
import { fromJson } from "./json.js";
import { randomName } from "./keys.js";
import { Scope } from "./scope.js";
import { isTransient, verdictOn } from "./verdicts.js";

/** @import { PendingCall } from "./calls.js" */
/** @import { Frontends, Outgoing } from "./frontends.js" */
/** @import { Keys } from "./keys.js" */

const SHARED_PATH = "calls.json";
/** Maximum number of calls that share a request, and of the characters of their arguments. */
const [SHARED_CALLS_MAX, SHARED_CHARS_MAX] = [1000, 200_000];
/** The characters that a call takes in a shared request besides its arguments, about. */
const CALL_CHARS = 120;
/** The speed at which a request that has met silence is assumed to leave, in characters a ms. */
const UPLOAD_CHARS_PER_MS = 50;

/**
 * @typedef {object} Attempt
 * @property {Scope} scope
 * @property {PendingCall[]} calls
 * @property {() => boolean} mayHaveLeft
 *
 * @typedef {{result: unknown, position: string | undefined, lsn: number | undefined}} Success
 * @typedef {{success: Success} | {failure: unknown}} Reply
 *
 * @typedef {object} SharedAnswer
 * @property {number} status
 * @property {string} outcome
 * @property {string} [position]
 * @property {string} [lsn]
 * @property {string} body
 */

/**
 * @param {PendingCall[]} calls
 * @returns {Outgoing}
 */
function requestFor(calls) {
  const [first] = calls;
  if (first && calls.length === 1) {
    const [key, floor] = [first.key?.text, first.key?.floor()];
    /** @type {Record<string, string>} */
    const headers = key === undefined ? {} : { "Idempotency-Key": key };
    if (floor !== undefined) headers["Idempotency-Floor"] = String(floor);
    return { path: first.path, body: first.body, headers };
  }

  // The arguments stay the same bytes, so that each key also fits its call alone.
  const items = calls.map(({ path, body, key }) => {
    const members = JSON.stringify({ call: path, key: key?.text, floor: key?.floor() });
    return `${members.slice(0, -1)},"arguments":${body}}`;
  });
  return { path: SHARED_PATH, body: `[${items.join(",")}]` };
}

/**
 * @param {SharedAnswer} answer
 * @returns {Reply}
 */
function replyIn({ status, outcome, position, lsn, body }) {
  if (status !== 200) return { failure: refusalIn(status, body, outcome) };
  try {
    return { success: { result: fromJson(body), position, lsn: lsnIn(lsn) } };
  } catch (cause) {
    return { failure: new NoAnswer("the answer is no JSON", { cause }) };
  }
}

export class Lane {
  /** @type {Set<PendingCall>} the calls without an end, the oldest first */
  calls = new Set();
  #frontends;
  #keys;
  /** The name of the order, which a lane for one query lacks. */
  #client;
  #lastRequest = 0;
  #departures = new Departures();
  /** @type {Attempt | undefined} */
  #attempt;
  /** False for a frontend of release 0.6.0, and until one has answered. */
  #canShare = false;
  /** The limit for the next request. It shrinks if calls were sent in vain. */
  #callsMax = SHARED_CALLS_MAX;

  /**
   * @param {Frontends} frontends
   * @param {Keys} keys
   * @param {boolean} isOrdered
   */
  constructor(frontends, keys, isOrdered) {
    this.#frontends = frontends;
    this.#keys = keys;
    this.#client = isOrdered ? randomName() : undefined;
  }

  /** @param {PendingCall} call */
  add(call) {
    this.calls.add(call);
    call.lane = this;
    if (!this.#attempt) this.#run();
  }

  /**
   * Takes a call out. Returns whether the attempt that is under way may run it.
   * @param {PendingCall} call
   */
  remove(call) {
    this.calls.delete(call);
    const attempt = this.#attempt;
    if (!attempt?.calls.includes(call)) return false;

    const mayHaveLeft = attempt.mayHaveLeft();
    if (!mayHaveLeft || !attempt.calls.some((other) => this.calls.has(other))) {
      attempt.scope.abort();
    }
    return mayHaveLeft;
  }

  async #run() {
    // A set also yields the items that are added meanwhile.
    for (const first of this.calls) {
      while (this.calls.has(first)) {
        const attempt = { scope: new Scope(), calls: [first], mayHaveLeft: () => false };
        this.#attempt = attempt;
        await this.#send(first, attempt).catch((error) => {
          // The function for tokens has failed, which says nothing about an earlier attempt.
          if (attempt.scope.signal.aborted) return;
          first.lastFailure = error;
          first.failures += 1;
          if (!first.mayHaveRun) first.fail(error);
        });
        attempt.scope.abort();
      }
    }
    this.#attempt = undefined;
  }

  /**
   * @param {PendingCall} first decides on the pause and the time limit
   * @param {Attempt} attempt
   */
  async #send(first, attempt) {
    const [{ scope }, frontends] = [attempt, this.#frontends];
    await frontends.pause(scope, first.failures);
    const login = frontends.login.token();
    const token = await scope.race(login);
    scope.signal.throwIfAborted();

    const calls = this.#nextCalls();
    const order = this.#client && `${this.#client}.${++this.#lastRequest}`;
    const request = requestFor(calls);
    if (order) request.headers = { ...request.headers, "Quorate-Order": order };
    attempt.calls = calls;
    attempt.mayHaveLeft = order ? this.#departures.watch(scope, order) : () => true;

    // `fetch` does not show the progress of an upload, so a slow one looks like silence.
    const uploadMs = first.silences > 0 ? (request.body?.length ?? 0) / UPLOAD_CHARS_PER_MS : 0;
    const limitMs = attemptMs(first.attemptTimeoutMs, first.silences) + uploadMs;
    const base = frontends.current;
    /** @type {Reply[]} */
    const replies = await exchange(scope, base, token, request, limitMs)
      .then(({ outcome, ...success }) => {
        this.#canShare = outcome !== undefined;
        if (calls.length === 1) return [{ success }];
        return /** @type {SharedAnswer[]} */ (success.result).map(replyIn);
      })
      .catch((failure) => this.#repliesAfter(failure, attempt));
    // No call waits for this request any more, or one has ended before the request could leave.
    if (scope.signal.aborted) return;

    attempt.calls = [];
    replies.forEach((reply, at) => {
      const call = calls[at];
      if (!call || !this.calls.has(call)) return;
      if ("success" in reply) call.succeed(reply.success);
      else this.#judge(call, reply.failure, login);
    });

    const ended = calls.filter((call) => !this.calls.has(call)).length;
    const wanted = 2 * (ended === calls.length ? this.#callsMax : ended);
    this.#callsMax = Math.max(1, Math.min(wanted, SHARED_CALLS_MAX));

    // A later call can fail only because of an earlier one, which says nothing about the frontend.
    const [reply] = replies;
    if (!reply || "success" in reply) return;
    first.failures += 1;
    if (reply.failure instanceof Silence) first.silences += 1;
    if (isTransient(this.#verdictOn(reply.failure))) frontends.leave(base, reply.failure);
  }

  /** @param {unknown} failure */
  #verdictOn(failure) {
    return verdictOn(failure, this.#client === undefined);
  }

  /** Returns the calls for the next request, each with a key. */
  #nextCalls() {
    const calls = [];
    let chars = 0;
    for (const call of this.calls) {
      chars += CALL_CHARS + (call.body?.length ?? 0);
      const hasRoom = this.#canShare && calls.length < this.#callsMax && chars <= SHARED_CHARS_MAX;
      if (calls.length > 0 && !hasRoom) break;
      if (call.body !== undefined) call.key ??= this.#keys.take();
      calls.push(call);
    }
    return calls;
  }

  /**
   * Returns what the failure of a whole request means for each of its calls.
   * @param {unknown} failure
   * @param {Attempt} attempt
   * @returns {Reply[]}
   */
  #repliesAfter(failure, { calls, mayHaveLeft }) {
    if (failure instanceof Refused) this.#canShare = Refused.outcomeOf(failure) !== undefined;
    // The refusal may be one of sharing, as by a proxy's limit, so the first call goes alone next.
    if (calls.length > 1 && !isTransient(this.#verdictOn(failure))) return [];
    if (!mayHaveLeft() && failure instanceof NoAnswer) failure.wasSent = false;
    return calls.map(() => ({ failure }));
  }

  /**
   * Ends a call after a failure, unless another attempt can end otherwise.
   * @param {PendingCall} call
   * @param {unknown} failure
   * @param {Promise<string>} login
   */
  #judge(call, failure, login) {
    if (failure instanceof KeyExpired) {
      this.#keys.passHorizon(failure.horizon);
      // Only a key with which nothing can have run may be replaced. A caller's own may be old.
      call.mayHaveRun ||= call.idempotencyKey !== undefined;
      if (call.mayHaveRun) return call.fail(failure);
      call.key?.finish(true);
      call.key = undefined;
      return;
    }

    const verdict = this.#verdictOn(failure);
    call.lastFailure = failure;
    if (verdict === "unknown") call.mayHaveRun = true;
    if (verdict === "final" || (verdict === "refused" && !this.#client)) call.mayHaveRun = false;
    if (isTransient(verdict)) return;

    if (hasStatus(failure, 401)) {
      this.#frontends.login.forget(login);
      const mayRenew = this.#frontends.login.isRenewable && !call.hasRenewed;
      call.hasRenewed = true;
      if (mayRenew) return;
    }
    // A login, a privilege or a proxy may come back, and then a later attempt learns the outcome.
    const isOfProxy = failure instanceof Refused && failure.code === undefined;
    if (!call.mayHaveRun || !(isOfProxy || hasStatus(failure, 401, 403))) call.fail(failure);
  }
}
