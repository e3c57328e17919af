// The small parts of which all pages are made.

import { relative, zoned } from "../core/format.js";
import { isDenied, reason } from "../core/server.js";
import { html, useEffect } from "../core/view.js";
import { icon } from "./icons.js";

/** @import { View } from "../core/view.js" */
/** @typedef {"good" | "info" | "warn" | "bad"} Tone */

/** @param {{text: string}} props */
function Title({ text }) {
  useEffect(() => {
    document.title = `${text} · Quorate`;
  }, [text]);
  return html`<h1>${text}</h1>`;
}

/**
 * The head of a page. `path` has the names and addresses of the views above it.
 * @param {{title: string, note?: View, actions?: View, path?: [string, string][]}} parts
 */
export function head({ title, note, actions, path }) {
  const steps = path?.map(([name, href]) => html`<a href=${href}>${name}</a>${icon("next")}`);
  return html`<header class="head">
    <div>
      ${path && html`<nav class="path" aria-label="Path">${steps}</nav>`}
      <${Title} text=${title} />
      ${note && html`<p class="muted">${note}</p>`}
    </div>
    ${actions && html`<div class="actions">${actions}</div>`}
  </header>`;
}

/**
 * @param {{title: string, note?: View, actions?: View}} parts
 * @param {...View} content
 */
export function card({ title, note, actions }, ...content) {
  return html`<section class="card" aria-label=${title}>
    <header>
      <div><h2>${title}</h2>${note && html`<p class="muted">${note}</p>`}</div>
      ${actions && html`<div class="actions">${actions}</div>`}
    </header>
    ${content}
  </section>`;
}

/**
 * @param {string} label
 * @param {() => unknown} act
 * @param {"" | "primary" | "danger" | "link" | "small" | "small danger"} [kind]
 * @param {string | false} [obstacle] the reason why the button cannot work
 */
export function button(label, act, kind = "", obstacle = false) {
  return html`<button type="button" class=${kind} disabled=${Boolean(obstacle)}
    title=${obstacle || undefined} onClick=${() => act()}>${label}</button>`;
}

/**
 * @param {View} text
 * @param {Tone | ""} [tone]
 */
export const badge = (text, tone = "") => html`<span class="badge ${tone}">${text}</span>`;

/** @param {View} text */
export const mono = (text) => html`<code>${text}</code>`;

/** @param {View} text */
export const muted = (text) => html`<span class="muted">${text}</span>`;

/**
 * @param {View} text
 * @param {string} href
 */
export const anchor = (text, href) => html`<a href=${href}>${text}</a>`;

/** @param {string} time as the cluster writes it */
export const when = (time) =>
  time ? html`<time title=${zoned(time)}>${relative(time)}</time>` : "–";

/**
 * @param {Tone} tone
 * @param {View} text
 * @param {View} [action]
 */
export function notice(tone, text, action) {
  return html`<div class="notice ${tone}" role=${tone === "bad" ? "alert" : "status"}>
    ${icon(tone)}<div>${text}</div>${action}
  </div>`;
}

/** @param {View} text */
export const empty = (text) => html`<p class="empty">${text}</p>`;

/** @param {unknown} error */
export function failure(error) {
  if (!isDenied(error)) return notice("bad", reason(error));
  return html`<div class="empty denied">
    ${icon("lock")}<strong>Your privileges do not include this</strong>${reason(error)}
  </div>`;
}

/**
 * Shows data once it is there. Earlier data stays below an error.
 * @template T
 * @param {import("../core/load.js").Loaded<T>} state
 * @param {(data: T) => View} show
 */
export function loaded({ data, error }, show) {
  if (data === undefined && !error) {
    return html`<div class="loading" role="status" aria-label="Loading"></div>`;
  }
  return [error ? failure(error) : null, data === undefined || isDenied(error) ? null : show(data)];
}

/** @param {HTMLElement | null} tab */
const reveal = (tab) => void tab?.scrollIntoView({ block: "nearest", inline: "nearest" });

/**
 * @param {{label: string, href: string, isCurrent: boolean}[]} items
 */
export function tabs(items) {
  const tab = (/** @type {typeof items[0]} */ { label, href, isCurrent }) =>
    html`<a href=${href} aria-current=${isCurrent ? "page" : undefined}
      ref=${isCurrent ? reveal : undefined}>${label}</a>`;
  return html`<nav class="tabs" aria-label="Sections">${items.map(tab)}</nav>`;
}

/** @param {[label: string, value: View][]} items */
export function figures(items) {
  const figure = items.map(([label, value]) => html`<div><dt>${label}</dt><dd>${value}</dd></div>`);
  return html`<dl class="figures">${figure}</dl>`;
}

/** @param {[label: View, value: View][]} items */
export function facts(items) {
  const fact = items.map(([label, value]) => html`<div><dt>${label}</dt><dd>${value}</dd></div>`);
  return html`<dl class="facts">${fact}</dl>`;
}

/**
 * A vertical line of events, the newest first.
 * @param {{title: View, note?: View, tone?: Tone | ""}[]} events
 */
export function timeline(events) {
  const item = events.map(
    ({ title, note, tone }) =>
      html`<li class=${tone}><div>${title}</div><div class="muted">${note}</div></li>`,
  );
  return html`<ol class="timeline">${item}</ol>`;
}

/** @param {...View} cards */
export const beside = (...cards) => html`<div class="beside">${cards}</div>`;
