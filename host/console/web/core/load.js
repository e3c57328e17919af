// Loads the data of a view, and keeps it fresh.

import { isDenied, rows } from "./server.js";
import { Shared, useEffect, useShared, useState } from "./view.js";

/** Counts the changes that this page has made. Each of them makes all views load again. */
export const edits = new Shared(0);
/** The pause between two loads of a live view, in milliseconds. */
export const LIVE_MS = 2000;

/**
 * @template T
 * @typedef {{data?: T, error?: unknown}} Loaded
 */

/**
 * Calls `work` now, and `every` milliseconds after each of its ends while the tab is visible.
 * Returns a function that ends this.
 * @param {(signal: AbortSignal) => Promise<void>} work
 * @param {number} every 0 for a single call
 */
export function repeat(work, every) {
  const stop = new AbortController();
  const again = async (isFirst = false) => {
    if (stop.signal.aborted) return;
    if (isFirst || !document.hidden) await work(stop.signal);
    if (every) setTimeout(again, every);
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
 * @returns {Loaded<T>}
 */
export function useLoad(key, load, every = 0) {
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
  }, [key, edit, every]);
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
