// Calls and watches services through the client for TypeScript, at the frontend in use.
//
// A client knows only that frontend, because no other one may get the token before it was checked.

import { connect, OutcomeUnknown } from "../client/index.js";
import { isHidden } from "./load.js";
import { frontend, notePosition, session, url } from "./server.js";
import { useEffect, useShared, useState } from "./view.js";

/** The time limit of a call, which lasts through a failover, in milliseconds. */
const CALL_MS = 15_000;
/** The number of frontends at which one call is tried. */
const FRONTENDS_MAX = 4;

/** @import { Client, ConnectOptions } from "../client/index.js" */
/** @typedef {{result?: unknown, error?: unknown}} Outcome */

/**
 * @param {string} module
 * @param {ConnectOptions["onConnectionChange"]} [onConnectionChange]
 */
function connectTo(module, onConnectionChange) {
  const [urls, token] = [url(frontend.value.address, "console"), () => session.value?.token ?? ""];
  // The token takes the same way as in the page's other requests.
  return connect({ urls, module, token, insecure: true, timeoutMs: CALL_MS, onConnectionChange });
}

/** @type {Map<string, Client>} one for each module, which keeps the order of its commands */
const callers = new Map();
let calledAddress = frontend.value.address;
for (const source of [frontend, session]) {
  source.watch(() => {
    if (session.value && calledAddress === frontend.value.address) return;
    calledAddress = frontend.value.address;
    for (const client of callers.values()) client.close();
    callers.clear();
  });
}

/**
 * Makes a call. After a failover, it goes on at the next frontend with the same key.
 * @param {string} module
 * @param {string} name
 * @param {Record<string, unknown>} values
 * @param {string} [idempotencyKey] that of an unknown outcome
 * @returns {Promise<Outcome>}
 */
export async function callService(module, name, values, idempotencyKey) {
  for (let tried = 1; ; tried++) {
    const client = callers.get(module) ?? connectTo(module);
    callers.set(module, client);
    try {
      const { result, position } = await client.callWithPosition(name, values, { idempotencyKey });
      // A statement wants the generation and the LSN, without the id of the cluster before them.
      notePosition(position?.split("-").slice(1, 3).join(":") ?? null);
      return { result };
    } catch (error) {
      const hasMoved = session.value !== null && callers.get(module) !== client;
      if (!hasMoved || tried === FRONTENDS_MAX) return { error };
      if (error instanceof OutcomeUnknown) idempotencyKey = error.key;
    }
  }
}

/**
 * Returns the newest outcome of a query, and whether a stream keeps it current. A browser has six
 * connections to a host for all its tabs, so a hidden tab closes its stream.
 * @param {import("./offer.js").Description} module
 * @param {string} name
 * @param {Record<string, unknown> | undefined} values nothing to watch nothing
 * @returns {{outcome?: Outcome, isLive?: boolean}}
 */
export function useLiveQuery(module, name, values) {
  const [state, setState] = useState(
    /** @type {{key?: string, outcome?: Outcome, isLive?: boolean}} */ ({}),
  );
  const key = JSON.stringify([module.name, name, values]);
  const [{ address, answers }, isPaused] = [useShared(frontend), useShared(isHidden)];
  useEffect(() => {
    if (!values || isPaused || !answers) return;
    const update = (/** @type {typeof state} */ change) =>
      setState((old) => ({ ...(old.key === key && old), ...change, key }));
    const client = connectTo(module.name, (isLive) => update({ isLive }));
    client.watch(name, values, (result) => update({ outcome: { result } }), {
      onError: (error, hasEnded) => update(hasEnded ? { isLive: false } : { outcome: { error } }),
    });
    return () => {
      client.close();
      update({ isLive: false });
    };
  }, [key, module.version, address, answers, isPaused]);
  return state.key === key ? state : {};
}
