// Live events and jobs.

import { host } from "./host.ts";

/** A kind of event that users of the module can follow. A command that fails sends none. */
export class Topic<T> {
  readonly #position: number;

  /** @internal */
  constructor(position: number) {
    this.#position = position;
  }

  /** Sends an event to all users with the privilege `USE MODULE`, also in a guarded service. */
  publish(event: T): void {
    host.publish(this.#position, event, null);
  }

  /** Sends an event only to these users, such as `context.caller.id`, and to these roles. */
  publishTo(accounts: readonly bigint[], event: T): void {
    host.publish(this.#position, event, [...accounts]);
  }
}

/** Work that runs later, on all frontends, also after a failover. */
export class Queue<K, P> {
  readonly #position: number;

  /** @internal */
  constructor(position: number) {
    this.#position = position;
  }

  /** Adds a job, or replaces the job with this key. A number is a time as `Date.now()` gives it. */
  put(key: K, due: Date | number, payload: P): void {
    host.putJob(this.#position, key, due.valueOf(), payload);
  }

  /** Removes a job, whether it exists or not. */
  delete(key: K): void {
    host.deleteJob(this.#position, key);
  }
}
