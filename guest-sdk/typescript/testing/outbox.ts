// Requests, answers and webhooks in the formats of `guest-sdk/wire/src/outbound.rs`.

import { type Content, encoded, Message } from "../src/message.ts";
import { Reader, Writer } from "./bytes.ts";
import { keyOf } from "./store.ts";

/** A request is kept as a job with this due time, under the key that its answer will have. */
export const NEVER_US = 2n ** 64n - 1n;
const BODY_BYTES_MAX = 256 << 10;
const HEAD_BYTES_MAX = 16 << 10;

/** The answer that a test gives to a request. */
export type GivenAnswer = "NotSent" | "Unknown" | (Content & { readonly status: number });

/** A request that waits for its answer. */
export class WaitingRequest extends Message {
  /** The name of the outbox and the encoded key. Requests with the same key have the same id. */
  readonly id: string;
  readonly outbox: string;
  readonly method: string;
  readonly path: string;
  /** @internal */
  readonly payload: Uint8Array;

  /** @internal */
  constructor(packed: Uint8Array) {
    const input = new Reader(packed);
    const [outbox, _receiver, _hours] = [input.text(), input.text(), input.number()];
    const [key, payload, method, path] = [input.bytes(), input.bytes(), input.text(), input.text()];
    const headers = Object.fromEntries(input.list(() => [input.text(), input.text()]));
    super({ headers, body: input.bytes() });
    this.id = `\xffqueue:outbox.${outbox}:${keyOf(key)}`;
    this.outbox = outbox;
    this.method = method;
    this.path = path;
    this.payload = payload;
  }
}

/** Writes as much of the headers and the body as their limits allow. Returns whether all fits. */
function writeMessage(out: Writer, headers: [string, string][], body: Uint8Array): boolean {
  let headBytes = 0;
  const kept = headers.filter(([name, value]) => {
    headBytes += Buffer.byteLength(`${name}: ${value}\r\n`);
    return headBytes <= HEAD_BYTES_MAX;
  });
  out.unsigned(kept.length);
  for (const [name, value] of kept) out.text(name).text(value);
  out.bytes(body.subarray(0, BODY_BYTES_MAX));
  return headBytes <= HEAD_BYTES_MAX && body.length <= BODY_BYTES_MAX;
}

/** Returns the payload of the job that runs the handler of a request. */
export function packedAnswer(request: WaitingRequest, answer: GivenAnswer): Uint8Array {
  const out = new Writer().bytes(request.payload);
  if (typeof answer === "string") {
    out.byte(answer === "NotSent" ? 1 : 2);
  } else {
    const { headers, body } = encoded(answer);
    const fits = writeMessage(out.byte(0).unsigned(answer.status), Object.entries(headers), body);
    out.byte(fits ? 0 : 1);
  }
  // The last field is set only after a restore.
  return out.byte(0).finish();
}

/** Returns the payload of the job that runs a hook, or `undefined` if the webhook is too large. */
export function packedWebhook(chosen: string[], webhook: Content): Uint8Array | undefined {
  const [out, { headers, body }] = [new Writer(), encoded(webhook)];
  const kept = Object.entries(headers).filter(([name]) => chosen.includes(name));
  return writeMessage(out, kept, body) ? out.finish() : undefined;
}
