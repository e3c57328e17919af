// Reads the metrics of the frontend while the console is open. Frontends keep no history of them.

import { now } from "./format.js";
import { callForText, frontend } from "./server.js";
import { Shared } from "./view.js";

/** The number of samples that are kept: ten minutes. */
const SAMPLES_MAX = 300;
/** The number of elections that are kept. */
const ELECTIONS_MAX = 10;

/** @typedef {{time: number, address: string, values: Map<string, number>}} Sample */
/** @typedef {{time: number, term: number, leader: number, isFirst: boolean}} Election */

export const samples = new Shared(/** @type {Sample[]} */ ([]));
/** The leaders that this page has seen, the newest first. */
export const elections = new Shared(/** @type {Election[]} */ ([]));

/** @param {string} text in Prometheus' format */
function parse(text) {
  const lines = [...text.matchAll(/^((?:quorate|process)_.*) (\S+)$/gm)];
  const wanted = lines.filter(([, name]) => !name.includes("_bucket{"));
  return new Map(wanted.map(([, name, value]) => [name, Number(value)]));
}

/**
 * Takes a sample, and returns it.
 * @param {AbortSignal} signal
 */
export async function takeSample(signal) {
  const { address } = frontend.value;
  const values = parse(await callForText("console/metrics", { signal, repeatable: false }));
  const time = now();
  samples.set([...samples.value.slice(1 - SAMPLES_MAX), { time, address, values }]);
  const [term = 0, leader] = [values.get("quorate_term"), values.get("quorate_leader_node")];
  const [last] = elections.value;
  if (leader && term > (last?.term ?? 0)) {
    const seen = { time, term, leader, isFirst: !last };
    elections.set([seen, ...elections.value].slice(0, ELECTIONS_MAX));
  }
  return values;
}
