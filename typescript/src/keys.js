// Numbered idempotency keys, whose floor lets the cluster drop the answers that have arrived.
// They have a date, by which the cluster refuses a key that it may have forgotten.

/** The seconds for which keys have the same date. */
const SERIES_SECONDS = 3600;
/** The form of the keys that a client makes. A caller learns one only from an unknown outcome. */
const MADE_KEY = /^quorate-\d+-[0-9a-f-]{32,36}\.\d+$/;
/** Maximum number of the caller's keys of which the client remembers that they may have run. */
const DOUBTFUL_KEYS_MAX = 1024;

/**
 * @typedef {object} Key
 * @property {string} text
 * @property {() => number | undefined} floor returns that for the next attempt
 * @property {(isOutcomeKnown: boolean) => void} finish
 */

export function randomName() {
  // Pages without TLS have no `crypto.randomUUID`.
  const bytes = crypto.getRandomValues(new Uint8Array(16));
  return Array.from(bytes, (byte) => byte.toString(16).padStart(2, "0")).join("");
}

/** Keys with one date and one random name. */
class Series {
  name = randomName();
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
  /** @type {Set<string>} the caller's keys whose last outcome was unknown, the oldest first */
  #doubtful = new Set();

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
      floor: () => series.open.values().next().value,
      finish: (isOutcomeKnown) => {
        if (isOutcomeKnown) series.open.delete(number);
        // The caller may repeat this key at any time, so the floor of its series must never pass
        // it. Later calls get a new series, whose floor can rise.
        else if (this.#series === series) this.#series = new Series(this.#now());
      },
    };
  }

  /**
   * Returns a key that the caller has chosen. It has no floor, so the cluster keeps its answer.
   * @param {string} text
   * @returns {Key & {mayHaveRun: boolean}}
   */
  own(text) {
    const finish = (/** @type {boolean} */ isOutcomeKnown) => {
      if (isOutcomeKnown) this.#doubtful.delete(text);
      else this.#doubtful.add(text);
      const [oldest = ""] = this.#doubtful;
      if (this.#doubtful.size > DOUBTFUL_KEYS_MAX) this.#doubtful.delete(oldest);
    };
    const mayHaveRun = MADE_KEY.test(text) || this.#doubtful.has(text);
    return { text, floor: () => undefined, finish, mayHaveRun };
  }
}

/** @param {string} text */
export function checkKey(text) {
  if (typeof text !== "string" || !/^[ -~]{1,255}$/.test(text) || text.trim() !== text) {
    throw new TypeError(
      "an idempotencyKey has 1 to 255 printable ASCII characters, and no space at its ends",
    );
  }
}
