// Keeps the result of a SELECT over a module's tables current.
//
// The live query has only a digest of the rows. Each new digest makes the page run the statement.

import { LIVE_MS, useLoad } from "../../core/load.js";
import { run } from "../../core/server.js";
import { useLiveQuery } from "../../core/services.js";
import { useEffect, useRef, useState } from "../../core/view.js";
import { choiceOf } from "./names.js";

/** The query that the frontend offers to the console beside those of a service. */
const SELECT_QUERY = "select.sql";
/** The pause between two loads without a stream. Above `LIVE_MS`, it grows if a filter is slow. */
const POLL_MS = 1.5 * LIVE_MS;
/** The same with a stream. Such a load mends a failed one, and rows that had only a brief life. */
const RECHECK_MS = 30_000;
/** The least pause between two loads of a table that changes all the time. */
const REST_MS = 100;

/**
 * @param {import("../../core/offer.js").Description} module
 * @param {string} select empty for no rows
 */
export function useLiveRows(module, select) {
  const isService = module.calls.length > 0;
  const values = select && isService ? { sql: select } : undefined;
  const { outcome, isLive: hasStream } = useLiveQuery(module, SELECT_QUERY, values);
  const isLive = hasStream && outcome?.result !== undefined;
  const [digest, setDigest] = useState(outcome);
  const load = async (/** @type {AbortSignal} */ signal) => {
    const options = { settings: choiceOf(module), repeatable: true, signal };
    return { result: select ? await run(select, options) : undefined, digest };
  };
  const state = useLoad(select, load, isLive ? RECHECK_MS : POLL_MS, digest);

  // A new digest waits for the load that is under way, or steady writes would abort each load.
  const newest = useRef(outcome);
  newest.current = outcome;
  const hasLoaded = state.error !== undefined || (state.data && state.data.digest === digest);
  const isDue = hasLoaded && outcome !== digest;
  useEffect(() => {
    const timer = isDue ? setTimeout(() => setDigest(newest.current), REST_MS) : undefined;
    return () => clearTimeout(timer);
  }, [isDue, digest]);
  return { ...state, isLive: isLive && !state.old };
}
