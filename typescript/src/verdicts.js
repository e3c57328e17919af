// The meaning of a failed attempt for its call. tests/clients/call_cases.json has the cases.

import { NoAnswer, Refused } from "./errors.js";

/**
 * `final` holds for all attempts. After `refused` and `retry` only this attempt has changed
 * nothing, and after `unknown` it may have run.
 * @typedef {"final" | "refused" | "retry" | "unknown"} Verdict
 */

/** @type {readonly Verdict[]} */
const VERDICTS = ["final", "refused", "retry", "unknown"];
/** The errors with which a frontend of release 0.6.0 asks for another attempt. */
const PASSING = [
  "BUSY",
  "DISK_FULL",
  "LAGGING",
  "NO_LEADER",
  "NO_THREAD",
  "OUT_OF_MEMORY",
  "SHUTTING_DOWN",
  "STORAGE_UNREACHABLE",
  "UNREADABLE_STATE",
];
/** The errors that only a function returns, and that such a frontend keeps for their keys. */
const KEPT = ["APPLICATION", "CONFLICT", "DUPLICATE"];

/**
 * A frontend states its verdict. Only a proxy and a frontend of release 0.6.0 do not.
 * @param {unknown} failure
 * @returns {Verdict}
 */
export function verdictOn(failure) {
  if (failure instanceof NoAnswer && !failure.wasSent) return "retry";
  if (!(failure instanceof Refused)) return "unknown";
  const stated = VERDICTS.find((verdict) => verdict === Refused.outcomeOf(failure));
  if (stated) return stated;

  const { error = "", status = 0 } = failure;
  if (KEPT.includes(error)) return "final";
  if (PASSING.includes(error) || status === 429) return "retry";
  // With 408 and with its own statuses above 431, a proxy gives up a request that it has sent.
  const isRefusal = (status >= 300 && status <= 431 && status !== 408) || status === 501;
  return isRefusal || error === "MODULE_ABORTED" ? "refused" : "unknown";
}

/**
 * Returns whether another attempt can end otherwise.
 * @param {unknown} failure
 */
export const isTransient = (failure) => ["retry", "unknown"].includes(verdictOn(failure));
