// Requests to other services, and their answers.

import { Failure } from "./failure.ts";
import { host } from "./host.ts";
import { type Content, encoded, Message } from "./message.ts";
import { checkOptions } from "./names.ts";

/** The most hours for which a request is repeated, as in `guest-sdk/wire/src/outbound.rs`. */
export const REPEAT_HOURS_MAX = 720;

/** An HTTP request. A `payload` is not sent: it waits with the request, for the handler. */
export type OutboxRequest<P = void> = Content & {
  /** The path below the receiver's URL, with its query. Use `encodeURIComponent` for its parts. */
  readonly path: string;
  /** By default, it is `POST`. */
  readonly method?: "GET" | "HEAD" | "POST" | "PUT" | "PATCH" | "DELETE";
} & (undefined extends P ? { readonly payload?: P } : { readonly payload: P });

/** The answer of a receiver. */
export interface StatusAnswer extends Message {
  readonly type: "Status";
  /** True for a status from 200 to 299. */
  readonly ok: boolean;
  readonly status: number;
  /** True if headers or the body are cut off or missing, because of their limits. */
  readonly isTruncated: boolean;
}

/**
 * The end of a request. With `NotSent`, it has certainly not left the cluster. With `Unknown`, it
 * may have taken effect. It is not sent again.
 */
export type Answer =
  | StatusAnswer
  | { readonly type: "NotSent"; readonly ok: false }
  | { readonly type: "Unknown"; readonly ok: false };

/** An answer as the runtime passes it. */
export type PlainAnswer =
  "NotSent" | "Unknown" | Pick<StatusAnswer, "status" | "headers" | "body" | "isTruncated">;

export function answerOf(plain: PlainAnswer): Answer {
  if (typeof plain === "string") return { type: plain, ok: false };
  const ok = plain.status >= 200 && plain.status < 300;
  return Object.assign(new Message(plain), plain, { type: "Status" as const, ok });
}

/** Requests to one receiver. They have no order; to get one, send the next from the handler. */
export class Outbox<K, P> {
  readonly #position: number;

  /** @internal */
  constructor(position: number) {
    this.#position = position;
  }

  /**
   * Stores a request with the other writes of this command or job. The key names one effect, and
   * the header `Idempotency-Key` is a hash of it. So a job must not make a random one: after a
   * restore, the job runs again with other random numbers.
   *
   * Throws the `Failure` `DUPLICATE` if a request with this key has not been handled yet, `BUSY` if
   * too many wait for the receiver, and `TOO_LARGE` if a part exceeds its limit.
   */
  send(key: K, request: OutboxRequest<P>): void {
    checkOptions(request, ["path", "method", "headers", "json", "body", "payload"]);
    const { path, method = "POST", payload } = request;
    if (!/^($|[/?])/.test(path)) {
      throw new TypeError("begin the path with '/'; the file of receivers has the rest of the URL");
    }
    const refusal = host.send(this.#position, key, payload, { method, path, ...encoded(request) });
    if (refusal) throw new Failure(...refusal);
  }
}
