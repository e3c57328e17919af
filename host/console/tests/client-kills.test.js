// The client in typescript/ makes many calls while one frontend after the other is killed.

import assert from "node:assert/strict";
import { test } from "node:test";
import { eventually } from "./cluster.js";
import { place, record, Seats } from "./seats.js";

const [CALLS, KILLS] = [10_000, 6];

const cluster = Seats.forFile();

test("10,000 calls through repeated kills run exactly once each, in order", async (t) => {
  const seats = cluster.client(t, { attemptTimeoutMs: undefined });
  const watched = record(seats, { show: "aida" });
  const { position } = await seats.callWithPosition("taken", { show: "aida" });
  const published = /** @type {number[]} */ ([]);
  const following = (async () => {
    for await (const { data } of seats.events({ topics: ["changes"], after: position })) {
      if (published.push(data.seat) === CALLS) return;
    }
  })();

  // A second run of a command would fail. The kills go round, so they hit the client's frontend,
  // and every other one hits the leader.
  const numbers = Array.from({ length: CALLS }, (_, seat) => seat);
  const roundCalls = Math.ceil(CALLS / KILLS);
  for (let round = 0; round < KILLS; round++) {
    const victim =
      round % 2 === 0 ? Math.floor(round / 2) : await eventually(() => cluster.leader());
    let answered = 0;
    const reserve = async (/** @type {number} */ seat) => {
      assert.equal((await seats.call("reserve", place("aida", seat))).guest, "ann");
      if (++answered === Math.floor(roundCalls / 3)) cluster.kill(victim);
    };
    await Promise.all(numbers.slice(round * roundCalls, (round + 1) * roundCalls).map(reserve));
    await cluster.restart(victim);
  }

  assert.deepEqual(await seats.call("taken", { show: "aida" }), numbers);
  await following;
  assert.deepEqual(published, numbers);
  await watched.shows(numbers);
  const counts = watched.seen.map((taken) => /** @type {number[]} */ (taken).length);
  assert(
    counts.every((count, at) => at === 0 || count > counts[at - 1]),
    `the watch went back or repeated a result: ${counts}`,
  );
});
