import assert from "node:assert/strict";
import test from "node:test";

import { check, judge } from "./rule.js";

test("a change may lose as many rows as the setting says", () => {
  assert.equal(judge({ name: "orders", "lost-rows": 2 }, { most: "2" }), undefined);
  assert.ok(judge({ name: "orders", "lost-rows": 3 }, { most: "2" }));
});

test("wrong settings are rejected", () => {
  assert.equal(check({ most: "2" }), undefined);
  assert.ok(check({ most: "two" }));
  assert.ok(check({ mots: "2" }));
});
