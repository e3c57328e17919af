// Reads the counters of the calls of modules from Prometheus' text, and computes with them.

/**
 * @typedef {object} CallCounts
 * @property {string} module
 * @property {string} call
 * @property {number} calls
 * @property {number} errors
 * @property {number} seconds the sum of the durations
 * @property {Map<number, number>} buckets the number of calls that took at most so many seconds
 * @property {number} fuel
 * @property {number} commands the number of commands that have used that fuel
 *
 * @typedef {object} Reading the counters of one frontend
 * @property {number} started its start time, which also tells it from the others behind one address
 * @property {CallCounts[]} counts
 */

/** The name under which a frontend counts each request that is no declared call. */
export const OTHER_CALLS = "(other)";

/** @type {Record<string, "calls" | "errors" | "seconds" | "fuel" | "commands">} */
const COUNTERS = {
  quorate_module_calls_total: "calls",
  quorate_module_call_errors_total: "errors",
  quorate_module_call_duration_seconds_sum: "seconds",
  quorate_module_call_fuel_sum: "fuel",
  quorate_module_call_fuel_count: "commands",
};
const BUCKET = "quorate_module_call_duration_seconds_bucket";

/**
 * @param {string} module
 * @param {string} call
 * @returns {CallCounts}
 */
function zero(module, call) {
  return {
    module,
    call,
    calls: 0,
    errors: 0,
    seconds: 0,
    buckets: new Map(),
    fuel: 0,
    commands: 0,
  };
}

/** @param {{module: string, call: string}} counts */
const keyOf = ({ module, call }) => JSON.stringify([module, call]);

/** @param {string} text such as `module="seats",call="reserve"` */
function labels(text) {
  const plain = (/** @type {string} */ value) =>
    value.replace(/\\(.)/g, (_, sign) => (sign === "n" ? "\n" : sign));
  const pairs = [...text.matchAll(/(\w+)="((?:[^"\\]|\\.)*)"/g)];
  return Object.fromEntries(pairs.map(([, label, value]) => [label, plain(value)]));
}

/**
 * @param {string} metrics
 * @returns {Reading}
 */
export function parseReading(metrics) {
  /** @type {Map<string, CallCounts>} */
  const found = new Map();
  for (const line of metrics.matchAll(/^(quorate_module_call\w+)\{(.*)\} (\S+)$/gm)) {
    const [metric, { module, call, le }, value] = [line[1], labels(line[2]), Number(line[3])];
    const counts = found.get(keyOf({ module, call })) ?? zero(module, call);
    found.set(keyOf(counts), counts);
    if (metric in COUNTERS) counts[COUNTERS[metric]] = value;
    if (metric === BUCKET) counts.buckets.set(le === "+Inf" ? Infinity : Number(le), value);
  }
  const [, started] = /^process_start_time_seconds (\S+)$/m.exec(metrics) ?? [];
  return { started: Number(started), counts: [...found.values()] };
}

/**
 * Adds a multiple of some counters to a sum.
 * @param {CallCounts} total
 * @param {CallCounts} counts
 * @param {number} factor
 */
function add(total, counts, factor) {
  for (const counter of Object.values(COUNTERS)) total[counter] += factor * counts[counter];
  for (const [bound, calls] of counts.buckets) {
    total.buckets.set(bound, (total.buckets.get(bound) ?? 0) + factor * calls);
  }
}

/**
 * Returns the sum for a module, or for one of its calls.
 * @param {CallCounts[]} all
 * @param {string} module
 * @param {string} [call]
 */
export function sumOf(all, module, call) {
  const total = zero(module, call ?? "");
  for (const counts of all) {
    if (counts.module === module && (call ?? counts.call) === counts.call) add(total, counts, 1);
  }
  return total;
}

/**
 * Returns the growth per second between two readings of one frontend. Idle calls are left out.
 * @param {Reading} before
 * @param {Reading} after
 * @param {number} seconds
 */
export function ratesBetween(before, after, seconds) {
  const earlier = new Map(before.counts.map((counts) => [keyOf(counts), counts]));
  return after.counts.flatMap((counts) => {
    const old = earlier.get(keyOf(counts)) ?? zero(counts.module, counts.call);
    if (counts.calls <= old.calls && counts.commands <= old.commands) return [];

    // The difference comes first, so that a counter that stands still gives exactly 0.
    const [grown, rate] = [zero(counts.module, counts.call), zero(counts.module, counts.call)];
    add(grown, counts, 1);
    add(grown, old, -1);
    add(rate, grown, 1 / seconds);
    return [rate];
  });
}

/**
 * Joins the counters of frontends. Each frontend applies every command, so only the fuel of the
 * first one counts.
 * @param {CallCounts[][]} frontends
 */
export function joinFrontends([first = [], ...others]) {
  return [...first, ...others.flat().map((counts) => ({ ...counts, fuel: 0, commands: 0 }))];
}

/** @param {CallCounts} counts */
export const meanSeconds = ({ calls, seconds }) => (calls > 0 ? seconds / calls : null);

/** @param {CallCounts} counts */
export const meanFuel = ({ commands, fuel }) => (commands > 0 ? fuel / commands : null);

/**
 * Estimates the time in which a share of the calls has ended, as Prometheus does.
 * @param {CallCounts} counts
 * @param {number} share
 */
export function quantileSeconds({ buckets }, share) {
  const rank = share * (buckets.get(Infinity) ?? 0);
  if (rank <= 0) return null;

  let [lowerBound, callsBelow] = [0, 0];
  for (const [bound, calls] of [...buckets].sort(([a], [b]) => a - b)) {
    if (bound === Infinity) break;
    if (calls >= rank) {
      return lowerBound + ((bound - lowerBound) * (rank - callsBelow)) / (calls - callsBelow);
    }
    [lowerBound, callsBelow] = [bound, calls];
  }
  return lowerBound;
}
