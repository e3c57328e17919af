// A query that a test watches. It runs again when the host would run it, and no sooner.

import { isDeepStrictEqual } from "node:util";

/** The time after which a query runs again if it has read the clock, and has named no time. */
const CLOCK_INTERVAL_US = 1_000_000n;

/** The things on which the result of a run depends, as far as the host can see. */
export class Dependencies {
  /** For each read, a function that tells whether the read would still give the same. */
  readonly #reads: (() => boolean)[] = [];
  #validUntilUs: bigint | undefined;
  #nextTickUs: bigint | undefined;

  /** Makes a read, and remembers it with its result. */
  record<T>(read: () => T): T {
    const found = read();
    this.#reads.push(() => isDeepStrictEqual(read(), found));
    return found;
  }

  /** Keeps the earliest of the times that the query names. */
  endAt(timeUs: bigint): void {
    if (this.#validUntilUs === undefined || timeUs < this.#validUntilUs) {
      this.#validUntilUs = timeUs;
    }
  }

  /** Notes that the query has fetched its context, which has this time. */
  noteClock(timeUs: bigint): void {
    this.#nextTickUs = timeUs + CLOCK_INTERVAL_US;
  }

  areCurrent(nowUs: bigint): boolean {
    const endUs = this.#validUntilUs ?? this.#nextTickUs;
    const hasEnded = endUs !== undefined && nowUs >= endUs;
    return !hasEnded && this.#reads.every((isSame) => isSame());
  }
}

/** A query that a test watches. */
export interface Watch<Result> {
  /**
   * Returns the results that a subscriber has got since the last `take`, the oldest first. Each
   * differs from the one before it. A failure is in the list as its `CallError`.
   */
  take(): Result[];
}

export class WatchedQuery<Result> implements Watch<Result> {
  readonly #run: (dependencies: Dependencies) => Result;
  readonly #nowUs: () => bigint;
  readonly #untaken: Result[] = [];
  #last: { dependencies: Dependencies; content: unknown } | undefined;

  constructor(run: (dependencies: Dependencies) => Result, nowUs: () => bigint) {
    this.#run = run;
    this.#nowUs = nowUs;
    this.runAgain();
  }

  take(): Result[] {
    this.refresh();
    return this.#untaken.splice(0);
  }

  /** Runs the query if its last run is out of date. */
  refresh(): void {
    if (!this.#last?.dependencies.areCurrent(this.#nowUs())) this.runAgain();
  }

  /** Runs the query, and keeps its result if that differs. */
  runAgain(): void {
    const dependencies = new Dependencies();
    const result = this.#run(dependencies);
    // A copy stays as it is if the test changes the result. The stack of an error does not count.
    const content =
      result instanceof Error ? { ...result, message: result.message } : structuredClone(result);
    if (!this.#last || !isDeepStrictEqual(content, this.#last.content)) this.#untaken.push(result);
    this.#last = { dependencies, content };
  }
}
