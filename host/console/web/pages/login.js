// The login, by password or by an identity provider.

import { useLoad } from "../core/load.js";
import { begin, learnIfOpen, logIn, providers } from "../core/login.js";
import { about, ending, reason, session } from "../core/server.js";
import { html, useEffect, useShared, useState } from "../core/view.js";
import { button, notice } from "../parts/basics.js";

/** @param {HTMLElement | null} element */
const focus = (element) => element?.focus();

export function Login() {
  const [state, setState] = useState(/** @type {{runs?: true, error?: string}} */ ({}));
  const [ended, isOpen] = [useShared(ending), useShared(about)?.open];
  const offered = useLoad("providers", providers).data ?? [];
  useLoad("open", learnIfOpen);
  useEffect(() => {
    document.title = "Log in · Quorate";
  }, []);
  const attempt = async (/** @type {() => Promise<void>} */ work) => {
    setState({ runs: true });
    await work().then(
      () => setState({}),
      (error) => setState({ error: reason(error) }),
    );
  };
  const submit = (/** @type {SubmitEvent} */ event) => {
    event.preventDefault();
    const form = new FormData(/** @type {HTMLFormElement} */ (event.target));
    attempt(() => logIn(String(form.get("user")).trim(), String(form.get("password"))));
  };
  const others = offered.map(({ name, label }) =>
    button(`Continue with ${label}`, () => attempt(() => begin(name)), "primary"),
  );
  const isLocal = ["localhost", "127.0.0.1", "[::1]"].includes(location.hostname);
  const isPlain = location.protocol === "http:" && !isLocal;
  // Without their keys, a notice above the fields would move the password into the first one.
  return html`<main class="login">
    <form class="sheet" onSubmit=${submit}>
      <img src="console/icon.svg" alt="" />
      <h1>Log in to Quorate</h1>
      ${state.error ? notice("bad", state.error) : ended && notice("info", ended)}
      ${others}
      ${others.length > 0 && html`<p class="or">or</p>`}
      <div class="field" key="user">
        <label for="user">User</label>
        <input id="user" name="user" autocomplete="username" autocapitalize="none" ref=${focus} />
      </div>
      <div class="field" key="password">
        <label for="password">Password or token</label>
        <input id="password" name="password" type="password" autocomplete="current-password" />
      </div>
      <button class=${others.length ? "" : "primary"} disabled=${state.runs}>Log in</button>
      ${isOpen && button("Continue as root", () => session.set({ token: "" }))}
      ${isPlain && notice("warn", "This page has no TLS. Others on the network can read your login.")}
    </form>
  </main>`;
}
