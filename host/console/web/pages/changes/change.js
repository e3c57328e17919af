// One change: its facts, and the definition of its object before and after it.

import { count, difference } from "../../core/format.js";
import { useLoad, useRows } from "../../core/load.js";
import { may, TO_RESTORE } from "../../core/rights.js";
import { link } from "../../core/route.js";
import { isUnknownDatabase, positionOf, reason, rows } from "../../core/server.js";
import { name, text } from "../../core/sql.js";
import { html } from "../../core/view.js";
import { anchor, button, card, empty, facts, head, loaded, muted } from "../../parts/basics.js";
import { definition } from "../lake/definition.js";
import { atMoment, databases, INTERNAL, icebergCatalogs, lakeLink } from "../lake/names.js";
import { actionBadge, useTags } from "./feed.js";
import { actionOf, catalogOf, details, pointOf } from "./reading.js";
import { restore } from "./restore.js";

/** @import { Row } from "../../core/server.js" */

/**
 * Finds an object as it was after an entry of the log. Its name does not tell which dots separate.
 * @param {string} object
 * @param {boolean} isDatabase
 * @param {number} lsn
 * @param {AbortSignal} signal
 */
async function asOf(object, isDatabase, lsn, signal) {
  const [catalog] = object.split(".");
  const [moment, rest] = [`${catalog}@${positionOf(lsn)}`, object.slice(catalog.length + 1)];
  const all = await databases(moment, signal);
  if (isDatabase) {
    if (!all.includes(rest)) return undefined;
    return {
      names: [catalog, rest],
      source: await definition([moment, rest], signal),
      row: undefined,
    };
  }
  for (const database of all.filter((one) => rest.startsWith(`${one}.`))) {
    const table = rest.slice(database.length + 1);
    const where = `TABLE_SCHEMA = ${text(database)} AND TABLE_NAME = ${text(table)}`;
    const found = await rows(
      `SELECT * FROM ${name(moment, "information_schema", "tables")} WHERE ${where}`,
      signal,
    );
    const row = found.find((one) => one.TABLE_NAME === table);
    if (!row) continue;
    const source = await definition([moment, database, table], signal, row.TABLE_TYPE === "VIEW");
    return { names: [catalog, database, table], source, row };
  }
}

/**
 * @param {string} before
 * @param {string} after
 * @param {boolean} [isExact] see {@link difference}
 */
export function definitionDifference(before, after, isExact) {
  const lines = difference(before, after, isExact);
  if (lines.every(({ sign }) => sign === " ")) return empty("The definition stayed the same.");
  const drawn = lines.map(({ sign, line }) => {
    const Tag = { "+": "ins", "-": "del", " ": "span" }[sign];
    return html`<${Tag}>${sign} ${line}<//>`;
  });
  return html`<pre class="difference">${drawn}</pre>`;
}

/** @param {{change: Row}} props */
function Difference({ change }) {
  const lsn = Number(change.Lsn);
  const state = useLoad("difference", async (signal) => {
    const isDatabase = /namespace|database/.test(change.Action);
    const earlier = String(details(change)["old-name"] ?? change.Object);
    return Promise.all([
      asOf(earlier, isDatabase, lsn - 1, signal),
      asOf(change.Object, isDatabase, lsn, signal),
    ]);
  });
  // A point in time that is not kept has the same error as a catalog that was dropped.
  const isUnknown = isUnknownDatabase(state.error);
  const present = useLoad(`${isUnknown}`, async (signal) =>
    isUnknown ? await icebergCatalogs(signal) : [],
  );
  const title = "Difference";
  if (isUnknown && !present.data && !present.error)
    return card(
      { title },
      loaded({}, () => null),
    );
  if (present.data?.includes(catalogOf(change))) {
    const advice = anchor("Keep the history", link(["changes", "tags"]));
    return card(
      { title },
      empty([`${reason(state.error)}. `, advice, " to compare later changes."]),
    );
  }
  const [before, after] = state.data ?? [];
  const names = (before ?? after)?.names;
  const earlier = (/** @type {string[]} */ [catalog, ...inner]) =>
    lakeLink(atMoment(catalog, positionOf(lsn - 1)), ...inner);
  const actions = [
    after && html`<a class="button small" href=${lakeLink(...after.names)}>Open</a>`,
    before &&
      html`<a class="button small" href=${earlier(before.names)}>Time travel to before this</a>`,
    names &&
      may(TO_RESTORE, names) &&
      button("Restore to before this…", () => restore(names, positionOf(lsn - 1)), "small"),
  ];
  const show = () => {
    const [old, fresh] = [before, after].map((one) => one?.row?.TABLE_ROWS ?? "");
    return [
      old !== fresh && facts([["Rows", `${count(old || 0)} → ${count(fresh || 0)}`]]),
      definitionDifference(before?.source ?? "", after?.source ?? ""),
    ];
  };
  return card({ title, actions }, loaded(state, show));
}

/** @type {Record<string, string>} The titles of the details whose keys do not explain them. */
const TITLES = {
  moment: "Point in time",
  before: "Version before",
  "held-snapshots": "Pinned snapshots",
  "metadata-location": "Metadata file",
};

/**
 * @param {Row} change
 * @param {Row[]} tags
 */
function factsOf(change, tags) {
  const others = Object.entries(details(change)).filter(
    ([key]) => key !== "action" && key !== "user",
  );
  /** @type {[string, string][]} */
  const listed = others.map(([key, value]) => [
    TITLES[key] ?? key[0].toUpperCase() + key.slice(1).replaceAll("-", " "),
    [key === "moment" ? pointOf(change, tags) : value]
      .flat()
      .map((one) => (typeof one === "object" ? JSON.stringify(one) : one))
      .join(", "),
  ]);
  return facts([
    ["Action", actionBadge(actionOf(change))],
    ["User", change.User || muted("the cluster")],
    ["Time", change.Time],
    ["Catalog version", positionOf(Number(change.Lsn))],
    ...listed,
  ]);
}

/** @param {{lsn: number, object?: string}} props */
export function Change({ lsn, object = "" }) {
  const state = useRows(
    `SELECT * FROM quorate.changes WHERE Lsn = ${lsn} AND Object = ${text(object)}`,
  );
  const tags = useTags(state.data ?? []);
  // A point in time has the databases, tables and views of Iceberg catalogs.
  const hasMoments = /^\w+\./.test(object) && !object.startsWith(`${INTERNAL}.`);
  return [
    head({ title: object, path: [["Changes", link(["changes"])]] }),
    loaded(state, (all) =>
      all.length === 0
        ? empty("There is no such change, or it is no longer kept.")
        : [
            hasMoments &&
              html`<${Difference} change=${all.findLast((one) => details(one)["old-name"]) ?? all[0]} />`,
            all.map((change) => card({ title: "The change" }, factsOf(change, tags))),
          ],
    ),
  ];
}
