import assert from "node:assert/strict";
import { test } from "node:test";
import { Harness } from "#quorate/testing";
import type * as service from "./service.ts";

test("a text is stored under its name, and clients hear of it", () => {
  const app = new Harness<typeof service>();
  app.call("put", { name: "greeting", text: "hello" });

  assert.equal(app.call("get", { name: "greeting" })?.text, "hello");
  assert.equal(app.call("get", { name: "farewell" }), null);
  assert.deepEqual(app.events, [{ topic: "changed", data: "greeting" }]);
});

test("a long name is refused", () => {
  const app = new Harness<typeof service>();

  assert.throws(() => app.call("put", { name: "n".repeat(65), text: "" }), { error: "TOO_LONG" });
  assert.deepEqual(app.select("entries"), []);
});
