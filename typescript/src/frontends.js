// The frontends of a cluster: which one is in use, and how one request is sent to it.

import { describe, NoAnswer, Refused, refusalIn } from "./errors.js";
import { fromJson } from "./json.js";

/** @import { Success } from "./lane.js" */
/** @import { Login } from "./login.js" */
/** @import { Scope } from "./scope.js" */

/** The first and the longest pause between two attempts, in milliseconds. */
const [PAUSE_MS_MIN, PAUSE_MS_MAX] = [20, 1000];
/** The time limit of an attempt stops doubling here, in milliseconds. */
const ATTEMPT_MS_MAX = 60_000;
/** The reasons of Node.js for a connection that was never made. A browser does not tell. */
const NOT_CONNECTED = ["ECONNREFUSED", "ENOTFOUND", "EAI_AGAIN", "bad port"];
/** The hosts that mean this machine, as `URL` writes them. */
const LOOPBACK = /^(localhost|127\.\d+\.\d+\.\d+|\[::1\])$/;

/** The time limit of an attempt has passed. */
export class Silence extends NoAnswer {}

/**
 * @param {string} url
 * @param {string} module
 */
function baseOf(url, module) {
  /** @type {URL | undefined} */
  let parsed;
  try {
    parsed = new URL(url, globalThis.location?.href);
  } catch {
    // The message below does not repeat the URL, which may have a password.
  }
  const hasExtras = parsed?.username || parsed?.password || parsed?.search || parsed?.hash;
  if (typeof url !== "string" || !parsed || !/^https?:$/.test(parsed.protocol) || hasExtras) {
    throw new TypeError("each of the urls must be like http://HOST:8181, without login or query");
  }
  const prefix = `${parsed.origin}${parsed.pathname.replace(/\/+$/, "")}`;
  return `${prefix}/modules/${encodeURIComponent(module)}/`;
}

/**
 * Keeps a token from crossing the network in clear text.
 * @param {string} base
 */
function refuseExposed(base) {
  const { protocol, hostname, origin } = new URL(base);
  if (protocol === "https:" || LOOPBACK.test(hostname)) return;
  throw new TypeError(
    `${origin} is another machine, and without TLS the token could be read on the way; ` +
      "begin the URL with https://, or set insecure: true",
  );
}

/**
 * @typedef {object} Outgoing
 * @property {string} path within the module
 * @property {string | undefined} [body] makes the request a POST
 * @property {Record<string, string>} [headers]
 */

export class Frontends {
  #bases;
  #at = 0;
  /** @type {Set<(base: string) => void>} */
  #silenceListeners = new Set();

  /**
   * @param {readonly string[]} urls
   * @param {string} module
   * @param {Login} login
   * @param {boolean} needsPrivacy true if no other machine may be called without TLS
   */
  constructor(urls, module, login, needsPrivacy) {
    this.#bases = urls.map((url) => baseOf(url, module));
    if (needsPrivacy) this.#bases.forEach(refuseExposed);
    this.login = login;
  }

  /** The URL of the module at the frontend in use. */
  get current() {
    return /** @type {string} */ (this.#bases[this.#at]);
  }

  /**
   * Goes on to the next frontend, unless another request has left the failed one already.
   * @param {string} base
   * @param {unknown} failure
   */
  leave(base, failure) {
    if (this.current === base) this.#at = (this.#at + 1) % this.#bases.length;
    // A single URL may be that of a proxy, whose streams lead to other frontends than this request.
    if (!(failure instanceof Silence) || this.#bases.length === 1) return;
    for (const listener of this.#silenceListeners) listener(base);
  }

  /**
   * Tells of each frontend that hangs and is left for another, as long as a scope lasts.
   * @param {Scope} scope
   * @param {(base: string) => void} listener
   */
  onSilence(scope, listener) {
    this.#silenceListeners.add(listener);
    scope.onAbort(() => this.#silenceListeners.delete(listener));
  }

  /**
   * Waits before the next attempt. Each frontend is tried once without a pause.
   * @param {Scope} scope
   * @param {number} failures the number of attempts that have failed in a row
   */
  async pause(scope, failures) {
    const pauses = failures - this.#bases.length;
    if (pauses <= 0) return scope.signal.throwIfAborted();
    const longest = Math.min(PAUSE_MS_MIN * 2 ** (pauses - 1), PAUSE_MS_MAX);
    // The jitter keeps the clients of a lost frontend from arriving together.
    await scope.sleep(longest * (0.5 + Math.random() / 2));
  }
}

/**
 * Returns the time limit of an attempt. It grows, so that a slow request ends at last.
 * @param {number} firstMs
 * @param {number} silences the number of attempts that have passed their limits
 */
export const attemptMs = (firstMs, silences) =>
  Math.max(firstMs, Math.min(firstMs * 2 ** silences, ATTEMPT_MS_MAX));

/**
 * Aborts a scope if a frontend stays silent.
 * @param {Scope} scope
 * @param {string} base
 * @param {number} ms
 */
export function limitSilence(scope, base, ms) {
  scope.limit(ms, () => new Silence(`${base} was silent for ${Math.round(ms)} ms`));
}

/**
 * Returns the error to throw for a failure of `fetch`, or of reading its answer.
 * @param {Scope} scope
 * @param {string} base
 * @param {unknown} error
 */
export function networkFailure(scope, base, error) {
  if (scope.signal.aborted) return scope.signal.reason;
  const { cause } = /** @type {{cause?: {code?: string, message?: string}}} */ (error);
  const reason = cause?.code ?? cause?.message ?? describe(error);
  const failure = new NoAnswer(`${base} did not answer: ${reason}`, { cause: error });
  failure.wasSent = !NOT_CONNECTED.includes(reason);
  return failure;
}

/**
 * Reads the body of an answer. Each part of it renews the time limit.
 * @param {Scope} scope
 * @param {string} base
 * @param {Response} answer
 * @param {number} limitMs
 */
async function readText(scope, base, answer, limitMs) {
  const [reader, decoder] = [answer.body?.getReader(), new TextDecoder()];
  for (let text = ""; ;) {
    limitSilence(scope, base, limitMs);
    const chunk = await reader?.read();
    if (!chunk?.value) return text + decoder.decode();
    text += decoder.decode(chunk.value, { stream: true });
  }
}

/** @param {string | null | undefined} text */
export const lsnIn = (text) => (text ? Number(text) : undefined);

/** @param {Response} answer */
const outcomeOf = (answer) => answer.headers.get("Quorate-Outcome") ?? undefined;

/**
 * Sends a request once, and returns an answer with status 200 whose body has not been read.
 * @param {Scope} scope
 * @param {string} base
 * @param {string} token
 * @param {Outgoing} request
 * @param {number} limitMs the time for which the frontend may be silent
 */
export async function open(scope, base, token, { path, body, headers }, limitMs) {
  limitSilence(scope, base, limitMs);
  try {
    const answer = await fetch(base + path, {
      method: body === undefined ? "GET" : "POST",
      headers: {
        ...headers,
        ...(token && { Authorization: `Bearer ${token}` }),
        ...(body !== undefined && { "Content-Type": "application/json" }),
      },
      body: body ?? null,
      credentials: "omit",
      // A redirect would turn a POST into a GET.
      redirect: "manual",
      signal: scope.signal,
    });
    if (answer.status === 200) return answer;
    throw refusalIn(answer.status, await readText(scope, base, answer, limitMs), outcomeOf(answer));
  } catch (error) {
    throw error instanceof Refused ? error : networkFailure(scope, base, error);
  }
}

/**
 * Sends a request once, and returns the JSON of its answer.
 * @param {Scope} within
 * @param {string} base
 * @param {string} token
 * @param {Outgoing} request
 * @param {number} limitMs
 * @returns {Promise<Success & {outcome: string | undefined}>}
 */
export async function exchange(within, base, token, request, limitMs) {
  const scope = within.child();
  try {
    const answer = await open(scope, base, token, request, limitMs);
    const result = await readText(scope, base, answer, limitMs)
      .then(fromJson)
      .catch((error) => {
        throw networkFailure(scope, base, error);
      });
    const position = answer.headers.get("Quorate-Position") ?? undefined;
    const lsn = lsnIn(answer.headers.get("Quorate-Lsn"));
    return { result, position, lsn, outcome: outcomeOf(answer) };
  } finally {
    scope.abort();
  }
}
