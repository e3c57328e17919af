// Prints the headers of a webhook, signed by the library of its provider. `it/hooks.rs` runs this.
//
// Arguments: scheme, secret, id, age in seconds, and the file with the body.

import { readFileSync } from "node:fs";

const [scheme, secret, id, age, file] = process.argv.slice(-5);
const body = readFileSync(file);
const timestamp = Math.floor(Date.now() / 1000) - Number(age);

if (scheme === "standard") {
  const { Webhook } = await import("standardwebhooks");
  const signature = new Webhook(secret).sign(id, new Date(timestamp * 1000), body);
  console.log(`Webhook-Id: ${id}`);
  console.log(`Webhook-Timestamp: ${timestamp}`);
  console.log(`Webhook-Signature: ${signature}`);
} else if (scheme === "stripe") {
  const { default: Stripe } = await import("stripe");
  const signed = { payload: body.toString(), secret, timestamp };
  console.log(`Stripe-Signature: ${Stripe.webhooks.generateTestHeaderString(signed)}`);
} else {
  const { sign } = await import("@octokit/webhooks-methods");
  console.log(`X-GitHub-Delivery: ${id}-${timestamp}`);
  console.log(`X-Hub-Signature-256: ${await sign(secret, body.toString())}`);
}
