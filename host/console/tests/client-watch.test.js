// Live queries of the client in typescript/, against three frontends. The last test swaps the module.

import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { eventually } from "./cluster.js";
import { manualBlock, startNginx } from "./nginx.js";
import { Relay } from "./relay.js";
import { place, record, Seats } from "./seats.js";

/** The number of queries that a frontend allows in a stream. */
const QUERIES_MAX = 256;

const cluster = Seats.forFile();

/** @param {Relay} relay */
const openings = (relay) =>
  relay.requests.filter(
    ({ path, body }) => path.includes("watch.json") && !JSON.parse(body).stream,
  );

test("all watches share one stream, come and go, and get only results that differ", async (t) => {
  const relay = await Relay.start(t, cluster.restUrls()[1]);
  const [seats, writer] = [cluster.client(t, { urls: relay.url }), cluster.client(t)];
  const [aida, tosca] = [record(seats, { show: "aida" }), record(seats, { show: "tosca" })];
  await aida.shows([]);
  await writer.call("reserve", place("aida", 1));
  await aida.shows([1]);

  const [twin, norma] = [record(seats, { show: "aida" }), record(seats, { show: "norma" })];
  aida.stop();
  await norma.shows([]);
  await writer.call("reserve", place("aida", 2));
  await seats.sync();
  const seen = { aida: aida.seen, twin: twin.seen, tosca: tosca.seen };
  assert.deepEqual(seen, { aida: [[], [1]], twin: [[1], [1, 2]], tosca: [[]] });

  tosca.stop();
  await seats.sync();
  assert.deepEqual(JSON.parse(relay.requests.at(-1)?.body ?? "").remove, ["2"]);
  assert.equal(openings(relay).length, 1);
  for (const watch of [twin, norma]) watch.stop();
  await eventually(() => assert.equal(relay.open, 0));
});

test("after sync, the watches show a command that another frontend has answered", async (t) => {
  const [seats, writer] = [cluster.client(t, { urls: cluster.restUrls(2) }), cluster.client(t)];
  await seats.sync();
  const [left, right] = [record(seats, { show: "left" }), record(seats, { show: "right" })];
  const expected = [];
  for (let seat = 0; seat < 20; seat++) {
    const calls = ["left", "right"].map((show) => ({
      call: "reserve",
      arguments: place(show, seat),
    }));
    await writer.batch(calls, { atomic: true });
    await seats.sync();
    expected.push(seat);
    assert.deepEqual([left.seen.at(-1), right.seen.at(-1)], [expected, expected]);
  }
});

test("a change among 4,000 rows takes under 2 kB, also after a new connection", async (t) => {
  const [relay, writer] = [await Relay.start(t, cluster.restUrls()[1]), cluster.client(t)];
  const taken = Array.from({ length: 4000 }, (_, at) => 2 * at + 2);
  const reserve = (/** @type {number[]} */ numbers) =>
    writer.batch(
      numbers.map((seat) => ({ call: "reserve", arguments: place("large", seat) })),
      { atomic: true },
    );
  for (let at = 0; at < taken.length; at += 500) await reserve(taken.slice(at, at + 500));
  const seats = cluster.client(t, { urls: relay.url });
  const watched = record(seats, { show: "large" });

  /** @param {number[]} numbers */
  async function bytesFor(...numbers) {
    const before = relay.answeredBytes;
    await reserve(numbers);
    taken.push(...numbers);
    await watched.shows(taken.sort((left, right) => left - right));
    return relay.answeredBytes - before;
  }
  await watched.shows(taken);
  assert.ok(relay.answeredBytes > 15_000);
  const sizes = [await bytesFor(1), await bytesFor(4001), await bytesFor(3, 7999)];

  // Status 410 makes the client open a new stream.
  relay.plan(410);
  await seats.sync();
  assert.equal(openings(relay).length, 2);
  sizes.push(await bytesFor(9000));
  assert.ok(Math.max(...sizes) < 2000, `the changes took ${sizes} bytes`);
});

test("a query that fails, and queries above the limit, disturb no other watch", async (t) => {
  const seats = cluster.client(t);
  const wrong = record(seats, {});
  const shows = Array.from({ length: QUERIES_MAX + 1 }, (_, at) => `show ${at}`);
  const watches = shows.map((show) => record(seats, { show }));
  await seats.sync();
  assert.deepEqual(wrong.seen, ["INVALID_ARGUMENT"]);
  const ended = ["ended with 413"];
  const expected = [...Array(QUERIES_MAX - 1).fill([[]]), ended, ended];
  assert.deepEqual(
    watches.map(({ seen }) => seen),
    expected,
  );
  await seats.call("reserve", place("show 0", 1));
  await watches[0].shows([1]);
});

test("a dropped token is renewed, and a revoked right ends the watches", async (t) => {
  const first = await cluster.addUser("bob");
  let { token } = first;
  const renewing = record(cluster.client(t, { token: async () => token }), { show: "rights" });
  const fixed = record(cluster.client(t, { token }), { show: "rights" });
  await Promise.all([renewing.shows([]), fixed.shows([])]);
  ({ token } = await cluster.addToken("bob"));
  await first.drop();
  await cluster.client(t).call("reserve", place("rights", 1));
  await Promise.all([renewing.shows([1]), fixed.shows("ended with 401")]);

  await cluster.sql("REVOKE USE MODULE ON MODULE seats FROM bob");
  await renewing.shows("ended with 403");
  assert.deepEqual(renewing.seen, [[], [1], "ended with 403"]);
});

test("the stream leaves a frontend at which a call has hung", async (t) => {
  const relay = await Relay.start(t, cluster.restUrls()[0]);
  const urls = [relay.url, cluster.restUrls()[1]];
  const changes = /** @type {boolean[]} */ ([]);
  const onConnectionChange = (/** @type {boolean} */ isConnected) => changes.push(isConnected);
  const seats = cluster.client(t, { urls, attemptTimeoutMs: undefined, onConnectionChange });
  const watched = record(seats, { show: "hung" });
  await watched.shows([]);
  relay.decide = () => "hang";
  await seats.call("reserve", place("hung", 1));
  await watched.shows([1]);
  await eventually(() => assert.deepEqual(changes, [true, false, true]));
  await eventually(() => assert.equal(relay.open, 0));
});

test("watches work through nginx without sticky sessions, and through a kill", async (t) => {
  // Node.js takes a private CA only at its start, so this nginx has no TLS.
  const [port, log] = [cluster.port + 15, join(cluster.folder, "nginx.log")];
  const servers = cluster.restUrls().map((url) => `server ${new URL(url).host};`);
  const conf = manualBlock(cluster, "nginx", port)
    .replace(servers[0], servers.join(" "))
    .replace(" ssl http2;", `; access_log ${log};`);
  startNginx(cluster, conf);
  const seats = cluster.client(t, { urls: `http://127.0.0.1:${port}` });
  const watches = [];
  for (let at = 0; at < 6; at++) {
    watches.push(record(seats, { show: `proxied ${at}` }));
    await watches[at].shows([]);
    await seats.call("reserve", place(`proxied ${at}`, 1));
    await seats.sync();
    assert.deepEqual(watches[at].seen, [[], [1]]);
  }
  assert.match(readFileSync(log, "utf8"), /watch\.json HTTP\/1\.1" 410/);

  cluster.kill(2);
  await seats.call("reserve", place("proxied 0", 2));
  await watches[0].shows([1, 2]);
  assert.deepEqual(watches[5].seen, [[], [1]]);
  await cluster.restart(2);
});

test("a watch goes on after a kill of its frontend, the leader, and after a swap", async (t) => {
  const leader = await eventually(() => cluster.leader());
  const seats = cluster.client(t, { urls: cluster.restUrls(leader) });
  const [watched, still] = [record(seats, { show: "kill" }), record(seats, { show: "still" })];
  const added = record(seats, { user: 0, show: "kill" }, "seats_of");
  await watched.shows([]);
  cluster.kill(leader);
  await cluster.client(t).call("reserve", place("kill", 1));
  await watched.shows([1]);

  await cluster.restart(leader);
  await cluster.activate("seats@2.0.0");
  await seats.call("reserve", { show: "kill", seat: 2, cents: 0 });
  await seats.sync();
  assert.deepEqual([watched.seen, still.seen], [[[], [1], [1, 2]], [[]]]);
  assert.deepEqual([added.seen[0], added.seen.at(-1)], ["NOT_FOUND", [2]]);
});
