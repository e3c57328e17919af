// The headers and the body of requests, answers and webhooks. The harness uses this file too, so it
// must not import the runtime.

import type { host } from "./host.ts";

/** The runtime parses bytes for less fuel than text. The harness has no runtime. */
const runtime = (globalThis as { __quorate?: typeof host }).__quorate;

/** The headers and the body of a message that you write. Give `json` or `body`, or neither. */
export type Content = { readonly headers?: Readonly<Record<string, string>> } & (
  | { readonly json?: unknown; readonly body?: never }
  | { readonly body: string | Uint8Array; readonly json?: never }
);

/** The headers and the body of a message that you read. */
export class Message<Name extends string = string> {
  /** The first value of each header, by its name in lower case. */
  readonly headers: Readonly<Partial<Record<Name, string>>>;
  readonly body: Uint8Array;

  /** @internal */
  constructor({ headers, body }: Pick<Message<Name>, "headers" | "body">) {
    this.headers = headers;
    this.body = body;
  }

  /** Returns the body as UTF-8. */
  text(): string {
    return new TextDecoder().decode(this.body);
  }

  /** Parses the body. Throws a `SyntaxError` if it is no JSON. */
  json(): unknown {
    try {
      if (runtime) return runtime.parseJson(this.body);
    } catch {
      // The text has no byte order mark and no invalid bytes, so it may still be JSON.
    }
    return JSON.parse(this.text());
  }
}

/** Writes a bigint as the SDK for Rust does: as a number, or beyond 2^53 as a string. */
function withoutBigint(_name: string, value: unknown): unknown {
  if (typeof value !== "bigint") return value;
  return Number.isSafeInteger(Number(value)) ? Number(value) : String(value);
}

/** Returns the body as bytes, and the headers with their names in lower case. */
export function encoded({ headers = {}, json, body }: Content): {
  headers: Record<string, string>;
  body: Uint8Array;
} {
  if (json !== undefined && body !== undefined) throw new TypeError("give json or body, not both");
  const all: Record<string, string> = Object.create(null);
  if (json !== undefined) all["content-type"] = "application/json";
  for (const [name, value] of Object.entries(headers)) all[name.toLowerCase()] = value;

  const given = body ?? JSON.stringify(json, withoutBigint) ?? "";
  return {
    headers: all,
    body: typeof given === "string" ? new TextEncoder().encode(given) : given,
  };
}
