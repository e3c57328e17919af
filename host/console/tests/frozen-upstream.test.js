// The nginx of docs/operate/network.md before stand-ins for frontends with TLS, of which one hangs.

import assert from "node:assert/strict";
import { once } from "node:events";
import { readFileSync } from "node:fs";
import { createServer as createHttpsServer, request } from "node:https";
import { createServer } from "node:net";
import { join } from "node:path";
import { text } from "node:stream/consumers";
import { test } from "node:test";
import { Cluster, eventually, freePorts } from "./cluster.js";
import { manualBlock, startNginx } from "./nginx.js";

/** The time limit of a call in the clients of services, in milliseconds. */
const CALL_MS = 30_000;

test("nginx passes calls by a frontend that accepts connections and answers nothing", async (t) => {
  const cluster = new Cluster();
  const read = (/** @type {string} */ name) => readFileSync(join(cluster.folder, name));
  t.after(() => cluster.stop());
  const port = await freePorts();
  cluster.port = port;
  const ports = [port + 4, port + 5, port + 6];
  const servers = ports.map((one) => `server 127.0.0.1:${one};`);
  const conf = manualBlock(cluster, "nginx", port)
    .replace(servers[0], servers.join(" "))
    .replaceAll("proxy_pass http://", "proxy_pass https://");
  startNginx(cluster, conf);

  const bodies = /** @type {string[]} */ ([]);
  const keys = { key: read("lake.key"), cert: read("lake.crt") };
  const healthy = () =>
    createHttpsServer(keys, async (asked, answer) => {
      bodies.push(await text(asked));
      answer.end();
    });
  let accepted = 0;
  const frozen = createServer((socket) => {
    accepted += 1;
    socket.on("error", () => socket.destroy()).resume();
  });
  for (const [at, server] of [healthy(), frozen, healthy()].entries()) {
    await once(server.listen(ports[at], "127.0.0.1"), "listening");
    t.after(() => server.close());
  }

  const call = async (/** @type {string} */ path, /** @type {string} */ body) => {
    const options = { method: "POST", ca: keys.cert, signal: AbortSignal.timeout(CALL_MS) };
    const sent = request(`https://127.0.0.1:${port}${path}`, { ...options, agent: false });
    const [answer] = await once(sent.end(body), "response");
    return answer.resume().statusCode;
  };
  await eventually(() => call("/unknown", ""));
  const sent = [...Array(12).keys()].map(String);
  for (const body of sent) assert.equal(await call("/modules/seats/reserve", body), 200);
  assert.deepEqual(bodies, sent, "each call has run once");
  assert.notEqual(accepted, 0, "nginx has met the frozen frontend");
});
