// Writes numbers, times and results for people.

/** The cluster's local time, read as UTC, less the time of the browser, in milliseconds. */
let clockOffset = 0;

/**
 * Returns the milliseconds of a time of the cluster, such that UTC shows the same digits.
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

/**
 * Returns a time on the scale of {@link millis} as the cluster writes it.
 * @param {number} time
 */
export function timeText(time) {
  return new Date(time).toISOString().slice(0, 19).replace("T", " ");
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
 * Returns a result by RFC 4180. An apostrophe precedes each text that a spreadsheet would take for
 * a formula, also after a `;`, a tab or a line break, at which some spreadsheets split a line.
 * @param {{name: string, numeric: boolean}[]} columns
 * @param {(string | null)[][]} rows
 */
export function csv(columns, rows) {
  const quoted = (/** @type {string} */ value) => {
    const safe = value.replace(/(^|[;\t\r\n])(?=[ "]*[=+\-@＝＋－＠])|^(?=[\t\r])/g, "$1'");
    return `"${safe.replaceAll('"', '""')}"`;
  };
  const field = (/** @type {string | null} */ value, /** @type {number} */ at) => {
    if (value === null) return "";
    return columns[at].numeric && /^-?\d+(\.\d+)?$/.test(value) ? value : quoted(value);
  };
  const lines = [
    columns.map((column) => quoted(column.name)),
    ...rows.map((row) => row.map(field)),
  ];
  return lines.map((line) => `${line.join(",")}\r\n`).join("");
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
