// Gives the values of two different types texts that are equal exactly if the values are equal.
//
// Numbers are compared as numbers. All else is compared by DuckDB's text, as in the Python package.

import { isNumeric } from "./values.js";

/** @import { Type } from "./table.js" */
/** @typedef {{as: string, convert: (text: string) => string}} Cast */

/** DuckDB writes a float without an exponent if it has one in this range. */
const [PLAIN_EXPONENT_MIN, PLAIN_EXPONENT_MAX] = [-4, 15];

/** @param {Type} type */
const isFloating = (type) => type === "float" || type === "double";

/**
 * Returns the precision and the scale of a decimal.
 * @param {Type} type
 */
export const digits = (type) =>
  `${type}`
    .match(/^decimal\((\d+), *(\d+)\)$/)
    ?.slice(1)
    .map(Number);

/** @param {string} text a number or a time */
const trimmed = (text) => (text.includes(".") ? text.replace(/\.?0*$/, "") : text);

/**
 * The double 0.1 stands for the decimal 0.10, but a large double only for its own value.
 * @param {number} value
 */
function decimalOf(value) {
  if (Object.is(value, -0)) return "-0";
  if (Number.isInteger(value)) return `${BigInt(value)}`;
  const [mantissa, places] = `${Math.abs(value)}`.split("e-");
  if (!places) return `${value}`;
  return `${value < 0 ? "-" : ""}0.${"0".repeat(Number(places) - 1)}${mantissa.replace(".", "")}`;
}

/** @param {string} text */
function floatText(text) {
  if (!Number.isFinite(Number(text))) return text.replace("Infinity", "inf").toLowerCase();
  const [mantissa, power] = Number(text).toExponential().split("e");
  if (Number(power) < PLAIN_EXPONENT_MIN || Number(power) > PLAIN_EXPONENT_MAX) {
    return `${mantissa}e${power[0]}${power.slice(1).padStart(2, "0")}`;
  }
  return text.includes(".") ? text : `${text}.0`;
}

/** @param {string} hex two digits */
function byteText(hex) {
  const sign = String.fromCharCode(Number.parseInt(hex, 16));
  return /[^ -~]|["'\\]/.test(sign) ? `\\x${hex.toUpperCase()}` : sign;
}

/**
 * @param {Type} type
 * @returns {Cast["convert"]}
 */
function toText(type) {
  if (isFloating(type)) return floatText;
  if (`${type}`.startsWith("timestamptz")) return (text) => `${trimmed(text.split("+")[0])}+00`;
  if (`${type}`.startsWith("time")) return trimmed;
  const isBytes = /^(binary|fixed|geometry|geography)/.test(`${type}`);
  return (text) => (isBytes ? text.slice(2).replace(/../g, byteText) : text);
}

/**
 * Returns the cast for the values of one type that are compared with those of another.
 * @param {Type} own
 * @param {Type} other
 * @returns {Cast}
 */
export function castOf(own, other) {
  if (!isNumeric(own) || !isNumeric(other)) return { as: "text", convert: toText(own) };
  if (isFloating(own)) {
    const stored = own === "float" ? Math.fround : Number;
    return { as: "a number", convert: (text) => decimalOf(stored(Number(text))) };
  }
  if (isFloating(other)) return { as: "a number", convert: trimmed };
  const scale = Math.max(...[own, other].map((type) => digits(type)?.[1] ?? 0));
  const convert = (/** @type {string} */ text) => {
    const [whole, fraction = ""] = text.split(".");
    return scale ? `${whole}.${fraction.padEnd(scale, "0")}` : whole;
  };
  return { as: "a number", convert };
}
