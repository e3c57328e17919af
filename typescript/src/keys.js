// Numbered idempotency keys, whose floor lets the cluster drop the answers that have arrived.
// They have a date, by which the cluster refuses a key that it may have forgotten.

/** The seconds for which keys have the same date. */
const SERIES_SECONDS = 3600;

/**
 * @typedef {object} Key
 * @property {string} text
 * @property {() => Record<string, string>} headers returns those for the next attempt
 * @property {(isOutcomeKnown: boolean) => void} finish
 */

/** Keys with one date and one random name. */
class Series {
  // Pages without TLS have no `crypto.randomUUID`.
  name = Array.from(crypto.getRandomValues(new Uint8Array(16)), (byte) =>
    byte.toString(16).padStart(2, "0"),
  ).join("");
  next = 0;
  /** @type {Set<number>} the numbers that may still be repeated, in rising order */
  open = new Set();

  /** @param {number} date in seconds since 1970 */
  constructor(date) {
    this.date = date;
  }
}

export class Keys {
  /** The seconds that are added to the clock, to bring it past the cluster's horizon. */
  #leadSeconds = 0;
  #series = new Series(this.#now());

  #now() {
    return Math.floor(Date.now() / 1000) + this.#leadSeconds;
  }

  /**
   * Dates all further keys after the latest one that the cluster has forgotten.
   * @param {number} horizon
   */
  passHorizon(horizon) {
    // This clock is slow, or that of another client of the user was fast.
    if (this.#now() <= horizon) this.#leadSeconds += horizon + SERIES_SECONDS - this.#now();
    if (this.#series.date <= horizon) this.#series = new Series(this.#now());
  }

  /** @returns {Key} */
  take() {
    if (this.#now() >= this.#series.date + SERIES_SECONDS) this.#series = new Series(this.#now());
    const series = this.#series;
    const number = series.next++;
    const text = `quorate-${series.date}-${series.name}.${number}`;
    series.open.add(number);
    return {
      text,
      headers: () => {
        const [floor] = series.open;
        return { "Idempotency-Key": text, "Idempotency-Floor": String(floor) };
      },
      finish: (isOutcomeKnown) => {
        if (isOutcomeKnown) series.open.delete(number);
        // The caller may repeat this key at any time, so the floor of its series must never pass
        // it. Later calls get a new series, whose floor can rise.
        else if (this.#series === series) this.#series = new Series(this.#now());
      },
    };
  }
}

/**
 * Returns a key that the caller has chosen. It has no floor, so the cluster keeps its answer.
 * @param {string} text
 * @returns {Key}
 */
export function ownKey(text) {
  if (typeof text !== "string" || !/^[ -~]{1,255}$/.test(text) || text.trim() !== text) {
    throw new TypeError(
      "an idempotencyKey has 1 to 255 printable ASCII characters, and no space at its ends",
    );
  }
  return { text, headers: () => ({ "Idempotency-Key": text }), finish: () => {} };
}
