// The one place where the console reads the words of a message: those of earlier releases, and
// those without a code of their own. It looks only where no user's name or path can stand.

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
 * Returns whether a point in time is not kept. A dropped catalog has the same error number.
 * @param {Error} refusal
 */
export const lacksMoment = (refusal) =>
  ["Point in time ", "Moment "].some((it) => refusal.message.startsWith(it));

/**
 * Returns the message about a missing privilege with its GRANT, but without the advice on roles.
 * @param {string} message
 */
export const neededIn = (message) =>
  message.replace(/ Please ask the admin.*?(?= An admin can run: |$)/s, "");
