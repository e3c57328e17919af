// Writes and reads JSON without the changes that `JSON.stringify` and `JSON.parse` make silently.

/** Finds the strings and the numbers in JSON. */
const SCALARS = /"[^"\\]*(?:\\.[^"\\]*)*"|-?\d[\d.eE+-]*/g;

/**
 * @param {string} name
 * @param {string} problem
 */
const refusal = (name, problem) =>
  new TypeError(`${name ? `the value of '${name}'` : "the value"} ${problem}; nothing was sent`);

/**
 * @this {Record<string, unknown>} the object or array that has the value
 * @param {string} name
 * @param {unknown} value as its own `toJSON` has made it
 */
function exact(name, value) {
  const given = this[name];
  // A `Buffer` would describe itself as an object.
  if (given instanceof Uint8Array) return Array.from(given);
  if (value == null && given != null) throw refusal(name, "has no JSON, as an invalid Date");

  switch (typeof value) {
    case "bigint":
      // The cluster takes the digits of a wide integer as a string.
      return String(value);
    case "number":
      if (!Number.isFinite(value)) throw refusal(name, `is ${value}, which JSON lacks`);
      if (Math.abs(value) <= Number.MAX_SAFE_INTEGER) return value;
      throw refusal(name, "is so large that it may be rounded already; give a bigint");
    case "undefined":
      if (Array.isArray(this)) throw refusal(name, "is missing in its array; give null for none");
      return value;
    case "function":
    case "symbol":
      throw refusal(name, `is a ${typeof value}`);
    case "object":
      if (value !== null && !Array.isArray(value)) checkMembers(name, value);
  }
  return value;
}

/**
 * Refuses an object whose content does not lie in its own members with names.
 * @param {string} name
 * @param {object} value
 */
function checkMembers(name, value) {
  const kind = Object.prototype.toString.call(value).slice("[object ".length, -1);
  const isPlain = Object.getPrototypeOf(Object.getPrototypeOf(value) ?? Object.prototype) === null;
  if (kind !== "Object" || (!isPlain && Object.keys(value).length === 0)) {
    throw refusal(name, `is a ${value.constructor?.name ?? kind}; give an array or a plain object`);
  }
  const symbols = Object.getOwnPropertySymbols(value);
  if (symbols.some((symbol) => Object.prototype.propertyIsEnumerable.call(value, symbol))) {
    throw refusal(name, "has a symbol as a key");
  }
}

/** @param {unknown} value */
export const toJson = (value) => JSON.stringify(value, exact);

/**
 * Parses an answer. A wide integer becomes the string of its digits also if the module, being older
 * than release 0.5.0, has written it as a number.
 * @param {string} text
 */
export function fromJson(text) {
  if (!/\d{16}/.test(text)) return JSON.parse(text);
  const isWide = (/** @type {string} */ token) =>
    /^-?\d+$/.test(token) && !Number.isSafeInteger(Number(token));
  return JSON.parse(text.replace(SCALARS, (token) => (isWide(token) ? `"${token}"` : token)));
}
