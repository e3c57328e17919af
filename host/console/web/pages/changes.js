// The page Changes: who changed what, tags, and the recycle bin.

import { useSettled } from "../core/load.js";
import { link, setQuery } from "../core/route.js";
import { html, onText } from "../core/view.js";
import { card, head, tabs } from "../parts/basics.js";
import { Change } from "./changes/change.js";
import { Compare } from "./changes/compare.js";
import { Feed } from "./changes/feed.js";
import { Bin, Tags } from "./changes/restore.js";
import { Webhooks } from "./changes/webhooks.js";

/** @param {{query: URLSearchParams}} props */
function Activity({ query }) {
  const [object, user] = [query.get("object") ?? "", query.get("user") ?? ""];
  const filter = (
    /** @type {string} */ key,
    /** @type {string} */ label,
    /** @type {string} */ value,
  ) =>
    html`<input type="search" key=${key} placeholder=${label} aria-label=${label} value=${value}
      onInput=${onText((typed) => setQuery(key, typed))} />`;
  const actions = [
    filter("object", "Filter by object", object),
    filter("user", "Filter by user", user),
  ];
  return card(
    { title: "Latest changes", note: html`<span class="dot good"></span> Live`, actions },
    html`<${Feed} object=${useSettled(object)} user=${useSettled(user)} size=${50} />`,
  );
}

/** @type {[string, string, (props: {query: URLSearchParams}) => unknown][]} */
const SECTIONS = [
  ["activity", "Activity", Activity],
  ["compare", "Compare", Compare],
  ["tags", "Catalog tags", Tags],
  ["bin", "Recycle bin", Bin],
  ["webhooks", "Webhooks", Webhooks],
];

/** @param {import("../main.js").Place} place */
export function Changes({ path, query }) {
  if (/^\d+$/.test(path[0])) {
    return html`<div class="page"><${Change} key=${String(path)} lsn=${Number(path[0])} object=${path[1]} /></div>`;
  }
  const [chosen, , Section] = SECTIONS.find(([id]) => id === path[0]) ?? SECTIONS[0];
  return html`<div class="page">
    ${head({ title: "Changes" })}
    ${tabs(SECTIONS.map(([id, label]) => ({ label, href: link(["changes", id]), isCurrent: id === chosen })))}
    <${Section} query=${query} />
  </div>`;
}
