import assert from "node:assert/strict";
import { test } from "node:test";
import { Harness } from "#quorate/testing";
import type * as service from "./service.ts";

type Courier = Harness<typeof service>;

const BODY_BYTES_MAX = 256 << 10;

const courier = (): Courier => new Harness<typeof service>();
const send = (app: Courier, number: number, request: object = { path: "/" }): void =>
  app.call("send", { number, request: JSON.stringify(request) });
const seen = (app: Courier): unknown[] => app.events.map(({ data }) => JSON.parse(String(data)));

test("requests wait by outbox and key, with their methods, headers and bodies", () => {
  const app = courier();
  app.call("sendUnusual");
  send(app, 2, { path: "/b?c", method: "PUT", headers: { "Content-Type": "x/y" }, json: "é" });
  send(app, 1, { path: "/a", body: "text" });

  const json = { "content-type": "application/json" };
  assert.deepEqual(
    app.requests().map((it) => [it.outbox, it.method, it.path, it.headers, it.text()]),
    [
      ["letters", "POST", "/a", {}, "text"],
      ["letters", "PUT", "/b?c", { "content-type": "x/y" }, '"é"'],
      ["letters", "POST", "", json, '[5,"1152921504606846976"]'],
      ["letters", "POST", "", {}, "\0\ufffd"],
    ],
  );
  assert.equal(app.advance(1e9), 0);
});

test("the handler gets the key, the payload and each kind of answer, once", () => {
  const app = courier();
  for (const number of [1, 2, 3, 4, 5]) send(app, number);
  const [first, second, third, fourth, fifth] = app.requests();
  app.answer(first, { status: 202, headers: { ETag: "e" }, body: "é" });
  app.answer(second, { status: 402, json: 1 });
  app.answer(third, "NotSent");
  app.answer(fourth, "Unknown");
  app.answer(fifth, { status: 200, body: "x".repeat(BODY_BYTES_MAX + 1) });

  assert.deepEqual(seen(app), [
    [["a", 1], "7", "Status", true, 202, { etag: "e" }, "é", false],
    [["a", 2], "7", "Status", false, 402, { "content-type": "application/json" }, "1", false],
    [["a", 3], "7", "NotSent", false],
    [["a", 4], "7", "Unknown", false],
    [["a", 5], "7", "Status", true, 200, {}, "x".repeat(20), true],
  ]);
  assert.deepEqual(
    app.requests().map((it) => it.outbox),
    ["receipts"],
  );
  assert.throws(() => app.answer(first, "Unknown"), /waits for no answer/);
});

test("a key is in use until its handler has succeeded", () => {
  const app = courier();
  send(app, 1);
  assert.throws(() => send(app, 1), { error: "DUPLICATE" });

  app.call("setOutage", { lasts: true });
  assert.throws(() => app.answer(app.requests()[0], "Unknown"), { error: "BUSY" });
  assert.deepEqual(app.requests(), []);
  assert.throws(() => send(app, 1), { error: "DUPLICATE" });

  app.call("setOutage", { lasts: false });
  assert.equal(app.advance(0), 1);
  assert.deepEqual(seen(app), [[["a", 1], "7", "Unknown", false]]);
  send(app, 1);
});

test("a mistake is named, and a failed call leaves no request", () => {
  const app = courier();
  app.fuelLimit = Infinity;
  const mistakes: [object, RegExp][] = [
    [{ path: "charges" }, /begin the path with '\/'/],
    [{ path: "/", url: "/" }, /there is no option 'url'/],
    [{ path: "/", json: 1, body: "" }, /json or body, not both/],
    [{ path: "/", body: 1 }, /the body must be a string or a Uint8Array, not 1/],
    [{ path: "/", headers: { a: 1 } }, /the header 'a' must be a string/],
    [{ path: "/", payload: "7" }, /the payload must be/],
    [{ path: "/", body: "x".repeat(BODY_BYTES_MAX + 1) }, /the body of a request may have/],
  ];
  for (const [request, message] of mistakes) assert.throws(() => send(app, 1, request), message);
  assert.throws(() => app.call("sendInQuery"), /the query 'sendInQuery' cannot use an outbox/);

  const request = JSON.stringify({ path: "/" });
  assert.throws(() => app.call("send", { number: 1, request, fails: true }), { error: "DENIED" });
  assert.deepEqual(app.requests(), []);
});

test("a hook gets the body, and only the headers that it has chosen", () => {
  const app = courier();
  app.webhook("post", { headers: { "X-EVENT": "push", other: "o" }, json: { price: 1.5 } });
  assert.deepEqual(seen(app), [["push", { "x-event": "push" }, { price: 1.5 }]]);

  // The largest body is usable with the default fuel.
  const charge = { id: "ch_3MmlLrLkdIwHu7ix0snN0B15", cents: 1200, paid: true, name: "Zoë" };
  const count = Math.floor((BODY_BYTES_MAX - 1) / Buffer.byteLength(`${JSON.stringify(charge)},`));
  app.webhook("ledger", { json: Array(count).fill(charge) });
  app.webhook("ledger", { body: "\ufeff[1]" });
  assert.deepEqual(seen(app).slice(1), [count, 1]);

  const body = "x".repeat(BODY_BYTES_MAX + 1);
  assert.throws(() => app.webhook("post", { body }), { error: "TOO_LARGE" });
  assert.throws(() => app.webhook("post", { body: "{" }), /SyntaxError/);
  assert.throws(() => app.webhook("other", {}), { error: "NOT_FOUND" });
});
