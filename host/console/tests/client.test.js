// Calls, batches and events of the client in typescript/, against three frontends.

import assert from "node:assert/strict";
import { test } from "node:test";
import { connect, OutcomeUnknown, Refused, Unavailable } from "../../../typescript/src/index.js";
import { EventParser } from "../../../typescript/src/server-events.js";
import { eventually } from "./cluster.js";
import { Relay } from "./relay.js";
import { place, Seats } from "./seats.js";

const cluster = Seats.forFile();

/**
 * Returns a client that reaches the first frontend through a relay.
 * @param {import("node:test").TestContext} t
 * @param {Parameters<Seats["client"]>[1]} [options]
 */
async function relayed(t, options) {
  const relay = await Relay.start(t, cluster.restUrls()[0]);
  return { relay, seats: cluster.client(t, { urls: relay.url, ...options }) };
}

test("a call returns its result, or throws the module's error", async (t) => {
  const seats = cluster.client(t);
  assert.equal((await seats.call("reserve", place("aida", 7))).guest, "ann");
  assert.deepEqual(await seats.call("taken", { show: "aida" }), [7]);
  const error = await seats.call("reserve", place("aida", 7)).catch((error) => error);
  assert(error instanceof Refused);
  const expected = ["DUPLICATE", 1062, 409, "seat 7 is taken"];
  assert.deepEqual([error.error, error.code, error.status, error.message], expected);
  await assert.rejects(seats.call("taken"), { error: "INVALID_ARGUMENT", status: 400 });

  const show = { genre: "Play", cents: { box: 2n ** 53n + 1n }, is_open: true, parts: [] };
  await seats.call("announce", { name: "wide", show });
  const before = await seats.call("announce", { name: "wide", show });
  assert.equal(before.cents.box, "9007199254740993");
});

test("bad options are refused before anything is sent, and no message has a secret", async () => {
  const good = { urls: cluster.restUrls(), module: "seats" };
  const { host } = new URL(good.urls[0]);
  const urls = [[], [host], [`http://ann:secret@${host}`]].map((urls) => ({ urls }));
  for (const bad of [...urls, { module: "" }, { token: "a\nsecret" }, { timeoutMs: 0 }]) {
    const isRight = (/** @type {Error} */ error) =>
      error instanceof TypeError && !error.message.includes("secret");
    assert.throws(() => connect({ ...good, ...bad }), isRight);
  }
  const seats = connect(good);
  await assert.rejects(seats.call("taken", {}, { idempotencyKey: "ü" }), TypeError);
  await assert.rejects(seats.call("taken", ["aida"]), TypeError);
  await assert.rejects(seats.events({ topics: [] }).next(), TypeError);
  seats.close();
  await assert.rejects(seats.call("taken", { show: "aida" }), /the client is closed/);
});

test("a batch has an outcome for each call, and an atomic one fails as a whole", async (t) => {
  const { relay, seats } = await relayed(t);
  const calls = (/** @type {number[]} */ ...numbers) =>
    numbers.map((seat) => ({ call: "reserve", arguments: place("batch", seat) }));
  relay.plan("lose");
  const outcomes = await seats.batch(calls(1, 1, 2));
  const shown = outcomes.map(({ result, error }) => error?.error ?? result.guest);
  assert.deepEqual(shown, ["ann", "DUPLICATE", "ann"]);
  await assert.rejects(seats.batch(calls(3, 2), { atomic: true }), { status: 409, index: 1 });
  assert.deepEqual(await seats.call("taken", { show: "batch" }), [1, 2]);
});

test("all attempts have one key and one body, so a command runs once", async (t) => {
  const { relay, seats } = await relayed(t);
  relay.plan("lose", 502, 503, 429);
  const values = place("lost", 1);
  const called = seats.call("reserve", values);
  values.seat = 2;
  assert.equal((await called).guest, "ann");
  const sent = relay.requests.map(({ headers, body }) => `${headers["idempotency-key"]} ${body}`);
  assert.deepEqual(sent, Array(5).fill(sent[0]));
  assert.deepEqual(await seats.call("taken", { show: "lost" }), [1]);
});

test("commands that wait share a request, and each has its own outcome and position", async (t) => {
  const { relay, seats } = await relayed(t);
  await seats.call("reserve", place("many", 0));
  relay.plan("lose");
  const { signal } = new AbortController();
  const numbers = Array.from({ length: 150 }, (_, at) => at);
  const reserve = (/** @type {number} */ seat) =>
    seats.callWithPosition("reserve", place("many", seat), { signal });
  const [taken, first, ...others] = numbers.map(reserve);
  await assert.rejects(taken, { name: "Refused", error: "DUPLICATE" });
  await Promise.all(others);
  assert(relay.requests.length < 20, `${relay.requests.length} requests`);

  const seen = [];
  const { position } = await first;
  for await (const { data } of seats.events({ topics: ["changes"], after: position })) {
    if (seen.push(data.seat) === others.length) break;
  }
  assert.deepEqual(seen, numbers.slice(2));
  await seats.call("taken", { show: "many" });
  assert.equal(relay.requests.at(-1)?.headers["idempotency-floor"], "151");
});

test("an unknown outcome has a key that can be repeated after later calls", async (t) => {
  const { relay, seats } = await relayed(t);
  const deadline = new AbortController();
  relay.decide = () => (relay.requests.length === 1 ? "lose" : "hang");
  const called = seats.call("reserve", place("unknown", 1), { signal: deadline.signal });
  await eventually(() => assert.equal(relay.requests.length, 2));
  deadline.abort();
  const error = await called.catch((error) => error);
  assert(error instanceof OutcomeUnknown);
  assert.equal(error.cause, deadline.signal.reason);

  relay.plan();
  for (const seat of [2, 3]) await seats.call("reserve", place("unknown", seat));
  assert.equal(relay.requests.at(-1)?.headers["idempotency-floor"], "1");
  const again = await seats.call("reserve", place("unknown", 1), { idempotencyKey: error.key });
  assert.equal(again.guest, "ann");
});

test("only a key that has never been sent is replaced when it is too old", async (t) => {
  const { relay, seats } = await relayed(t);
  const horizon = 5_000_000_000;
  relay.plan({ horizon });
  assert.equal((await seats.call("reserve", place("old", 1))).guest, "ann");
  const keys = relay.requests.map(({ headers }) => String(headers["idempotency-key"]));
  const isLater = keys.map((key) => Number(key.split("-")[1]) > horizon);
  assert.deepEqual(isLater, [false, true]);

  relay.plan("lose", { horizon }, { horizon });
  const error = await seats.call("reserve", place("old", 2)).catch((error) => error);
  assert(error instanceof OutcomeUnknown);
  const again = seats.call("reserve", place("old", 2), { idempotencyKey: error.key });
  await assert.rejects(again, OutcomeUnknown);
  assert.equal(relay.requests.length, 5);
});

test("at the time limit, the error says whether the command may have run", async (t) => {
  const { relay, seats } = await relayed(t, { timeoutMs: 300 });
  relay.decide = () => "hang";
  await assert.rejects(seats.call("reserve", place("late", 1)), OutcomeUnknown);
  const signal = AbortSignal.abort();
  await assert.rejects(seats.call("reserve", place("late", 1), { signal }), { name: "AbortError" });

  const waiting = cluster.client(t, { token: () => new Promise(() => {}), timeoutMs: 50 });
  await assert.rejects(waiting.call("reserve", place("late", 1)), Unavailable);
});

test("a refused connection leaves no doubt", async (t) => {
  // The cluster has reserved this port for an identity provider, and has started none.
  const urls = [`http://127.0.0.1:${cluster.port + 15}`, cluster.restUrls()[0]];
  const seats = cluster.client(t, { urls, token: "wrong" });
  await assert.rejects(seats.call("reserve", place("late", 1)), { name: "Refused", status: 401 });
});

test("a frontend that hangs is left within the time limit, and is not asked again", async (t) => {
  const relay = await Relay.start(t, cluster.restUrls()[0]);
  relay.decide = () => "hang";
  const urls = [relay.url, cluster.restUrls()[1]];
  const seats = cluster.client(t, { urls, attemptTimeoutMs: undefined });
  await seats.call("reserve", place("hung", 1));
  assert.deepEqual(await seats.call("taken", { show: "hung" }), [1]);
  assert.equal(relay.requests.length, 1);
});

test("a refused token is renewed once for all calls, and a wrong one fails", async (t) => {
  let [login, asked] = [await cluster.addUser("bob"), 0];
  const token = async () => {
    asked += 1;
    return login.token;
  };
  const seats = cluster.client(t, { token });
  await seats.call("reserve", place("renewed", 1));
  await login.drop();
  await assert.rejects(seats.call("taken", { show: "renewed" }), { status: 401 });
  [login, asked] = [await cluster.addToken("bob"), 0];
  await Promise.all([2, 3, 4].map((seat) => seats.call("reserve", place("renewed", seat))));
  assert.equal(asked, 1);
});

test("a refusal of the user does not hide that an earlier attempt has run", async (t) => {
  const { relay, seats } = await relayed(t, { token: (await cluster.addUser("cy")).token });
  const attempts = () => relay.requests.filter(({ path }) => path.endsWith("/reserve")).length;
  relay.decide = async ({ path }) => {
    if (!path.endsWith("/reserve")) return "pass";
    if (attempts() === 2) await cluster.sql("REVOKE USE MODULE ON MODULE seats FROM cy");
    if (attempts() === 5) await cluster.sql("GRANT USE MODULE ON MODULE seats TO cy");
    return attempts() === 1 ? "lose" : "pass";
  };
  assert.equal((await seats.call("reserve", place("revoked", 1))).guest, "ann");
  assert.equal(attempts(), 5);

  // The module's own refusals are final, also after a lost answer.
  for (const [call, status] of Object.entries({ reserve: 409, missing: 404 })) {
    relay.plan("lose");
    await assert.rejects(seats.call(call, place("revoked", 1)), { name: "Refused", status });
  }
});

test("events go on after a position, each once, through a new token and a kill", async (t) => {
  let login = await cluster.addUser("di");
  const reader = cluster.client(t, { urls: cluster.restUrls(2), token: () => login.token });
  const writer = cluster.client(t);
  const { position } = await reader.callWithPosition("taken", { show: "events" });
  await writer.call("notify", { text: "another topic" });
  await writer.call("reserve", place("events", 1));
  const seen = [];
  for await (const { topic, data } of reader.events({ topics: ["changes"], after: position })) {
    seen.push(`${topic} ${data.seat}`);
    if (data.seat === 1) {
      const old = login;
      login = await cluster.addToken("di");
      await old.drop();
    }
    if (data.seat === 3) cluster.kill(2);
    if (data.seat === 5) break;
    await writer.call("reserve", place("events", data.seat + 1));
  }
  assert.deepEqual(seen, ["changes 1", "changes 2", "changes 3", "changes 4", "changes 5"]);

  await assert.rejects(reader.events({ topics: ["gossip"] }).next(), { status: 404 });
  await assert.rejects(reader.events({ after: "1-1-1" }).next(), { status: 410 });
  const waiting = reader.events().next();
  reader.close();
  assert.deepEqual(await waiting, { done: true, value: undefined });
});

test("the parser finds the same events wherever the chunks end", () => {
  const bytes = Buffer.from(': hi\n\nid: 1\r\nevent: a\r\ndata: "ü"\r\n\r\ndata:x\ndata: y\n\n');
  const expected = [
    { name: "a", id: "1", data: '"ü"' },
    { name: "message", id: undefined, data: "x\ny" },
  ];
  for (let cut = 0; cut <= bytes.length; cut++) {
    const parser = new EventParser();
    const events = [bytes.subarray(0, cut), bytes.subarray(cut)].flatMap((it) => parser.push(it));
    assert.deepEqual(events, expected);
  }
});
