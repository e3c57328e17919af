import assert from "node:assert/strict";
import { test } from "node:test";
import { Harness } from "#quorate/testing";
import type * as service from "./service.ts";

const MINUTE_MS = 60_000;

/** Returns a shop in which Ann, who is its caller, holds the seat A1. */
function withHold() {
  const shop = new Harness<typeof service>();
  const ann = shop.user("ann", { claims: { email: "ann@example.com", email_verified: "true" } });
  shop.caller = ann;
  const id = shop.call("hold", { seat: "A1" });
  return {
    shop,
    ann,
    id,
    notify: (type: string) => shop.webhook("payments", { json: { type, order: id } }),
    state: () => shop.call("myOrders", { limit: 100 }).find((order) => order.id === id)?.state,
    isFree: () => shop.call("seats")[0]?.isFree,
  };
}

test("a paid seat is charged once and stays sold", () => {
  const { shop, id, notify, state, isFree } = withHold();
  shop.call("pay", { id });
  assert.throws(() => shop.call("pay", { id }), { error: "CONFLICT" });
  const [charge] = shop.requests();
  assert.deepEqual(charge?.json(), { order: id, cents: 6000, email: "ann@example.com" });

  // A webhook can overtake the answer, and a provider can report one charge twice.
  notify("charge.succeeded");
  shop.answer(charge, { status: 202 });
  notify("charge.succeeded");
  notify("charge.failed");
  shop.advance(60 * MINUTE_MS);
  assert.deepEqual([state(), isFree(), shop.requests()], ["Paid", false, []]);
});

test("a seat has one holder, until the hold expires", () => {
  const { shop, ann, id } = withHold();
  shop.caller = shop.user("bob");
  assert.throws(() => shop.call("hold", { seat: "A1" }), { error: "CONFLICT" });
  shop.advance(2 * MINUTE_MS);
  shop.call("hold", { seat: "A1" });

  shop.caller = ann;
  assert.throws(() => shop.call("pay", { id }), { error: "CONFLICT" });
});

test("the end of a released hold leaves the seat to its next holder", () => {
  const { shop, id, isFree } = withHold();
  shop.call("release", { id });
  shop.advance(MINUTE_MS);
  shop.call("hold", { seat: "A1" });
  shop.advance(MINUTE_MS);
  assert.equal(isFree(), false);
});

test("a customer gets only seats that exist, and at most six", () => {
  const { shop } = withHold();
  assert.throws(() => shop.call("hold", { seat: "Z1" }), { error: "NOT_FOUND" });
  for (const seat of ["A2", "A3", "A4", "A5", "A6"]) shop.call("hold", { seat });
  assert.throws(() => shop.call("hold", { seat: "A7" }), { error: "OUT_OF_RANGE" });
});

test("a charge that has surely failed frees the seat", () => {
  for (const answer of ["NotSent", { status: 402 }, { status: 202 }] as const) {
    const { shop, id, notify, state, isFree } = withHold();
    shop.call("pay", { id });
    shop.answer(shop.requests()[0], answer);
    if (answer !== "NotSent" && answer.status === 202) notify("charge.failed");
    assert.deepEqual([state(), isFree()], ["Declined", true]);
  }
});

test("a charge with an unknown outcome keeps the seat for its webhook", () => {
  for (const answer of ["Unknown", { status: 500 }] as const) {
    const { shop, id, notify, state, isFree } = withHold();
    shop.call("pay", { id });
    shop.answer(shop.requests()[0], answer);
    shop.advance(9 * MINUTE_MS);
    assert.deepEqual([state(), isFree()], ["Paying", false]);
    notify("charge.succeeded");
    assert.equal(state(), "Paid");
  }
});

test("a late payment is refunded once, and the seat stays with its next holder", () => {
  const { shop, ann, id, notify, state, isFree } = withHold();
  shop.call("pay", { id });
  shop.answer(shop.requests()[0], "Unknown");
  shop.advance(10 * MINUTE_MS);
  assert.deepEqual([state(), isFree()], ["Unconfirmed", true]);
  shop.caller = shop.user("bob");
  shop.call("hold", { seat: "A1" });

  notify("charge.succeeded");
  const [refund] = shop.requests();
  assert.equal(refund?.path, `/charges/${id}/refund`);
  shop.answer(refund, { status: 200 });
  notify("charge.succeeded");
  shop.caller = ann;
  assert.deepEqual([state(), isFree(), shop.requests()], ["Refunded", false, []]);
});

test("an address that is not verified stays away from the payment provider", () => {
  const { shop, id } = withHold();
  shop.caller = shop.user("ann", { claims: { email: "bob@example.com" } });
  shop.call("pay", { id });
  assert.deepEqual(shop.requests()[0]?.json(), { order: id, cents: 6000 });
});

test("a customer reaches no order of another, and no report", () => {
  const { shop, id } = withHold();
  shop.caller = shop.user("bob");
  assert.deepEqual([shop.call("myOrders", { limit: 10 }), shop.call("mySeats")], [[], []]);
  assert.throws(() => shop.call("pay", { id }), { error: "NOT_FOUND" });
  assert.throws(() => shop.call("release", { id }), { error: "NOT_FOUND" });
  assert.throws(() => shop.call("report", { day: "2030-01-01" }), { status: 403 });
  assert.throws(() => shop.select("orders"), { error: "NO_SUCH_TABLE" });
});

test("a visitor sees only which seats are free", () => {
  const { shop } = withHold();
  shop.caller = shop.visitor;
  assert.deepEqual(shop.call("seats")[0], { seat: "A1", cents: 6000, isFree: false });
  assert.throws(() => shop.call("hold", { seat: "A2" }), { status: 401 });
  assert.throws(() => shop.call("myOrders", { limit: 10 }), { status: 401 });
});

test("the nightly report has the sales, and the payments that nobody has confirmed", () => {
  const { shop, id, notify } = withHold();
  shop.call("pay", { id });
  notify("charge.succeeded");
  const lost = shop.call("hold", { seat: "F1" });
  shop.call("pay", { id: lost });
  shop.advance(24 * 60 * MINUTE_MS);

  shop.caller = shop.user("cleo", { roles: ["clerks"] });
  const report = shop.call("report", { day: "2030-01-01" });
  assert.deepEqual(report, { sold: 1, cents: 6000, toCheck: [lost] });
});
