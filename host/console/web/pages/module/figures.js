// The rate, errors, latency and fuel of a module's calls.

import { meanFuel, meanSeconds, quantileSeconds, sumOf } from "../../core/call-counts.js";
import { compact, count } from "../../core/format.js";
import { siblings } from "../../core/server.js";
import { traffic } from "../../core/traffic.js";
import { html, useShared } from "../../core/view.js";
import { card, figures, loaded } from "../../parts/basics.js";
import { chart } from "../../parts/chart.js";

/** @import { CallCounts } from "../../core/call-counts.js" */
/** @import { Traffic } from "../../core/traffic.js" */

/** The share of the calls whose latency is shown beside the mean. */
const SLOW_SHARE = 0.95;

/** @param {number | null} seconds */
const inMillis = (seconds) => (seconds === null ? null : 1000 * seconds);

/** @param {number | null} millis */
const millisText = (millis) => (millis === null ? "–" : `${compact(millis)} ms`);

/**
 * The figures of a call, with their texts.
 * @type {[label: string, text: (counts: CallCounts) => string][]}
 */
export const FIGURES = [
  ["Calls", (counts) => count(counts.calls)],
  ["Errors", (counts) => count(counts.errors)],
  ["Mean latency", (counts) => millisText(inMillis(meanSeconds(counts)))],
  ["p95 latency", (counts) => millisText(inMillis(quantileSeconds(counts, SLOW_SHARE)))],
  ["Fuel per command", (counts) => compact(meanFuel(counts))],
];

/**
 * Says whose figures the page shows.
 * @param {Traffic} seen
 */
export function sourceOf({ counted, missing }) {
  if (counted.length === 0) return "";
  if (siblings().length === 0) return "Calls that the answering frontend got since its start.";
  const whose = counted.length > 1 ? `${counted.length} frontends` : `the frontend ${counted[0]}`;
  const without = missing.length > 0 ? ` Not counted: ${missing.join(", ")}.` : "";
  return `Calls that ${whose} got since ${counted.length > 1 ? "their starts" : "its start"}.${without}`;
}

/** @param {{module: string, call?: string}} props without a call, the sum of all calls is shown */
export function CallFigures({ module, call }) {
  const seen = useShared(traffic);
  const total = sumOf(seen.totals, module, call);
  const isKnown = seen.counted.length > 0;
  return html`<section class="totals" aria-label="Figures">
    ${figures(FIGURES.map(([label, text]) => [label, isKnown ? text(total) : "–"]))}
    <p class="muted">${sourceOf(seen)} Fuel is that of the whole cluster.</p>
  </section>`;
}

/** @param {{module: string, call?: string, usesFuel?: boolean}} props */
export function CallCharts({ module, call, usesFuel = true }) {
  const { points } = useShared(traffic);
  const times = points.map((point) => point.time);
  const rates = points.map((point) => sumOf(point.rates, module, call));
  const perSecond = (/** @type {string} */ name, /** @type {"calls" | "errors"} */ counter) => ({
    label: name,
    times,
    series: [{ name, values: rates.map((rate) => rate[counter]) }],
    format: compact,
  });
  const latencies = [
    { name: "Mean latency", values: rates.map((rate) => inMillis(meanSeconds(rate))) },
    { name: "p95", values: rates.map((rate) => inMillis(quantileSeconds(rate, SLOW_SHARE))) },
  ];
  const fuel = [{ name: "Fuel per command", values: rates.map(meanFuel) }];

  const charts = html`<div class="charts pairs">
    ${chart(perSecond("Calls per second", "calls"))}
    ${chart({ ...perSecond("Errors per second", "errors"), colour: 2 })}
    ${chart({ label: "Latency in milliseconds", times, series: latencies, format: millisText })}
    ${usesFuel && chart({ label: "Fuel per command", times, series: fuel, format: compact, hasDots: true })}
  </div>`;
  return card(
    { title: "Activity", note: "Since the console was opened, for up to ten minutes." },
    times.length > 0 ? charts : loaded({}, () => null),
  );
}
