// Finds the databases, tables and views that differ between two states of a catalog.

import { rows } from "../../core/server.js";
import { name, text } from "../../core/sql.js";
import { atMoment, named } from "../lake/names.js";

/** @import { Row } from "../../core/server.js" */

/**
 * An object in one state. A database has an empty row. `snapshot` replaces a table's current one.
 * @typedef {{names: string[], row: Row, snapshot?: string}} Side
 *
 * Two states of an object. `isHidden` tells that the user may not see one of them. An object
 * that is hidden in both states has no name and no sides.
 * `formerName` is the earlier name of an object that has taken the name of another one.
 * @typedef {{kind: string, name: string, sides: (Side | undefined)[], isHidden?: boolean,
 *   formerName?: string}} Pair
 */

/** @type {Record<string, import("../../parts/basics.js").Tone>} */
export const KINDS = {
  Created: "good",
  Dropped: "bad",
  Replaced: "warn",
  Renamed: "warn",
  Changed: "info",
};

/** @param {Side} [side] */
export const nameOf = (side) => side?.names.slice(1).join(".") ?? "";

/**
 * @param {string} catalog
 * @param {string} where
 * @param {AbortSignal} signal
 * @returns {Promise<Side[]>}
 */
async function tablesAt(catalog, where, signal) {
  const from = name(catalog, "information_schema", "iceberg_tables");
  const found = await rows(`SELECT * FROM ${from} ${where}`, signal);
  return found.map((row) => ({ names: [catalog, row.TABLE_SCHEMA, row.TABLE_NAME], row }));
}

/**
 * The id of a table outlasts a rename.
 * @param {Side} side
 */
const idOf = (side) => side.row.TABLE_ID;

/**
 * @param {Side} [old]
 * @param {Side} [fresh]
 */
function kindOf(old, fresh) {
  if (!old || !fresh) return old ? "Dropped" : "Created";
  if (idOf(old) !== idOf(fresh)) return "Replaced";
  if (nameOf(old) !== nameOf(fresh)) return "Renamed";
  return old.row.CHANGE_LSN === fresh.row.CHANGE_LSN ? "" : "Changed";
}

/**
 * @param {Side} [old]
 * @param {Side} [fresh]
 * @returns {Pair}
 */
const pair = (old, fresh) => ({
  kind: kindOf(old, fresh),
  name: nameOf(fresh ?? old),
  sides: [old, fresh],
});

/**
 * Asks the catalog for the pairs, because only the catalog knows what privileges hide.
 * @param {string[]} catalogs the earlier state and the later one
 * @param {AbortSignal} signal
 * @returns {Promise<Pair[]>}
 */
export async function pairs(catalogs, signal) {
  const statement = `SHOW CHANGED OBJECTS FROM ${name(catalogs[0])} TO ${name(catalogs[1])}`;
  const told = await rows(statement, signal);
  const tables = (await Promise.all(catalogs.map((one) => tablesAt(one, "", signal)))).flat();
  const byNames = new Map(tables.map((side) => [JSON.stringify(side.names), side]));
  const sideOf = (/** @type {string[]} */ ...[catalog, namespace, table]) => {
    if (!namespace) return undefined;
    const names = [catalog, JSON.parse(namespace).join(".")];
    const found = table ? byNames.get(JSON.stringify([...names, table])) : { names, row: {} };
    if (!found) throw new Error(`${table} was renamed or dropped meanwhile. Load the page again.`);
    return found;
  };
  const all = told.map((row) => {
    const old = sideOf(catalogs[0], row.OldNamespace, row.OldName);
    const fresh = sideOf(catalogs[1], row.Namespace, row.Name);
    return {
      kind: Object.keys(KINDS).find((kind) => kind.toLowerCase() === row.Change) ?? "",
      name: nameOf(fresh ?? old),
      sides: [old, fresh],
      isHidden: row.Hidden === "1",
      formerName: row.Change === "replaced" ? row.RenamedFrom : "",
    };
  });
  return all.sort((a, b) => a.name.localeCompare(b.name));
}

/**
 * Returns the tables with a name. In SQL, the namespaces ["a.b"] and ["a", "b"] have the same one.
 * @param {string[]} names
 * @param {AbortSignal} signal
 * @param {boolean} [isView] asks for views instead
 */
export async function tablesNamed([catalog, database, table], signal, isView = false) {
  const where = `WHERE ${named({ TABLE_SCHEMA: database, TABLE_NAME: table })}`;
  return (await tablesAt(catalog, where, signal)).filter(
    ({ row }) => (row.TABLE_TYPE === "VIEW") === isView,
  );
}

/**
 * Works as {@link pairs} for one table, which one of the two states has under these names.
 * @param {string[]} catalogs
 * @param {string[]} names
 * @param {AbortSignal} signal
 */
export async function pairOf(catalogs, [own, database, table], signal) {
  const tableIn = async (/** @type {string} */ catalog) =>
    (await tablesNamed([catalog, database, table], signal)).at(0);
  const known = await tableIn(own);
  if (!known) throw new Error(`There is no table ${database}.${table} in ${own}.`);
  const find = async (/** @type {string} */ catalog) => {
    if (catalog === own) return known;
    const [same] = await tablesAt(catalog, `WHERE TABLE_ID = ${BigInt(idOf(known))}`, signal);
    return (await tableIn(catalog)) ?? same;
  };
  return pair(await find(catalogs[0]), await find(catalogs[1]));
}

/**
 * Returns the states that the diff of a branch compares: main when the branch began or was last
 * merged, and the branch.
 * @param {string} catalog
 * @param {string} branch
 * @param {AbortSignal} signal
 */
export async function statesOfBranch(catalog, branch, signal) {
  const { Position } = await branchNamed(catalog, branch, signal);
  return [atMoment(catalog, Position), atMoment(catalog, branch)];
}

/**
 * @param {string} catalog
 * @param {string} branch
 * @param {AbortSignal} signal
 */
export async function branchNamed(catalog, branch, signal) {
  const all = await rows(`SHOW BRANCHES FROM ${name(catalog)}`, signal);
  const found = all.find((row) => row.Name === branch);
  if (!found) throw new Error(`There is no branch ${branch} of ${catalog}.`);
  return found;
}

/**
 * Returns the clause that ties a statement to the version that the page has shown.
 * @param {string} version
 */
export const ifVersion = (version) => ` IF VERSION ${text(version)}`;

/**
 * Tells whether a table has lost all rows by its metadata, whose numbers can be estimates.
 * @param {Pair} pair
 */
export const seemsEmptied = ({ sides: [old, fresh] }) =>
  Number(old?.row.TABLE_ROWS) > 0 &&
  fresh !== undefined &&
  (fresh.row.TABLE_ROWS === "0" || fresh.row.SNAPSHOT_ID === "");
