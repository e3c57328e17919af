// The databases, tables and views that differ between two moments of a catalog.

import { count, rowCount } from "../../core/format.js";
import { useLoad } from "../../core/load.js";
import { link } from "../../core/route.js";
import { rows } from "../../core/server.js";
import { name } from "../../core/sql.js";
import { html, onText } from "../../core/view.js";
import { inform } from "../../parts/ask.js";
import { anchor, badge, button, card, empty, figures, loaded, muted } from "../../parts/basics.js";
import { grid } from "../../parts/grid.js";
import { definition } from "../lake/definition.js";
import { atMoment, databases, icebergCatalogs, lakeLink } from "../lake/names.js";
import { pickMoment } from "../lake/travel.js";
import { definitionDifference } from "./change.js";

/** @import { Row } from "../../core/server.js" */
/** @typedef {{names: string[], row: Row}} Side an object at one moment. A database has an empty row */
/** @typedef {{kind: string, name: string, sides: (Side | undefined)[]}} Pair */

/** @type {Record<string, import("../../parts/basics.js").Tone>} */
const KINDS = { Created: "good", Dropped: "bad", Renamed: "warn", Changed: "info" };

/**
 * Returns the objects of a moment. The key of a table is its id, which outlasts a rename.
 * @param {string} catalog
 * @param {AbortSignal} signal
 */
async function objectsAt(catalog, signal) {
  /** @type {Map<string, Side>} */
  const all = new Map();
  for (const one of await databases(catalog, signal)) {
    all.set(`database ${one}`, { names: [catalog, one], row: {} });
  }
  const from = name(catalog, "information_schema", "iceberg_tables");
  for (const row of await rows(`SELECT * FROM ${from}`, signal)) {
    all.set(row.TABLE_ID, { names: [catalog, row.TABLE_SCHEMA, row.TABLE_NAME], row });
  }
  return all;
}

/** @param {Side} [side] */
const nameOf = (side) => side?.names.slice(1).join(".") ?? "";

/** @param {Pair["sides"]} sides */
function kindOf([old, fresh]) {
  if (!old || !fresh) return old ? "Dropped" : "Created";
  if (nameOf(old) !== nameOf(fresh)) return "Renamed";
  return old.row.CHANGE_LSN === fresh.row.CHANGE_LSN ? "" : "Changed";
}

/**
 * @param {string[]} catalogs
 * @param {AbortSignal} signal
 * @returns {Promise<Pair[]>}
 */
async function pairs(catalogs, signal) {
  const both = await Promise.all(catalogs.map((one) => objectsAt(one, signal)));
  return [...new Set(both.flatMap((all) => [...all.keys()]))]
    .map((id) => both.map((all) => all.get(id)))
    .map((sides) => ({ kind: kindOf(sides), name: nameOf(sides[1] ?? sides[0]), sides }))
    .filter((pair) => pair.kind)
    .sort((a, b) => a.name.localeCompare(b.name));
}

/** @param {{sides: Pair["sides"]}} props */
export function Definitions({ sides }) {
  const state = useLoad("definitions", (signal) =>
    Promise.all(
      sides.map((one) => (one ? definition(one.names, signal, one.row.TABLE_TYPE === "VIEW") : "")),
    ),
  );
  return loaded(state, ([old, fresh]) => definitionDifference(old, fresh));
}

/** @param {Side} [side] */
function content(side) {
  if (!side?.row.TABLE_ROWS) return "–";
  return anchor(rowCount(side.row.TABLE_ROWS, side.row.ROWS_EXACT), lakeLink(...side.names));
}

/** @param {Pair} pair */
const object = ({ name, sides: [old, fresh] }) =>
  anchor(name, lakeLink(...((fresh ?? old)?.names ?? [])));

/** @param {Pair} pair */
function remarks({ kind, sides: [old, fresh] }) {
  const side = old ?? fresh;
  const parts = [
    side?.names.length === 2 && "a database",
    side?.row.TABLE_TYPE === "VIEW" && "a view",
    kind === "Renamed" && `was ${nameOf(old)}`,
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
      { title: "Differences", note: "The properties of databases are not compared." },
      grid(
        all,
        [
          ["Object", object, "name"],
          ["Change", (one) => badge(one.kind.toLowerCase(), KINDS[one.kind])],
          ["Rows before", (one) => content(one.sides[0]), "number"],
          ["Rows after", (one) => content(one.sides[1]), "number"],
          ["Details", (one) => muted(remarks(one)), "wide"],
          ["", (one) => button("Definition", () => open(one), "small"), "actions"],
        ],
        "Nothing that you may see differs.",
      ),
    ),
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
          ? empty("Choose two moments to see which tables differ.")
          : html`<${Differences} catalogs=${[from, to].map((one) => atMoment(catalog, one))} />`
      }`;
  });
}
