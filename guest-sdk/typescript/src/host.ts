// The functions of the runtime. It checks each value against its declared type, so they are
// `unknown` here. A number names a table, index, topic, queue or outbox by its position.

import type { Caller } from "./context.ts";
import type { ErrorName } from "./failure.ts";

interface Host {
  declare(description: string, functions: unknown[], context: unknown, failure: unknown): void;

  get(table: number, key: unknown): unknown;
  has(table: number, key: unknown): boolean;
  put(table: number, key: unknown, row: unknown): void;
  delete(table: number, key: unknown): void;
  clear(table: number): number;
  page(table: number, cursor: unknown, rows: number): unknown;
  open(table: number, index: number | null, range: object, hasRows: boolean): number;
  next(cursor: number): unknown;
  close(cursor: number): void;

  publish(topic: number, event: unknown, accounts: bigint[] | null): void;
  putJob(queue: number, key: unknown, dueMs: number, payload: unknown): void;
  deleteJob(queue: number, key: unknown): void;
  /** Returns the name and the message of the failure, if the request is refused. */
  send(
    outbox: number,
    key: unknown,
    payload: unknown,
    request: object,
  ): [ErrorName, string] | undefined;

  lsn(): bigint;
  schema(): number;
  caller(): Caller;
  findUser(name: string, host: string): bigint | undefined;
  findRole(name: string): bigint | undefined;
  nameOf(id: bigint): string | undefined;
  may(privilege: string): boolean;
  inactiveRoles(): string[];
  validUntil(timeMs: number): void;

  random(): number;
  randomUUID(): string;
  randomBytes(count: number): Uint8Array;
  trace(level: number, text: string): void;
  encodeText(text: string): Uint8Array;
  decodeText(bytes: Uint8Array, isFatal: boolean): string;
  parseJson(bytes: Uint8Array): unknown;
  clone(value: unknown): unknown;
  /** Ends the call, in a way that no `catch` can stop. */
  abort(message: string): never;
}

const found = (globalThis as { __quorate?: Host }).__quorate;
if (!found) {
  throw new Error(
    "a service runs only in its built module. In a test, load that with Harness, and import the " +
      "service with `import type`",
  );
}

export const host: Host = found;
