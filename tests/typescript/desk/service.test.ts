import assert from "node:assert/strict";
import { test } from "node:test";
import { CallError, Harness, type User } from "#quorate/testing";
import type * as service from "./service.ts";

function statusOf(call: () => unknown): number {
  try {
    call();
    return 200;
  } catch (error) {
    if (error instanceof CallError) return error.status;
    throw error;
  }
}

test("each caller reaches only its calls, although the service is guarded", () => {
  const app = new Harness<typeof service>();
  const statuses = (caller: User): number[] => {
    app.caller = caller;
    const names = ["whoami", "ownName", "count", "clear"] as const;
    return names.map((name) => statusOf(() => app.call(name)));
  };

  assert.deepEqual(statuses(app.caller), [200, 200, 200, 200]);
  assert.deepEqual(statuses(app.visitor), [200, 401, 401, 401]);
  assert.deepEqual(statuses(app.user("ann")), [200, 200, 403, 403]);
  assert.deepEqual(statuses(app.user("ann", { roles: ["clerks"] })), [200, 200, 200, 403]);
  assert.deepEqual(statuses(app.user("ann", { privileges: ["USE MODULE"] })), [200, 200, 403, 200]);
});

test("a visitor watches only public queries, and reads no table", () => {
  const app = new Harness<typeof service>();
  app.caller = app.visitor;
  assert.equal(typeof app.watch("whoami").take()[0], "string");
  const [refusal] = app.watch("count").take();
  assert.equal(refusal instanceof CallError && refusal.status, 401);
  assert.throws(() => app.select("notes"), { status: 401 });
});

test("a visitor has no id and no name", () => {
  const app = new Harness<typeof service>();
  app.caller = app.visitor;
  const visitor = "a visitor with isVisitor,roles,claims";
  assert.deepEqual([app.call("whoami"), app.call("write", { text: "a" })], [visitor, visitor]);
});

test("queries, commands and `visible` see the claims that the service names", () => {
  const app = new Harness<typeof service>();
  app.call("write", { text: "of root" });
  app.caller = app.user("ann", { claims: { email: "ann@desk.example", phone: "1" } });
  const ann = 'ann with {"email":"ann@desk.example"}';
  assert.deepEqual([app.call("whoami"), app.call("write", { text: "own" })], [ann, ann]);
  assert.deepEqual(app.select("notes"), [{ text: "own", email: "ann@desk.example" }]);
});
