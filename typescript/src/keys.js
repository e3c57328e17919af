// Numbered idempotency keys, whose floor lets the cluster drop the answers that have arrived.

/**
 * @typedef {object} Key
 * @property {string} text
 * @property {() => Record<string, string>} headers returns those for the next attempt
 * @property {(isOutcomeKnown: boolean) => void} finish
 */

/** Keys with one random prefix. */
class Series {
  // Pages without TLS have no `crypto.randomUUID`.
  prefix = Array.from(crypto.getRandomValues(new Uint8Array(16)), (byte) =>
    byte.toString(16).padStart(2, "0"),
  ).join("");
  next = 0;
  /** @type {Set<number>} the numbers that may still be repeated, in rising order */
  open = new Set();
}

export class Keys {
  #series = new Series();

  /** @returns {Key} */
  take() {
    const series = this.#series;
    const number = series.next++;
    const text = `${series.prefix}.${number}`;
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
        else if (this.#series === series) this.#series = new Series();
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
