// The entry `quorate-client/react`. react.d.ts has its types.

import {
  useCallback,
  useInsertionEffect,
  useMemo,
  useRef,
  useState,
  useSyncExternalStore,
} from "react";
import { Cell, keyOf, LiveStore, LOADING } from "./live.js";

/** @import { CallOptions, Client } from "./index.js" */
/** @import { Command } from "./live.js" */

/** @type {WeakMap<Client, LiveStore>} */
const stores = new WeakMap();

/** @param {Client} client */
function storeOf(client) {
  const store = stores.get(client) ?? new LiveStore(client);
  stores.set(client, store);
  return store;
}

/**
 * Keeps a state that begins anew with each client and key. So no user sees that of another.
 * @template T
 * @param {Client} client
 * @param {string | null} key
 * @param {(isFirst: boolean) => T} begin
 * @returns {[T, (change: (value: T) => T) => void]}
 */
function useStateFor(client, key, begin) {
  let [state, setState] = useState(() => ({ client, key, value: begin(true) }));
  if (state.client !== client || state.key !== key) {
    state = { client, key, value: begin(false) };
    setState(state);
  }
  const changeValue = useCallback((/** @type {(value: T) => T} */ change) => {
    setState((old) => ({ ...old, value: change(old.value) }));
  }, []);
  return [state.value, changeValue];
}

/**
 * Returns the state of a query. `result` is `data` without the optimistic updates.
 * @param {Client} client
 * @param {string | null} key
 * @param {unknown} [initialData]
 */
function useLive(client, key, initialData) {
  const store = storeOf(client);
  const subscribe = useCallback(
    (/** @type {() => void} */ listener) => (key ? store.subscribe(key, listener) : () => {}),
    [store, key],
  );
  const read = () => (key ? store.view(key) : LOADING);
  const { outcome, updates } = useSyncExternalStore(subscribe, read, () => LOADING);
  const [initial] = useStateFor(client, key, (isFirst) => (isFirst ? initialData : undefined));

  return useMemo(() => {
    if (!key) return { isLoading: false };
    const { result, error } = outcome;
    if (error) return { error, isLoading: false };
    if (result === undefined) {
      return { data: initial, result: initial, isLoading: initial === undefined };
    }

    const [name, values] = JSON.parse(key);
    /** @type {unknown} */
    let data = result;
    for (const { command } of updates) {
      const reduce = command.optimistic[name];
      if (reduce) data = reduce(data, command.values, values);
    }
    return { data, result, isLoading: false };
  }, [key, outcome, updates, initial]);
}

/**
 * @param {Client} client
 * @param {string} name
 * @param {object | null} [values]
 * @param {{initialData?: unknown}} [options]
 */
export function useQuery(client, name, values = {}, { initialData } = {}) {
  const { data, error, isLoading } = useLive(client, values && keyOf(name, values), initialData);
  return { data, error, isLoading };
}

/**
 * All loaded pages are the result of one query, so no row can fall between two of them.
 * @param {Client} client
 * @param {string} name
 * @param {object | null} values
 * @param {{pageSize: number, initialData?: unknown[]}} options
 */
export function usePages(client, name, values, { pageSize, initialData }) {
  if (!Number.isSafeInteger(pageSize) || pageSize < 1) {
    throw new TypeError("pageSize must be a whole number of rows above 0");
  }
  // One further row tells whether there are more.
  const keyFor = (/** @type {number} */ pages) =>
    values && keyOf(name, { ...values, limit: pages * pageSize + 1 });
  const [{ shown, wanted }, setPages] = useStateFor(client, keyFor(1), () => ({
    shown: 1,
    wanted: 1,
  }));

  // The shorter list stays live until the longer one has a result, which may exceed a limit.
  const current = useLive(client, keyFor(shown), initialData);
  const longer = useLive(client, wanted > shown ? keyFor(wanted) : null);
  if (longer.data !== undefined) setPages(() => ({ shown: wanted, wanted }));

  const count = shown * pageSize;
  const { data, result } = /** @type {{data?: unknown[], result?: unknown[]}} */ (current);
  const rows = useMemo(() => data?.slice(0, count) ?? [], [data, count]);
  const hasMore = Math.max(data?.length ?? 0, result?.length ?? 0) > count;
  const loadMore = useCallback(() => {
    if (hasMore) setPages(({ shown }) => ({ shown, wanted: shown + 1 }));
  }, [hasMore, setPages]);

  const isLoading = current.isLoading || longer.isLoading;
  return { rows, error: current.error ?? longer.error, isLoading, hasMore, loadMore };
}

/**
 * @param {Client} client
 * @param {string} name
 * @param {{optimistic?: Command["optimistic"]}} [options]
 */
export function useCommand(client, name, { optimistic } = {}) {
  // React's own state would not change before the action of a form has ended.
  const [calls] = useStateFor(client, name, () => {
    return new Cell({ pending: 0, error: /** @type {unknown} */ (undefined) });
  });
  const { pending, error } = useSyncExternalStore(calls.subscribe, calls.get, calls.get);
  // `run` keeps its identity, so an effect that depends on it does not repeat the command.
  const newest = useRef(optimistic);
  useInsertionEffect(() => {
    newest.current = optimistic;
  });

  const run = useCallback(
    (values = {}, /** @type {CallOptions} */ options = {}) => {
      const end = (/** @type {unknown} */ error) =>
        calls.set({ pending: calls.get().pending - 1, error });
      calls.set({ pending: calls.get().pending + 1, error: undefined });
      const answer = storeOf(client).run(name, values, options, newest.current);
      // This also handles the rejection, for a caller that reads only `error`.
      answer.then(() => end(calls.get().error), end);
      return answer;
    },
    [client, name, calls],
  );
  return { run, isPending: pending > 0, error };
}
