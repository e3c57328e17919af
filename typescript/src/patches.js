// Reads the results in a stream of live queries, which come whole or as patches.

import { fromJson } from "./json.js";

/**
 * Returns the revision of an event, and an outcome or a patch for each query that has changed.
 * @param {string} data
 * @returns {{revision: number, texts: Map<string, string>}}
 */
export function readResults(data) {
  const [head = "", ...lines] = data.split("\n");
  const { revision, names, results = {} } = fromJson(head);
  const texts = new Map(lines.map((line, at) => [names[at], line]));
  // A frontend of 0.6.0 has no patches, and puts the outcomes into the first line.
  for (const name of Object.keys(results)) texts.set(name, JSON.stringify(results[name]));
  return { revision, texts };
}

/**
 * Returns the outcome that follows `old`.
 * @param {string} old
 * @param {string} text a patch, which is an array, or the whole outcome
 */
export function patched(old, text) {
  if (!text.startsWith("[")) return text;
  const pieces = old.split(",");
  /** @type {(string | [number, number])[]} */
  const items = JSON.parse(text);
  return items.flatMap((item) => (Array.isArray(item) ? pieces.slice(...item) : item)).join(",");
}
