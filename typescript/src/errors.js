// The errors of the client.

/** Maximum number of characters that an error quotes from an answer that is not the cluster's. */
const QUOTED_CHARS_MAX = 300;

export class QuorateError extends Error {
  /** @override */
  name = "QuorateError";
}

/**
 * @typedef {object} Failure an error as the cluster sends it
 * @property {string} message
 * @property {string} [error]
 * @property {number} [code]
 * @property {number} [status]
 * @property {number} [position] that of the failed call in an atomic batch
 * @property {string | undefined} [outcome] the frontend's verdict, from a header
 * @property {number} [horizon] the latest date of the keys that the cluster has forgotten
 */

export class Refused extends QuorateError {
  /** @override */
  name = "Refused";
  #outcome;

  /** @param {Failure} failure */
  constructor({ message, error, code, status, position, outcome }) {
    super(message);
    this.error = error;
    this.code = code;
    this.status = status;
    this.index = position;
    this.#outcome = outcome;
  }

  /**
   * Returns the verdict that the frontend has stated, which is no concern of users.
   * @param {Refused} refusal
   */
  static outcomeOf(refusal) {
    return refusal.#outcome;
  }
}

/** The cluster may have forgotten the key. Users meet this only as a `cause`. */
export class KeyExpired extends Refused {
  /** @param {Failure & {horizon: number}} failure */
  constructor(failure) {
    super(failure);
    this.horizon = failure.horizon;
  }
}

export class Unavailable extends QuorateError {
  /** @override */
  name = "Unavailable";
}

export class OutcomeUnknown extends QuorateError {
  /** @override */
  name = "OutcomeUnknown";

  /**
   * @param {string} key
   * @param {unknown} cause
   */
  constructor(key, cause) {
    const advice =
      cause instanceof KeyExpired ? "" : `. Repeat it with the idempotencyKey '${key}'`;
    super(`the call may have taken effect (${describe(cause)})${advice}`, { cause });
    this.key = key;
  }
}

/** A frontend has not answered, or its answer has broken off. Users meet it only as a `cause`. */
export class NoAnswer extends QuorateError {
  /** @override */
  name = "NoAnswer";
  /** False if the request has surely not left this machine. */
  wasSent = true;
}

/** @param {unknown} error */
export const describe = (error) => (error instanceof Error ? error.message : String(error));

/**
 * @param {unknown} error
 * @param {...number} statuses
 */
export const hasStatus = (error, ...statuses) =>
  error instanceof Refused && error.status !== undefined && statuses.includes(error.status);

/**
 * Returns the error in an answer whose status is not 200.
 * @param {number} status
 * @param {string} body
 * @param {string | undefined} outcome
 */
export function refusalIn(status, body, outcome) {
  /** @type {Partial<Failure> | null} */
  let failure = null;
  try {
    failure = JSON.parse(body);
  } catch {
    // A proxy answers with a page, and so does a frontend that lacks the module.
  }
  if (typeof failure?.code === "number" && typeof failure.error === "string") {
    const { horizon } = failure;
    const known = { ...failure, message: String(failure.message), status, outcome };
    return typeof horizon === "number" ? new KeyExpired({ ...known, horizon }) : new Refused(known);
  }
  const quoted = body.startsWith("<") ? "" : body.trim().slice(0, QUOTED_CHARS_MAX);
  return new Refused({ message: `status ${status}${quoted && `: ${quoted}`}`, status, outcome });
}

/**
 * Calls a function of the user. Its exception is reported as uncaught, as that of a listener of the
 * DOM is, and disturbs no other listener.
 * @param {() => void} callback
 */
export function isolated(callback) {
  try {
    callback();
  } catch (error) {
    queueMicrotask(() => {
      throw error;
    });
  }
}
