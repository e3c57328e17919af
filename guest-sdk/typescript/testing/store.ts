// The rows and jobs of a module, in memory. A key is a string with one character for each byte, so
// that strings sort as the keys do.

export interface Job {
  dueUs: bigint;
  payload: Uint8Array;
}

export function keyOf(bytes: Uint8Array): string {
  return Buffer.from(bytes).toString("latin1");
}

export function bytesOf(key: string): Uint8Array {
  return Buffer.from(key, "latin1");
}

export class MemoryStore {
  readonly jobs = new Map<string, Job>();
  readonly #rows = new Map<string, Uint8Array>();
  readonly #sortedKeys: string[] = [];
  /** The steps that take back the changes of the open transaction, the oldest first. */
  #undoing: (() => void)[] | undefined;

  get(key: string): Uint8Array | undefined {
    return this.#rows.get(key);
  }

  /** Sets a row, or removes it. */
  set(key: string, value: Uint8Array | undefined): void {
    const old = this.#rows.get(key);
    this.#undoing?.push(() => this.set(key, old));
    if (value) this.#rows.set(key, value);
    else this.#rows.delete(key);
    if (value && !old) this.#sortedKeys.splice(this.#positionOf(key), 0, key);
    if (old && !value) this.#sortedKeys.splice(this.#positionOf(key), 1);
  }

  /** Sets a job, or removes it. */
  setJob(key: string, job: Job | undefined): void {
    const old = this.jobs.get(key);
    this.#undoing?.push(() => this.setJob(key, old));
    if (job) this.jobs.set(key, job);
    else this.jobs.delete(key);
  }

  /** Returns up to `count` keys from `low` to just before `high`, and whether there are more. */
  keys(low: string, high: string, isReverse: boolean, count: number): [string[], boolean] {
    const [start, end] = [this.#positionOf(low), this.#positionOf(high)];
    const keys = isReverse
      ? this.#sortedKeys.slice(Math.max(start, end - count), end).reverse()
      : this.#sortedKeys.slice(start, Math.min(end, start + count));
    return [keys, end - start > count];
  }

  /** Runs `change`, and takes back its changes if it throws. */
  transaction<T>(change: () => T): T {
    const undoing: (() => void)[] = [];
    this.#undoing = undoing;
    try {
      return change();
    } catch (error) {
      this.#undoing = undefined;
      for (const undo of undoing.reverse()) undo();
      throw error;
    } finally {
      this.#undoing = undefined;
    }
  }

  /** Returns the position of the first key that is not lower. */
  #positionOf(key: string): number {
    let [low, high] = [0, this.#sortedKeys.length];
    while (low < high) {
      const middle = (low + high) >>> 1;
      if ((this.#sortedKeys[middle] ?? "") < key) low = middle + 1;
      else high = middle;
    }
    return low;
  }
}
