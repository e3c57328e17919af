// Writes the values of Iceberg's primitive types as exact text. Equal values have equal texts.

const SECOND_NS = 1_000_000_000n;
const DAY_NS = 86_400n * SECOND_NS;
/** The nanoseconds in each unit of a stored time. */
const UNITS = { DAYS: DAY_NS, MILLIS: 1_000_000n, MICROS: 1000n, NANOS: 1n };
/** The days after which the calendar repeats, which are 400 years. */
const ERA_DAYS = 146_097n;
/** The digits that tell all floats of 32 bits apart. */
const FLOAT_DIGITS_MAX = 9;

/** @typedef {{unit?: keyof typeof UNITS, scale?: number}} Stored the form that a file declares */

const decoder = new TextDecoder("utf-8", { ignoreBOM: true, fatal: true });

/** @param {Uint8Array} bytes */
export const utf8 = (bytes) => decoder.decode(bytes);

/** @param {Uint8Array} bytes */
const hex = (bytes) => Array.from(bytes, (byte) => byte.toString(16).padStart(2, "0")).join("");

/** @param {Uint8Array} bytes in two's complement, the highest first */
export const signed = (bytes) => BigInt.asIntN(8 * bytes.length, BigInt(`0x0${hex(bytes)}`));

/**
 * Returns 32 bits that are equal for equal values, by FNV-1a.
 * @param {string | Uint8Array} value
 */
export function hash(value, seed = 0) {
  let bits = 0x811c9dc5 ^ (seed << 8);
  for (let at = 0; at < value.length; at++) {
    bits = Math.imul(
      bits ^ (typeof value === "string" ? value.charCodeAt(at) : value[at]),
      0x01000193,
    );
  }
  return bits >>> 0;
}

/** @param {unknown} type */
export const isNumeric = (type) => /^(int|long|float|double|decimal)/.test(`${type}`);

/**
 * Divides and rounds down. Returns the quotient and the remainder.
 * @param {bigint} value
 * @param {bigint} by
 */
function divided(value, by) {
  const rest = ((value % by) + by) % by;
  return [(value - rest) / by, rest];
}

/** @param {bigint} days since 1970, also beyond the range of `Date` */
function date(days) {
  const [eras, rest] = divided(days, ERA_DAYS);
  const text = new Date(Number((rest * DAY_NS) / UNITS.MILLIS)).toISOString();
  const year = Number(text.slice(0, 4)) + 400 * Number(eras);
  return `${year < 0 ? "-" : ""}${`${Math.abs(year)}`.padStart(4, "0")}${text.slice(4, 10)}`;
}

/**
 * @param {bigint} nanos since 1970, or since midnight
 * @param {string} type
 */
function time(nanos, type) {
  const [days, rest] = divided(nanos, DAY_NS);
  const seconds = new Date(Number(rest / UNITS.MILLIS)).toISOString().slice(11, 19);
  // A file can have finer times than its column.
  const digits = type.endsWith("_ns") || rest % UNITS.MICROS ? 9 : 6;
  const fraction = `${rest % SECOND_NS}`.padStart(9, "0").slice(0, digits);
  const clock = Number(fraction) ? `${seconds}.${fraction}` : seconds;
  // DuckDB has the time 24:00:00.
  if (type === "time" && nanos === DAY_NS) return "24:00:00";
  if (type === "time" && days === 0n) return clock;
  return `${date(days)} ${clock}${type.includes("tz") ? "+00:00" : ""}`;
}

/**
 * @param {bigint} unscaled
 * @param {number} scale
 */
function decimal(unscaled, scale) {
  if (scale === 0) return `${unscaled}`;
  const digits = `${unscaled < 0n ? -unscaled : unscaled}`.padStart(scale + 1, "0");
  return `${unscaled < 0n ? "-" : ""}${digits.slice(0, -scale)}.${digits.slice(-scale)}`;
}

/**
 * Returns the shortest text that means the same number.
 * @param {number} value
 * @param {string} type
 */
function floating(value, type) {
  if (Object.is(value, -0)) return "-0";
  for (let digits = 1; type === "float" && digits <= FLOAT_DIGITS_MAX; digits++) {
    const short = Number(value.toPrecision(digits));
    if (Math.fround(short) === value) return `${short}`;
  }
  return `${value}`;
}

/**
 * Returns the text of a value as Parquet or Avro stores it.
 * @param {any} value
 * @param {string} type
 * @param {Stored} [stored]
 * @returns {string | null}
 */
export function primitive(value, type, stored = {}) {
  if (value === null) return null;
  const isBytes = value instanceof Uint8Array;
  const isWhole = typeof value === "bigint" || Number.isInteger(value);
  if (type === "string" || type === "uuid") {
    if (typeof value === "string") return value;
    if (isBytes && type === "string") return utf8(value);
    if (value?.length === 16) return hex(value).replace(/(.{8})(.{4})(.{4})(.{4})/, "$1-$2-$3-$4-");
  } else if (type === "int" || type === "long") {
    if (isWhole && !stored.scale) return `${value}`;
  } else if (type === "float" || type === "double") {
    const fits =
      typeof value === "number" && (type === "double" || Object.is(Math.fround(value), value));
    if (fits && !stored.scale) return floating(value, type);
  } else if (type === "boolean") {
    if (typeof value === "boolean") return `${value}`;
  } else if (type === "date") {
    if (Number.isInteger(value)) return date(BigInt(value));
  } else if (type.startsWith("time")) {
    // A date may have become a timestamp.
    const usual = typeof value === "number" ? "DAYS" : type.endsWith("_ns") ? "NANOS" : "MICROS";
    if (isWhole) return time(BigInt(value) * UNITS[stored.unit ?? usual], type);
  } else if (type.startsWith("decimal")) {
    const scale = Number.parseInt(type.split(",")[1], 10);
    const fits = (isBytes || isWhole) && (stored.scale ?? scale) === scale;
    if (fits) return decimal(isBytes ? signed(value) : BigInt(value), scale);
  } else if (isBytes && /^(binary|fixed|geometry|geography)/.test(type)) {
    return `0x${hex(value)}`;
  }
  throw new Error(`a file has a value that does not fit the type ${type}`);
}

/**
 * Returns the text of a default value, which the metadata has as JSON.
 * @param {unknown} value
 * @param {unknown} type
 */
export function defaultValue(value, type) {
  if (value === undefined || value === null) return null;
  if (typeof type !== "string") throw new Error("a nested column has a default value");
  const text = `${value}`;
  if (type === "float") return floating(Math.fround(Number(value)), type);
  if (type === "double") return floating(Number(value), type);
  if (type === "uuid") return text.toLowerCase();
  if (/^(binary|fixed)/.test(type)) return `0x${text.toLowerCase()}`;
  if (!type.startsWith("time")) return text;
  // A date may have become a timestamp.
  const full = text.includes(":") ? text : `${text}T00:00:00`;
  const parts = full.match(/^(?:(.+)[T ])?([\d:]+)(?:\.(\d{1,9}))?(?:Z|\+00(?::00)?)?$/);
  if (!parts) throw new Error(`the default value ${text} is no time in UTC`);
  const [, day = "1970-01-01", clock, fraction = ""] = parts;
  const seconds = BigInt(Date.parse(`${day}T${clock}Z`)) * UNITS.MILLIS;
  return time(seconds + BigInt(fraction.padEnd(9, "0")), type);
}
