import { type Access, checkedAccess, checkedClaims } from "./access.ts";
import type { Caller, Context, Visitor } from "./context.ts";
import {
  type AnyFunction,
  begin,
  checkedFunction,
  type DeclaredService,
  declared,
  describedBy,
  earlierTag,
  freeTag,
} from "./declared.ts";
import { Queue, Topic } from "./events.ts";
import { type KeyParts, type KeyTuple, namedKey, type TupleKey, tupleKey } from "./keys.ts";
import { Message } from "./message.ts";
import {
  checkDistinct,
  checkedLabel,
  checkedName,
  checkedNumber,
  checkedSchema,
  checkOptions,
} from "./names.ts";
import { type Answer, answerOf, Outbox, type PlainAnswer, REPEAT_HOURS_MAX } from "./outbox.ts";
import { type Cursor, Table, type TableOptions } from "./table.ts";
import { checkedType, type Fields, type Row, structOf, type Type, t } from "./types.ts";

declare const signature: unique symbol;

const MIB = 2 ** 20;

export interface ServiceOptions<Claim extends string = never> {
  /** The version of the stored rows. It is 1 at first, and rises with each conversion. */
  readonly schema?: number;
  /** The old schemas that the host converts or migrates in steps, while the module serves. */
  readonly serves?: readonly number[];
  /**
   * Lets every user call the module, unless a call has an `access`. Its functions, also `visible`,
   * check `context.caller`.
   */
  readonly guarded?: boolean;
  /** The claims of a user's token that `context.caller.claims` has. They enter the log. */
  readonly claims?: readonly Claim[];
  /** The limits of one call. By default, those are 100 million units of fuel and 64 MiB. */
  readonly limits?: { readonly fuel?: number; readonly memoryBytes?: number };
}

/** A declared command or query. Export it, and tests get its types from there. */
export interface Call<Name extends string, Args, Result> {
  readonly name: Name;
  readonly [signature]?: { args: Args; result: Result };
}

interface Signature<A, R, Mark> {
  /** The callers that may make the call. */
  readonly access?: Mark;
  /** The arguments. SQL can also give them by position, in this order. */
  readonly args?: A;
  readonly result?: Type<R>;
}

/** A function that must return plain `void` could return anything, which no client would get. */
type Returned<R> = R | (undefined extends R ? undefined : never);

/** Only a call that may be public can have a visitor. */
type CallerOf<Claim extends string, Mark> = "public" extends Mark
  ? Caller<Claim> | Visitor<Claim>
  : Caller<Claim>;

type Handler<A, R, Who> = (args: Row<A>, context: Context<NoInfer<Who>>) => NoInfer<Returned<R>>;

/** A step returns the next cursor or `null`. A run without a cursor may return anything. */
type Stepped<C> = [C] extends [never] ? unknown : C | null;

type NoFields = Record<never, never>;

/** Declares the parts of a module. Call its methods at the top of a file. */
export class Service<Claim extends string = never> {
  /**
   * Declares a table. `tag` is a number up to 254 that no other table or index has. It tells the
   * table's rows from all others in the store, so keep it in later versions.
   */
  table<const K extends KeyParts, R>(
    tag: number,
    name: string,
    options: TableOptions<K, R, Claim>,
  ): Table<K, R> {
    checkOptions(options, ["key", "row", "visible", "hidden", "renamedFrom"]);
    const { tables } = declared();
    const own = checkedName(name, "a table").toLowerCase();
    checkDistinct([...tables.map((table) => table.name).filter(Boolean), own], "tables");
    const count = tables.push({
      name: own,
      first_name: checkedName(options.renamedFrom ?? name, "a table").toLowerCase(),
      tag: freeTag(tag),
      role: options.visible && !options.hidden ? "Shown" : "Hidden",
      key: namedKey(options.key),
      row: checkedType(options.row, "the row"),
      visible: options.visible && checkedFunction(options.visible),
      indexes: [],
    });
    return new Table(count - 1);
  }

  /** Declares the rows of the table `tag` as an earlier schema has stored them, for a migration. */
  earlierTable<const K extends KeyParts, R>(
    tag: number,
    types: { key: K; row: Type<R> },
  ): Table<K, R> {
    checkOptions(types, ["key", "row"]);
    const count = declared().tables.push({
      name: "",
      first_name: "",
      tag: earlierTag(tag),
      role: "Earlier",
      key: namedKey(types.key),
      row: checkedType(types.row, "the row"),
      visible: undefined,
      indexes: [],
    });
    return new Table(count - 1);
  }

  /**
   * Declares a call that changes rows. It runs on every frontend, and is all or nothing. With
   * `freesSpace`, it still runs while a disk is nearly full.
   */
  command<
    const Name extends string,
    const A extends Fields = NoFields,
    R = void,
    Mark extends Access = never,
  >(
    name: Name,
    signature: Signature<A, R, Mark> & { readonly freesSpace?: boolean },
    run: Handler<A, R, CallerOf<Claim, Mark>>,
  ): Call<Name, Row<A>, R> {
    checkOptions(signature, ["access", "args", "result", "freesSpace"]);
    return addCall(name, signature, run, {
      is_command: true,
      frees_space: signature.freesSpace ?? false,
    });
  }

  /** Declares a call that only reads. It runs on the frontend of its client. */
  query<
    const Name extends string,
    const A extends Fields = NoFields,
    R = void,
    Mark extends Access = never,
  >(
    name: Name,
    signature: Signature<A, R, Mark>,
    run: Handler<A, R, CallerOf<Claim, Mark>>,
  ): Call<Name, Row<A>, R> {
    checkOptions(signature, ["access", "args", "result"]);
    return addCall(name, signature, run, { is_command: false, frees_space: false });
  }

  /** Declares a kind of live event. */
  topic<T>(name: string, event: Type<T>): Topic<T> {
    const { topics } = declared();
    const topic = { name: checkedLabel(name, "a topic"), doc: "", event: checkedType(event, name) };
    checkDistinct([...topics.map((other) => other.name), name], "topics");
    return describedBy(topic, new Topic(topics.push(topic) - 1));
  }

  /**
   * Declares a queue of jobs. If `run` throws, its changes are dropped, and it runs again later.
   * A job waits if only a leap of the cluster's time has made it due, unless the queue has
   * `ignoresLeaps`. Set that only for jobs that delete and expire nothing.
   */
  queue<const K extends KeyTuple, P = void>(
    name: string,
    types: { readonly key: K; readonly payload?: Type<P>; readonly ignoresLeaps?: boolean },
    run: (key: TupleKey<K>, payload: P, context: Context) => void,
  ): Queue<TupleKey<K>, P> {
    checkOptions(types, ["key", "payload", "ignoresLeaps"]);
    const { queues } = declared();
    checkDistinct([...queues.map((other) => other.name), name], "queues");
    const count = queues.push({
      name: checkedLabel(name, "a queue"),
      key: tupleKey(types.key),
      payload: checkedType(types.payload ?? t.nothing, "the payload"),
      ignores_leaps: types.ignoresLeaps ?? false,
      function: checkedFunction(run),
    });
    return new Queue(count - 1);
  }

  /**
   * Declares a job that runs at the times of a cron expression, by default in UTC. `run` gets the
   * time for which it runs. After an outage it runs once, for the latest time that was missed.
   *
   * With the type of a `cursor`, it runs in steps. The first step gets `null`, and each further one
   * what the step before has returned, until that is `null`.
   */
  cron<C = never>(
    name: string,
    expression: string,
    options: { readonly timeZone?: string; readonly cursor?: Type<C> },
    run: (time: Date, cursor: NoInfer<C> | null, context: Context) => NoInfer<Stepped<C>>,
  ): void {
    checkOptions(options, ["timeZone", "cursor"]);
    checkedFunction(run);
    const { schedules } = declared();
    checkDistinct([...schedules.map((other) => other.name), name], "schedules");
    const hasSteps = options.cursor !== undefined;
    schedules.push({
      name: checkedLabel(name, "a schedule"),
      expression,
      time_zone: options.timeZone ?? "UTC",
      cursor: checkedType(options.cursor ?? t.nothing, "the cursor"),
      function: (time: number, cursor: C | null, context: Context) => {
        const next = run(new Date(time), cursor, context);
        return hasSteps ? next : null;
      },
    });
  }

  /**
   * Declares requests to a section of the operator's file of receivers. `run` takes effect once for
   * each request. If it throws, it runs again later with the same answer.
   *
   * A request leaves at most once. With `repeatForHours`, it is repeated after a lost answer and
   * after the statuses 408, 429 and 5xx. The receiver must honour `Idempotency-Key` for longer.
   */
  outbox<const K extends KeyTuple, P = void>(
    name: string,
    options: {
      readonly receiver: string;
      readonly key: K;
      readonly payload?: Type<P>;
      readonly repeatForHours?: number;
    },
    run: (key: TupleKey<K>, answer: Answer, payload: P, context: Context) => void,
  ): Outbox<TupleKey<K>, P> {
    checkOptions(options, ["receiver", "key", "payload", "repeatForHours"]);
    checkedFunction(run);
    const { outboxes } = declared();
    checkDistinct([...outboxes.map((other) => other.name), name], "outboxes");
    const count = outboxes.push({
      name: checkedLabel(name, "an outbox"),
      receiver: checkedLabel(options.receiver, "a receiver"),
      key: tupleKey(options.key),
      payload: checkedType(options.payload ?? t.nothing, "the payload"),
      repeat_hours: checkedNumber(
        options.repeatForHours ?? 0,
        0,
        REPEAT_HOURS_MAX,
        "repeatForHours",
      ),
      function: (key: TupleKey<K>, answer: PlainAnswer, payload: P, context: Context) =>
        run(key, answerOf(answer), payload, context),
    });
    return new Outbox(count - 1);
  }

  /**
   * Declares the function for a receiver's webhooks, which no client can call. The host checks the
   * signature, and runs each delivery once. If `run` throws, the receiver can repeat the delivery.
   * `run` sees only the listed `headers`, which most signatures do not cover.
   */
  hook<const Name extends string = never>(
    receiver: string,
    options: { readonly headers?: readonly Name[] },
    run: (webhook: Message<Lowercase<Name>>, context: Context) => void,
  ): void {
    checkOptions(options, ["headers"]);
    checkedFunction(run);
    const { hooks } = declared();
    const headers = (options.headers ?? []).map((it) => checkedLabel(it, "a header").toLowerCase());
    checkDistinct([...hooks.map((other) => other.receiver), receiver], "hooks");
    checkDistinct(headers, "headers");
    hooks.push({
      receiver: checkedLabel(receiver, "a receiver"),
      headers,
      function: (plain: Message<Lowercase<Name>>, context: Context) =>
        run(new Message(plain), context),
    });
  }

  /**
   * Declares work on the rows of the schemas `from`, which runs after their conversions. The host
   * calls `step` with the cursor that it has returned, until it returns `null`.
   */
  migrate(from: readonly number[], step: (cursor: Cursor, from: number) => Cursor): void {
    if (declared().migration) throw new TypeError("a service has one migration, for all schemas");
    declared().migration = {
      from_schemas: from.map(checkedSchema),
      function: checkedFunction(step),
    };
  }

  /** Declares a check of the rows, in steps. A version is not activated if it finds a problem. */
  check(step: (cursor: Cursor) => { problems: readonly string[]; next: Cursor }): void {
    if (declared().check) throw new TypeError("a service has one check");
    declared().check = checkedFunction(step);
  }
}

function addCall<Name extends string>(
  name: Name,
  signature: Signature<Fields, unknown, Access>,
  run: AnyFunction,
  role: { is_command: boolean; frees_space: boolean },
): { name: Name } {
  const { calls } = declared();
  const call = {
    ...role,
    ...checkedAccess(signature.access),
    name: checkedName(name, "a call"),
    doc: "",
    arguments: structOf(signature.args ?? {}),
    result: checkedType(signature.result ?? t.nothing, "the result"),
    function: checkedFunction(run),
  };
  calls.push(call);
  // SQL ignores the case of letters.
  checkDistinct(
    calls.map((other) => other.name.toLowerCase()),
    "calls",
  );
  return describedBy(call, Object.freeze({ name }));
}

/** Begins the one service of a module. Its name and version are those of `package.json`. */
export function service<const Claim extends string = never>(
  options: ServiceOptions<Claim> = {},
): Service<Claim> {
  checkOptions(options, ["schema", "serves", "guarded", "claims", "limits"]);
  const { schema = 1, serves = [], guarded = false, claims = [], limits = {} } = options;
  checkOptions(limits, ["fuel", "memoryBytes"]);
  const { fuel, memoryBytes } = limits;
  const declaration: DeclaredService = {
    doc: "",
    schema: checkedSchema(schema),
    serves: serves.map(checkedSchema),
    guarded,
    claims: checkedClaims(claims),
    fuel,
    memory_bytes:
      memoryBytes && checkedNumber(memoryBytes, 4 * MIB, 256 * MIB, "limits.memoryBytes"),
    calls: [],
    tables: [],
    topics: [],
    queues: [],
    outboxes: [],
    hooks: [],
    schedules: [],
    conversions: [],
  };
  begin(declaration);
  return describedBy(declaration, new Service<Claim>());
}
