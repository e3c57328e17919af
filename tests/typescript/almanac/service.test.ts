import assert from "node:assert/strict";
import { test } from "node:test";
import { Harness } from "#quorate/testing";
import type * as service from "./service.ts";

const DAY = 24 * 3600_000;

test("a time that the clocks skip or repeat has one run", () => {
  const runsFrom = (day: string): string[] => {
    const app = new Harness<typeof service>();
    app.now = new Date(`${day}T12:00:00Z`);
    app.advance(2 * DAY);
    return app.call("runs", { schedule: "report" });
  };
  assert.deepEqual(runsFrom("2030-03-30"), ["03-30T01:30", "03-31T01:00", "04-01T00:30"]);
  assert.deepEqual(runsFrom("2030-10-26"), ["10-26T00:30", "10-27T00:30", "10-28T01:30"]);
});

test("after an outage, one run in steps is for the latest time", () => {
  const app = new Harness<typeof service>();
  app.now = new Date("2030-04-15T00:00:00Z");
  app.advance(0);
  assert.deepEqual(app.call("runs", { schedule: "purge" }), ["04-01 null", "04-01 0", "04-01 1"]);
});

test("an upgrade neither skips nor repeats a time", () => {
  const app = new Harness<typeof service>();
  app.now = new Date("2030-01-01T12:00:00Z");
  app.upgrade().advance(0);
  app.upgrade().advance(0);
  assert.deepEqual(app.call("runs", { schedule: "report" }), ["01-01T01:30"]);
});
