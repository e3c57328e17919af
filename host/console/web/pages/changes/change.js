// One change: its facts, and the definition and the rows of its object before and after it.

import { count, zoned } from "../../core/format.js";
import { ONCE, useLoad, useRows } from "../../core/load.js";
import { may, TO_RESTORE } from "../../core/rights.js";
import { link } from "../../core/route.js";
import { isUnknownDatabase, positionOf, reason } from "../../core/server.js";
import { html } from "../../core/view.js";
import { anchor, button, card, empty, facts, head, loaded, muted } from "../../parts/basics.js";
import { sqlCode } from "../../parts/code.js";
import { definition } from "../lake/definition.js";
import {
  atMoment,
  databases,
  INTERNAL,
  icebergCatalogs,
  lakeLink,
  named,
  tableRow,
} from "../lake/names.js";
import { Diff, definitionDifference } from "./diff.js";
import { actionBadge, useTags } from "./feed.js";
import { nameOf } from "./pairs.js";
import { actionOf, catalogOf, details, pointOf, summary } from "./reading.js";
import { restore } from "./restore.js";

/** @import { Row } from "../../core/server.js" */
/** @import { Side } from "./pairs.js" */

/** The details of the changes that can alter rows: a new snapshot, a rollback, and a restore. */
const OF_ROWS = ["snapshot-id", "previous-id", "moment"];

/**
 * Finds the object of a change in a state of its catalog. A full name does not tell which dots
 * separate.
 * @param {Row} change
 * @param {string} object the full name in that state
 * @param {string} moment empty for the present
 * @param {AbortSignal} signal
 * @returns {Promise<Side | undefined>}
 */
async function locate(change, object, moment, signal) {
  const catalog = catalogOf(change);
  const [place, rest] = [atMoment(catalog, moment), object.slice(catalog.length + 1)];
  const all = await databases(place, signal);
  if (/namespace|database/.test(change.Action))
    return all.includes(rest) ? { names: [place, rest], row: {} } : undefined;

  for (const database of all.filter((one) => rest.startsWith(`${one}.`))) {
    const names = [place, database, rest.slice(database.length + 1)];
    const row = await tableRow(names, signal);
    if (row) return { names, row };
  }
}

/**
 * Returns the object of a change with its definition, before the change and after it.
 * @param {Row} change
 * @param {AbortSignal} signal
 */
function sidesOf(change, signal) {
  const objects = [String(details(change)["old-name"] ?? change.Object), change.Object];
  const sides = objects.map(async (object, at) => {
    const side = await locate(change, object, positionOf(Number(change.Lsn) - 1 + at), signal);
    const isView = side?.row.TABLE_TYPE === "VIEW";
    return side && { ...side, source: await definition(side.names, signal, isView) };
  });
  return Promise.all(sides);
}

/** @param {{change: Row}} props */
function Difference({ change }) {
  const state = useLoad("difference", (signal) => sidesOf(change, signal), ONCE);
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
  const [catalog, lsn] = [catalogOf(change), Number(change.Lsn)];
  const inner = (before ?? after)?.names.slice(1);
  const actions = [
    before &&
      html`<a class="button small" href=${lakeLink(...before.names)}>Time travel to before this</a>`,
    inner &&
      may(TO_RESTORE, [catalog, ...inner]) &&
      button(
        "Restore to before this…",
        () => restore([catalog, ...inner], positionOf(lsn - 1)),
        "small",
      ),
  ];
  const hasRows =
    after?.row.TABLE_TYPE === "BASE TABLE" && OF_ROWS.some((key) => details(change)[key]);
  const show = () => {
    // The restore of a database changes its tables, which its definition does not show. A large
    // restore goes on in later catalog versions, so the comparison ends in the present.
    if (inner?.length === 1 && details(change).moment) {
      const address = link(["changes", "compare"], { catalog, from: positionOf(lsn - 1) });
      return empty([
        anchor("Compare", address),
        " the tables before this restore with the present.",
      ]);
    }

    const [old, fresh] = [before, after].map((one) => one?.row.TABLE_ROWS ?? "");
    return [
      (hasRows || old !== fresh) && facts([["Rows", `${count(old || 0)} → ${count(fresh || 0)}`]]),
      (!hasRows || before?.source !== after.source) &&
        definitionDifference(before?.source ?? "", after?.source ?? ""),
    ];
  };
  const pair = { kind: "", name: nameOf(after), sides: [before, after] };
  const states = [lsn - 1, lsn].map((one) => atMoment(catalog, positionOf(one)));
  return [
    card({ title, actions }, loaded(state, show)),
    hasRows && html`<${Diff} pair=${pair} scope=${{ states }} />`,
  ];
}

/** @param {{change: Row}} props */
function OpenButton({ change }) {
  const { data } = useLoad(change.CurrentName, (signal) =>
    locate(change, change.CurrentName, "", signal),
  );
  return data && html`<a class="button" href=${lakeLink(...data.names)}>Open</a>`;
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
    ([key]) => !["action", "user", "undo"].includes(key),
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
    ["Time", zoned(change.Time)],
    ["Catalog version", positionOf(Number(change.Lsn))],
    ...listed,
  ]);
}

/** @param {Row} change a merge or a restore has the statements that undo it */
function undoOf(change) {
  const { undo } = details(change);
  return undo && facts([["To undo it, run", sqlCode(String(undo))]]);
}

/** @param {{lsn: number, object?: string}} props */
export function Change({ lsn, object = "" }) {
  const state = useRows(
    `SELECT * FROM quorate.changes WHERE Lsn = ${lsn} AND ${named({ Object: object })}`,
  );
  const tags = useTags(state.data ?? []);
  // A point in time has the databases, tables and views of Iceberg catalogs.
  const hasMoments = /^\w+\./.test(object) && !object.startsWith(`${INTERNAL}.`);
  const main = state.data?.findLast((one) => details(one)["old-name"]) ?? state.data?.[0];
  const actions = main?.CurrentName?.includes(".") && html`<${OpenButton} change=${main} />`;
  const note = main && summary(main, tags);
  return [
    head({ title: object, path: [["Changes", link(["changes"])]], note, actions }),
    loaded(state, (all) =>
      all.length === 0
        ? empty("There is no such change, or it is no longer kept.")
        : [
            hasMoments && html`<${Difference} change=${main} />`,
            all.map((change) =>
              card({ title: "The change" }, factsOf(change, tags), undoOf(change)),
            ),
          ],
    ),
  ];
}
