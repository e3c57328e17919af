// Starts the console, and draws what all pages have in common.

import { setClock, timeText } from "./core/format.js";
import { LIVE_MS, outdated, Pinned, useLoad } from "./core/load.js";
import { logOut, start } from "./core/login.js";
import { useOffer } from "./core/offer.js";
import { samples, takeSample } from "./core/pulse.js";
import { learnRights } from "./core/rights.js";
import { link, route } from "./core/route.js";
import { about, frontend, rows, session } from "./core/server.js";
import { strings } from "./core/sql.js";
import { trafficReader } from "./core/traffic.js";
import { html, render, useEffect, useMemo, useRef, useShared } from "./core/view.js";
import { changePassword } from "./pages/access/actions.js";
import { Access } from "./pages/access.js";
import { Cluster } from "./pages/cluster.js";
import { Editor } from "./pages/editor.js";
import { Login } from "./pages/login.js";
import { moduleLink } from "./pages/module/names.js";
import { Module } from "./pages/module.js";
import { Modules } from "./pages/modules.js";
import { Overlays } from "./parts/ask.js";
import { anchor, button, empty, failure, head, notice } from "./parts/basics.js";
import { icon } from "./parts/icons.js";
import { switchTheme } from "./parts/theme.js";

/** Pause between two attempts to start, and two readings of clock and grants, in milliseconds. */
const [START_PAUSE_MS, CLOCK_PAUSE_MS] = [2000, 60_000];

/** @import { Offer } from "./core/offer.js" */
/** @typedef {{path: string[], query: URLSearchParams, user: string, offer: Offer}} Place */
/** @typedef {[import("./parts/icons.js").Icon, string, (place: Place) => unknown]} MenuPage */

/**
 * The pages of every cluster. The console opens on the first page of its menu.
 * @type {MenuPage[]}
 */
const HOST_PAGES = [
  ["modules", "Modules", Modules],
  ["cluster", "Cluster", Cluster],
  ["access", "Access", Access],
  ["sql", "SQL", Editor],
];

function Missing() {
  const words = [
    "The address may be from another release, or for a module that is not active. ",
    anchor("Go to the first page", "#/"),
  ];
  return html`<div class="page">${head({ title: "There is no such page" })}${empty(words)}</div>`;
}

/** Returns false once the frontend has had no contact with a leader for some seconds. */
const useHasLeader = () => useShared(samples).at(-1)?.values.get("quorate_leader_node") !== 0;

/**
 * Reads the metrics while the console is open. It shows nothing, and spares the shell its renderings.
 * @param {{hasCalls: boolean}} props
 */
function Meters({ hasCalls }) {
  const readTraffic = useMemo(trafficReader, [hasCalls]);
  useLoad("pulse", takeSample, LIVE_MS);
  useLoad(`${hasCalls}`, async (signal) => (hasCalls ? readTraffic(signal) : undefined), LIVE_MS);
  return null;
}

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

/** @param {{user: string, problem?: string}} props */
function Banners({ user, problem }) {
  const { address, answers } = useShared(frontend);
  const setPassword = button("Set a password", () => changePassword("root", "%", true), "small");
  const isStale = !useHasLeader() && answers;
  const times = useShared(outdated).map((view) => view.at);
  const age =
    times.length > 0 &&
    `This page is out of date. Parts of it are from ${timeText(Math.min(...times))}.`;
  return html`<div class="banners ${age ? "outdated" : ""}">
    ${age && notice("warn", age)}
    ${problem && notice("info", problem)}
    ${isStale && notice("warn", "This frontend knows no leader. What you see may be out of date.")}
    ${!answers && notice("bad", `The frontend ${address} does not answer. The console keeps trying.`)}
    ${
      useShared(about)?.open &&
      user === "root" &&
      notice("warn", "root has no password, so each trusted client may do everything.", setPassword)
    }
  </div>`;
}

/**
 * Returns the links of the menu. The active modules stand below the page Modules.
 * @param {MenuPage[]} pages
 * @param {Offer} offer
 * @param {string} page the first part of the address
 * @param {string} [part] its second part
 */
function menuLinks(pages, offer, page, part) {
  const current = (/** @type {boolean} */ holds) => (holds ? "page" : undefined);
  const modules = offer.modules.map(
    (module) => html`<a class="inner-page" href=${moduleLink(module)}
      aria-current=${current(page === "module" && part === module.name)}>${module.name}</a>`,
  );
  return pages.map(([id, label]) => [
    html`<a href=${link([id])} aria-current=${current(id === page)}>${icon(id)}<span>${label}</span></a>`,
    id === "modules" && modules,
  ]);
}

function Shell() {
  const { path, query } = useShared(route);
  const offer = useOffer();
  const pages = offer?.lake?.menu(HOST_PAGES) ?? HOST_PAGES;
  const [name = pages[0][0], ...rest] = path;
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
  const [user, isSettled] = [me.data ?? "", me.data !== undefined || Boolean(me.error)];
  useEffect(() => main.current?.scrollTo(0, 0), [name, rest[0]]);
  const Page = name === "module" ? Module : (pages.find(([id]) => id === name)?.[2] ?? Missing);
  return html`<div class="shell">
    <button type="button" class="skip" onClick=${() => main.current?.focus()}>Skip to content</button>
    <aside>
      <a class="brand" href="#/"><img src="console/icon.svg" alt="" />Quorate</a>
      <nav aria-label="Pages">${offer && menuLinks(pages, offer, name, rest[0])}</nav>
      <${Connection} />
      ${isSettled && html`<${Meters} hasCalls=${Boolean(offer?.modules.length)} />`}
      <div class="account">
        <a href=${link(["access", "you"])} title=${user}>${user}</a>
        <button type="button" class="plain" onClick=${switchTheme}
          aria-label="Switch the theme" title="Switch the theme">${icon("theme")}</button>
        <button type="button" class="plain" onClick=${logOut}
          aria-label="Log out" title="Log out">${icon("leave")}</button>
      </div>
    </aside>
    <main ref=${main} tabindex="-1">
      <${Banners} user=${user} problem=${offer?.problem} />
      ${isSettled && offer && html`<${Page} path=${rest} query=${query} user=${user} offer=${offer} />`}
    </main>
  </div>`;
}

function Console() {
  // A dialog acts on what it has shown, so that must not change under the user's eyes.
  return html`${useShared(session) ? html`<${Shell} />` : html`<${Login} />`}
    <${Pinned.Provider} value=${true}><${Overlays} /><//>`;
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
