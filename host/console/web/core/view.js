// The view library, and values that several views share.
//
// Templates never parse a value as markup, so users' text stays text.

import { useEffect, useState } from "../vendor/hooks.js";
import htm from "../vendor/htm.js";
import { h } from "../vendor/preact.js";

export {
  useContext,
  useEffect,
  useLayoutEffect,
  useMemo,
  useRef,
  useState,
} from "../vendor/hooks.js";
export { createContext, h, render } from "../vendor/preact.js";

/** @typedef {import("preact").ComponentChildren} View */

export const html = htm.bind(h);

/**
 * A value whose change renders the views that use it again.
 * @template T
 */
export class Shared {
  /** @type {Set<() => void>} */
  #watchers = new Set();

  /** @param {T} value */
  constructor(value) {
    this.value = value;
  }

  /** @param {T} value */
  set(value) {
    this.value = value;
    for (const watcher of this.#watchers) watcher();
  }

  /** @param {() => void} watcher */
  watch(watcher) {
    this.#watchers.add(watcher);
    return () => void this.#watchers.delete(watcher);
  }
}

/**
 * @template T
 * @param {Shared<T>} shared
 */
export function useShared(shared) {
  const [, setSeen] = useState(() => shared.value);
  useEffect(() => {
    const look = () => setSeen(() => shared.value);
    look();
    return shared.watch(look);
  }, [shared]);
  return shared.value;
}

/**
 * Returns a handler that passes on the text of an input.
 * @param {(text: string) => void} take
 */
export function onText(take) {
  return (/** @type {Event} */ event) => take(/** @type {HTMLInputElement} */ (event.target).value);
}

/**
 * Returns what the browser has stored under a key. A browser may forbid the storage.
 * @param {"localStorage" | "sessionStorage"} place
 * @param {string} key
 */
export function recall(place, key) {
  try {
    return JSON.parse(window[place].getItem(`quorate.${key}`) ?? "null");
  } catch {
    return null;
  }
}

/**
 * @param {"localStorage" | "sessionStorage"} place
 * @param {string} key
 * @param {unknown} value
 */
export function remember(place, key, value) {
  try {
    window[place].setItem(`quorate.${key}`, JSON.stringify(value));
  } catch {
    // The value then lasts as long as the page.
  }
}
