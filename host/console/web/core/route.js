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

/** The addresses of earlier releases, with the pages that have taken their places. */
const MOVED = new Map([
  ["changes/branches", "branches"],
  ["modules/rules", "rules"],
]);

function read() {
  const [parts, asked] = location.hash.replace(/^#\/?/, "").split("?");
  const [path, query] = [parts.split("/").filter(Boolean).map(decoded), new URLSearchParams(asked)];
  const page = MOVED.get(path.join("/"));
  if (!page) return { path, query };
  history.replaceState(null, "", link([page], Object.fromEntries(query)));
  return { path: [page], query };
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
