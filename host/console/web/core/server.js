// Calls the frontend that served the page, or another one of its cluster once that is lost.

import { recall, remember, Shared } from "./view.js";

/** Time in which another frontend must answer, in milliseconds. */
const PROBE_MS = 2000;
/** Time after its last answer for which another frontend needs no new check, in milliseconds. */
const CHECKED_MS = 10_000;
/** The errors for a missing privilege, and for a position that a restore has removed. */
const [DENIED, POSITION_GONE] = [5203, 1789];
/** The error for a database, a catalog or a point in time that does not exist. */
const UNKNOWN_DATABASE = 1049;
/** The error for what the catalog does not do. */
const UNSUPPORTED = 1235;
/** The statuses by which a proxy says that it got no answer from the frontend. */
const UNANSWERED = [502, 504];

/**
 * @typedef {object} About
 * @property {string} cluster
 * @property {boolean} open true while root has no password
 * @property {number | null} rest_port
 * @property {boolean} rest_tls
 * @property {string | null} catalog_url the address for engines, if a setting names it
 * @property {string[]} frontends the addresses at which the page may go on
 *
 * @typedef {object} Session
 * @property {string} token empty in an open cluster
 * @property {{provider: string, token: string, at: number}} [renewal]
 *
 * @typedef {object} Result
 * @property {{name: string, numeric: boolean}[]} columns
 * @property {(string | null)[][]} rows
 * @property {string[]} warnings
 * @property {number[]} [warning_codes]
 * @property {number} [affected]
 * @property {string | null} position
 *
 * @typedef {object} Carried a session on the server, of which the page has the only copy
 * @property {string} state empty for a new session
 * @property {string[]} in_force
 *
 * @typedef {Record<string, string>} Row NULL is the empty text
 */

export const about = new Shared(/** @type {About | null} */ (null));
export const session = new Shared(
  /** @type {Session | null} */ (recall("sessionStorage", "login")),
);
session.watch(() => remember("sessionStorage", "login", session.value));
/** The reason why the last session has ended by itself. */
export const ending = new Shared("");
/** The frontend in use, and whether it answers. */
export const frontend = new Shared({ address: location.host, answers: true });

/** The position of the newest answer. Each statement sees at least this, at every frontend. */
let position = "";

/** An error that the server has sent. */
export class Refusal extends Error {
  /**
   * @param {string} message
   * @param {number} code the error's number, or the status of HTTP
   */
  constructor(message, code) {
    super(message);
    this.code = code;
  }
}

/** @param {unknown} error */
export const isDenied = (error) => error instanceof Refusal && error.code === DENIED;

/** @param {unknown} error */
export const isUnknownDatabase = (error) =>
  error instanceof Refusal && error.code === UNKNOWN_DATABASE;

/** @param {unknown} error */
export const isUnsupported = (error) => error instanceof Refusal && error.code === UNSUPPORTED;

/** @param {unknown} error */
export const reason = (error) => (error instanceof Error ? error.message : String(error));

/**
 * @param {string} address
 * @param {string} path
 */
export function url(address, path) {
  const base = address === location.host ? "" : `${location.protocol}//${address}/`;
  return `${base}api/v1/${path}`;
}

/**
 * Returns the addresses of all frontends, or none behind a proxy, where they may mean other machines
 * to the browser.
 */
export const siblings = () =>
  about.value?.frontends.includes(location.host) ? about.value.frontends : [];

/**
 * Checks that an address is that of a frontend of this cluster. It gets no token before that.
 * @param {string} address
 */
async function probe(address) {
  const signal = AbortSignal.timeout(PROBE_MS);
  const answer = await fetch(url(address, "console"), { credentials: "omit", signal });
  /** @type {About} */
  const { cluster, rest_port, rest_tls, catalog_url } = await answer.json();
  if (cluster !== about.value?.cluster) throw new Error("another cluster");
  return { address, forEngines: { rest_port, rest_tls, catalog_url } };
}

/** Returns a function that reads a path of another frontend, and leaves the page where it is. */
export function siblingReader() {
  /** @type {Map<string, number>} the time of the last answer of each frontend that was checked */
  const checked = new Map();
  /** @type {(address: string, path: string, signal: AbortSignal) => Promise<string>} */
  return async (address, path, signal) => {
    // After a failure or a pause, another program may have the address.
    const isKnown = performance.now() - (checked.get(address) ?? -Infinity) < CHECKED_MS;
    checked.delete(address);
    if (!isKnown) await probe(address);

    const token = session.value?.token;
    const headers = new Headers(token ? { Authorization: `Bearer ${token}` } : {});
    const answer = await fetch(url(address, path), { headers, credentials: "omit", signal });
    if (!answer.ok) throw new Error(`HTTP ${answer.status}`);
    checked.set(address, performance.now());
    return answer.text();
  };
}

/** @type {Promise<void> | null} */
let search = null;

/**
 * Looks for a frontend that answers.
 * @param {string} lost
 */
async function replace(lost) {
  if (frontend.value.address !== lost) return;
  const others = siblings().filter((address) => address !== lost);
  search ??= Promise.any(others.map(probe))
    .then(({ address, forEngines }) => {
      if (about.value) about.set({ ...about.value, ...forEngines });
      frontend.set({ address, answers: true });
    })
    .catch(() => frontend.set({ address: lost, answers: false }))
    .finally(() => {
      search = null;
    });
  await search;
}

/**
 * @typedef {object} Call
 * @property {object | Blob} [body] makes the call a POST
 * @property {string} [authorization] replaces the token of the session
 * @property {boolean} [repeatable] false if the call may change something
 * @property {AbortSignal} [signal]
 */

/**
 * Returns the body of an answer.
 * @param {string} path
 * @param {Call} [options]
 * @returns {Promise<Uint8Array>}
 */
export async function callForBytes(path, options = {}) {
  const { body, repeatable = !body, signal } = options;
  const [{ address }, used] = [frontend.value, session.value];
  const headers = new Headers();
  const authorization = options.authorization ?? (used?.token && `Bearer ${used.token}`);
  if (authorization) headers.set("Authorization", authorization);
  const isFile = body instanceof Blob;
  if (body) headers.set("Content-Type", isFile ? "application/wasm" : "application/json");
  const sent = body ? { method: "POST", body: isFile ? body : JSON.stringify(body) } : {};
  let status = 0;
  let bytes = new Uint8Array();
  try {
    const answer = await fetch(url(address, path), {
      headers,
      credentials: "omit",
      signal,
      ...sent,
    });
    [status, bytes] = [answer.status, new Uint8Array(await answer.arrayBuffer())];
    if (UNANSWERED.includes(status)) throw new Error(`HTTP ${status}`);
  } catch (error) {
    if (signal?.aborted && signal.reason.name !== "TimeoutError") throw error;
    await replace(address);
    if (repeatable && !signal?.aborted && frontend.value.address !== address) {
      return callForBytes(path, { ...options, repeatable: false });
    }
    const doubt = repeatable
      ? ""
      : " The request may have taken effect: look before you repeat it.";
    throw new Error(`The frontend ${address} does not answer.${doubt}`);
  }
  if (!frontend.value.answers) frontend.set({ address, answers: true });
  if (status === 200) return bytes;
  let text = new TextDecoder().decode(bytes);
  if (text.startsWith("<")) text = `A proxy has refused the request with the status ${status}.`;
  const message = text.startsWith("{") ? JSON.parse(text).error : text.trim() || `HTTP ${status}`;
  if (status === 401 && options.authorization === undefined && used === session.value) {
    ending.set(used?.token ? "Your session has ended. Log in again to go on." : "");
    session.set(null);
  }
  if (status === 503 && path.startsWith("console")) await replace(address);
  throw new Refusal(message?.message ?? message, status);
}

/**
 * Returns the text of an answer.
 * @param {string} path
 * @param {Call} [options]
 */
export const callForText = async (path, options) =>
  new TextDecoder().decode(await callForBytes(path, options));

/**
 * Returns the JSON of an answer.
 * @param {string} path
 * @param {Call} [options]
 */
export async function call(path, options) {
  const answer = JSON.parse(await callForText(path, options));
  if (!answer.error) return answer;
  // The errors of Iceberg's protocol are objects.
  throw new Refusal(answer.error.message ?? answer.error, answer.error.code ?? answer.code);
}

/**
 * Runs a statement. It is not sent twice unless it is `repeatable`.
 * @param {string} statement
 * @param {{settings?: string[], carried?: Shared<Carried>} & Omit<Call, "body">} [options]
 * @returns {Promise<Result>}
 */
export async function run(statement, { settings = [], carried, ...options } = {}) {
  const state = carried?.value.state;
  const body = { statement, settings, session: state, position: position || undefined };
  const answer = JSON.parse(await callForText("console/statement", { body, ...options }));
  if (answer.session) carried?.set(answer.session);
  notePosition(answer.position);
  if (answer.code === POSITION_GONE) position = "";
  if (answer.error) throw new Refusal(answer.error, answer.code);
  return answer;
}

/**
 * Makes each later statement see the position of an answer.
 * @param {string | null} seen
 */
export function notePosition(seen) {
  if (seen && lsnOf(seen) > lsnOf(position)) position = seen;
}

/** @param {string | null} text a position such as `1:4711` */
export const lsnOf = (text) => Number(text?.split(":").at(-1) ?? 0);

/**
 * Returns the position of an entry in the present generation.
 * @param {number} lsn
 */
export const positionOf = (lsn) => `${position.split(":")[0]}:${lsn}`;

/**
 * @param {Result} result
 * @returns {Row[]}
 */
export function objects({ columns, rows }) {
  return rows.map((row) =>
    Object.fromEntries(columns.map(({ name }, at) => [name, row[at] ?? ""])),
  );
}

/**
 * Runs a statement that changes nothing. As each answer to a page, its answer has times in UTC.
 * @param {string} statement
 * @param {AbortSignal} [signal]
 */
export const read = (statement, signal) => run(statement, { repeatable: true, signal });

/**
 * Returns the rows of a statement that changes nothing, each as an object.
 * @param {string} statement
 * @param {AbortSignal} [signal]
 */
export const rows = async (statement, signal) => objects(await read(statement, signal));
