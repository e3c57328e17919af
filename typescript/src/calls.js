// Sends a call until it has an answer, with one key and one body for all attempts.

import { describe, hasStatus, KeyExpired, OutcomeUnknown, Refused, Unavailable } from "./errors.js";
import { attemptMs, exchange, isTransient, NotSent, Silence } from "./frontends.js";
import { Keys, ownKey } from "./keys.js";

/** @import { Frontends } from "./frontends.js" */
/** @import { Key } from "./keys.js" */
/** @import { Scope } from "./scope.js" */

/** Maximum number of calls in flight. Each takes a connection, so further ones wait their turn. */
const IN_FLIGHT_MAX = 64;

/**
 * @typedef {object} Call
 * @property {string} path
 * @property {string} body
 * @property {string | undefined} idempotencyKey
 * @property {number} timeoutMs
 * @property {number} attemptTimeoutMs
 *
 * @typedef {object} History the knowledge that the attempts of a call have brought
 * @property {boolean} mayHaveRun
 * @property {unknown} [failure] that of the last attempt
 */

/**
 * Returns whether an attempt has certainly changed nothing.
 * @param {unknown} failure
 */
function hasNotRun(failure) {
  if (!(failure instanceof Refused)) return failure instanceof NotSent;
  // A proxy may also send status 503 after it has passed the request on.
  return !isTransient(failure) || hasStatus(failure, 429) || isBusy(failure);
}

/** @param {Refused} failure */
const isBusy = (failure) => failure.status === 503 && failure.code !== undefined;

/**
 * Returns whether a final refusal also holds for earlier attempts. The cluster repeats a key's
 * first answer, but a proxy, the login and the search for the module come before that.
 * @param {unknown} failure
 * @param {boolean} isAdmitted true if the user has just been seen to reach the module
 */
function coversEarlierAttempts(failure, isAdmitted) {
  if (!(failure instanceof Refused) || failure.code === undefined) return false;
  return hasStatus(failure, 403, 404) ? isAdmitted : !hasStatus(failure, 401);
}

/**
 * Returns whether the user reaches the module. If so, a status 403 or 404 is the module's own.
 * @param {Scope} scope
 * @param {string} base
 * @param {string} token
 * @param {number} limitMs
 */
const reachesModule = (scope, base, token, limitMs) =>
  exchange(scope, base, token, { path: "openapi.json" }, limitMs).then(
    () => true,
    () => false,
  );

export class Calls {
  #frontends;
  #keys = new Keys();
  #inFlight = 0;
  /** @type {Set<() => void>} starts each call that waits its turn, the oldest first */
  #waiting = new Set();

  /** @param {Frontends} frontends */
  constructor(frontends) {
    this.#frontends = frontends;
  }

  /**
   * @param {Scope} scope ends with the call
   * @param {Call} call
   */
  async send(scope, call) {
    /** @type {History} */
    const history = { mayHaveRun: false };
    /** @type {Key | undefined} */
    let key;
    scope.limit(call.timeoutMs, () => {
      const last = history.failure === undefined ? "" : `; last: ${describe(history.failure)}`;
      const message = `no answer within ${call.timeoutMs} ms${last}`;
      return new Unavailable(message, { cause: history.failure });
    });
    try {
      key = call.idempotencyKey === undefined ? undefined : ownKey(call.idempotencyKey);
      await this.#takeTurn(scope);
      for (;;) {
        key ??= this.#keys.take();
        try {
          return await this.#repeat(scope, call, key, history);
        } catch (error) {
          // Only a key with which nothing can have run may be replaced.
          if (!(error instanceof KeyExpired) || history.mayHaveRun) throw error;
          key.finish(true);
          key = undefined;
        }
      }
    } catch (error) {
      throw key && history.mayHaveRun ? new OutcomeUnknown(key.text, error) : error;
    } finally {
      key?.finish(!history.mayHaveRun);
      scope.abort();
    }
  }

  /**
   * Waits for a place among the calls in flight, and keeps it as long as the scope lasts.
   * @param {Scope} scope
   * @returns {Promise<void>}
   */
  #takeTurn(scope) {
    return new Promise((resolve, reject) => {
      scope.signal.throwIfAborted();
      const start = () => {
        this.#inFlight += 1;
        resolve();
      };
      if (this.#inFlight < IN_FLIGHT_MAX) start();
      else this.#waiting.add(start);

      scope.onAbort((reason) => {
        if (this.#waiting.delete(start)) return reject(reason);
        this.#inFlight -= 1;
        const [next] = this.#waiting;
        if (next && this.#waiting.delete(next)) next();
      });
    });
  }

  /**
   * @param {Scope} scope
   * @param {Call} call
   * @param {Key} key
   * @param {History} history
   */
  async #repeat(scope, { path, body, idempotencyKey, attemptTimeoutMs }, key, history) {
    const frontends = this.#frontends;
    let silences = 0;
    let isAdmitted = false;
    let mayRenew = frontends.login.isRenewable;
    for (let failures = 0; ; failures++) {
      await frontends.pause(scope, failures);
      const login = frontends.login.token();
      let token;
      try {
        token = await scope.race(login);
      } catch (error) {
        if (scope.signal.aborted || !history.mayHaveRun) throw error;
        history.failure = error;
        continue;
      }

      const base = frontends.current;
      const request = { path, body, headers: key.headers() };
      const limitMs = attemptMs(attemptTimeoutMs, silences);
      scope.signal.throwIfAborted();
      try {
        const answer = await exchange(scope, base, token, request, limitMs);
        history.mayHaveRun = false;
        return answer;
      } catch (failure) {
        if (failure instanceof KeyExpired) {
          // The caller may have sent its own key before.
          history.mayHaveRun ||= idempotencyKey !== undefined;
          this.#keys.passHorizon(failure.horizon);
          throw failure;
        }
        history.mayHaveRun ||= !hasNotRun(failure);
        scope.signal.throwIfAborted();
        history.failure = failure;
        if (failure instanceof Silence) silences += 1;
        if (hasStatus(failure, 401)) frontends.login.forget(login);

        if (isTransient(failure)) {
          frontends.leave(base, failure);
        } else if (hasStatus(failure, 401) && mayRenew) {
          mayRenew = false;
        } else if (!history.mayHaveRun || coversEarlierAttempts(failure, isAdmitted)) {
          history.mayHaveRun = false;
          throw failure;
        }
        // Otherwise only a later attempt can tell what an earlier one has done.
        isAdmitted =
          hasStatus(failure, 403, 404) && (await reachesModule(scope, base, token, limitMs));
      }
    }
  }
}
