// The one place where the console reads words that were written for people: those of earlier
// releases, which a page meets during an upgrade. It looks only where no user's name or path can stand.

/** The beginnings of the parts of `ErrMsg` before 0.3.0, with their kinds. */
const BEGINNINGS = Object.entries({
  "it has not joined ": "not_joined",
  "shutting down": "shutting_down",
  "its state differs ": "quarantined",
  "module ": "module_not_loaded",
  "no contact with a leader ": "no_majority",
  "it was moved to ": "moved",
  "catching up: ": "catching_up",
  "disk nearly full": "disk_full",
  "it does not see the folder ": "folder_unseen",
  "http_port is ": "http_port_differs",
  "its clock is ": "clock_differs",
  "on the same machine as ": "shared_machine",
});

/**
 * Returns the kinds of the problems in the `ErrMsg` of a frontend before 0.3.0.
 * @param {string} message
 */
export function kindsIn(message) {
  const parts = message.replace(/ of the documents in .*: mount it there/s, " ").split("; ");
  return parts.map((part) => BEGINNINGS.find(([it]) => part.startsWith(it))?.[1] ?? "unknown");
}

/**
 * Returns the properties for programs that the plan of a frontend before 0.6.0 lacks.
 * @param {Record<string, string | undefined>} plan
 */
export function codesInPlan({ From, Verdict }) {
  const VerdictCode = Verdict === "it would be activated" ? "ACTIVATES" : "REFUSED";
  return { VerdictCode, FromModule: From?.split(",")[0] ?? "" };
}

/**
 * Returns whether a frontend before 0.6.0 lists an activation as refused.
 * @param {string} outcome
 */
export const isRefusal = (outcome) =>
  !["activated", "deactivated", "migration resumed"].includes(outcome);

/**
 * Returns the kind and the reason in the column `Rules` of a catalog before 0.5.0.
 * @param {string} rules
 */
export function verdictIn(rules) {
  const [kind, ...reason] = rules.split(": ");
  return { kind, reason: reason.join(": ") };
}
