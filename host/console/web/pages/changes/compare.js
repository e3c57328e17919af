// The databases, tables and views that differ between two points in time of a catalog.

import { count, rowCount } from "../../core/format.js";
import { useLoad } from "../../core/load.js";
import { link } from "../../core/route.js";
import { html, onText } from "../../core/view.js";
import { inform } from "../../parts/ask.js";
import { anchor, badge, button, card, empty, figures, loaded, muted } from "../../parts/basics.js";
import { grid } from "../../parts/grid.js";
import { atMoment, icebergCatalogs, lakeLink } from "../lake/names.js";
import { pickMoment } from "../lake/travel.js";
import { Definitions, Diffs } from "./diff.js";
import { countsColumn } from "./diff-counts.js";
import { KINDS, nameOf, pairs, seemsEmptied } from "./pairs.js";

/** @import { Pair, Side } from "./pairs.js" */

/** @param {Side} [side] */
function content(side) {
  if (!side?.row.TABLE_ROWS) return "–";
  return anchor(rowCount(side.row.TABLE_ROWS, side.row.ROWS_EXACT), lakeLink(...side.names));
}

/** @param {Pair} pair */
const isTable = ({ sides, isHidden }) =>
  !isHidden && sides.some((one) => one?.row.TABLE_TYPE === "BASE TABLE");

/** @param {Pair} pair */
const object = ({ name, sides: [old, fresh] }) =>
  anchor(name, lakeLink(...((fresh ?? old)?.names ?? [])));

/** @param {Pair} pair */
const change = (pair) => [
  badge(pair.kind.toLowerCase(), KINDS[pair.kind]),
  seemsEmptied(pair) && badge("seems emptied", "bad"),
];

/** @param {Pair} pair */
function remarks({ kind, formerName, sides: [old, fresh] }) {
  const side = old ?? fresh;
  const parts = [
    side?.names.length === 2 && "a database",
    side?.row.TABLE_TYPE === "VIEW" && "a view",
    kind === "Renamed" && `was ${nameOf(old)}`,
    formerName && `was ${formerName}`,
    old && fresh && old.row.SNAPSHOT_ID !== fresh.row.SNAPSHOT_ID && "another snapshot",
  ];
  return parts.filter(Boolean).join(" · ");
}

/** @param {{catalogs: string[]}} props */
function Differences({ catalogs }) {
  const state = useLoad(JSON.stringify(catalogs), (signal) => pairs(catalogs, signal));
  const open = (/** @type {Pair} */ pair) =>
    inform(pair.name, html`<${Definitions} sides=${pair.sides} />`);
  return loaded(state, (all) => [
    figures(
      Object.keys(KINDS).map((kind) => [
        kind,
        count(all.filter((one) => one.kind === kind).length),
      ]),
    ),
    card(
      {
        title: "Differences",
      },
      grid(
        all.filter((one) => one.name),
        [
          ["Object", object, "name"],
          ["Change", change],
          ["Rows before", (one) => content(one.sides[0]), "number"],
          ["Rows after", (one) => content(one.sides[1]), "number"],
          countsColumn(all.filter(isTable), (data) => ({ data })),
          ["Details", (one) => muted(remarks(one)), "wide"],
          ["", (one) => button("Definition", () => open(one), "small"), "actions"],
        ],
        "Nothing that you may see differs.",
      ),
    ),
    html`<${Diffs} pairs=${all} scope=${{ states: catalogs }} />`,
  ]);
}

/** @param {{query: URLSearchParams}} props */
export function Compare({ query }) {
  return loaded(useLoad("catalogs", icebergCatalogs), (all) => {
    const catalog = query.get("catalog") ?? all[0];
    if (!catalog) return empty("There is no Iceberg catalog.");
    const [from, to] = [query.get("from") ?? "", query.get("to") ?? ""];
    const pick = (/** @type {string} */ key) => () =>
      pickMoment(catalog, (moment) =>
        link(["changes", "compare"], { catalog, from, to, [key]: moment }),
      );
    const choose = onText((one) => location.assign(link(["changes", "compare"], { catalog: one })));
    return html`<div class="actions">
        <select aria-label="Catalog" value=${catalog} onInput=${choose}>
          ${all.map((one) => html`<option value=${one}>${one}</option>`)}
        </select>
        ${button(`Before: ${from || "now"}`, pick("from"), from === to ? "primary" : "")}
        ${button(`After: ${to || "now"}`, pick("to"))}
      </div>
      ${
        from === to
          ? empty("Choose two points in time to see which tables and rows differ.")
          : html`<${Differences} catalogs=${[from, to].map((one) => atMoment(catalog, one))} />`
      }`;
  });
}
