// The address of each view: `#/page/part/part?key=value`.

import { Shared } from "./view.js";

/** @param {string} part */
function decoded(part) {
  try {
    return decodeURIComponent(part);
  } catch {
    return part;
  }
}

function read() {
  const [parts, asked] = location.hash.replace(/^#\/?/, "").split("?");
  const path = parts.split("/").filter(Boolean).map(decoded);
  return { path, query: new URLSearchParams(asked) };
}

export const route = new Shared(read());
addEventListener("hashchange", () => route.set(read()));

/**
 * Returns the address of a view.
 * @param {string[]} path
 * @param {Record<string, string>} [query]
 */
export function link(path, query = {}) {
  const asked = new URLSearchParams(Object.entries(query).filter(([, value]) => value)).toString();
  return `#/${path.map(encodeURIComponent).join("/")}${asked && `?${asked}`}`;
}

/**
 * Changes a value of the address, without a step in the browser's history.
 * @param {string} key
 * @param {string} value
 */
export function setQuery(key, value) {
  const { path, query } = route.value;
  history.replaceState(null, "", link(path, { ...Object.fromEntries(query), [key]: value }));
  route.set(read());
}
