// Follows a live query of a module, on a stream of Server-Sent Events.
//
// A browser has six connections to a host for all its tabs, so a hidden tab closes its stream.

import { frontend, notePosition, openStream, Refusal, session } from "./server.js";
import { Shared, useEffect, useShared, useState } from "./view.js";

/** The first and the longest pause before a new stream, in milliseconds. */
const [PAUSE_MS_MIN, PAUSE_MS_MAX] = [250, 10_000];
/** A frontend sends a heartbeat every ten seconds, so a stream is dead after this silence. */
const SILENCE_MS = 30_000;
const [FAILED, UNAVAILABLE] = [500, 503];
/** The errors of a frontend that is busy, stops, has no leader, or lags. */
const PASSING_ERRORS = [1037, 1040, 1053, 1105, 1205, 3024];

const isHidden = new Shared(document.hidden);
document.addEventListener("visibilitychange", () => isHidden.set(document.hidden));

/**
 * @typedef {object} LiveOutcome a result, or else an error
 * @property {unknown} [result]
 * @property {number} [status]
 * @property {string} [error]
 * @property {number} [code]
 * @property {string} [message]
 *
 * @typedef {object} LiveState
 * @property {LiveOutcome} [outcome] the last one. It is a new object each time that one arrives
 * @property {boolean} isLive true while a stream keeps the outcome current
 */

/**
 * Yields the fields of each event, until the stream ends.
 * @param {ReadableStream<BufferSource>} body
 * @returns {AsyncGenerator<Record<string, string>>}
 */
async function* eventsIn(body) {
  const reader = body.pipeThrough(new TextDecoderStream()).getReader();
  for (let rest = ""; ;) {
    const timer = setTimeout(() => reader.cancel(), SILENCE_MS);
    const { value } = await reader.read().finally(() => clearTimeout(timer));
    if (value === undefined) return;
    const events = (rest + value).split("\n\n");
    rest = events.pop() ?? "";
    for (const event of events) {
      yield Object.fromEntries(event.split("\n").map((line) => line.split(/: (.*)/s)));
    }
  }
}

/**
 * Opens one stream after the other, until the signal or a refusal ends that.
 * @param {string} module
 * @param {string} query in JSON
 * @param {AbortSignal} signal
 * @param {(change: LiveState) => void} update
 */
async function follow(module, query, signal, update) {
  const path = `console/watch?${new URLSearchParams({ module })}`;
  for (let pause = PAUSE_MS_MIN; !signal.aborted; pause = Math.min(2 * pause, PAUSE_MS_MAX)) {
    try {
      const body = await openStream(path, `{"add":{"1":${query}}}`, signal);
      for await (const { event, id, data } of eventsIn(body)) {
        if (event === "quorate.error" && JSON.parse(data).status < FAILED) {
          return update({ outcome: JSON.parse(data), isLive: false });
        }
        const outcome = event === "quorate.results" && JSON.parse(data).results[1];
        if (!outcome) continue;
        // Behind a balancer, the page's next statement may reach a frontend that is not as far.
        notePosition(id.split("-").slice(1).join(":"));
        update({ outcome, isLive: true });
        pause = PAUSE_MS_MIN;
      }
    } catch (error) {
      // Each further refusal would be a line in the audit log.
      const mayPass = [UNAVAILABLE, ...PASSING_ERRORS];
      if (error instanceof Refusal && !mayPass.includes(error.code)) return;
    }
    update({ isLive: false });
    await new Promise((done) => setTimeout(done, pause));
  }
}

/**
 * Returns the newest outcome of a query, from the frontend in use.
 * @param {string} module
 * @param {string | undefined} query in JSON, or nothing to watch nothing
 * @returns {LiveState}
 */
export function useLiveQuery(module, query) {
  const [state, setState] = useState(/** @type {LiveState & {key?: string}} */ ({ isLive: false }));
  const key = `${module} ${query}`;
  const { address } = useShared(frontend);
  const token = useShared(session)?.token;
  const isPaused = useShared(isHidden);
  useEffect(() => {
    const stop = new AbortController();
    const update = (/** @type {LiveState} */ change) => {
      if (stop.signal.aborted) return;
      setState((old) => ({ ...(old.key === key && old), ...change, key }));
    };
    update({ isLive: false });
    if (query && !isPaused) follow(module, query, stop.signal, update);
    return () => stop.abort();
  }, [key, address, token, isPaused]);
  return state.key === key ? state : { isLive: false };
}
