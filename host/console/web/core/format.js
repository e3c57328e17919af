// Writes numbers, times and results for people. The pages ask for all times in UTC, and say so.

/** The cluster's time less the time of the browser, in milliseconds. */
let clockOffset = 0;

/**
 * Returns the milliseconds of a time of the cluster.
 * @param {string} time
 */
export function millis(time) {
  return Date.parse(`${time.replace(" ", "T")}Z`);
}

/** @param {string} time the cluster's answer to `now()` */
export function setClock(time) {
  clockOffset = millis(time) - Date.now();
}

/** Returns the present on the scale of {@link millis}. */
export function now() {
  return Date.now() + clockOffset;
}

/** @param {string} time as the cluster writes it, or empty */
export const zoned = (time) => time && `${time} UTC`;

/** @param {number} time on the scale of {@link millis} */
export function timeText(time) {
  return zoned(new Date(time).toISOString().slice(0, 19).replace("T", " "));
}

/**
 * Returns a typed tag, catalog version or time as statements take it. Refuses a time without a zone.
 * @param {string} typed
 */
export function pointInTime(typed) {
  const time = typed.match(
    /^(\d{4}-\d\d-\d\d)(?:[ T](\d\d:\d\d)(:[\d.]+)?)? *(UTC|Z|[+-]\d\d:\d\d)?$/i,
  );
  if (!time) return typed;
  const [, day, minute = "00:00", second = ":00", zone] = time;
  if (!zone) throw new Error(`The time needs its zone, as in ${typed} UTC or ${typed} +01:00.`);
  return `${day}T${minute}${second}${zone.replace(/UTC|Z/i, "Z")}`;
}

/** @param {number} seconds */
export function duration(seconds) {
  if (seconds < 60) return `${Math.round(seconds)} s`;
  if (seconds < 3600) return `${Math.floor(seconds / 60)} min`;
  if (seconds < 2 * 86400) return `${Math.floor(seconds / 3600)} h`;
  return `${Math.round(seconds / 86400)} days`;
}

/** @param {string} time */
export function relative(time) {
  const seconds = (now() - millis(time)) / 1000;
  if (Number.isNaN(seconds)) return time;
  if (Math.abs(seconds) < 10) return "just now";
  return seconds > 0 ? `${duration(seconds)} ago` : `in ${duration(-seconds)}`;
}

/** @typedef {string | number | null | undefined} Amount */

/** @param {Amount} value */
const isMissing = (value) => value === "" || value === null || value === undefined;

/** @param {Amount} value */
export function count(value) {
  return isMissing(value) ? "–" : Number(value).toLocaleString("en-US");
}

/**
 * @param {Amount} value
 * @param {string} noun
 */
export function counted(value, noun) {
  return `${count(value)} ${noun}${Number(value) === 1 ? "" : "s"}`;
}

/**
 * @param {Amount} value
 * @param {string} [exact] "0" if delete files make the number an estimate
 */
export function rowCount(value, exact) {
  return exact === "0" && !isMissing(value) ? `about ${count(value)}` : count(value);
}

const COMPACT = new Intl.NumberFormat("en-US", {
  notation: "compact",
  maximumSignificantDigits: 3,
});

/** @param {Amount} value */
export function compact(value) {
  return isMissing(value) ? "–" : COMPACT.format(Number(value));
}

/** @param {Amount} value */
export function bytes(value) {
  if (isMissing(value)) return "–";
  const units = ["B", "KiB", "MiB", "GiB", "TiB", "PiB"];
  const power = Math.min(Math.floor(Math.log2(Math.max(Number(value), 1)) / 10), units.length - 1);
  const scaled = Number(value) / 1024 ** power;
  return `${scaled.toFixed(power > 0 && scaled < 100 ? 1 : 0)} ${units[power]}`;
}

/**
 * Compares two definitions line by line.
 * @param {string} before
 * @param {string} after
 * @param {boolean} [isExact] true if a comma at the end of a line counts, as it does in a query
 * @returns {{sign: " " | "+" | "-", line: string}[]}
 */
export function difference(before, after, isExact) {
  const [old, fresh] = [before, after].map((text) => (text ? text.split("\n") : []));
  const key = (/** @type {string} */ line) => (isExact ? line : line.replace(/,$/, ""));
  const keys = old.map(key);
  const kept = new Set(fresh.map(key));
  /** @type {ReturnType<typeof difference>} */
  const lines = [];
  let next = 0;
  const remove = (/** @type {() => boolean} */ goesOn) => {
    while (next < old.length && goesOn()) lines.push({ sign: "-", line: old[next++] });
  };
  for (const line of fresh) {
    const at = keys.indexOf(key(line), next);
    const stays = at >= next;
    remove(() => (stays ? next < at : !kept.has(key(old[next]))));
    if (stays) next++;
    lines.push({ sign: stays ? " " : "+", line });
  }
  remove(() => true);
  return lines;
}
