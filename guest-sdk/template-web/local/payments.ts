// Stands in for a payment provider on this machine. No money moves.

import { randomBytes, randomUUID } from "node:crypto";
import { createServer } from "node:http";
import { json } from "node:stream/consumers";
import { setTimeout } from "node:timers/promises";
import { Webhook } from "standardwebhooks";

const PAUSE_MS = 1500;
const DELIVERIES_MAX = 40;

/** Starts the provider, which reports to these URLs. Returns its section of a file of receivers. */
export function startPayments(port: number, hooks: readonly string[]): string {
  const secret = `whsec_${randomBytes(32).toString("base64")}`;
  const seenKeys = new Set<unknown>();

  async function report(type: string, order: string): Promise<void> {
    const [id, body] = [randomUUID(), JSON.stringify({ type, order })];
    for (let attempt = 0; attempt < DELIVERIES_MAX; attempt++) {
      await setTimeout(PAUSE_MS);
      const now = new Date();
      const headers = {
        "webhook-id": id,
        "webhook-timestamp": `${Math.floor(now.getTime() / 1000)}`,
        "webhook-signature": new Webhook(secret).sign(id, now, body),
      };
      const sent = fetch(hooks[attempt % hooks.length], { method: "POST", headers, body });
      if ((await sent.catch(() => undefined))?.ok) return;
    }
    console.error(`payments: no frontend has taken the webhook of ${order}`);
  }

  createServer(async (request, response) => {
    const content = await json(request).catch(() => ({}));
    response.writeHead(202).end();
    const key = request.headers["idempotency-key"];
    if (seenKeys.has(key)) return;
    seenKeys.add(key);
    if (request.url !== "/charges") return console.log(`payments: ${request.url}`);

    const { order, cents, email } = content as { order: string; cents: number; email?: string };
    const type = email?.startsWith("declined") ? "charge.failed" : "charge.succeeded";
    console.log(`payments: ${type}, ${cents} cents`);
    await report(type, order);
  }).listen(port, "127.0.0.1");

  return `[payments]
url = http://127.0.0.1:${port}
modules = my-module
signature = standard
signature_secret = ${secret}
`;
}
