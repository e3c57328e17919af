// What the page SQL knows about the Iceberg catalog.

import { run } from "../../core/server.js";
import { name, selectedFrom } from "../../core/sql.js";
import { html, Shared } from "../../core/view.js";
import { catalogs, INTERNAL, lakeLink } from "./names.js";

/** @import { Carried } from "../../core/server.js" */

export const NOTE = "Statements for the catalog and the cluster. Engines read the rows of tables.";
export const EXAMPLES = [
  "SHOW CATALOGS",
  "SELECT * FROM quorate.changes LIMIT 20",
  "SELECT * FROM quorate.table_health LIMIT 20",
];

/**
 * Lets a session begin in the user's only catalog, so that a short name means one of its tables.
 * @param {Shared<Carried>} carried
 * @param {AbortSignal} signal
 */
export async function begin(carried, signal) {
  const [only, ...others] = await catalogs(signal);
  if (!only || others.length > 0 || only.Catalog === INTERNAL) return;
  await run(`SET CATALOG ${name(only.Catalog)}`, { carried, signal, repeatable: true });
}

/**
 * Returns the ways to the rows of the Iceberg table that a query reads, if it reads one.
 * @param {string} statement
 * @param {Carried} last the session after the query
 * @param {AbortSignal} signal
 */
export async function waysToRows(statement, last, signal) {
  const parts = selectedFrom(statement);
  if (parts.length === 0 || parts.length > 3 || parts.at(-1)?.includes("$")) return undefined;
  // A copy, because the editor's session must keep the error for SHOW ERRORS.
  const carried = new Shared(last);
  const { rows } = await run("SELECT CATALOG(), DATABASE()", { carried, signal });
  const names = [...rows[0].slice(0, 3 - parts.length).map((one) => one ?? ""), ...parts];
  const isRelation = ["", "information_schema", "quorate", "sys"].includes(names[1]);
  if (names[0] === INTERNAL || isRelation) return undefined;
  return html`<div class="inner actions">
    <a class="button primary" href=${lakeLink(...names, "rows")}>Show the first rows</a>
    <a class="button" href=${lakeLink(...names, "connect")}>Connect a query engine</a>
  </div>`;
}
