import assert from "node:assert/strict";
import { test } from "node:test";
import { Harness } from "#quorate/testing";
import type * as service from "./service.ts";

test("zod checks arguments", () => {
  const shop = new Harness<typeof service>();
  shop.call("register", { email: "ann@example.com", age: 30 });
  assert.throws(() => shop.call("register", { email: "ann", age: 3 }), {
    status: 400,
    message: /email.*>=18/s,
  });
});

test("decimals are exact, and an exception of a package shows the line that has called it", () => {
  const shop = new Harness<typeof service>();
  assert.equal(shop.call("gross", { net: "12345678901234567.89" }), "14691357892469135.79");
  assert.throws(() => shop.call("gross", { net: "x" }), {
    message: /at src\/service.ts:\d+:\n.*DecimalError.*decimal.js/s,
  });
});

test("a package may read the clock while it loads", () => {
  assert.deepEqual(new Harness<typeof service>().call("sorted", { words: ["bb", "a"] }), [
    "a",
    "bb",
  ]);
});
