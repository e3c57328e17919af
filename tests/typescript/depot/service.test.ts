import assert from "node:assert/strict";
import { readFileSync, writeFileSync } from "node:fs";
import { test } from "node:test";
import { Harness } from "#quorate/testing";
import type * as first from "./first.ts";
import type * as service from "./service.ts";

test("an upgrade converts, migrates and indexes the rows of the first version", () => {
  const old = new Harness<typeof first>("first.wasm");
  old.fuelLimit = Infinity;
  old.call("fill", { first: 0, count: 600 });
  const depot = old.upgrade<typeof service>();

  assert.deepEqual(depot.select("stock")[1], {
    aisle: 0,
    item: "item 102",
    count: 102,
    brand: "label 4",
    keeper: null,
  });
  assert.deepEqual(depot.select("suppliers").at(-1), { code: "S-99", since: 1999 });
  assert.deepEqual(depot.select("counters").at(-1), { name: "counter 99", value: -99 });
  assert.deepEqual(depot.call("pieces", { brand: "label 0" }), { 0: 8526n, 1: 8729n, 2: 8330n });
});

test("an upgrade fails if a step of it needs more fuel than the new version asks for", () => {
  // The harness reads the last copy of the description.
  const module = readFileSync("target/module.core.wasm");
  module.write('"fuel":9999', module.lastIndexOf('"fuel":null'));
  writeFileSync("target/frugal.wasm", module);

  const old = new Harness<typeof first>("first.wasm");
  old.call("fill", { first: 0, count: 5 });
  assert.throws(() => old.upgrade("target/frugal.wasm"), { message: /its 9999 units of fuel/ });
});

test("an order is visible to its user alone, who is reminded of it", () => {
  const depot = new Harness<typeof service>();
  const [ann, bob] = [depot.user("ann"), depot.user("bob")];
  depot.caller = ann;
  const id = depot.call("order", { parcel: { type: "Envelope" }, due_ms: 1000 });
  depot.advance(1000);

  assert.deepEqual(depot.events, [{ topic: "reminders", data: id, to: [ann.id] }]);
  assert.deepEqual(
    depot.select("orders").map((order) => [order.id, order.stage]),
    [[id, "Overdue"]],
  );
  depot.caller = bob;
  assert.deepEqual(depot.select("orders"), []);
  const stock = { count: 1n, brand: "", keeper: null };
  assert.throws(() => depot.call("receive", { aisle: 0, item: "", stock }), {
    message: "'bob'@'%' may not receive goods",
  });
});

test("the service's own check finds its problems", () => {
  const depot = new Harness<typeof service>();
  depot.call("receive", { aisle: 0, item: "nut", stock: { count: -1n, brand: "", keeper: null } });
  assert.deepEqual(depot.check(), ["'nut' is short"]);
});
