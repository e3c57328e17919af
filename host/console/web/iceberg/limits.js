// The limits within which the browser reads the files of a table for one view.

/** The limits, by their words in a message. */
const LIMITS = {
  requests: 2000,
  "bytes of files": 128 << 20,
  "decompressed bytes": 512 << 20,
  "values in manifests": 20_000_000,
  "rows of delete files": 1_000_000,
  "decoded values": 10_000_000,
  "skipped rows": 20_000_000,
  "listed files": 50_000,
  "pairs of a data file and a delete file": 50_000_000,
  "rows of data files with deletes": 50_000_000,
  "compared rows": 1_000_000,
  "characters of compared rows": 128_000_000,
};
/** Time after which the work lets the page draw and react, in milliseconds. */
const BUSY_MS_MAX = 50;

/** @typedef {keyof typeof LIMITS} Kind */

/** The error of work that would pass a limit. */
export class Exceeded extends Error {
  /** @param {string} limit such as "2,000 requests" */
  constructor(limit) {
    super(`that takes more than ${limit}`);
    this.limit = limit;
  }
}

/** Counts the work for one view. Both sides of a diff share one budget. */
export class Budget {
  #left = { ...LIMITS };
  #busySince = performance.now();

  /** @param {AbortSignal} signal */
  constructor(signal) {
    this.signal = signal;
  }

  /**
   * Fails if some work would pass a limit.
   * @param {Kind} kind
   * @param {number} amount
   */
  expect(kind, amount) {
    if (!(amount >= 0)) throw new Error("a file is damaged: it has a negative size");
    if (amount > this.#left[kind])
      throw new Exceeded(`${LIMITS[kind].toLocaleString("en")} ${kind}`);
  }

  /**
   * @param {Kind} kind
   * @param {number} amount
   */
  spend(kind, amount) {
    this.expect(kind, amount);
    this.#left[kind] -= amount;
  }

  /** Keeps the page responsive during long work, and ends work whose view is gone. */
  async pause() {
    if (performance.now() - this.#busySince < BUSY_MS_MAX) return;
    // A browser delays the timers of a hidden tab, but not its messages.
    const { port1, port2 } = new MessageChannel();
    await new Promise((done) => {
      port1.onmessage = done;
      port2.postMessage(null);
    });
    port1.close();
    this.signal.throwIfAborted();
    this.#busySince = performance.now();
  }
}
