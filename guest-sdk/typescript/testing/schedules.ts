// Begins and ends the schedules of a service, as `guest-sdk/wire/src/schedule.rs` does.

import { Reader, Writer } from "./bytes.ts";
import type { Description } from "./description.ts";
import { keyOf, type MemoryStore } from "./store.ts";

const PREFIX = "\xffqueue:cron.";

export function followSchedules(
  store: MemoryStore,
  { schedules = [] }: Description,
  now: Date,
): void {
  const waiting = new Map([...store.jobs].filter(([key]) => key.startsWith(PREFIX)));
  for (const key of waiting.keys()) store.setJob(key, undefined);

  for (const { name, expression, time_zone } of schedules) {
    const prefix = `${PREFIX}${name}:`;
    const key = prefix + keyOf(Buffer.from(`${expression} ${time_zone}\0\0`));

    // A run that has begun is finished, whatever times follow it.
    const earlier = [...waiting].find(([other]) => other.startsWith(prefix))?.[1].payload;
    const payload = new Writer().unsigned(now.getTime() * 1000).raw(unfinishedRun(earlier));
    store.setJob(key, waiting.get(key) ?? { dueUs: 0n, payload: payload.finish() });
  }
}

/** Returns the part of a job's payload that follows its first time. */
function unfinishedRun(payload: Uint8Array | undefined): Uint8Array {
  if (!payload) return Uint8Array.of(0);
  const input = new Reader(payload);
  input.unsigned();
  return payload.subarray(input.position);
}
