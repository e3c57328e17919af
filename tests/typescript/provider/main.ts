// Plays the customer and the payment provider of docs/extend/outside.md, on loopback. The arguments
// are the guide's command that starts the cluster.

import assert from "node:assert/strict";
import { spawn } from "node:child_process";
import { createHmac } from "node:crypto";
import { once } from "node:events";
import fs from "node:fs";
import http from "node:http";
import type { AddressInfo } from "node:net";
import { text } from "node:stream/consumers";

const TOKEN = "payments-key-0123456789";
const SIGNING_KEY = Buffer.from("signing-key-of-the-test-01234567");
const ORDER = "00000000-0000-4000-8000-000000000007";
const PATIENCE_MS = 300_000;

const signal = AbortSignal.timeout(PATIENCE_MS);
const provider = http.createServer().listen(0, "127.0.0.1");
await once(provider, "listening");
const { port } = provider.address() as AddressInfo;
const receivers = fs.readFileSync("receivers.conf", "utf8");
fs.writeFileSync("receivers.conf", receivers.replace(":4242", `:${port}`));

// The cluster ends with its input, and so with this process.
const [program = "", ...words] = process.argv.slice(2);
const options = ["--frontends", "1", "--temporary", "--json", "--stop-with-stdin"];
const secret = `whsec_${SIGNING_KEY.toString("base64")}`;
const cluster = spawn(program, [...words, ...options], {
  env: { ...process.env, PAYMENTS_KEY: TOKEN, PAYMENTS_WEBHOOK_SECRET: secret },
  stdio: ["pipe", "pipe", "inherit"],
});
const [addresses] = await once(cluster.stdout, "data", { signal });
const shop = `${new URL(JSON.parse(addresses).service).origin}/modules/shop`;

async function post(path: string, body: string, headers = {}): Promise<string> {
  const answer = await fetch(`${shop}/${path}`, { method: "POST", body, headers, signal });
  const content = await answer.text();
  assert.ok(answer.ok, content);
  return content;
}

const call = (name: string, more = {}): Promise<string> =>
  post(name, JSON.stringify({ order: ORDER, ...more }));

/** Calls a command, accepts the request that follows, and returns its path and its body. */
async function acceptedRequest(command: string, more = {}): Promise<[string, string]> {
  const [[request, response]] = await Promise.all([
    once(provider, "request", { signal }),
    call(command, more),
  ]);
  assert.equal(request.headers.authorization, `Bearer ${TOKEN}`);
  const body = await text(request);
  response.end();
  return [request.url, body];
}

const charge = JSON.stringify({ order: ORDER, cents: 1200 });
assert.deepEqual(await acceptedRequest("buy", { cents: 1200 }), ["/v1/charges", charge]);

const event = JSON.stringify({ type: "charge.succeeded", order: ORDER });
const seconds = Math.floor(Date.now() / 1000);
const signature = createHmac("sha256", SIGNING_KEY).update(`first.${seconds}.${event}`);
await post("hooks/payments", event, {
  "webhook-id": "first",
  "webhook-timestamp": `${seconds}`,
  "webhook-signature": `v1,${signature.digest("base64")}`,
});
assert.equal(await call("state"), '"Paid"');

cluster.stdin.end();
await once(cluster, "exit", { signal });
provider.close();
console.log("the order is paid");
