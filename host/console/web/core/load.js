// Loads the data of all views, and keeps it current or tells that it is old.

import { now } from "./format.js";
import { frontend, isDenied, rows } from "./server.js";
import {
  createContext,
  Shared,
  useContext,
  useEffect,
  useMemo,
  useShared,
  useState,
} from "./view.js";

/** The pause between two loads of a live view, and of any other one, in milliseconds. */
export const [LIVE_MS, USUAL_MS] = [2000, 10_000];
/** The pause for what cannot change, or must not change while the user reviews it. */
export const ONCE = 0;
/** A view that is not live pauses so many times as long as its last load took, up to a limit. */
const [REST_FACTOR, REST_MAX_MS] = [10, 60_000];
/** A load may take so many times as long as the last one, before it is late and before it ends. */
const [LATE_FACTOR, LIMIT_FACTOR] = [2, 4];
/** The least time after which a load is late, and the bounds of its time limit, in milliseconds. */
const [LATE_MS_MIN, LIMIT_MS_MIN, LIMIT_MS_MAX] = [5000, 10_000, 600_000];
/** The duration that is assumed before the first load, in milliseconds. */
const FIRST_MS = 10_000;

/** Counts the changes that this page has made. Each of them makes all views load again. */
export const edits = new Shared(0);
/** The times at which the views that are out of date were last loaded. */
export const outdated = new Shared(/** @type {{at: number}[]} */ ([]));
/** True for the views in which nothing is loaded again by time. */
export const Pinned = createContext(false);

export const isHidden = new Shared(document.hidden);
document.addEventListener("visibilitychange", () => isHidden.set(document.hidden));

/**
 * @template T
 * @typedef {object} Loaded
 * @property {T} [data]
 * @property {unknown} [error]
 * @property {{at: number}} [old] is there if the data could not be renewed, and tells its time
 */

/**
 * Waits for a load until a signal ends it, also if the load ignores that signal.
 * @template T
 * @param {Promise<T>} loading
 * @param {AbortSignal} signal
 * @returns {Promise<T>}
 */
function until(loading, signal) {
  return new Promise((resolve, reject) => {
    signal.onabort = () => reject(new Error("The frontend has not answered in time."));
    loading.then(resolve, reject);
  });
}

/**
 * Loads now, and after each pause while the tab is visible. Returns a function that ends this.
 * @template T
 * @param {(signal: AbortSignal, last: T | undefined) => Promise<T>} load
 * @param {number} every
 * @param {{at: number, tookMs: number}} past the time of the data, and the last load's duration
 * @param {(state: Loaded<T>) => void} update gets the members that have changed
 */
function follow(load, every, past, update) {
  let data = /** @type {T | undefined} */ (undefined);
  let [attempt, timer, isOver] = [new AbortController(), 0, false];
  /** The frontend at which a load is under way, or empty. */
  let busyAt = "";
  const cancel = () => {
    attempt.abort();
    clearTimeout(timer);
  };

  const run = async () => {
    cancel();
    [attempt, busyAt] = [new AbortController(), frontend.value.address];
    const [cancelled, began, old] = [attempt.signal, performance.now(), { at: past.at }];
    const wantedMs = every === ONCE ? LIMIT_MS_MAX : Math.ceil(LIMIT_FACTOR * past.tookMs);
    const limit = AbortSignal.timeout(Math.min(Math.max(wantedMs, LIMIT_MS_MIN), LIMIT_MS_MAX));
    const signal = AbortSignal.any([cancelled, limit]);
    timer = window.setTimeout(update, Math.max(LATE_FACTOR * past.tookMs, LATE_MS_MIN), { old });
    try {
      const fresh = await until(load(signal, data), signal);
      cancelled.throwIfAborted();
      [data, past.at, isOver] = [fresh, now(), every === ONCE];
      update({ data, error: undefined, old: undefined });
    } catch (error) {
      if (cancelled.aborted) return;
      // Each further refusal would be a line in the audit log.
      isOver = isDenied(error);
      update(isOver ? { data: undefined, error } : { error, old });
    }

    clearTimeout(timer);
    [past.tookMs, busyAt] = [performance.now() - began, ""];
    // A view of all tasks of a large lake must not keep a frontend busy.
    const restMs = every > LIVE_MS ? Math.min(REST_FACTOR * past.tookMs, REST_MAX_MS) : 0;
    if (every !== ONCE) timer = window.setTimeout(resume, Math.max(every, restMs));
  };

  // A request to a lost frontend may hang, so its successor is asked at once.
  const resume = () => {
    if (!isOver && !isHidden.value && busyAt !== frontend.value.address) run();
  };
  const watchers = [
    isHidden.watch(resume),
    frontend.watch(() => frontend.value.answers && resume()),
  ];
  run();
  return () => {
    cancel();
    for (const unwatch of watchers) unwatch();
  };
}

/**
 * Returns the result of `load`. It stays while it is loaded again, and goes when `key` changes.
 * @template T
 * @param {string} key
 * @param {(signal: AbortSignal, last: T | undefined) => Promise<T>} load
 * @param {number} [every] the pause between two loads, in milliseconds
 * @param {unknown} [trigger] each new value starts a load at once
 * @returns {Loaded<T>}
 */
export function useLoad(key, load, every = USUAL_MS, trigger = undefined) {
  const [last, setLast] = useState(/** @type {Loaded<T> & {key?: string}} */ ({}));
  const [edit, pause] = [useShared(edits), useContext(Pinned) ? ONCE : every];
  const past = useMemo(() => ({ at: now(), tookMs: FIRST_MS }), [key]);
  useEffect(() => {
    const update = (/** @type {Loaded<T>} */ change) =>
      setLast((before) => {
        const kept = before.key === key ? before : { key };
        const next = { ...kept, ...change };
        if (next.data === undefined) next.old = undefined;
        // The same object spares the view a new rendering.
        const isSame =
          next.data === kept.data && next.error === kept.error && !next.old === !kept.old;
        return isSame ? kept : next;
      });
    return follow(load, pause, past, update);
  }, [key, edit, pause, trigger]);

  const state = last.key === key ? last : {};
  const { old } = state;
  useEffect(() => {
    if (!old) return;
    outdated.set([...outdated.value, old]);
    return () => outdated.set(outdated.value.filter((other) => other !== old));
  }, [old]);
  return state;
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
