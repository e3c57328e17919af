// Finds out whether a request has left this machine. Only Node.js tells that.

/** @import { Scope } from "./scope.js" */

/**
 * @typedef {(message: {request: {headers: unknown}}) => void} Listener
 * @typedef {Record<"subscribe" | "unsubscribe", (name: string, note: Listener) => void>} Channels
 */

const { process } = /** @type {{process?: {getBuiltinModule?: (name: string) => Channels}}} */ (
  globalThis
);
const channels = process?.getBuiltinModule?.("node:diagnostics_channel");

export class Departures {
  /** @type {unknown} a `fetch` that has reported a request. One of another library reports none */
  #reportingFetch;

  /**
   * Watches the request that has a header with this unique value, as long as a scope lasts. Returns
   * a function that says false only while the request surely waits for its connection.
   * @param {Scope} scope
   * @param {string} headerValue
   */
  watch(scope, headerValue) {
    const { fetch } = globalThis;
    let hasLeft = false;
    for (const step of ["request:create", "client:sendHeaders"]) {
      /** @type {Listener} */
      const note = ({ request: { headers } }) => {
        if (!Array.isArray(headers) || !headers.includes(headerValue)) return;
        this.#reportingFetch = fetch;
        hasLeft ||= step === "client:sendHeaders";
      };
      channels?.subscribe(`undici:${step}`, note);
      scope.onAbort(() => channels?.unsubscribe(`undici:${step}`, note));
    }
    return () => hasLeft || this.#reportingFetch !== fetch;
  }
}
