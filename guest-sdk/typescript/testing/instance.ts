// One instance of a built module, with the imports and exports of `wit/`. The offsets in this file
// are those of the canonical ABI of WebAssembly's component model.

import { Reader, Writer } from "./bytes.ts";
import { FUEL_EXPORT } from "./counting.ts";
import { NEVER_US, WaitingRequest } from "./outbox.ts";
import { bytesOf, keyOf, type MemoryStore } from "./store.ts";
import type { Dependencies } from "./watch.ts";

/** The limits at which a cluster ends a call. */
const LIMITS = {
  key: 4 << 10,
  value: 1 << 20,
  jobKey: 1 << 10,
  jobPayload: 64 << 10,
  changes: 1024,
  command: 1 << 20,
  page: 256 << 10,
};

/** The prices of `guest-sdk/wire/src/fuel.rs`. Each byte that an import moves costs one unit. */
const [CALL, SEEK, ROW, WRITE, JOB] = [400, 6000, 600, 4000, 22_000];
/** The fuel that the functions of an interface cost beyond `CALL`. The store's functions differ. */
const INTERFACE_FUEL: Record<string, number> = {
  accounts: SEEK,
  events: WRITE,
  jobs: JOB,
  outbox: 3 * SEEK + 4 * WRITE,
};
/** A traced line costs at least as much as this many bytes. */
const LINE_BYTES = 1 << 10;

/** A user of a test. */
export interface User {
  readonly id: bigint;
  readonly name: string;
  readonly roles: readonly bigint[];
  readonly privileges: readonly string[] | "all";
  /** The claims of the user's token. The service sees only those that it names. */
  readonly claims?: Readonly<Record<string, string>>;
}

/** The world of one call. */
export interface Surroundings {
  store: MemoryStore;
  lsn: bigint;
  timeUs: bigint;
  schema: number;
  seed: Uint8Array;
  caller: User;
  /** The claims that the service names. */
  claimNames: readonly string[];
  /** The fuel of the call, which may be `Infinity`. */
  fuel: number;
  /** The numbers of all users and roles, by `'name'@'%'` and by name. */
  accounts: ReadonlyMap<string, bigint>;
  emit(topic: string, body: Uint8Array): void;
  trace(line: string): void;
  /** Only a run of a watched query has them. */
  dependencies: Dependencies | undefined;
}

/** The refusal of a call, as the module has returned it. */
export class Refusal extends Error {
  readonly code: number;
  readonly sqlstate: string;

  constructor(code: number, sqlstate: string, message: string) {
    super(message);
    this.code = code;
    this.sqlstate = sqlstate;
  }
}

function checkLimit(amount: number, limit: number, what: string): void {
  if (amount > limit)
    throw new Refusal(1153, "08S01", `limit exceeded by ${what}: at most ${limit}`);
}

type Export = (...values: (number | bigint)[]) => number;

export class Instance {
  readonly #exports: WebAssembly.Exports;
  readonly #around: Surroundings;
  readonly #fuelLeft: WebAssembly.Global;
  readonly #granted: bigint;
  #movedBytes = 0;
  #panic: string | undefined;

  constructor(module: WebAssembly.Module, around: Surroundings) {
    this.#around = around;
    const known: Record<string, WebAssembly.ModuleImports> = {
      store: this.#storeImports(),
      accounts: this.#accountImports(),
      ...this.#otherImports(),
    };
    const imports: WebAssembly.Imports = {};
    for (const { module: from, name } of WebAssembly.Module.imports(module)) {
      const group = from.replace(/^.*\/|@.*$/g, "");
      imports[from] ??= {};
      imports[from][name] = this.#paid(known[group]?.[name] as Export, INTERFACE_FUEL[group]);
    }
    this.#exports = new WebAssembly.Instance(module, imports).exports;

    this.#granted = BigInt(Math.floor(Math.min(around.fuel, Number.MAX_SAFE_INTEGER)));
    this.#fuelLeft = this.#exports[FUEL_EXPORT] as WebAssembly.Global;
    this.#fuelLeft.value = this.#granted;
  }

  get fuelUsed(): number {
    return Number(this.#granted - this.#fuelLeft.value);
  }

  /** Returns the reply to a request, or the command that it has become. */
  evaluate(request: Uint8Array): { isCommand: boolean; bytes: Uint8Array } {
    const http = 2;
    const at = this.#result("evaluate", 0n, 0, 0, 0, http, ...this.#pass(request), 4, 0);
    return { isCommand: this.#view.getUint8(at) === 1, bytes: this.#listAt(at + 4) };
  }

  apply(command: Uint8Array): Uint8Array {
    checkLimit(command.length, LIMITS.command, "the bytes of a command");
    return this.#listAt(this.#result("apply", ...this.#pass(command)));
  }

  runJob(key: Uint8Array, payload: Uint8Array): void {
    this.#result("run-job", ...this.#pass(key), ...this.#pass(payload));
  }

  scan(table: string, cursor: Uint8Array | undefined): [Uint8Array, Uint8Array | undefined] {
    const name = [0, 0, 0, ...this.#pass(Buffer.from("")), ...this.#pass(Buffer.from(table))];
    const at = this.#result(
      "scan",
      ...name,
      ...this.#pass(Uint8Array.of(0)),
      ...this.#passOption(cursor),
    );
    return [this.#listAt(at), this.#optionAt(at + 8)];
  }

  check(cursor: Uint8Array | undefined): [Uint8Array, Uint8Array | undefined] {
    const at = this.#result("check", ...this.#passOption(cursor));
    return [this.#listAt(at), this.#optionAt(at + 8)];
  }

  migrate(from: number, cursor: Uint8Array | undefined): Uint8Array | undefined {
    return this.#optionAt(this.#result("migrate", from, ...this.#passOption(cursor)));
  }

  /** Returns the answer that a client of HTTP gets for a refusal. */
  httpFailure({ code, sqlstate, message }: Refusal): Uint8Array {
    const texts = [sqlstate, message].flatMap((text) => this.#pass(Buffer.from(text)));
    return this.#listAt(this.#call("http-failure", code, ...texts));
  }

  #pay(units: number): void {
    this.#fuelLeft.value -= BigInt(units);
  }

  /** Returns an import that pays for its call, and for the bytes that it takes and gives. */
  #paid(work: Export, units = 0): Export {
    return (...values) => {
      const movedBefore = this.#movedBytes;
      const result = work(...values);
      this.#pay(CALL + units + this.#movedBytes - movedBefore);
      return result;
    };
  }

  #checkFuel(): void {
    if (this.#fuelLeft.value > 0n) return;
    throw new Refusal(
      1153,
      "08S01",
      `the call used up its ${this.#granted} units of fuel; nothing was changed. Do less in one ` +
        "call, and leave the rest to a job. For a cluster's default module, set fuelLimit of the " +
        "Harness to Infinity; then only limits.fuel of the service holds",
    );
  }

  #call(name: string, ...values: (number | bigint)[]): number {
    try {
      const result = (this.#exports[`quorate:machine/machine@0.1.0#${name}`] as Export)(...values);
      this.#checkFuel();
      return result;
    } catch (error) {
      if (!(error instanceof WebAssembly.RuntimeError || error instanceof RangeError)) throw error;
      this.#checkFuel();
      throw new Refusal(1815, "HY000", `the module aborted: ${this.#panic ?? error.message}`);
    }
  }

  /** Calls an export that can fail, and returns the offset of its value. */
  #result(name: string, ...values: (number | bigint)[]): number {
    const at = this.#call(name, ...values);
    if (this.#view.getUint8(at) === 0) return at + 4;
    const text = (offset: number): string => Buffer.from(this.#listAt(at + offset)).toString();
    throw new Refusal(this.#view.getUint16(at + 4, true), text(8), text(16));
  }

  get #view(): DataView {
    return new DataView((this.#exports.memory as WebAssembly.Memory).buffer);
  }

  #bytes(start: number, length: number): Uint8Array {
    this.#movedBytes += length;
    return new Uint8Array(this.#view.buffer, start, length).slice();
  }

  #text(start: number, length: number): string {
    return Buffer.from(this.#bytes(start, length)).toString();
  }

  #listAt(at: number): Uint8Array {
    return this.#bytes(this.#view.getUint32(at, true), this.#view.getUint32(at + 4, true));
  }

  #optionAt(at: number): Uint8Array | undefined {
    return this.#view.getUint8(at) ? this.#listAt(at + 4) : undefined;
  }

  /** Copies a list into the module, and returns its offset and the number of its items. */
  #pass(bytes: Uint8Array, itemBytes = 1): [number, number] {
    const start = (this.#exports.cabi_realloc as Export)(0, 0, itemBytes, bytes.length);
    new Uint8Array(this.#view.buffer).set(bytes, start);
    this.#movedBytes += bytes.length;
    return [start, bytes.length / itemBytes];
  }

  #passOption(bytes: Uint8Array | undefined): number[] {
    return bytes ? [1, ...this.#pass(bytes)] : [0, 0, 0];
  }

  #putList(at: number, bytes: Uint8Array, itemBytes = 1): void {
    const [start, count] = this.#pass(bytes, itemBytes);
    this.#view.setUint32(at, start, true);
    this.#view.setUint32(at + 4, count, true);
  }

  #putOption(at: number, bytes: Uint8Array | undefined): void {
    this.#view.setUint8(at, bytes ? 1 : 0);
    if (bytes) this.#putList(at + 4, bytes);
  }

  /** Makes a read on which the result of a watched query depends. */
  #recorded<T>(read: () => T): T {
    const { dependencies } = this.#around;
    return dependencies ? dependencies.record(read) : read();
  }

  #storeImports(): WebAssembly.ModuleImports {
    const { store } = this.#around;
    const get = (key: string): Uint8Array | undefined => this.#recorded(() => store.get(key));
    const rowBytes = (key: string): number => key.length + (store.get(key)?.length ?? 0);
    const bound = (start: number, length: number): string => keyOf(this.#bytes(start, length));
    const key = (start: number, length: number): string => {
      checkLimit(length, LIMITS.key, "the bytes of a key");
      return bound(start, length);
    };
    const range = ([low = 0, lowBytes = 0, high = 0, highBytes = 0]: number[]): [
      string,
      string,
    ] => [bound(low, lowBytes), bound(high, highBytes)];
    return {
      get: (start: number, length: number, out: number) => {
        this.#pay(SEEK);
        this.#putOption(out, get(key(start, length)));
      },
      "get-many": (start: number, length: number, out: number) => {
        const [keys, values] = [new Reader(this.#bytes(start, length)), new Writer()];
        while (!keys.isDone) {
          this.#pay(SEEK);
          values.optionalBytes(get(keyOf(keys.bytes())));
        }
        this.#putList(out, values.finish());
      },
      put: (start: number, length: number, value: number, valueBytes: number) => {
        checkLimit(valueBytes, LIMITS.value, "the bytes of a row");
        this.#pay(WRITE);
        store.set(key(start, length), this.#bytes(value, valueBytes));
      },
      delete: (start: number, length: number) => {
        this.#pay(WRITE);
        store.set(key(start, length), undefined);
      },
      "delete-range": (...values: number[]) => {
        const [rowsMax = 0, out = 0] = values.slice(4);
        const [keys, hasMore] = store.keys(...range(values), false, rowsMax >>> 0);
        this.#pay(keys.reduce((sum, found) => sum + ROW + WRITE + rowBytes(found), SEEK));
        for (const found of keys) store.set(found, undefined);
        this.#view.setBigUint64(out, BigInt(keys.length), true);
        this.#putOption(out + 8, hasMore ? bytesOf(`${keys.at(-1)}\0`) : undefined);
      },
      scan: (...values: number[]) => {
        const [reverse, rowsMax = 0, out = 0] = values.slice(4);
        const ends = range(values);
        const [all, hasRest] = this.#recorded(() => store.keys(...ends, reverse === 1, rowsMax));
        let bytes = 0;
        const keys = all.filter((found, at) => {
          bytes += rowBytes(found);
          return at === 0 || bytes <= LIMITS.page;
        });
        const hasMore = hasRest || keys.length < all.length;
        this.#pay(SEEK + ROW * keys.length);

        const pairs = new Writer();
        for (const found of keys) pairs.bytes(bytesOf(found)).bytes(get(found) ?? bytesOf(""));
        this.#putList(out, pairs.finish());
        this.#putOption(
          out + 8,
          hasMore ? bytesOf(`${keys.at(-1)}${reverse ? "" : "\0"}`) : undefined,
        );
      },
    };
  }

  #accountImports(): WebAssembly.ModuleImports {
    const { accounts, caller } = this.#around;
    const putNumber = (out: number, name: string): void => {
      const id = this.#recorded(() => accounts.get(name));
      this.#view.setUint8(out, id === undefined ? 0 : 1);
      this.#view.setBigUint64(out + 8, id ?? 0n, true);
    };
    return {
      "find-user": (
        name: number,
        nameBytes: number,
        host: number,
        hostBytes: number,
        out: number,
      ) => putNumber(out, `'${this.#text(name, nameBytes)}'@'${this.#text(host, hostBytes)}'`),
      "find-role": (name: number, length: number, out: number) =>
        putNumber(out, this.#text(name, length)),
      "name-of": (id: bigint, out: number) => {
        const found = this.#recorded(() => [...accounts].find(([, own]) => own === id));
        this.#putOption(out, found && Buffer.from(found[0]));
      },
      may: (name: number, length: number) =>
        Number(caller.privileges === "all" || caller.privileges.includes(this.#text(name, length))),
      "inactive-roles": (out: number) => this.#putList(out, new Uint8Array(), 4),
    };
  }

  #otherImports(): Record<string, WebAssembly.ModuleImports> {
    const { store, lsn, timeUs, schema, seed, caller, emit, trace, dependencies } = this.#around;
    let [events, jobChanges] = [0, 0];
    const jobKey = (start: number, length: number): string => {
      checkLimit(length, LIMITS.jobKey, "the bytes of a job's key");
      checkLimit(++jobChanges, LIMITS.changes, "the jobs that one call changes");
      return keyOf(this.#bytes(start, length));
    };
    const current = (out: number): void => {
      dependencies?.noteClock(timeUs);
      this.#view.setBigUint64(out, lsn, true);
      this.#view.setUint32(out + 8, 0, true);
      this.#view.setBigUint64(out + 16, timeUs, true);
      this.#view.setUint32(out + 24, schema, true);
      this.#view.setBigUint64(out + 32, caller.id, true);
      this.#putList(out + 40, Buffer.from(caller.name));
      this.#putList(out + 48, new Uint8Array(BigUint64Array.from(caller.roles).buffer), 8);
    };
    return {
      context: { current, seed: (out: number) => this.#putList(out, seed) },
      claims: {
        get: (start: number, length: number, out: number) => {
          const name = this.#text(start, length);
          const value = this.#around.claimNames.includes(name) ? caller.claims?.[name] : undefined;
          this.#putOption(out, value === undefined ? undefined : Buffer.from(value));
        },
      },
      events: {
        emit: (
          topic: number,
          topicBytes: number,
          _key: number,
          _keyBytes: number,
          body: number,
          bodyBytes: number,
        ) => {
          checkLimit(++events, LIMITS.changes, "the events of one call");
          emit(this.#text(topic, topicBytes), this.#bytes(body, bodyBytes));
        },
      },
      jobs: {
        put: (
          key: number,
          length: number,
          dueUs: bigint,
          payload: number,
          payloadBytes: number,
        ) => {
          checkLimit(payloadBytes, LIMITS.jobPayload, "the bytes of a job's payload");
          store.setJob(jobKey(key, length), { dueUs, payload: this.#bytes(payload, payloadBytes) });
        },
        delete: (key: number, length: number) => store.setJob(jobKey(key, length), undefined),
      },
      outbox: {
        send: (start: number, length: number) => {
          const [stored, keyInUse] = [0, 1];
          const packed = this.#bytes(start, length);
          const { id } = new WaitingRequest(packed);
          if (store.jobs.has(id)) return keyInUse;
          store.setJob(id, { dueUs: NEVER_US, payload: packed });
          return stored;
        },
      },
      trace: {
        line: (_level: number, start: number, length: number) => {
          this.#pay(Math.max(LINE_BYTES - length, 0));
          const line = this.#text(start, length);
          if (line.startsWith("panicked at ")) this.#panic = line;
          else trace(line);
        },
      },
      space: { declare: () => {} },
      watch: { "valid-until": (endUs: bigint) => dependencies?.endAt(BigInt.asUintN(64, endUs)) },
    };
  }
}
