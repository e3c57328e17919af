// Finds the properties that switch built-in rules on. No system table has them, so this reads the
// definitions of the catalogs, databases and tables.

import { isDenied, Refusal, rows } from "../../core/server.js";
import { propertiesOf } from "../../core/sql.js";
import { details } from "../changes/reading.js";
import { definition } from "../lake/definition.js";
import { databases, icebergCatalogs, lakeTables } from "../lake/names.js";

/** The number of catalogs, of databases and of tables whose definitions are read unasked. */
export const OBJECTS_FIRST = 500;
/** The number of changes that tell which objects to read first. */
const CHANGES_MAX = 1000;
/** The number of statements that are under way at once. */
const PARALLEL_MAX = 3;

/**
 * @typedef {{names: string[], key: string, value: string}} Setting
 *
 * @typedef {object} Found
 * @property {Setting[]} settings
 * @property {number} read the number of objects whose definitions were asked for
 * @property {number} total the number of objects that fit the filter
 * @property {number} denied the number of definitions that the user may not read
 * @property {string[]} failures why other definitions could not be read
 */

/**
 * Returns the full names of the objects on which a recent change has set or removed a rule.
 * @param {AbortSignal} signal
 */
async function recentlySet(signal) {
  const changes = await rows(
    `SELECT Object, Details FROM quorate.changes WHERE Details LIKE '%"rule.%' LIMIT ${CHANGES_MAX}`,
    signal,
  );
  const setsRule = (/** @type {import("../../core/server.js").Row} */ change) =>
    [details(change)["changed-properties"]].flat().some((key) => String(key).startsWith("rule."));
  return new Set(changes.filter(setsRule).map((change) => change.Object));
}

/**
 * Returns the objects to read, and the number of all that fit.
 * @param {string} filter a part of the full names
 * @param {number} limit
 * @param {AbortSignal} signal
 */
async function choose(filter, limit, signal) {
  const [catalogs, tables, recent] = await Promise.all([
    icebergCatalogs(signal),
    lakeTables(signal, "BASE TABLE"),
    recentlySet(signal),
  ]);
  const inner = [];
  for (const catalog of catalogs.slice(0, limit)) {
    inner.push((await databases(catalog, signal)).map((database) => [catalog, database]));
  }
  const wanted = filter.toLowerCase();
  const fits = (/** @type {string[]} */ names) => names.join(".").toLowerCase().includes(wanted);
  const kinds = [catalogs.map((catalog) => [catalog]), inner.flat(), tables].map((all) =>
    all.filter(fits),
  );
  const isRecent = (/** @type {string[]} */ names) => recent.has(names.join("."));
  const chosen = kinds.flatMap((all) =>
    [...all.filter(isRecent), ...all.filter((names) => !isRecent(names))].slice(0, limit),
  );
  return { chosen, total: kinds.flat().length };
}

/**
 * @param {string[]} names
 * @param {AbortSignal} signal
 * @returns {Promise<Setting[]>}
 */
async function settingsOf(names, signal) {
  return propertiesOf(await definition(names, signal))
    .filter(([key]) => key.startsWith("rule."))
    .map(([key, value]) => ({ names, key, value }));
}

/**
 * Returns the rule properties of the objects whose full names contain `filter`.
 * @param {string} filter
 * @param {number} limit the number of catalogs, of databases and of tables that are read
 * @param {AbortSignal} signal
 */
export async function findSettings(filter, limit, signal) {
  const { chosen, total } = await choose(filter, limit, signal);
  /** @type {Found} */
  const found = { settings: [], read: chosen.length, total, denied: 0, failures: [] };
  const waiting = chosen.values();
  const work = async () => {
    for (const names of waiting) {
      try {
        found.settings.push(...(await settingsOf(names, signal)));
      } catch (error) {
        if (!(error instanceof Refusal)) throw error;
        if (isDenied(error)) found.denied++;
        else found.failures.push(`${names.join(".")}: ${error.message}`);
      }
    }
  };
  await Promise.all(Array.from({ length: PARALLEL_MAX }, work));
  const order = (/** @type {Setting} */ one) => [...one.names, "", one.key].join("\0");
  found.settings.sort((a, b) => (order(a) < order(b) ? -1 : 1));
  return found;
}
