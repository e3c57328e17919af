// The client of one module. It checks what users pass in, and hands the work to its parts.

import { Calls } from "./calls.js";
import { QuorateError, Refused } from "./errors.js";
import { followEvents } from "./events.js";
import { Frontends } from "./frontends.js";
import { toJson } from "./json.js";
import { checkKey } from "./keys.js";
import { Login } from "./login.js";
import { RootScope } from "./scope.js";
import { Reconnector } from "./streams.js";
import { Watches } from "./watches.js";

/** @import { Failure } from "./errors.js" */
/** @import * as api from "./index.js" */

/** The default time limits of a call, and of its first attempt, in milliseconds. */
const [TIMEOUT_MS, ATTEMPT_TIMEOUT_MS] = [30_000, 3000];
/** By default, a frontend that hangs gets at most this share of a call's time. */
const ATTEMPT_SHARE = 1 / 3;

/**
 * @param {string} option
 * @param {number} ms
 */
function checkedMs(option, ms) {
  if (typeof ms === "number" && ms > 0) return ms;
  throw new TypeError(`${option} must be a number of milliseconds above 0`);
}

/**
 * @param {string} what
 * @param {string} name
 */
function checkedName(what, name) {
  // A URL would take dots alone for a step in its path.
  if (typeof name === "string" && !/^\.*$/.test(name)) return name;
  throw new TypeError(`give the name of the ${what} as a string`);
}

/** @param {object} values */
function checkedArguments(values) {
  if (typeof values === "object" && values !== null && !Array.isArray(values)) return values;
  throw new TypeError("give the arguments as an object with their names, or {} if there are none");
}

export class Client {
  #root = new RootScope();
  #frontends;
  #calls;
  #watches;
  #timeoutMs;
  #attemptTimeoutMs;

  /** @param {api.ConnectOptions} options */
  constructor({ urls, module, token, insecure, timeoutMs, attemptTimeoutMs, onConnectionChange }) {
    const list = typeof urls === "string" ? [urls] : urls;
    if (!Array.isArray(list) || list.length === 0) {
      throw new TypeError(
        'urls must list at least one frontend, as ["http://127.0.0.1:8181"] does',
      );
    }
    this.#timeoutMs = checkedMs("timeoutMs", timeoutMs ?? TIMEOUT_MS);
    if (attemptTimeoutMs !== undefined) {
      this.#attemptTimeoutMs = checkedMs("attemptTimeoutMs", attemptTimeoutMs);
    }
    const login = new Login(token ?? "");
    const needsPrivacy = Boolean(token) && insecure !== true;
    this.#frontends = new Frontends(list, checkedName("module", module), login, needsPrivacy);
    this.#calls = new Calls(this.#root, this.#frontends);
    const firstMs = this.#firstAttemptMs(this.#timeoutMs);
    this.#watches = new Watches(this.#root, this.#frontends, firstMs, onConnectionChange);
  }

  /**
   * @param {string} name
   * @param {object} [values]
   * @param {api.CallOptions} [options]
   */
  async call(name, values, options) {
    return (await this.callWithPosition(name, values, options)).result;
  }

  /**
   * @param {string} name
   * @param {object} [values]
   * @param {api.CallOptions} [options]
   */
  async callWithPosition(name, values = {}, options = {}) {
    const path = encodeURIComponent(checkedName("call", name));
    return this.#send(path, toJson(checkedArguments(values)), options);
  }

  /**
   * @param {readonly {call: string, arguments?: object}[]} calls
   * @param {api.BatchOptions} [options]
   */
  async batch(calls, { atomic = false, ...options } = {}) {
    if (!Array.isArray(calls)) throw new TypeError("a batch is an array of {call, arguments}");
    if (calls.length === 0) return [];
    const answer = await this.#send("batch.json", toJson({ atomic, calls }), options);
    const { results } = /** @type {{results: ({result: unknown} | Failure)[]}} */ (answer.result);
    return results.map((one) => ("result" in one ? one : { error: new Refused(one) }));
  }

  /**
   * @param {string} name
   * @param {object} values
   * @param {(result: unknown) => void} listener
   * @param {api.WatchOptions} [options]
   */
  watch(name, values, listener, { onError, signal } = {}) {
    const json = toJson({ call: checkedName("query", name), arguments: checkedArguments(values) });
    if (typeof listener !== "function") throw new TypeError("a watch needs a function as listener");
    this.#root.signal.throwIfAborted();
    onError ??= (error) => console.error(`The watch of '${name}' has failed:`, error);
    const scope = this.#root.childUntil(signal);
    this.#watches.queries.add(json, { scope, listener, onError });
    return () => scope.abort();
  }

  get lsn() {
    return this.#watches.lsn;
  }

  /** @param {api.WaitOptions} [options] */
  async sync({ timeoutMs = this.#timeoutMs, signal } = {}) {
    checkedMs("timeoutMs", timeoutMs);
    await this.#watches.sync(this.#root.childUntil(signal), timeoutMs);
  }

  /** @param {api.EventOptions} [options] */
  async *events(options = {}) {
    const { topics, signal } = options;
    if (topics !== undefined && (!Array.isArray(topics) || topics.length === 0)) {
      throw new TypeError("topics must list at least one name; leave it out for all topics");
    }
    this.#root.signal.throwIfAborted();
    const streams = new Reconnector(this.#frontends, this.#firstAttemptMs(this.#timeoutMs));
    yield* followEvents(this.#root.childUntil(signal), streams, options);
  }

  close() {
    this.#root.abort(new QuorateError("the client is closed"));
  }

  /**
   * @param {string} path
   * @param {string} body
   * @param {api.CallOptions} options
   */
  #send(path, body, { timeoutMs = this.#timeoutMs, signal, idempotencyKey }) {
    const attemptTimeoutMs = this.#firstAttemptMs(checkedMs("timeoutMs", timeoutMs));
    if (idempotencyKey !== undefined) checkKey(idempotencyKey);
    const call = { path, body, idempotencyKey, timeoutMs, attemptTimeoutMs };
    return this.#calls.send(this.#root.childUntil(signal), call);
  }

  /** @param {number} timeoutMs */
  #firstAttemptMs(timeoutMs) {
    return this.#attemptTimeoutMs ?? Math.min(ATTEMPT_TIMEOUT_MS, timeoutMs * ATTEMPT_SHARE);
  }
}
