// Starts the console, and draws what all pages have in common.

import { setClock } from "./core/format.js";
import { useLoad } from "./core/load.js";
import { logOut, start } from "./core/login.js";
import { samples, watch } from "./core/pulse.js";
import { learnRights } from "./core/rights.js";
import { link, route } from "./core/route.js";
import { about, frontend, rows, session } from "./core/server.js";
import { strings } from "./core/sql.js";
import { html, render, useEffect, useRef, useShared } from "./core/view.js";
import { changePassword } from "./pages/access/actions.js";
import { Access } from "./pages/access.js";
import { Branches } from "./pages/branches.js";
import { Changes } from "./pages/changes.js";
import { Cluster } from "./pages/cluster.js";
import { Editor } from "./pages/editor.js";
import { Lake } from "./pages/lake.js";
import { Login } from "./pages/login.js";
import { Maintenance } from "./pages/maintenance.js";
import { Modules } from "./pages/modules.js";
import { Rules } from "./pages/rules.js";
import { Overlays } from "./parts/ask.js";
import { anchor, button, empty, failure, head, notice } from "./parts/basics.js";
import { icon } from "./parts/icons.js";
import { switchTheme } from "./parts/theme.js";

/** Pause between two attempts to start, and two readings of clock and grants, in milliseconds. */
const [START_PAUSE_MS, CLOCK_PAUSE_MS] = [2000, 60_000];

/** @typedef {{path: string[], query: URLSearchParams, user: string}} Place */

/** @type {[import("./parts/icons.js").Icon, string, (place: Place) => unknown][]} */
const PAGES = [
  ["lake", "Lake", Lake],
  ["changes", "Changes", Changes],
  ["branches", "Branches", Branches],
  ["rules", "Rules", Rules],
  ["cluster", "Cluster", Cluster],
  ["maintenance", "Maintenance", Maintenance],
  ["modules", "Modules", Modules],
  ["access", "Access", Access],
  ["sql", "SQL", Editor],
];

function Missing() {
  const words = [
    "The address may be from another release. ",
    anchor("Go to the page Lake", "#/lake"),
  ];
  return html`<div class="page">${head({ title: "There is no such page" })}${empty(words)}</div>`;
}

/** Returns false once the frontend has had no contact with a leader for some seconds. */
const useHasLeader = () => useShared(samples).at(-1)?.values.get("quorate_leader_node") !== 0;

function Connection() {
  const { address, answers } = useShared(frontend);
  const hasLeader = useHasLeader();
  const [tone, state] = !answers
    ? ["bad", "No answer from"]
    : hasLeader
      ? ["good", "Connected to"]
      : ["warn", "No leader at"];
  return html`<a class="connection" href=${link(["cluster"])}>
    <span class="dot ${tone}"></span><span>${state} <b>${address}</b></span>
  </a>`;
}

/** @param {{user: string}} props */
function Banners({ user }) {
  const { address, answers } = useShared(frontend);
  const setPassword = button("Set a password", () => changePassword("root", "%", true), "small");
  const isStale = !useHasLeader() && answers;
  return html`<div class="banners">
    ${isStale && notice("warn", "This frontend knows no leader. What you see may be out of date.")}
    ${!answers && notice("bad", `The frontend ${address} does not answer. The console keeps trying.`)}
    ${
      useShared(about)?.open &&
      user === "root" &&
      notice("warn", "root has no password, so each trusted client may do everything.", setPassword)
    }
  </div>`;
}

function Shell() {
  const { path, query } = useShared(route);
  const [name = "lake", ...rest] = path;
  const main = useRef(/** @type {HTMLElement | null} */ (null));
  const me = useLoad(
    "me",
    async (signal) => {
      const [row] = await rows(
        "SELECT CURRENT_USER() AS account, CURRENT_ROLE() AS roles, now() AS time",
        signal,
      );
      setClock(row.time);
      await learnRights(row.roles, signal);
      return strings(row.account)[0];
    },
    CLOCK_PAUSE_MS,
  );
  // A failed load must not look like another user, for whom the editor drops its text and results.
  const known = useRef("");
  known.current = me.data ?? known.current;
  const [user, isSettled] = [known.current, me.data !== undefined || Boolean(me.error)];
  useEffect(() => (isSettled ? watch() : undefined), [isSettled]);
  useEffect(() => main.current?.scrollTo(0, 0), [name, rest[0]]);
  const Page = PAGES.find(([id]) => id === name)?.[2] ?? Missing;
  const links = PAGES.map(
    ([id, label]) => html`<a href=${link([id])} aria-current=${id === name ? "page" : undefined}>
      ${icon(id)}<span>${label}</span>
    </a>`,
  );
  return html`<div class="shell">
    <button type="button" class="skip" onClick=${() => main.current?.focus()}>Skip to content</button>
    <aside>
      <a class="brand" href="#/lake"><img src="console/icon.svg" alt="" />Quorate</a>
      <nav aria-label="Pages">${links}</nav>
      <${Connection} />
      <div class="account">
        <a href=${link(["access", "you"])} title=${user}>${user}</a>
        <button type="button" class="plain" onClick=${switchTheme}
          aria-label="Switch the theme" title="Switch the theme">${icon("theme")}</button>
        <button type="button" class="plain" onClick=${logOut}
          aria-label="Log out" title="Log out">${icon("leave")}</button>
      </div>
    </aside>
    <main ref=${main} tabindex="-1">
      <${Banners} user=${user} />
      ${isSettled && html`<${Page} path=${rest} query=${query} user=${user} />`}
    </main>
  </div>`;
}

function Console() {
  return html`${useShared(session) ? html`<${Shell} />` : html`<${Login} />`}<${Overlays} />`;
}

async function begin() {
  const place = /** @type {HTMLElement} */ (document.getElementById("console"));
  try {
    await start();
    render(html`<${Console} />`, place);
  } catch (error) {
    render(html`<main class="login">${failure(error)}</main>`, place);
    setTimeout(begin, START_PAUSE_MS);
  }
}

begin();
