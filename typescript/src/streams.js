// Opens streams of events, and decides after each failure whether and where to open the next.

import { hasStatus, NoAnswer, Refused } from "./errors.js";
import { attemptMs, limitSilence, networkFailure, open, Silence } from "./frontends.js";
import { EventParser } from "./server-events.js";
import { isTransient, verdictOn } from "./verdicts.js";

/** @import { Frontends, Outgoing } from "./frontends.js" */
/** @import { Scope } from "./scope.js" */
/** @import { ServerEvent } from "./server-events.js" */

/** A frontend sends a heartbeat every ten seconds, so a stream is dead after this silence. */
const SILENCE_MS = 30_000;
/** A stream that has lasted so long, in milliseconds, ends a row of failures. */
const STABLE_MS = 1000;

/** Opens one stream after the other for the same subscription. */
export class Reconnector {
  #frontends;
  #attemptTimeoutMs;
  #failures = 0;
  #silences = 0;
  #hasRenewed = false;
  /** @type {Promise<string> | undefined} the token of the last stream */
  #login;
  /** @type {number | undefined} the time of the last stream's first event */
  #openedAt;
  /** The URL of the module at the frontend of the last stream, or empty if none was asked. */
  base = "";

  /**
   * @param {Frontends} frontends
   * @param {number} attemptTimeoutMs
   */
  constructor(frontends, attemptTimeoutMs) {
    this.#frontends = frontends;
    this.#attemptTimeoutMs = attemptTimeoutMs;
  }

  /** The time in which a frontend must begin to answer, in milliseconds. */
  get limitMs() {
    return attemptMs(this.#attemptTimeoutMs, this.#silences);
  }

  /**
   * Yields the events of one stream, and throws what has ended it. An event is overtaken if the
   * next one has the same name, and has arrived already.
   * @param {Scope} scope ends with the stream
   * @param {Outgoing} request
   * @returns {AsyncGenerator<ServerEvent & {isOvertaken: boolean}, never, undefined>}
   */
  async *read(scope, request) {
    try {
      this.#openedAt = undefined;
      this.base = "";
      this.#login = this.#frontends.login.token();
      const token = await scope.race(this.#login);
      const base = this.#frontends.current;
      this.base = base;
      const reader = (await open(scope, base, token, request, this.limitMs)).body?.getReader();
      this.#leaveIfSilent(scope, base);

      for (const parser = new EventParser(); ;) {
        limitSilence(scope, base, SILENCE_MS);
        const chunk = await reader?.read().catch((error) => {
          throw networkFailure(scope, base, error);
        });
        // The time that the consumer takes is no silence of the frontend.
        scope.clearLimit();
        if (!chunk?.value) throw new NoAnswer(`${base} has closed the stream`);
        const events = parser.push(chunk.value);
        for (const [at, event] of events.entries()) {
          scope.signal.throwIfAborted();
          if (event.name === "quorate.error") throw failureIn(event);
          this.#openedAt ??= performance.now();
          yield { ...event, isOvertaken: events[at + 1]?.name === event.name };
        }
      }
    } finally {
      scope.abort();
    }
  }

  /**
   * A call notices a frontend that hangs long before the heartbeats are missed.
   * @param {Scope} scope
   * @param {string} base
   */
  #leaveIfSilent(scope, base) {
    this.#frontends.onSilence(scope, (silent) => {
      if (silent === base) scope.abort(new NoAnswer(`${base} has not answered a request`));
    });
  }

  /**
   * Waits until the next stream may be opened. Throws the failure if that would not help.
   * @param {Scope} scope that of the subscription
   * @param {unknown} failure has ended the last stream
   */
  async recover(scope, failure) {
    scope.signal.throwIfAborted();
    const { login } = this.#frontends;
    if (this.#openedAt !== undefined) {
      this.#hasRenewed = false;
      if (performance.now() - this.#openedAt > STABLE_MS) this.#failures = this.#silences = 0;
    }
    if (failure instanceof Silence) this.#silences += 1;

    if (hasStatus(failure, 401)) {
      // The token that calls have fetched since this stream began may have expired too.
      const wasNewest = this.#login !== undefined && login.forget(this.#login);
      if (this.#hasRenewed || !login.isRenewable) throw failure;
      this.#hasRenewed = wasNewest;
    } else if (isTransient(verdictOn(failure, true))) {
      this.#frontends.leave(this.base, failure);
    } else {
      throw failure;
    }
    this.#failures += 1;
    await this.#frontends.pause(scope, this.#failures);
  }
}

/**
 * The error in a stream of live events has no status. So it counts as transient, and the answer to
 * the next request tells whether it lasts.
 * @param {ServerEvent} event
 */
function failureIn({ data }) {
  const failure = JSON.parse(data);
  return failure.status ? new Refused(failure) : new NoAnswer(failure.message);
}
