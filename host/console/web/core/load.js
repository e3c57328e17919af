// Loads the data of a view, and keeps it fresh.

import { isDenied, rows } from "./server.js";
import { Shared, useEffect, useShared, useState } from "./view.js";

/** Counts the changes that this page has made. Each of them makes all views load again. */
export const edits = new Shared(0);
/** The pause between two loads of a live view, in milliseconds. */
export const LIVE_MS = 2000;
/** A view that is not live pauses so many times as long as its last load took, up to a limit. */
const REST_FACTOR = 10;
const REST_MAX_MS = 60_000;

/**
 * @template T
 * @typedef {{data?: T, error?: unknown}} Loaded
 */

/**
 * Calls `work` now, and at least `every` milliseconds after each of its ends while the tab is
 * visible. Returns a function that ends this.
 * @param {(signal: AbortSignal) => Promise<void>} work
 * @param {number} every 0 for a single call
 */
export function repeat(work, every) {
  const stop = new AbortController();
  const again = async (isFirst = false) => {
    if (stop.signal.aborted) return;
    const start = performance.now();
    if (isFirst || !document.hidden) await work(stop.signal);
    // A view of all tasks of a large lake must not keep a frontend busy.
    const rest = Math.min(REST_FACTOR * (performance.now() - start), REST_MAX_MS);
    if (every) setTimeout(again, every > LIVE_MS ? Math.max(every, rest) : every);
  };
  again(true);
  return () => stop.abort();
}

/**
 * Returns the result of `load`. It stays while it is loaded again, and goes when `key` changes.
 * @template T
 * @param {string} key
 * @param {(signal: AbortSignal, last: T | undefined) => Promise<T>} load
 * @param {number} [every]
 * @param {unknown} [trigger] each new value starts a load at once
 * @returns {Loaded<T>}
 */
export function useLoad(key, load, every = 0, trigger = undefined) {
  const [state, setState] = useState(/** @type {Loaded<T> & {key?: string}} */ ({}));
  const edit = useShared(edits);
  useEffect(() => {
    /** @type {T | undefined} */
    let data;
    // Each further refusal would be a line in the audit log.
    let isRefused = false;
    return repeat(async (signal) => {
      if (isRefused) return;
      try {
        data = await load(signal, data);
        if (!signal.aborted) setState({ key, data });
      } catch (error) {
        isRefused = isDenied(error);
        if (!signal.aborted) setState({ key, data, error });
      }
    }, every);
  }, [key, edit, every, trigger]);
  return state.key === key ? state : {};
}

/**
 * Returns the rows of a statement.
 * @param {string} statement
 * @param {number} [every]
 */
export function useRows(statement, every) {
  return useLoad(statement, (signal) => rows(statement, signal), every);
}

/**
 * Returns a value once it has stayed the same for a moment, such as a text that is being typed.
 * @template T
 * @param {T} value
 */
export function useSettled(value) {
  const [settled, setSettled] = useState(value);
  useEffect(() => {
    const timer = setTimeout(() => setSettled(value), 250);
    return () => clearTimeout(timer);
  }, [value]);
  return settled;
}
