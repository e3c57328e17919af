// Begins, renews and ends the session: by password, or by an identity provider.

import { about, call, ending, Refusal, reason, session } from "./server.js";
import { recall, remember } from "./view.js";

/** Time for which a new tab waits for the session of another one, in milliseconds. */
const OTHER_TABS_MS = 150;
/** Pause between two looks at the end of a provider's token. */
const RENEWAL_PAUSE_MS = 5000;
/** Time before its end from which such a token is renewed. */
const RENEWAL_LEAD_MS = 60_000;
/** Time limit of each request, in which the frontend may have to ask a provider. */
const REQUEST_MS = 60_000;

/**
 * Makes a call without the token of the session.
 * @param {string} path
 * @param {import("./server.js").Call} [options]
 */
const callAnonymously = (path, options) =>
  call(path, { authorization: "", signal: AbortSignal.timeout(REQUEST_MS), ...options });

/** Reaches the other tabs of this origin, and no other site. */
const tabs = new BroadcastChannel("quorate");
let asksTabs = false;
tabs.onmessage = ({ data }) => {
  // A provider may accept each renewal only once, so that stays in one tab.
  if (data === "ask" && session.value?.token) tabs.postMessage({ token: session.value.token });
  if (data === "end") session.set(null);
  if (data.token && asksTabs) session.set(data);
};

/** Learns about the cluster, and finds the session with which the page begins. */
export async function start() {
  const found = await callAnonymously("console");
  const query = new URLSearchParams(location.search);
  if (query.has("state")) {
    await finish(query).catch((error) => ending.set(reason(error)));
  } else if (!session.value?.token) {
    session.set(found.open ? { token: "" } : null);
    asksTabs = true;
    tabs.postMessage("ask");
    if (!found.open) await new Promise((done) => setTimeout(done, OTHER_TABS_MS));
    asksTabs = false;
  }
  await renew();
  about.set(found);
}

/**
 * Returns the header `Authorization` for a password.
 * @param {string} user
 * @param {string} password
 */
export function basic(user, password) {
  return `Basic ${btoa(String.fromCharCode(...new TextEncoder().encode(`${user}:${password}`)))}`;
}

/**
 * @param {string} user
 * @param {string} password or a token
 */
export async function logIn(user, password) {
  const authorization = user ? basic(user, password) : `Bearer ${password}`;
  const { token } = await callAnonymously("console/login", {
    body: {},
    authorization,
    repeatable: true,
  });
  await learnIfOpen();
  ending.set("");
  session.set({ token });
}

/** Asks whether root still has no password. */
export async function learnIfOpen() {
  const { open } = await callAnonymously("console");
  if (about.value) about.set({ ...about.value, open });
}

export function logOut() {
  tabs.postMessage("end");
  ending.set("");
  session.set(null);
}

/** @returns {Promise<{name: string, label: string}[]>} */
export async function providers() {
  return (await callAnonymously("providers")).providers;
}

/**
 * Sends the browser to an identity provider.
 * @param {string} provider
 */
export async function begin(provider) {
  const options = { body: { provider }, repeatable: true };
  const { url, ...flow } = await callAnonymously("providers/begin", options);
  if (!/^https?:\/\//i.test(url)) throw new Error("The provider has no address of the web.");
  remember("sessionStorage", "flow", { ...flow, provider, view: location.hash });
  location.assign(url);
}

/**
 * Takes the answer with which a provider has sent the browser back.
 * @param {URLSearchParams} query
 */
async function finish(query) {
  const flow = recall("sessionStorage", "flow");
  remember("sessionStorage", "flow", null);
  history.replaceState(null, "", location.pathname + (flow?.view ?? ""));
  dispatchEvent(new HashChangeEvent("hashchange"));
  if (!flow || flow.state !== query.get("state")) {
    throw new Error("This login did not begin in this tab. Please log in again.");
  }
  if (query.has("iss") && query.get("iss") !== flow.issuer) {
    throw new Error(
      "The answer is from another provider than the chosen one. Please log in again.",
    );
  }
  if (query.has("error")) {
    throw new Error(`The provider says: ${query.get("error_description") ?? query.get("error")}`);
  }
  const body = { provider: flow.provider, code: query.get("code"), verifier: flow.verifier };
  take(flow.provider, await callAnonymously("providers/finish", { body }));
}

/**
 * @param {string} provider
 * @param {{token: string, expires_in: number, refresh_token: string | null}} answer
 * @param {string} [earlier] the refresh token so far
 */
function take(provider, { token, expires_in, refresh_token }, earlier) {
  const [next, valid] = [refresh_token ?? earlier, expires_in * 1000];
  const at = Date.now() + Math.max(valid - RENEWAL_LEAD_MS, valid / 2);
  session.set({ token, renewal: next ? { provider, token: next, at } : undefined });
}

/** Renews the token of a provider if it is due, now and from now on. */
async function renew() {
  const used = session.value;
  if (used?.renewal && Date.now() >= used.renewal.at) {
    const { provider, token } = used.renewal;
    try {
      const body = { provider, refresh_token: token };
      const answer = await callAnonymously("providers/renew", { body });
      if (session.value === used) take(provider, answer, token);
    } catch (error) {
      // A provider that is away may come back. One that has refused is not asked again.
      const isFinal = error instanceof Refusal && error.code < 500;
      if (isFinal && session.value === used) session.set({ token: used.token });
    }
  }
  setTimeout(renew, RENEWAL_PAUSE_MS);
}
