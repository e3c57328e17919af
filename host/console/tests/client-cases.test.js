// The client in typescript/, against a server that a test scripts.

import assert from "node:assert/strict";
import { once } from "node:events";
import { readFileSync } from "node:fs";
import { createServer } from "node:http";
import { createServer as createPlainServer } from "node:net";
import { text } from "node:stream/consumers";
import { test } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";
import { refusalIn } from "../../../typescript/src/errors.js";
import { connect, OutcomeUnknown, Unavailable } from "../../../typescript/src/index.js";
import { verdictOn } from "../../../typescript/src/verdicts.js";
import { eventually } from "./cluster.js";

/** @import { ServerResponse } from "node:http" */
/** @import { AddressInfo } from "node:net" */
/** @import { TestContext } from "node:test" */
/** @import { ConnectOptions } from "../../../typescript/src/index.js" */
/** @typedef {{call: string, body: string, key: unknown, order: unknown}} Post */
/** @typedef {{status: number, error?: string, stated?: string, verdict: string}} Case */

const cases = JSON.parse(
  readFileSync(new URL("../../../tests/clients/call_cases.json", import.meta.url), "utf8"),
);
/** @type {Record<string, string>} */
const TOLD = { Refused: "refused", Unavailable: "unavailable", OutcomeUnknown: "unknown" };
const FINAL = { "Quorate-Outcome": "final" };
const DESCRIPTION = {
  paths: { "/put": { post: { parameters: [{}] } }, "/get": { post: { parameters: [] } } },
};

/**
 * Returns a client of a module with the command `put` and the query `get`.
 * @param {TestContext} t
 * @param {(post: Post, answer: ServerResponse, count: number) => unknown} onPost
 * @param {Partial<ConnectOptions>} [options]
 */
async function scripted(t, onPost, options) {
  const posts = /** @type {Post[]} */ ([]);
  const server = createServer(async (asked, answer) => {
    if (asked.method === "GET") return answer.end(JSON.stringify(DESCRIPTION));
    const { "idempotency-key": key, "quorate-order": order } = asked.headers;
    const body = await text(asked).catch(() => "");
    const post = { call: String(asked.url?.split("?")[0].split("/").at(-1)), body, key, order };
    onPost(post, answer, posts.push(post));
  });
  await once(server.listen(0, "127.0.0.1"), "listening");
  const urls = `http://127.0.0.1:${/** @type {AddressInfo} */ (server.address()).port}`;
  const client = connect({ urls, module: "m", attemptTimeoutMs: 60_000, ...options });
  t.after(() => {
    client.close();
    server.close().closeAllConnections();
  });
  return { client, posts };
}

/**
 * Answers each call with its arguments, as a frontend of this release does.
 * @param {Post} post
 * @param {ServerResponse} answer
 */
function echo({ call, body }, answer) {
  if (call !== "calls.json") return answer.writeHead(200, FINAL).end(body);
  const one = (/** @type {{arguments: object}} */ it) => ({
    status: 200,
    outcome: "final",
    body: JSON.stringify(it.arguments),
  });
  answer.writeHead(200, FINAL).end(JSON.stringify(JSON.parse(body).map(one)));
}

for (const one of /** @type {Case[]} */ ([...cases.errors, ...cases.answers])) {
  test(`the caller hears the truth after ${JSON.stringify(one)}`, async (t) => {
    const body = one.error ? JSON.stringify({ error: one.error, code: 1, message: "" }) : "<p>";
    for (const [history, told] of Object.entries(cases.told[one.verdict])) {
      const lost = history === "alone" ? 0 : 1;
      // The call is given up between two attempts, once it has had the answer twice.
      const patience = new AbortController();
      const { client, posts } = await scripted(t, (_, answer, count) => {
        if (count <= lost) return answer.destroy();
        answer.writeHead(one.status, one.stated ? { "Quorate-Outcome": one.stated } : {}).end(body);
      });
      const { fetch } = globalThis;
      const counted = t.mock.method(globalThis, "fetch", async (/** @type {[URL]} */ ...sent) => {
        const answer = await fetch(...sent);
        const whole = new Response(await answer.text(), answer);
        if (posts.length >= lost + 2) setImmediate(() => patience.abort(new Unavailable()));
        return whole;
      });
      const error = await client.call("put", {}, { signal: patience.signal }).catch((it) => it);
      counted.mock.restore();
      assert.equal(TOLD[error.name], told, history);
    }
  });
}

test("only the listed statuses are refusals", () => {
  const statuses = Array.from({ length: 600 }, (_, status) => status);
  const answers = statuses.map((status) => refusalIn(status, "<p>", undefined));
  const refusing = (/** @type {boolean} */ isRead) =>
    new Set(answers.filter((it) => verdictOn(it, isRead) !== "unknown").map((it) => it.status));
  const listed = cases.statuses;
  assert.deepEqual(refusing(false), new Set(listed.refusing));
  assert.deepEqual(refusing(true), new Set([...listed.refusing, ...listed.refusing_reads]));
});

test("a query that a gateway forbids is not repeated", async (t) => {
  const { client, posts } = await scripted(t, ({ call }, answer) => {
    if (call === "get") answer.writeHead(403).end("<p>");
  });
  client.call("put").catch(() => {});
  await assert.rejects(client.call("get"), { name: "Refused", status: 403 });
  assert.equal(posts.filter(({ call }) => call === "get").length, 1);
});

test("a value that JSON would change is sent as it was meant, or refused", async (t) => {
  const { client, posts } = await scripted(t, echo);
  class Hidden {
    get cents() {
      return 7;
    }
  }
  const refused = [
    ...[NaN, Infinity, -Infinity, 2 ** 53, -(2 ** 53), Symbol(), () => {}],
    ...[[undefined], Array(1), new Map([["a", 1]]), new Set([1]), new Date(NaN), /a/, new Error()],
    ...[new Uint16Array(1), new ArrayBuffer(1), Promise.resolve(), Object(NaN), new Hidden()],
    { [Symbol()]: 1 },
  ];
  for (const wrong of refused) {
    const values = { deep: [{ wrong }] };
    await assert.rejects(client.call("put", values), TypeError);
    await assert.rejects(client.batch([{ call: "put", arguments: values }]), TypeError);
    assert.throws(() => client.watch("get", values, () => {}), TypeError);
  }
  await assert.rejects(client.call("put", new Map([["a", 1]])), TypeError);
  assert.equal(posts.length, 0);

  const bytes = [Uint8Array.of(1, 255), Buffer.of(2)];
  const exact = { bytes, at: new Date(0), zero: -0, wide: 2n ** 60n, cut: "\ud83d", no: undefined };
  await client.call("put", exact);
  const json = `{"bytes":[[1,255],[2]],"at":"1970-01-01T00:00:00.000Z","zero":0,`;
  assert.equal(posts[0].body, `${json}"wide":"1152921504606846976","cut":"\\ud83d"}`);
});

test("commands wait for each other and share a request, and a query does not wait", async (t) => {
  let release = () => {};
  const { client, posts } = await scripted(t, (post, answer, count) => {
    if (count > 1) return echo(post, answer);
    release = () => echo(post, answer);
  });
  const commands = [0, 1, 2].map((at) =>
    client.call("put", { at }, at === 1 ? { idempotencyKey: "mine" } : {}),
  );
  await eventually(() => assert.equal(posts.length, 1));
  assert.deepEqual(await client.call("get", { of: 1 }), { of: 1 });
  release();
  assert.deepEqual(await Promise.all(commands), [{ at: 0 }, { at: 1 }, { at: 2 }]);

  const sent = posts.map(({ call, order }) => `${call} ${String(order).split(".")[1]}`);
  assert.deepEqual(sent, ["put 1", "get undefined", "calls.json 2"]);
  const [own, made] = JSON.parse(posts[2].body);
  assert.deepEqual(own, { call: "put", key: "mine", arguments: { at: 1 } });
  assert.equal(made.floor, Number(made.key.split(".")[1]));
});

test("no call fails because it has shared a request, and 0.6.0 gets none", async (t) => {
  for (const headers of [FINAL, {}]) {
    const { client, posts } = await scripted(t, ({ call, body }, answer) => {
      if (call === "calls.json") answer.writeHead(413).end("<p>");
      else answer.writeHead(200, headers).end(body);
    });
    const values = [0, 1, 2, 3].map((at) => ({ at }));
    assert.deepEqual(await Promise.all(values.map((it) => client.call("put", it))), values);
    const alone = posts.filter(({ call }) => call === "put").map(({ body }) => JSON.parse(body));
    assert.deepEqual([alone, posts.length > alone.length], [values, headers === FINAL]);
  }
});

test("a command that is given up holds back no later one, and stays in doubt", async (t) => {
  const denied = JSON.stringify({ error: "NOT_FOUND", code: 1032, message: "no module" });
  const { client, posts } = await scripted(t, (post, answer, count) => {
    if (count === 2) echo(post, answer);
    if (count === 3) answer.writeHead(404, { "Quorate-Outcome": "refused" }).end(denied);
  });
  const [patience, idempotencyKey] = [new AbortController(), "mine"];
  const first = client.call("put", {}, { signal: patience.signal, idempotencyKey });
  const later = client.call("put", { at: 2 });
  await eventually(() => assert.equal(posts.length, 1));
  patience.abort();
  await assert.rejects(first, OutcomeUnknown);
  assert.deepEqual(await later, { at: 2 });
  await assert.rejects(client.call("put", {}, { idempotencyKey }), OutcomeUnknown);
});

test("a slow answer is no silence", async (t) => {
  const PARTS = 15;
  const trickle = async (/** @type {Post} */ _, /** @type {ServerResponse} */ answer) => {
    for (let part = 0; part < PARTS; part++) await sleep(100, answer.write(" "));
    answer.end("7");
  };
  const { client, posts } = await scripted(t, trickle, { attemptTimeoutMs: 1000 });
  assert.equal(await client.call("get"), 7);
  assert.equal(posts.length, 1);
});

test("a request that has found no connection has no unknown outcome", async (t) => {
  // This port never ends the handshake of TLS, or answers it with plain text.
  for (const greeting of ["", "HTTP/1.1 400 Bad Request\r\n\r\n"]) {
    const server = createPlainServer((socket) => {
      socket.on("error", () => {});
      socket.write(greeting);
      t.after(() => void socket.destroy());
    });
    await once(server.listen(0, "127.0.0.1"), "listening");
    t.after(() => void server.close());
    const urls = `https://127.0.0.1:${/** @type {AddressInfo} */ (server.address()).port}`;
    await assert.rejects(connect({ urls, module: "m", timeoutMs: 400 }).call("put"), Unavailable);
  }
});

test("the silence of a call ends no stream at the URL of a proxy", async (t) => {
  const results = JSON.stringify({ revision: 0, results: { 1: { result: 7 } } });
  const script = (/** @type {Post} */ post, /** @type {ServerResponse} */ answer, count = 0) => {
    if (post.call === "watch.json") answer.write(`event: quorate.results\ndata: ${results}\n\n`);
    else if (count > 2) echo(post, answer);
  };
  const { client, posts } = await scripted(t, script, { attemptTimeoutMs: 500 });
  await new Promise((done) => client.watch("get", {}, done));
  await client.call("put");
  await client.call("put");
  assert.equal(posts.filter(({ call }) => call === "watch.json").length, 1);
});

test("a wide integer that an old module writes as a number keeps its digits", async (t) => {
  const result = '[9007199254740993,-9007199254740993,9007199254740991,"a \\"9007199254740993"]';
  const event = `event: quorate.results\ndata: {"revision":0,"results":{"1":{"result":${result}}}}`;
  const { client } = await scripted(t, ({ call }, answer) =>
    call === "watch.json" ? answer.write(`${event}\n\n`) : answer.writeHead(200, FINAL).end(result),
  );
  const exact = ["9007199254740993", "-9007199254740993", 2 ** 53 - 1, 'a "9007199254740993'];
  assert.deepEqual(await client.call("put"), exact);
  assert.deepEqual(await new Promise((done) => client.watch("get", {}, done)), exact);
});

/**
 * Returns an event for the first query of a client that has asked for patches.
 * @param {unknown} line
 */
const eventWith = (line) =>
  `event: quorate.results\ndata: {"revision":0,"names":["1"]}\ndata: ${line}\n\n`;

test("patches keep text and wide integers, whatever a listener does to its results", async (t) => {
  const streams = /** @type {ServerResponse[]} */ ([]);
  const { client } = await scripted(t, (_, answer) => streams.push(answer));
  const seen = /** @type {unknown[][]} */ ([]);
  client.watch("get", {}, (result) => seen.push(/** @type {unknown[]} */ (result).reverse()));
  await eventually(() => assert.equal(streams.length, 1));

  const lines = [
    '{"result":["😀,\\"é",9007199254740993,1]}',
    JSON.stringify([[0, 3], '"\\\\,\u2028"', [3, 4]]),
    JSON.stringify(['{"result":[0', [2, 6]]),
  ];
  for (const [at, line] of lines.entries()) {
    await eventually(() => assert.equal(seen.length, at));
    streams[0].write(eventWith(line));
  }
  const expected = [
    [1, "9007199254740993", '😀,"é'],
    [1, "\\,\u2028", "9007199254740993", '😀,"é'],
    [1, "\\,\u2028", "9007199254740993", 0],
  ];
  await eventually(() => assert.deepEqual(seen, expected));
});

test("a listener skips the patches that have piled up", async (t) => {
  const { client } = await scripted(t, (_, answer) => {
    answer.write(eventWith('{"result":[0,0]}'));
    for (let at = 1; at <= 1000; at++)
      answer.write(eventWith(`[[0,${at}],"${at}",[${at},${at + 1}]]`));
  });
  const seen = /** @type {unknown[]} */ ([]);
  client.watch("get", {}, (result) => seen.push(result));
  await eventually(() => assert.deepEqual(seen.at(-1), [...Array(1001).keys(), 0]));
  assert.ok(seen.length < 100, `the listener was called ${seen.length} times`);
});
