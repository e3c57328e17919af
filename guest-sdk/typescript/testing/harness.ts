// Runs the built module without a cluster, in any test runner. Tests import it as
// "#quorate/testing".

import { createHash } from "node:crypto";
import fs from "node:fs";
import type { Content } from "../src/message.ts";
import type { Call } from "../src/service.ts";
import { checkAccess, VISITOR } from "./access.ts";
import { Reader, Writer } from "./bytes.ts";
import { withCounter } from "./counting.ts";
import { columnsOf, type Description, descriptionOf, jsonOf, typedValue } from "./description.ts";
import { Instance, Refusal, type Surroundings, type User } from "./instance.ts";
import {
  type GivenAnswer,
  NEVER_US,
  packedAnswer,
  packedWebhook,
  WaitingRequest,
} from "./outbox.ts";
import { followSchedules } from "./schedules.ts";
import { bytesOf, MemoryStore } from "./store.ts";
import { type Dependencies, type Watch, WatchedQuery } from "./watch.ts";

export type { GivenAnswer, User, WaitingRequest, Watch };

const BUILT = new URL("../../target/module.core.wasm", import.meta.url);
/** The number of jobs or of steps after which a loop counts as endless. */
const STEPS_MAX = 100_000;
const INDEX_STEP_ROWS = 256;
/** The fuel that a service asks for by default, and the most that it gets beside another module. */
const [DEFAULT_FUEL, BESIDE_FUEL] = [100_000_000, 10_000_000];
/** A large command has this fuel for each of its bytes, up to the default of a service. */
const COMMAND_BYTE_FUEL = 100;
/** The factor by which an answer or a webhook has more. */
const MESSAGE_WEIGHT = 10;

const HOST: User = { id: 0n, name: "", roles: [], privileges: "all" };
const ROOT: User = { id: 1n, name: "root", roles: [], privileges: "all" };

/** The error that a client of HTTP would get. */
export class CallError extends Error {
  readonly status: number;
  /** The name of the error, such as `NOT_FOUND`. It is `APPLICATION` for a code of your own. */
  readonly error: string;
  readonly code: number;

  constructor(status: number, body: { error: string; code: number; message: string }) {
    super(body.message);
    this.name = "CallError";
    this.status = status;
    this.error = body.error;
    this.code = body.code;
  }
}

export interface LiveEvent {
  topic: string;
  data: unknown;
  /** The users and roles that get the event. Without it, all users with `USE MODULE` do. */
  to?: bigint[];
}

/** A value of SELECT. A number is a bigint only if a `number` would round it. */
export type Cell = null | number | bigint | string | Uint8Array;

/** The calls that a file exports, by their names. */
type Calls<Exports> = {
  [Name in keyof Exports as Exports[Name] extends Call<infer Own, unknown, unknown>
    ? Own
    : never]: Exports[Name];
};

/** A client may leave out each argument that can be `null`. */
type Sent<Args> = {
  [Name in keyof Args as null extends Args[Name] ? never : Name]: Args[Name];
} & Partial<Args>;

type ArgsOf<C> =
  C extends Call<string, infer Args, unknown>
    ? object extends Sent<Args>
      ? [Sent<Args>?]
      : [Sent<Args>]
    : never;

type ResultOf<C> = C extends Call<string, unknown, infer Result> ? Result : never;

/** The exports of a service whose types a test does not import. */
interface AnyCalls {
  call: Call<string, Record<string, unknown>, unknown>;
}

function readCell(input: Reader): Cell {
  const narrowed = (number: bigint): Cell =>
    Number.isSafeInteger(Number(number)) ? Number(number) : number;
  const tag = input.byte();
  if (tag === 0) return null;
  if (tag === 1) return narrowed(input.signed());
  if (tag === 2) return narrowed(input.unsigned());
  return tag === 4 ? input.text() : input.bytes();
}

function requestOf(name: string, args: unknown): Uint8Array {
  const head = new Writer().text("POST").text(`/${name}`).text("").unsigned(0);
  return head.text(jsonOf(args ?? {})).finish();
}

/** Returns the result that the host gives to the subscriber of a command. */
function unwatchable(name: string): CallError {
  const message = `'${name}' is a command; only a query can be watched`;
  return new CallError(400, { error: "INVALID_ARGUMENT", code: 1210, message });
}

/** Reads the status and the JSON of an answer in HTTP. */
function readAnswer(input: Reader): [number, unknown] {
  const status = Number(input.unsigned());
  input.list(() => [input.text(), input.text()]);
  const parts = input.list(() => (input.byte() === 0 ? input.text() : ""));
  return [status, JSON.parse(parts.join(""))];
}

/**
 * A module with its rows and jobs, in memory. `Exports` is `typeof import("./service.ts")`, from
 * which `call` gets its types.
 */
export class Harness<Exports = AnyCalls> {
  /** The time of the next call. It moves only if a test sets it, or calls `advance`. */
  now: Date = new Date("2030-01-01T00:00:00Z");
  /** The user of the next call. At first it is root, who has all privileges. */
  caller: User = ROOT;
  /** The `caller` who has not logged in. */
  readonly visitor: User = VISITOR;
  /**
   * The most fuel of a command or job: at first that of a module beside the default one. Set it to
   * the cluster's `module_fuel`, or to `Infinity` for the default module. The service's own
   * `limits.fuel` holds too. As on a cluster, a command has at least 100 units for each byte.
   */
  fuelLimit: number = BESIDE_FUEL;
  /** The fuel that the last command or job has used. */
  fuelUsed = 0;
  /** The live events so far. */
  readonly events: LiveEvent[] = [];
  /** The lines that the module has written with `console`. They also go to the test's console. */
  readonly logs: string[] = [];

  #module: WebAssembly.Module;
  #description: Description;
  #schema: number;
  #lsn = 0n;
  #seeds = 0;
  readonly #store = new MemoryStore();
  readonly #accounts = new Map([["'root'@'%'", ROOT.id]]);
  readonly #watched: WatchedQuery<unknown>[] = [];

  /** Loads the module that `npm run build` has written, or a copy of an earlier one. */
  constructor(file: string | URL = BUILT) {
    [this.#module, this.#description] = load(file);
    this.#schema = this.#description.schema;
    followSchedules(this.#store, this.#description, this.now);
  }

  /** Returns the user with this name, who has these roles, privileges and claims from now on. */
  user(
    name: string,
    rights: {
      roles?: readonly string[];
      privileges?: readonly string[];
      claims?: Readonly<Record<string, string>>;
    } = {},
  ): User {
    const id = this.#numberOf(`'${name}'@'%'`);
    const roles = (rights.roles ?? []).map((role) => this.#numberOf(role));
    return {
      id,
      name,
      roles: roles.sort((one, other) => Number(one - other)),
      privileges: rights.privileges ?? [],
      claims: rights.claims ?? {},
    };
  }

  /** Makes a call as a client would, and returns its result. Throws a `CallError` if it fails. */
  call<Name extends keyof Calls<Exports> & string>(
    name: Name,
    ...[args]: ArgsOf<Calls<Exports>[Name]>
  ): ResultOf<Calls<Exports>[Name]> {
    const request = requestOf(name, args);
    const { isCommand, bytes } = this.#evaluate(this.caller, name, request);
    const apply = (instance: Instance) => instance.apply(bytes);
    const reply = isCommand ? this.#runEntry(this.caller, apply, bytes.length) : bytes;
    return this.#resultOf(name, reply) as ResultOf<Calls<Exports>[Name]>;
  }

  /**
   * Watches a query as the present caller, also through later upgrades. As on a cluster, the query
   * runs again only if something that it has read changes, or if the time has come that it has
   * named with `context.validUntil`. Without that, a query that reads the clock runs each second.
   */
  watch<Name extends keyof Calls<Exports> & string>(
    name: Name,
    ...[args]: ArgsOf<Calls<Exports>[Name]>
  ): Watch<ResultOf<Calls<Exports>[Name]> | CallError> {
    const [request, caller] = [requestOf(name, args), this.caller];
    const run = (dependencies: Dependencies): unknown => {
      try {
        const { isCommand, bytes } = this.#evaluate(caller, name, request, dependencies);
        return isCommand ? unwatchable(name) : this.#resultOf(name, bytes);
      } catch (error) {
        if (error instanceof CallError) return error;
        throw error;
      }
    };
    const query = new WatchedQuery(run, () => this.#nowUs);
    this.#watched.push(query);
    return query as Watch<ResultOf<Calls<Exports>[Name]> | CallError>;
  }

  /** Returns the rows that `SELECT *` shows the caller, in the order of their keys. */
  select(table: string): Record<string, Cell>[] {
    if (this.caller.id === VISITOR.id) {
      const message = "a visitor reads no table; log in";
      throw new CallError(401, { error: "ACCESS_DENIED", code: 1045, message });
    }

    const { tables, types } = this.#description;
    const found = tables.find(({ name }) => name === table.toLowerCase());
    if (found?.role === "Hidden") {
      const message = `the table '${table}' is private; SELECT reads only a table with \`visible\``;
      throw new CallError(404, { error: "NO_SUCH_TABLE", code: 1146, message });
    }

    const columns = found ? columnsOf(found, types) : [];
    const pages = this.#pages((it, cursor) => it.scan(table.toLowerCase(), cursor));
    const [input, rows] = [new Reader(Buffer.concat(pages)), [] as Record<string, Cell>[]];
    while (!input.isDone) rows.push(Object.fromEntries(columns.map((it) => [it, readCell(input)])));
    return rows;
  }

  /** Lets time pass, and runs each job at its time. Returns their number. A failed job throws. */
  advance(milliseconds: number): number {
    const end = this.now.getTime() + milliseconds;
    for (let count = 0; count < STEPS_MAX; count++) {
      const due = [...this.#store.jobs].filter(([, job]) => job.dueUs <= end * 1000);
      due.sort(
        ([key, job], [otherKey, other]) =>
          Number(job.dueUs - other.dueUs) || (key < otherKey ? -1 : 1),
      );
      if (!due[0]) {
        this.now = new Date(end);
        return count;
      }

      const [key, { dueUs, payload }] = due[0];
      this.now = new Date(Math.max(this.now.getTime(), Number(dueUs / 1000n)));
      this.#runJob(key, payload);
    }
    throw new Error(`${STEPS_MAX} jobs have run, and more are due; does a job add itself for now?`);
  }

  /** Returns the requests that wait for an answer, by outbox and key. Nothing is sent. */
  requests(): WaitingRequest[] {
    const waiting = [...this.#store.jobs.values()].filter((job) => job.dueUs === NEVER_US);
    const requests = waiting.map((job) => new WaitingRequest(job.payload));
    return requests.sort((one, other) => (one.id < other.id ? -1 : 1));
  }

  /**
   * Gives the final answer to one of the `requests`, and runs its handler. If that fails, this
   * throws, and the answer stays as a job for `advance`.
   */
  answer(request: WaitingRequest | undefined, answer: GivenAnswer): void {
    if (!request || this.#store.jobs.get(request.id)?.dueUs !== NEVER_US) {
      throw new Error("this request waits for no answer; pass one of requests()");
    }
    const payload = packedAnswer(request, answer);
    this.#store.setJob(request.id, { dueUs: this.#nowUs, payload });
    this.#runJob(request.id, payload);
  }

  /** Runs a receiver's hook, as for a new delivery with a valid signature. Throws if it fails. */
  webhook(receiver: string, webhook: Content): void {
    const hook = this.#description.hooks?.find((it) => it.receiver === receiver);
    if (!hook) {
      const message = `'${receiver}' has no hook; declare one with app.hook`;
      throw new CallError(404, { error: "NOT_FOUND", code: 1032, message });
    }
    const payload = packedWebhook(hook.headers, webhook);
    if (!payload) {
      const message = "a webhook may have a body of 256 KiB, and 16 KiB of chosen headers";
      throw new CallError(413, { error: "TOO_LARGE", code: 1153, message });
    }
    this.#runJob(`\xffqueue:hook.${receiver}:`, payload);
  }

  /**
   * Replaces the module by another version, by default the built one, and returns this harness. The
   * rows are converted and migrated, the indexes are built, and the checks run. Only a cluster
   * compares the types of the two versions.
   */
  upgrade<NewExports = Exports>(file: string | URL = BUILT): Harness<NewExports> {
    const indexTags = (): number[] =>
      this.#description.tables.flatMap((it) => it.indexes.map(({ tag }) => tag));
    for (const tag of indexTags()) {
      const [low, high] = [String.fromCharCode(tag), String.fromCharCode(tag + 1)];
      for (const key of this.#store.keys(low, high, false, Infinity)[0])
        this.#store.set(key, undefined);
    }
    [this.#module, this.#description] = load(file);

    // While the old version serves, the host converts fewer rows at once if the fuel runs out.
    const [from, { schema, serves }] = [this.#schema, this.#description];
    const fuel = serves.includes(from) ? Infinity : this.#requestedFuel;
    if (from !== schema) this.#pages((it, cursor) => [null, it.migrate(from, cursor)], fuel);
    this.#schema = schema;
    followSchedules(this.#store, this.#description, this.now);
    for (const tag of indexTags()) {
      const step = (cursor: Uint8Array | undefined): Uint8Array =>
        new Writer().byte(tag).optionalBytes(cursor).unsigned(INDEX_STEP_ROWS).finish();
      this.#pages((it, cursor) => [null, it.migrate(schema, step(cursor))]);
    }

    const problems = this.check();
    if (problems.length > 0) throw new Error(`the check has found: ${problems.join("; ")}`);
    for (const query of this.#watched) query.runAgain();
    return this as unknown as Harness<NewExports>;
  }

  /**
   * Compares the tables with their indexes, runs the service's own check, and returns the problems.
   */
  check(): string[] {
    return this.#pages((it, cursor) => it.check(cursor)).flatMap((page) => {
      const input = new Reader(page);
      return input.list(() => {
        // The severity and the key come first.
        input.byte();
        input.bytes();
        return input.text();
      });
    });
  }

  get #nowUs(): bigint {
    return BigInt(this.now.getTime()) * 1000n;
  }

  get #requestedFuel(): number {
    return Number(this.#description.fuel ?? DEFAULT_FUEL);
  }

  #evaluate(
    caller: User,
    name: string,
    request: Uint8Array,
    dependencies?: Dependencies,
  ): ReturnType<Instance["evaluate"]> {
    const evaluate = (instance: Instance) => {
      checkAccess(this.#description, name, caller, this.#accounts);
      return instance.evaluate(request);
    };
    return this.#run(caller, evaluate, { dependencies });
  }

  #resultOf(name: string, reply: Uint8Array): unknown {
    const input = new Reader(reply);
    // The version of the reply and the kind of its body come first.
    input.raw(2);
    const { calls, types } = this.#description;
    const result = calls.find((call) => call.name === name)?.result ?? 0;
    return typedValue(readAnswer(input)[1], result, types);
  }

  #numberOf(account: string): bigint {
    const id = this.#accounts.get(account) ?? BigInt(this.#accounts.size + 1);
    this.#accounts.set(account, id);
    return id;
  }

  #pages<T>(
    read: (instance: Instance, cursor: Uint8Array | undefined) => [T, Uint8Array | undefined],
    fuel = Infinity,
  ): T[] {
    const pages: T[] = [];
    let cursor: Uint8Array | undefined;
    do {
      if (pages.length === STEPS_MAX) throw new Error(`no end after ${STEPS_MAX} steps`);
      const [page, next] = this.#run(this.caller, (instance) => read(instance, cursor), { fuel });
      pages.push(page);
      cursor = next;
    } while (cursor);
    return pages;
  }

  #runJob(key: string, payload: Uint8Array): void {
    const run = (instance: Instance): void => {
      this.#store.setJob(key, undefined);
      instance.runJob(bytesOf(key), payload);
    };
    const isMessage = /^\xffqueue:(outbox|hook)\./.test(key);
    this.#runEntry(HOST, run, isMessage ? MESSAGE_WEIGHT * payload.length : 0);
  }

  /** Runs a command or a job at the next LSN. Watched queries see the states before and after. */
  #runEntry<T>(caller: User, call: (instance: Instance) => T, commandBytes = 0): T {
    for (const query of this.#watched) query.refresh();
    this.#lsn++;
    const counted = (instance: Instance): T => {
      try {
        return call(instance);
      } finally {
        this.fuelUsed = instance.fuelUsed;
      }
    };
    const fuelBySize = Math.min(COMMAND_BYTE_FUEL * commandBytes, DEFAULT_FUEL);
    const result = this.#run(caller, counted, {
      fuel: Math.min(Math.max(this.fuelLimit, fuelBySize), this.#requestedFuel),
    });
    for (const query of this.#watched) query.refresh();
    return result;
  }

  /** Runs one call in a new instance. If it fails, its changes and events are dropped. */
  #run<T>(
    caller: User,
    call: (instance: Instance) => T,
    { dependencies, fuel = Infinity }: Partial<Surroundings> = {},
  ): T {
    const events: LiveEvent[] = [];
    const around: Surroundings = {
      store: this.#store,
      lsn: this.#lsn,
      timeUs: this.#nowUs,
      schema: this.#schema,
      seed: createHash("sha256")
        .update(String(this.#seeds++))
        .digest(),
      caller,
      claimNames: this.#description.claims ?? [],
      fuel,
      accounts: this.#accounts,
      dependencies,
      emit: (topic, body) => events.push(this.#eventOf(topic, new Reader(body))),
      trace: (line) => {
        this.logs.push(line);
        console.log(line);
      },
    };
    try {
      const result = this.#store.transaction(() => call(new Instance(this.#module, around)));
      this.events.push(...events);
      return result;
    } catch (error) {
      if (!(error instanceof Refusal)) throw error;
      const [status, body] = readAnswer(
        new Reader(new Instance(this.#module, { ...around, fuel: Infinity }).httpFailure(error)),
      );
      const failed = new CallError(status, body as ConstructorParameters<typeof CallError>[1]);
      // The host, and not the module, gives an abort its status.
      throw failed.error === "MODULE_ABORTED" ? Object.assign(failed, { status: 500 }) : failed;
    }
  }

  #eventOf(topic: string, body: Reader): LiveEvent {
    const { topics, types } = this.#description;
    // The version of the body comes first.
    body.byte();
    const to = body.byte() === 1 ? body.list(() => body.unsigned()) : undefined;
    const type = topics.find(({ name }) => name === topic)?.event ?? 0;
    return { topic, data: typedValue(JSON.parse(body.text()), type, types), ...(to && { to }) };
  }
}

/** The last file that was loaded, and its module. Most tests load the same one. */
let loaded: { bytes: Buffer; module: WebAssembly.Module } | undefined;

function load(file: string | URL): [WebAssembly.Module, Description] {
  if (file === BUILT && !fs.existsSync(file)) {
    throw new Error(
      "the module is not built; `npm test` builds it first, and so does `npm run build`",
    );
  }
  const bytes = fs.readFileSync(file);
  if (!loaded?.bytes.equals(bytes)) {
    loaded = { bytes, module: new WebAssembly.Module(withCounter(bytes)) };
  }
  return [loaded.module, descriptionOf(loaded.module)];
}
