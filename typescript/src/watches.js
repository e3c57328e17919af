// Keeps all watched queries of a client on one stream, and that stream at a frontend that works.

import { describe, hasStatus, isolated, NoAnswer, Refused, Unavailable } from "./errors.js";
import { exchange } from "./frontends.js";
import { readResults } from "./patches.js";
import { Queries } from "./queries.js";
import { Reconnector } from "./streams.js";

/** @import { Frontends } from "./frontends.js" */
/** @import { ConnectOptions } from "./index.js" */
/** @import { Query } from "./queries.js" */
/** @import { Scope } from "./scope.js" */

const PATH = "watch.json";
/** The reason for closing a stream whose successor can be opened at once, at the same URL. */
const REPLACED = new Error("the stream is replaced");

/**
 * @typedef {{resolve: () => void, reject: (error: unknown) => void}} Waiter a call of `sync`
 *
 * @typedef {object} Change the request that opens a stream, or one that changes it
 * @property {Query[]} add
 * @property {Query[]} remove
 * @property {Waiter[]} waiters are served by the first event that has the change
 * @property {number} [revision] that of this event, once it is known
 *
 * @typedef {object} Stream
 * @property {Scope} scope
 * @property {Set<Query>} queries those that the frontend has
 * @property {Change | undefined} change the one that is under way
 * @property {number} revision that of the last event, or -1
 * @property {string} [id]
 */

/**
 * @param {Change} change
 * @param {string} [stream]
 */
function bodyOf({ add, remove }, stream) {
  const members = [`"add":{${add.map(({ name, json }) => `"${name}":${json}`).join(",")}}`];
  if (stream) members.push(`"stream":${JSON.stringify(stream)}`);
  if (remove.length > 0) members.push(`"remove":${JSON.stringify(remove.map(({ name }) => name))}`);
  return `{${members.join(",")}}`;
}

export class Watches {
  queries = new Queries(() => this.#schedule());
  /** The LSN in the position of the results that the listeners have. */
  lsn = 0;
  #root;
  #frontends;
  #attemptTimeoutMs;
  #onConnectionChange;
  /** @type {Set<Waiter>} */
  #waiters = new Set();
  /** @type {{scope: Scope, streams: Reconnector, stream?: Stream} | undefined} */
  #subscription;
  #isScheduled = false;
  /** @type {boolean | undefined} */
  #isConnected;
  /** @type {unknown} the reason why there is no stream */
  #failure;
  /** Maximum number of new queries in a request. It is halved to find one that is refused. */
  #newQueriesMax = Infinity;

  /**
   * @param {Scope} root
   * @param {Frontends} frontends
   * @param {number} attemptTimeoutMs
   * @param {ConnectOptions["onConnectionChange"]} onConnectionChange
   */
  constructor(root, frontends, attemptTimeoutMs, onConnectionChange) {
    this.#root = root;
    this.#frontends = frontends;
    this.#attemptTimeoutMs = attemptTimeoutMs;
    this.#onConnectionChange = onConnectionChange;
  }

  /**
   * Waits for an event that answers a request from after now. It shows all acknowledged writes.
   * @param {Scope} scope ends with the wait
   * @param {number} timeoutMs
   * @returns {Promise<void>}
   */
  sync(scope, timeoutMs) {
    scope.limit(timeoutMs, () => {
      const last = this.#failure === undefined ? "" : `; last: ${describe(this.#failure)}`;
      const message = `the watches were not current within ${timeoutMs} ms${last}`;
      return new Unavailable(message, { cause: this.#failure });
    });
    /** @type {Promise<void>} */
    const served = new Promise((resolve, reject) => {
      const waiter = { resolve, reject };
      this.#waiters.add(waiter);
      scope.onAbort(() => this.#waiters.delete(waiter));
      this.#schedule();
    });
    return scope.race(served).finally(() => scope.abort());
  }

  /** Collects all that the running task changes, as when a page is drawn, into one request. */
  #schedule() {
    if (this.#isScheduled) return;
    this.#isScheduled = true;
    queueMicrotask(() => {
      this.#isScheduled = false;
      this.#reconcile();
    });
  }

  #reconcile() {
    const subscription = this.#subscription;
    if (this.queries.size === 0) {
      this.#unsubscribe();
      this.#serve([...this.#waiters]);
    } else if (!subscription) {
      this.#subscribe();
    } else if (subscription.stream && !subscription.stream.change) {
      this.#sendChange(subscription.streams, subscription.stream);
    }
  }

  #unsubscribe() {
    this.#subscription?.scope.abort();
    this.#subscription = this.#isConnected = this.#failure = undefined;
    this.#newQueriesMax = Infinity;
  }

  /** Opens one stream after the other, until no query is left or a failure lasts. */
  async #subscribe() {
    const scope = this.#root.child();
    const streams = new Reconnector(this.#frontends, this.#attemptTimeoutMs);
    /** @type {{scope: Scope, streams: Reconnector, stream?: Stream}} */
    const subscription = { scope, streams };
    this.#subscription = subscription;
    try {
      while (!scope.signal.aborted && this.queries.size > 0) {
        const change = { ...this.#nextChange(new Set()), revision: 0 };
        /** @type {Stream} */
        const stream = { scope: scope.child(), queries: new Set(), change, revision: -1 };
        subscription.stream = stream;
        const failure = await this.#read(streams, stream, change).catch((error) => error);
        if (scope.signal.aborted || failure === REPLACED) continue;
        if (stream.id === undefined && this.#narrow(change, failure)) continue;
        this.#setConnected(false, failure);
        await streams.recover(scope, failure);
      }
    } catch (error) {
      if (scope.signal.aborted || !(error instanceof Refused)) return;
      this.#unsubscribe();
      for (const waiter of this.#waiters) waiter.reject(error);
      this.queries.end(this.queries.list(), error);
    } finally {
      if (this.#subscription === subscription) {
        this.#unsubscribe();
        this.#schedule();
      }
    }
  }

  /**
   * @param {Reconnector} streams
   * @param {Stream} stream
   * @param {Change} opening
   */
  async #read(streams, stream, opening) {
    const request = { path: `${PATH}?patches=true`, body: bodyOf(opening) };
    for await (const { name, id, data, isOvertaken } of streams.read(stream.scope, request)) {
      if (name === "quorate.stream") stream.id = JSON.parse(data).stream;
      if (name !== "quorate.results") continue;
      const { revision, texts } = readResults(data);
      this.queries.update(texts);
      // Thousands of patches fit into the network's buffers. Slow listeners skip to the last one.
      if (isOvertaken) continue;
      stream.revision = revision;
      this.lsn = Number(id?.split("-")[2]);
      this.queries.notify();
      this.#setConnected(true);
      this.#completeChange(stream);
    }
  }

  /**
   * Returns the difference between the watched queries and those of a stream.
   * @param {Set<Query>} present
   * @returns {Change}
   */
  #nextChange(present) {
    const wanted = new Set(this.queries.list());
    const missing = [...wanted].filter((query) => !present.has(query));
    const fresh = missing.filter((query) => !query.isAccepted);
    const postponed = new Set(fresh.slice(this.#newQueriesMax));
    if (fresh.length === 0) this.#newQueriesMax = Infinity;
    return {
      add: missing.filter((query) => !postponed.has(query)),
      remove: [...present].filter((query) => !wanted.has(query)),
      waiters: postponed.size === 0 ? [...this.#waiters] : [],
    };
  }

  /**
   * @param {Reconnector} streams
   * @param {Stream} stream
   */
  async #sendChange(streams, stream) {
    if (stream.scope.signal.aborted) return;
    const change = this.#nextChange(stream.queries);
    if (change.add.length + change.remove.length + change.waiters.length === 0) return;
    stream.change = change;
    try {
      const token = await stream.scope.race(this.#frontends.login.token());
      const request = { path: PATH, body: bodyOf(change, stream.id) };
      const answer = await exchange(stream.scope, streams.base, token, request, streams.limitMs);
      const { revision } = /** @type {{revision?: number}} */ (answer.result);
      if (revision === undefined) throw new NoAnswer(`${streams.base} has sent no revision`);
      change.revision = revision;
      this.#completeChange(stream);
    } catch (failure) {
      if (this.#narrow(change, failure)) {
        stream.change = undefined;
        this.#schedule();
      } else {
        // Status 410 comes from a balancer's other frontend. If another refusal lasts, the request
        // for the new stream gets it too.
        stream.scope.abort(hasStatus(failure, 400, 403, 404, 410, 413) ? REPLACED : failure);
      }
    }
  }

  /**
   * Ends the change that is under way, if both its answer and its event have arrived.
   * @param {Stream} stream
   */
  #completeChange(stream) {
    const { change } = stream;
    if (change?.revision === undefined || stream.revision < change.revision) return;
    for (const query of change.remove) stream.queries.delete(query);
    for (const query of change.add) {
      stream.queries.add(query);
      query.isAccepted = true;
    }
    stream.change = undefined;
    this.#serve(change.waiters);
    this.#schedule();
  }

  /**
   * Handles the refusal of a request's new queries, so that one too many ends no other watch.
   * Returns false for any other failure.
   * @param {Change} change
   * @param {unknown} failure
   */
  #narrow(change, failure) {
    const fresh = change.add.filter((query) => !query.isAccepted);
    const isRefused = failure instanceof Refused && hasStatus(failure, 400, 413);
    if (!isRefused || fresh.length === 0) return false;
    this.#newQueriesMax = Math.ceil(fresh.length / 2);
    if (fresh.length === 1) this.queries.end(fresh, failure);
    return true;
  }

  /** @param {Waiter[]} waiters */
  #serve(waiters) {
    for (const waiter of waiters) {
      this.#waiters.delete(waiter);
      waiter.resolve();
    }
  }

  /**
   * @param {boolean} isConnected
   * @param {unknown} [failure]
   */
  #setConnected(isConnected, failure) {
    this.#failure = failure;
    if (this.#isConnected === isConnected) return;
    this.#isConnected = isConnected;
    isolated(() => this.#onConnectionChange?.(isConnected, failure));
  }
}
