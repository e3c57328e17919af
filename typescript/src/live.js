// The live queries that components show, with the optimistic updates of commands in flight.
//
// An update applies to a result whose LSN lies before that of its command. Only the answer tells
// that LSN, and the stream can be faster. So until the answer, a query keeps the result that it had
// when the command was sent, which surely lacks the command.

import { toJson } from "./json.js";

/** @import { CallOptions, Client, QuorateError } from "./index.js" */

/**
 * @typedef {{result?: unknown, error?: QuorateError}} Outcome has no member while a query loads
 * @typedef {(result: unknown, command: object, query: object) => unknown} Reducer
 *
 * @typedef {object} Command
 * @property {Record<string, Reducer | undefined>} optimistic by the names of the queries
 * @property {object} values
 * @property {number} [lsn] from here on, results need no update. It is missing until the answer
 *
 * @typedef {{outcome: Outcome, lsn: number}} Snapshot
 * @typedef {{command: Command, before: Snapshot}} Update
 * @typedef {{outcome: Outcome, updates: Update[]}} View what a component shows
 */

/** @type {View} */
export const LOADING = { outcome: {}, updates: [] };

/**
 * A value with listeners, in the form that `useSyncExternalStore` takes.
 * @template T
 */
export class Cell {
  /** @type {Set<() => void>} */
  listeners = new Set();
  #value;

  /** @param {T} value */
  constructor(value) {
    this.#value = value;
  }

  get = () => this.#value;

  /** @param {T} value */
  set(value) {
    this.#value = value;
    for (const listener of [...this.listeners]) listener();
  }

  /** @param {() => void} listener */
  subscribe = (listener) => {
    this.listeners.add(listener);
    return () => void this.listeners.delete(listener);
  };
}

class LiveQuery {
  view = new Cell(LOADING);
  /** The last outcome from the stream. */
  newest = LOADING.outcome;
  /** @type {Update[]} in the order of their commands */
  #updates = [];
  /** @type {(() => void) | undefined} is missing once the watch has ended */
  stop;

  /** @param {string} name */
  constructor(name) {
    this.name = name;
  }

  /**
   * @param {Command} command
   * @param {number} lsn that of the stream
   */
  expect(command, lsn) {
    if (!Object.hasOwn(command.optimistic, this.name)) return;
    this.#updates = [...this.#updates, { command, before: { outcome: this.newest, lsn } }];
  }

  /**
   * Shows the newest outcome of which it is known which commands it has.
   * @param {number} streamLsn
   */
  refresh(streamLsn) {
    const unanswered = this.#updates.find(({ command }) => command.lsn === undefined);
    const { outcome, lsn } = unanswered?.before ?? { outcome: this.newest, lsn: streamLsn };
    const lacking = this.#updates.filter(({ command }) => (command.lsn ?? Infinity) > lsn);
    if (lacking.length < this.#updates.length) this.#updates = lacking;

    const shown = this.view.get();
    const isSame = shown.outcome === outcome && shown.updates === this.#updates;
    if (!isSame) this.view.set({ outcome, updates: this.#updates });
  }
}

/**
 * Returns the text that equal queries have in common.
 * @param {string} name
 * @param {object} values
 */
export const keyOf = (name, values) => toJson([name, values]);

export class LiveStore {
  #client;
  /** @type {Map<string, LiveQuery>} by their keys */
  #queries = new Map();
  /** @type {Set<Command>} those that the stream may still lack */
  #commands = new Set();
  #isScheduled = false;

  /** @param {Client} client */
  constructor(client) {
    this.#client = client;
  }

  /** @param {string} key */
  view(key) {
    return this.#queries.get(key)?.view.get() ?? LOADING;
  }

  /**
   * Watches a query as long as it has a listener. Returns the way to stop.
   * @param {string} key
   * @param {() => void} listener
   */
  subscribe(key, listener) {
    const [name, values] = JSON.parse(key);
    const query = this.#queries.get(key) ?? new LiveQuery(name);
    if (!query.stop) this.#watch(query, values);
    if (!this.#queries.has(key)) {
      for (const command of this.#commands) query.expect(command, this.#client.lsn);
      this.#queries.set(key, query);
    }

    const unsubscribe = query.view.subscribe(listener);
    return () => {
      unsubscribe();
      // React subscribes again at once in strict mode, and when a component replaces another.
      queueMicrotask(() => {
        if (query.view.listeners.size > 0 || this.#queries.get(key) !== query) return;
        this.#queries.delete(key);
        query.stop?.();
      });
    };
  }

  /**
   * @param {LiveQuery} query
   * @param {Record<string, unknown>} values
   */
  #watch(query, values) {
    const take = (/** @type {Outcome} */ outcome) => {
      query.newest = outcome;
      this.#scheduleRefresh();
    };
    query.stop = this.#client.watch(query.name, values, (result) => take({ result }), {
      onError: (error, hasEnded) => {
        if (hasEnded) query.stop = undefined;
        take({ error });
      },
    });
  }

  /**
   * Runs a command, and shows its updates until the stream has it, or until it fails.
   * @param {string} name
   * @param {Record<string, unknown>} values
   * @param {CallOptions} options
   * @param {Command["optimistic"] | undefined} optimistic
   */
  async run(name, values, options, optimistic) {
    // A command with the caller's key may have run long ago, so each result may have it already.
    if (!optimistic || options.idempotencyKey) return this.#client.call(name, values, options);

    /** @type {Command} */
    const command = { optimistic, values };
    this.#commands.add(command);
    for (const query of this.#queries.values()) query.expect(command, this.#client.lsn);
    this.#refresh();
    try {
      const { result, lsn } = await this.#client.callWithPosition(name, values, options);
      this.#follow(command, lsn);
      return result;
    } catch (error) {
      this.#finish(command, 0);
      throw error;
    }
  }

  /**
   * Waits until the stream has an answered command.
   * @param {Command} command
   * @param {number | undefined} lsn is missing in the answer of a frontend of release 0.6.0
   */
  async #follow(command, lsn) {
    if (lsn !== undefined) command.lsn = lsn;
    this.#refresh();
    // The stream is silent after a command that changes no result. If it ends, the queries tell.
    if (this.#client.lsn < (lsn ?? Infinity)) {
      await this.#client.sync({ timeoutMs: Infinity }).catch(() => {});
    }
    // A restore can leave the stream before the LSN of the command.
    this.#finish(command, Math.min(lsn ?? 0, this.#client.lsn));
  }

  /**
   * @param {Command} command
   * @param {number} lsn 0 takes its updates from all results
   */
  #finish(command, lsn) {
    command.lsn = lsn;
    this.#commands.delete(command);
    this.#refresh();
  }

  /** Waits for the other results of the same event, so that all queries change together. */
  #scheduleRefresh() {
    if (this.#isScheduled) return;
    this.#isScheduled = true;
    queueMicrotask(() => {
      this.#isScheduled = false;
      this.#refresh();
    });
  }

  #refresh() {
    for (const query of this.#queries.values()) query.refresh(this.#client.lsn);
  }
}
