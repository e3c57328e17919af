// The queries that a client watches, with their listeners and their last results.

import { isolated, Refused } from "./errors.js";
import { fromJson } from "./json.js";
import { patched } from "./patches.js";

/** @import { QuorateError } from "./errors.js" */
/** @import { Scope } from "./scope.js" */

/**
 * @typedef {object} Watcher
 * @property {Scope} scope lasts as long as the watch
 * @property {(result: unknown) => void} listener
 * @property {(error: QuorateError, hasEnded: boolean) => void} onError
 * @property {string} [seen] the outcome that it has got last
 *
 * @typedef {object} Query
 * @property {string} name its name in each stream
 * @property {string} json its call and its arguments
 * @property {Set<Watcher>} watchers
 * @property {boolean} isAccepted true once a stream has taken it
 * @property {string} [outcome] its last result or error, as the text to which a patch refers
 */

/**
 * Passes the outcome of a query to a watcher that has not seen it.
 * @param {Query} query
 * @param {Watcher} watcher
 */
function deliver({ outcome }, watcher) {
  if (outcome === undefined || outcome === watcher.seen || watcher.scope.signal.aborted) return;
  watcher.seen = outcome;
  // Each listener gets a copy, which it may change.
  const parsed = fromJson(outcome);
  if ("result" in parsed) isolated(() => watcher.listener(parsed.result));
  else isolated(() => watcher.onError(new Refused(parsed), false));
}

export class Queries {
  /** @type {Map<string, Query>} by their JSON, so that equal watches share one query */
  #all = new Map();
  #lastName = 0;
  #onChange;

  /** @param {() => void} onChange is called when a query comes or goes */
  constructor(onChange) {
    this.#onChange = onChange;
  }

  get size() {
    return this.#all.size;
  }

  list() {
    return [...this.#all.values()];
  }

  /**
   * @param {string} json
   * @param {Watcher} watcher
   */
  add(json, watcher) {
    const query = this.#all.get(json) ?? this.#create(json);
    query.watchers.add(watcher);
    // No listener is called before `watch` has returned.
    queueMicrotask(() => deliver(query, watcher));
    watcher.scope.onAbort(() => {
      query.watchers.delete(watcher);
      if (query.watchers.size === 0) this.#remove(query);
    });
  }

  /** @param {string} json */
  #create(json) {
    this.#lastName += 1;
    /** @type {Query} */
    const query = { name: String(this.#lastName), json, watchers: new Set(), isAccepted: false };
    this.#all.set(json, query);
    this.#onChange();
    return query;
  }

  /** @param {Query} query */
  #remove(query) {
    if (this.#all.get(query.json) !== query) return;
    this.#all.delete(query.json);
    this.#onChange();
  }

  /**
   * Takes in all results of one position, and calls no listener yet.
   * @param {Map<string, string>} texts outcomes or patches, by the names of their queries
   */
  update(texts) {
    for (const query of this.#all.values()) {
      const text = texts.get(query.name);
      if (text !== undefined) query.outcome = patched(query.outcome ?? "", text);
    }
  }

  /** Calls the listeners that have not seen the last outcome of their query. */
  notify() {
    for (const query of this.list()) {
      for (const watcher of [...query.watchers]) deliver(query, watcher);
    }
  }

  /**
   * Ends the watches of some queries. A handler of the error may watch the same query anew.
   * @param {Query[]} queries
   * @param {QuorateError} error
   */
  end(queries, error) {
    const watchers = queries.flatMap((query) => [...query.watchers]);
    for (const watcher of watchers) watcher.scope.abort();
    for (const watcher of watchers) isolated(() => watcher.onError(error, true));
  }
}
