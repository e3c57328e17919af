// Follows the calls of modules at all frontends that the page can reach.

import { joinFrontends, parseReading, ratesBetween } from "./call-counts.js";
import { now } from "./format.js";
import { callForText, frontend, siblingReader, siblings } from "./server.js";
import { Shared } from "./view.js";

/** The number of points that are kept: ten minutes. */
const POINTS_MAX = 300;
/** The number of frontends that are asked, and whose last readings are kept. */
const FRONTENDS_MAX = 16;
/** Time limit for the metrics of another frontend, in milliseconds. */
const SIBLING_MS = 4000;

/** @import { CallCounts, Reading } from "./call-counts.js" */

/**
 * @typedef {object} Traffic
 * @property {string[]} counted the addresses whose counters are in `totals`
 * @property {string[]} missing the other frontends that the page knows
 * @property {CallCounts[]} totals since the start of each frontend
 * @property {{time: number, rates: CallCounts[]}[]} points
 */

/** @type {Traffic} */
const NO_TRAFFIC = { counted: [], missing: [], totals: [], points: [] };
export const traffic = new Shared(NO_TRAFFIC);

/** Forgets all traffic, and returns a function that reads the counters once. */
export function trafficReader() {
  const readSibling = siblingReader();
  /** @type {Map<number, Reading & {at: number}>} the last reading of each frontend, by its start */
  const latest = new Map();

  const read = async (/** @type {string} */ address, /** @type {AbortSignal} */ signal) => {
    const text = await (address === frontend.value.address
      ? callForText("console/metrics", { signal, repeatable: false })
      : readSibling(address, "console/metrics", AbortSignal.timeout(SIBLING_MS)));
    return { ...parseReading(text), address, at: performance.now() };
  };

  traffic.set(NO_TRAFFIC);
  return async (/** @type {AbortSignal} */ signal) => {
    const addresses = [...new Set([frontend.value.address, ...siblings()])];
    const asked = addresses.slice(0, FRONTENDS_MAX).map((address) => read(address, signal));
    const answers = await Promise.allSettled(asked);
    const readings = answers.flatMap((answer) => ("value" in answer ? [answer.value] : []));
    signal.throwIfAborted();
    if (readings.length === 0) throw new Error("No frontend has sent its counters.");

    // A frontend that has just started, or that a balancer has just chosen, has no rate yet.
    const rates = readings.flatMap((reading) => {
      const before = latest.get(reading.started);
      latest.delete(reading.started);
      latest.set(reading.started, reading);
      return before ? [ratesBetween(before, reading, (reading.at - before.at) / 1000)] : [];
    });
    for (const started of [...latest.keys()].slice(0, -FRONTENDS_MAX)) latest.delete(started);

    const counted = readings.map((reading) => reading.address);
    const point = rates.length > 0 ? [{ time: now(), rates: joinFrontends(rates) }] : [];
    traffic.set({
      counted,
      missing: addresses.filter((address) => !counted.includes(address)),
      totals: joinFrontends(readings.map((reading) => reading.counts)),
      points: [...traffic.value.points, ...point].slice(-POINTS_MAX),
    });
    return traffic.value;
  };
}
