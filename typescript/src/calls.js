// The calls of a client: commands take one lane, and each query a lane of its own.

import { describe, OutcomeUnknown, Unavailable } from "./errors.js";
import { Keys } from "./keys.js";
import { Lane } from "./lane.js";

/** @import { Frontends } from "./frontends.js" */
/** @import { Key } from "./keys.js" */
/** @import { Success } from "./lane.js" */
/** @import { Scope } from "./scope.js" */

/** Maximum number of queries in flight. Each takes a connection, so further ones wait. */
const QUERIES_MAX = 64;

/**
 * @typedef {object} Call
 * @property {string} path
 * @property {string | undefined} body is missing in the request for the module's description
 * @property {string | undefined} idempotencyKey
 * @property {number} timeoutMs
 * @property {number} attemptTimeoutMs
 *
 * @typedef {{paths: Record<string, {post?: {parameters?: unknown[]}}>}} Description
 */

/** A call until its end, with the knowledge that its attempts have brought. */
export class PendingCall {
  /** @type {Lane | undefined} */
  lane;
  /** @type {Key | undefined} */
  key;
  mayHaveRun = false;
  hasRenewed = false;
  failures = 0;
  silences = 0;
  /** @type {unknown} */
  lastFailure;
  #hasEnded = false;
  /** @type {(success: Success) => void} */
  #resolve = () => {};
  /** @type {(error: unknown) => void} */
  #reject = () => {};
  /** @type {Promise<Success>} */
  answer = new Promise((resolve, reject) => {
    [this.#resolve, this.#reject] = [resolve, reject];
  });

  /**
   * @param {Scope} scope ends with the call
   * @param {Call} call
   */
  constructor(scope, { path, body, idempotencyKey, timeoutMs, attemptTimeoutMs }) {
    this.scope = scope;
    this.path = path;
    this.body = body;
    this.idempotencyKey = idempotencyKey;
    this.attemptTimeoutMs = attemptTimeoutMs;
    scope.limit(timeoutMs, () => {
      const cause = this.lastFailure;
      const last = cause === undefined ? "" : `; last: ${describe(cause)}`;
      return new Unavailable(`no answer within ${timeoutMs} ms${last}`, { cause });
    });
    scope.onAbort((reason) => this.fail(reason));
  }

  /** @param {Success} success */
  succeed(success) {
    this.mayHaveRun = false;
    this.#end();
    this.#resolve(success);
  }

  /** @param {unknown} error */
  fail(error) {
    if (this.#hasEnded) return;
    this.#end();
    this.#reject(this.key && this.mayHaveRun ? new OutcomeUnknown(this.key.text, error) : error);
  }

  #end() {
    this.#hasEnded = true;
    if (this.lane?.remove(this)) this.mayHaveRun = true;
    this.key?.finish(!this.mayHaveRun);
    this.scope.abort();
  }
}

export class Calls {
  #root;
  #frontends;
  #keys = new Keys();
  #commands;
  /** @type {Map<string, boolean>} tells of each known name whether it is a query */
  #kinds = new Map();
  #isDescribing = false;
  #queriesInFlight = 0;
  /** @type {Set<() => void>} starts each query that waits its turn, the oldest first */
  #waiting = new Set();

  /**
   * @param {Scope} root
   * @param {Frontends} frontends
   */
  constructor(root, frontends) {
    this.#root = root;
    this.#frontends = frontends;
    this.#commands = new Lane(frontends, this.#keys, true);
  }

  /**
   * @param {Scope} scope ends with the call
   * @param {Call} call
   */
  send(scope, call) {
    const pending = new PendingCall(scope, call);
    if (scope.signal.aborted) return pending.answer;
    if (call.idempotencyKey !== undefined) {
      const key = this.#keys.own(call.idempotencyKey);
      [pending.key, pending.mayHaveRun] = [key, key.mayHaveRun];
    }

    if (this.#kinds.get(call.path)) {
      this.#sendQuery(pending);
      return pending.answer;
    }
    // The kind of a call matters only if one would wait for another.
    const [first] = this.#commands.calls;
    this.#commands.add(pending);
    if (first && !(this.#kinds.has(first.path) && this.#kinds.has(call.path))) this.#describe(call);
    return pending.answer;
  }

  /**
   * Asks the module for its queries, and takes these out of the lane of the commands.
   * @param {Call} cause lends its time limits
   */
  async #describe(cause) {
    if (this.#isDescribing) return;
    this.#isDescribing = true;
    const request = { ...cause, path: "openapi.json", body: undefined, idempotencyKey: undefined };
    const pending = new PendingCall(this.#root.child(), request);
    if (!pending.scope.signal.aborted) new Lane(this.#frontends, this.#keys, false).add(pending);
    // The calls meet the same failure themselves, and the next one that waits asks again.
    const answer = await pending.answer.catch(() => undefined);
    this.#isDescribing = false;
    if (!answer) return;

    // Only a command has a parameter, which is its key.
    const paths = Object.entries(/** @type {Description} */ (answer.result)?.paths ?? {});
    const kinds = paths.map(([at, it]) => [at.slice(1), it.post?.parameters?.length === 0]);
    this.#kinds = new Map(/** @type {[string, boolean][]} */ (kinds));
    for (const call of [...this.#commands.calls]) {
      if (!this.#kinds.has(call.path)) this.#kinds.set(call.path, false);
      if (!this.#kinds.get(call.path)) continue;
      this.#commands.remove(call);
      this.#sendQuery(call);
    }
  }

  /**
   * Sends a query once it has a place among those in flight.
   * @param {PendingCall} query
   */
  #sendQuery(query) {
    const start = () => {
      this.#queriesInFlight += 1;
      new Lane(this.#frontends, this.#keys, false).add(query);
    };
    query.lane = undefined;
    if (this.#queriesInFlight < QUERIES_MAX) start();
    else this.#waiting.add(start);

    query.scope.onAbort(() => {
      if (this.#waiting.delete(start)) return;
      this.#queriesInFlight -= 1;
      const [next] = this.#waiting;
      if (next && this.#waiting.delete(next)) next();
    });
  }
}
