// The public types of the client. docs/reference/typescript-client.md is its manual.

/** The types of a module, as `quorate module client --language ts` writes them. */
export interface ModuleTypes {
  commands: object;
  queries: object;
  events: object;
}

// biome-ignore lint/suspicious/noExplicitAny: without types, a result is used as that of JSON.parse
type Json = any;

/** A module whose types are not known: each name is allowed. */
export interface UntypedModule {
  commands: Record<string, { arguments: Record<string, Json>; result: Json }>;
  queries: Record<string, { arguments: Record<string, Json>; result: Json }>;
  events: Record<string, Json>;
}

export type CommandName<M extends ModuleTypes> = keyof M["commands"] & string;
export type QueryName<M extends ModuleTypes> = keyof M["queries"] & string;
export type CallName<M extends ModuleTypes> = CommandName<M> | QueryName<M>;
export type TopicName<M extends ModuleTypes> = keyof M["events"] & string;

type Member<Of, Name> = Name extends keyof Of ? Of[Name] : never;
type Call<M extends ModuleTypes, Name> = Member<M["commands"], Name> | Member<M["queries"], Name>;
export type ArgumentsOf<M extends ModuleTypes, Name> = Member<Call<M, Name>, "arguments">;
export type ResultOf<M extends ModuleTypes, Name> = Member<Call<M, Name>, "result">;

/** The arguments may be left out if the call requires none. */
type CallParameters<Arguments> =
  Record<string, never> extends Arguments
    ? [values?: Arguments, options?: CallOptions]
    : [values: Arguments, options?: CallOptions];

/** Returns a token. The client keeps it until the cluster answers with status 401. */
export type TokenSource = () => string | Promise<string>;

export interface ConnectOptions {
  /** The `rest_port` of each frontend, or a balancer. The client begins with the first. */
  urls: string | readonly string[];
  /** The name of the module. */
  module: string;
  /** A cluster whose root has no password needs none. */
  token?: string | TokenSource | undefined;
  /** Lets the token go to another machine without TLS. */
  insecure?: boolean | undefined;
  /** The time limit of a call with all its attempts. The default is 30,000. */
  timeoutMs?: number | undefined;
  /**
   * The time after which a silent frontend is left for the next one. It doubles with each such
   * attempt. The default is 3,000, or a third of `timeoutMs` if that is less.
   */
  attemptTimeoutMs?: number | undefined;
  /** Is told when the watches become current, and when they have lost their frontend. */
  onConnectionChange?: ((isConnected: boolean, cause?: unknown) => void) | undefined;
}

export interface WaitOptions {
  /** Replaces the client's time limit. */
  timeoutMs?: number | undefined;
  signal?: AbortSignal | undefined;
}

export interface CallOptions extends WaitOptions {
  /** Replaces the key that the client would make, for example by that of an `OutcomeUnknown`. */
  idempotencyKey?: string | undefined;
}

export interface BatchOptions extends CallOptions {
  /** If true, all calls take effect or none does. */
  atomic?: boolean | undefined;
}

export type BatchCall<M extends ModuleTypes> = {
  [Name in CommandName<M>]: Record<string, never> extends ArgumentsOf<M, Name>
    ? { call: Name; arguments?: ArgumentsOf<M, Name> }
    : { call: Name; arguments: ArgumentsOf<M, Name> };
}[CommandName<M>];

export type BatchOutcome<Result> =
  { result: Result; error?: undefined } | { result?: undefined; error: Refused };

export interface WatchOptions {
  /**
   * Gets each error. A query that has failed stays watched, unless `hasEnded` is true. The default
   * writes the error to the console.
   */
  onError?: ((error: QuorateError, hasEnded: boolean) => void) | undefined;
  /** Stops the watch. */
  signal?: AbortSignal | undefined;
}

export interface EventOptions<Topic extends string = string> {
  /** The default is all topics. */
  topics?: readonly Topic[] | undefined;
  /** The position of an event or of an answer. The default is the time of the first `next()`. */
  after?: string | undefined;
  /** Ends the iteration. */
  signal?: AbortSignal | undefined;
}

export type LiveEvent<M extends ModuleTypes, Topic extends TopicName<M> = TopicName<M>> = {
  [Name in Topic]: { topic: Name; data: M["events"][Name]; position: string };
}[Topic];

export interface Client<M extends ModuleTypes = UntypedModule> {
  /** Runs a command exactly once, after the earlier commands of this client, or a query at once. */
  call<Name extends CallName<M>>(
    name: Name,
    ...rest: CallParameters<ArgumentsOf<M, Name>>
  ): Promise<ResultOf<M, Name>>;

  /**
   * Runs a call, and returns its result with the position after which `events` has all later
   * events. `lsn` is that of the command, or of the state that the query has read.
   */
  callWithPosition<Name extends CallName<M>>(
    name: Name,
    ...rest: CallParameters<ArgumentsOf<M, Name>>
  ): Promise<{ result: ResultOf<M, Name>; position: string | undefined; lsn: number | undefined }>;

  /** Runs commands in order, exactly once. An atomic batch throws its first error. */
  batch<const Calls extends readonly BatchCall<M>[]>(
    calls: Calls,
    options?: BatchOptions,
  ): Promise<{
    -readonly [At in keyof Calls]: BatchOutcome<ResultOf<M, Member<Calls[At], "call">>>;
  }>;

  /** Passes a query's result to `listener`, now and after each change. Returns the way to stop. */
  watch<Name extends QueryName<M>>(
    name: Name,
    values: ArgumentsOf<M, Name>,
    listener: (result: ResultOf<M, Name>) => void,
    options?: WatchOptions,
  ): () => void;

  /** The LSN of the state that all watches show, or 0 before their first result. */
  readonly lsn: number;

  /** Waits until the listeners of all watches have seen each command that has been answered. */
  sync(options?: WaitOptions): Promise<void>;

  /** Yields the module's live events, each once and in order, also through a failover. */
  events<Topic extends TopicName<M> = TopicName<M>>(
    options?: EventOptions<Topic>,
  ): AsyncGenerator<LiveEvent<M, Topic>, void, undefined>;

  /** Stops all watches and events, and aborts the calls in flight. */
  close(): void;
}

/** Returns a client for one module. It sends nothing before its first use. */
export function connect<M extends ModuleTypes = UntypedModule>(options: ConnectOptions): Client<M>;

/** The base of the client's errors. */
export class QuorateError extends Error {}

/** The cluster or the module has answered with an error. No attempt has run, and none can. */
export class Refused extends QuorateError {
  private constructor();
  /** The name in the table of errors, such as `DUPLICATE`. A proxy's answer has none. */
  readonly error: string | undefined;
  /** The number in the table of errors, or the module's own. */
  readonly code: number | undefined;
  /** The status of HTTP. The error of one call in a batch has none. */
  readonly status: number | undefined;
  /** The index of the call that has failed an atomic batch. */
  readonly index: number | undefined;
}

/** The time limit has passed, and nothing was changed. `cause` is the last failure. */
export class Unavailable extends QuorateError {}

/** No final answer has come, and a command may have taken effect. */
export class OutcomeUnknown extends QuorateError {
  private constructor();
  /** Repeat the call with this `idempotencyKey`: it then takes effect once in all. */
  readonly key: string;
}
