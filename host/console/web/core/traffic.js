// Follows the calls of modules at all frontends that the page can reach.

import { joinFrontends, parseReading, ratesBetween } from "./call-counts.js";
import { now } from "./format.js";
import { LIVE_MS, repeat } from "./load.js";
import { callForText, frontend, siblingReader, siblings } from "./server.js";
import { Shared } from "./view.js";

/** The number of points that are kept: ten minutes. */
const POINTS_MAX = 300;
/** The number of frontends that are asked, and whose last readings are kept. */
const FRONTENDS_MAX = 16;
/** Time limit for the metrics of one frontend, in milliseconds. */
const TIMEOUT_MS = 4000;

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

/** Begins to read the counters. Returns a function that ends it. */
export function watchTraffic() {
  const readSibling = siblingReader();
  /** @type {Map<number, Reading & {at: number}>} the last reading of each frontend, by its start */
  const latest = new Map();

  const read = async (/** @type {string} */ address) => {
    const signal = AbortSignal.timeout(TIMEOUT_MS);
    const text = await (address === frontend.value.address
      ? callForText("console/metrics", { signal, repeatable: false })
      : readSibling(address, "console/metrics", signal));
    return { ...parseReading(text), address, at: performance.now() };
  };

  const sample = async (/** @type {AbortSignal} */ signal) => {
    const addresses = [...new Set([frontend.value.address, ...siblings()])];
    const answers = await Promise.allSettled(addresses.slice(0, FRONTENDS_MAX).map(read));
    const readings = answers.flatMap((answer) => ("value" in answer ? [answer.value] : []));
    if (signal.aborted || readings.length === 0) return;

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
  };

  traffic.set(NO_TRAFFIC);
  return repeat(sample, LIVE_MS);
}
