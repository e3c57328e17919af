// Charts of values over time.

import { compact, timeText } from "../core/format.js";
import { h, html, useLayoutEffect, useRef, useShared, useState } from "../core/view.js";
import uPlot from "../vendor/uplot.js";
import { theme } from "./theme.js";

const HEIGHT = 176;
const DAY = new Intl.DateTimeFormat("en-US", { month: "short", day: "numeric", timeZone: "UTC" });

/**
 * @typedef {object} Chart
 * @property {string} label the description for those who cannot see it
 * @property {number[]} times in milliseconds, rising
 * @property {{name: string, values: (number | null)[]}[]} series
 * @property {(value: number) => string} format
 * @property {boolean} [steps] true if a value holds until the next one
 * @property {boolean} [hasDots] true if a single series has gaps, so that a lone value shows
 * @property {number} [colour] the number of the first colour
 */

/**
 * @param {number} time
 * @param {number} span the milliseconds that the axis covers
 */
function tick(time, span) {
  const text = timeText(time);
  if (span > 5 * 86_400_000) return DAY.format(time);
  if (span > 86_400_000) return `${DAY.format(time)}, ${text.slice(11, 16)}`;
  return text.slice(11, span > 600_000 ? 16 : 19);
}

/**
 * @param {HTMLElement} place
 * @param {Chart} chart
 * @param {(at: number | null) => void} point
 * @returns {import("uplot").Options}
 */
function options(place, { series, steps, hasDots, colour = 0 }, point) {
  const style = getComputedStyle(place);
  const paint = (/** @type {string} */ name) => style.getPropertyValue(name).trim();
  const axis = {
    stroke: paint("--muted"),
    font: `11px ${style.fontFamily}`,
    ticks: { show: false },
  };
  const lines = series.map((_, at) => {
    const stroke = paint(`--series-${colour + at}`);
    const fill = series.length === 1 ? `${stroke}1c` : undefined;
    const paths = steps ? uPlot.paths.stepped?.({ align: 1 }) : uPlot.paths.linear?.();
    const points = { show: hasDots || series.length > 1, size: 4, fill: stroke };
    return { stroke, fill, paths, points, width: 1.75, spanGaps: true };
  });
  return {
    width: place.clientWidth,
    height: HEIGHT,
    ms: 1,
    tzDate: (time) => uPlot.tzDate(new Date(time), "Etc/UTC"),
    padding: [10, 22, 0, 0],
    legend: { show: false },
    cursor: { y: false, drag: { x: false, y: false } },
    hooks: { setCursor: [(plot) => point(plot.cursor.idx ?? null)] },
    scales: {
      x: { range: (_, min, max) => [Math.min(min, max - 10_000), max] },
      y: { range: (_, _min, max) => [0, max > 0 ? max * 1.1 : 1] },
    },
    series: [{}, ...lines],
    axes: [
      {
        ...axis,
        size: 28,
        space: 90,
        grid: { show: false },
        values: ({ scales: { x } }, all) => all.map((at) => tick(at, (x.max ?? 0) - (x.min ?? 0))),
      },
      {
        ...axis,
        size: 46,
        space: 36,
        grid: { stroke: paint("--line"), width: 1 },
        values: (_, all) => all.map(compact),
      },
    ],
  };
}

/** @param {Chart} chart */
function Plot(chart) {
  const { label, times, series, format, colour = 0 } = chart;
  const place = useRef(/** @type {HTMLElement | null} */ (null));
  const plot = useRef(/** @type {uPlot | null} */ (null));
  const [pointed, setPointed] = useState(/** @type {number | null} */ (null));
  /** @type {import("uplot").AlignedData} */
  const data = [times, ...series.map((one) => one.values)];
  useLayoutEffect(() => {
    const element = place.current;
    if (!element) return;
    const made = new uPlot(options(element, chart, setPointed), data, element);
    plot.current = made;
    const fit = new ResizeObserver(() =>
      made.setSize({ width: element.clientWidth, height: HEIGHT }),
    );
    fit.observe(element);
    return () => {
      fit.disconnect();
      made.destroy();
    };
  }, [useShared(theme)]);
  useLayoutEffect(
    () => plot.current?.setData(data),
    [times.length, ...data.map((row) => row.at(-1))],
  );
  const keys = series.map(({ name, values }, at) => {
    const value = pointed === null ? values.findLast((one) => one !== null) : values[pointed];
    const text = typeof value === "number" ? format(value) : "–";
    return html`<span class="key series-${colour + at}">${name} <b>${text}</b></span>`;
  });
  const time = pointed === null ? undefined : times[pointed];
  return html`<figure class="chart">
    <figcaption>${keys}<time>${time ? timeText(time) : "UTC"}</time></figcaption>
    <div class="plot" ref=${place} role="img" aria-label=${label}></div>
  </figure>`;
}

/** @param {Chart} described */
export const chart = (described) => h(Plot, described);
