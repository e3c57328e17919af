// The hooks for React against three frontends. react.test.js has the orders that need a simulation.

import assert from "node:assert/strict";
import { test } from "node:test";
import { eventually } from "./cluster.js";
import { mount, useCommand, useQuery } from "./react.js";
import { place, Seats } from "./seats.js";

const cluster = Seats.forFile();

test("optimistic seats show once and stay, also when the leader is killed", async (t) => {
  const leader = await cluster.leader();
  const seats = cluster.client(t, { urls: cluster.restUrls(leader) });
  const useSeats = () => ({
    taken: useQuery(seats, "taken", { show: "aida" }).data,
    // A negative number marks a seat that the stream lacks.
    ...useCommand(seats, "reserve", { optimistic: { taken: (all, { seat }) => [...all, -seat] } }),
  });
  const page = await mount(t, useSeats, {});
  await eventually(() => assert.deepEqual(page.now.taken, []));

  const numbers = Array.from({ length: 30 }, (_, at) => at + 1);
  const answers = [];
  for (const seat of numbers) {
    answers.push(page.now.run(place("aida", seat)));
    if (seat === 15) cluster.kill(leader);
    // Two further commands are in flight while the test waits.
    await answers.at(-3);
  }
  await Promise.all(answers);
  await eventually(() => assert.deepEqual(page.now.taken, numbers));

  let count = 0;
  for (const taken of page.history(({ taken }) => taken).slice(1)) {
    assert(taken.length >= count, `${taken} lacks a seat that was shown`);
    count = taken.length;
    assert.deepEqual(taken.map(Math.abs), numbers.slice(0, count));
  }
});
