// The public types of `quorate-client/react`. docs/reference/typescript-client.md is its manual.

import type {
  ArgumentsOf,
  CallOptions,
  Client,
  CommandName,
  ModuleTypes,
  QueryName,
  QuorateError,
  ResultOf,
} from "./index.js";

/** The arguments may be left out if the call requires none. */
type HookParameters<Arguments, Values, Options> =
  Record<string, never> extends Arguments
    ? [values?: Values, options?: Options]
    : [values: Values, options?: Options];

export interface QueryOptions<Result> {
  /** Stands in for the first result, with the client and the arguments of the first render. */
  initialData?: Result | undefined;
}

export interface QueryState<Result> {
  /** The result with all optimistic updates. It is missing while the query loads or fails. */
  data: Result | undefined;
  error: QuorateError | undefined;
  isLoading: boolean;
}

/** Shows the result of a query, now and after each change. With `null`, nothing is watched. */
export function useQuery<M extends ModuleTypes, Name extends QueryName<M>>(
  client: Client<M>,
  name: Name,
  ...rest: HookParameters<
    ArgumentsOf<M, Name>,
    ArgumentsOf<M, Name> | null,
    QueryOptions<ResultOf<M, Name>>
  >
): QueryState<ResultOf<M, Name>>;

type LimitOf<Arguments> = Arguments["limit" & keyof Arguments];

/** The queries that take a number as the argument `limit`, and return a list. */
export type PagedQueryName<M extends ModuleTypes> = {
  [Name in QueryName<M>]: [number, ResultOf<M, Name>] extends [
    LimitOf<ArgumentsOf<M, Name>>,
    unknown[],
  ]
    ? Name
    : never;
}[QueryName<M>];

export interface PagesOptions<Rows> extends QueryOptions<Rows> {
  /** The number of rows at first, and of those that each `loadMore` adds. */
  pageSize: number;
}

export interface PagesState<Rows> {
  /** The first rows of the list, all at one position. */
  rows: Rows;
  error: QuorateError | undefined;
  /** True while the first page or a further one is on its way. */
  isLoading: boolean;
  hasMore: boolean;
  loadMore: () => void;
}

/** Shows the first pages of a list, now and after each change. It sets the argument `limit`. */
export function usePages<M extends ModuleTypes, Name extends PagedQueryName<M>>(
  client: Client<M>,
  name: Name,
  values: Omit<ArgumentsOf<M, Name>, "limit"> | null,
  options: PagesOptions<ResultOf<M, Name>>,
): PagesState<ResultOf<M, Name>>;

export interface CommandOptions<M extends ModuleTypes, Name> {
  /** For each query, a pure function that returns its result as the command will leave it. */
  optimistic?: {
    [Query in QueryName<M>]?: (
      result: ResultOf<M, Query>,
      command: ArgumentsOf<M, Name>,
      query: ArgumentsOf<M, Query>,
    ) => ResultOf<M, Query>;
  };
}

export interface CommandState<Arguments, Result> {
  /** Runs the command. Its promise need not be awaited, because `error` has a failure too. */
  run: (...rest: HookParameters<Arguments, Arguments, CallOptions>) => Promise<Result>;
  /** True while a call of `run` has no answer. */
  isPending: boolean;
  /** The last failure since the last call of `run`. */
  error: Error | undefined;
}

/** Returns the way to run a command, whose effect the hooks of this client can show at once. */
export function useCommand<M extends ModuleTypes, Name extends CommandName<M>>(
  client: Client<M>,
  name: Name,
  options?: CommandOptions<M, Name>,
): CommandState<ArgumentsOf<M, Name>, ResultOf<M, Name>>;
