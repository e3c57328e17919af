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
/** The errors that such a frontend refuses with, although their statuses do not show that. */
const REFUSALS = ["DENIED", "MODULE_ABORTED"];
/** The statuses that only a request gets that has not run. */
const REFUSING = [400, 401, 404, 405, 409, 410, 411, 413, 414, 415, 422, 431, 501];
/** The statuses that a gateway repeats, but may send after it has forwarded the request. */
const REFUSING_READS = [301, 302, 303, 307, 308, 403];

/**
 * A frontend states its verdict. Only a proxy and a frontend of release 0.6.0 do not.
 * @param {unknown} failure
 * @param {boolean} isRead true if the request is known to change nothing
 * @returns {Verdict}
 */
export function verdictOn(failure, isRead) {
  if (failure instanceof NoAnswer && !failure.wasSent) return "retry";
  if (!(failure instanceof Refused)) return "unknown";
  const stated = VERDICTS.find((verdict) => verdict === Refused.outcomeOf(failure));
  if (stated) return stated;

  const { error = "", status = 0 } = failure;
  if (KEPT.includes(error)) return "final";
  if (PASSING.includes(error)) return "retry";
  if (REFUSALS.includes(error) || REFUSING.includes(status)) return "refused";
  return isRead && REFUSING_READS.includes(status) ? "refused" : "unknown";
}

/**
 * Returns whether another attempt can end otherwise.
 * @param {Verdict} verdict
 */
export const isTransient = (verdict) => verdict === "retry" || verdict === "unknown";
