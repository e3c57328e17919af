// Lists the objects that the user may see.

import { link } from "../../core/route.js";
import { read, rows } from "../../core/server.js";
import { name, text } from "../../core/sql.js";

/** The catalog of StarRocks' own tables. All others are Iceberg's. */
export const INTERNAL = "default_catalog";
/** The condition that leaves out the system tables. */
export const OF_USERS = "TABLE_SCHEMA <> 'information_schema'";

/**
 * Makes SQL compare or group a name with its case, which system tables otherwise ignore.
 * @param {string} operand a column or a literal
 */
export const withCase = (operand) => `${operand} COLLATE utf8mb4_bin`;

/**
 * Returns the condition that some columns have exactly these names. The collation stands at the
 * values, so that the catalog still looks the names up in its indexes.
 * @param {Record<string, string>} names by their columns
 */
export function named(names) {
  const pairs = Object.entries(names);
  return pairs.map(([column, one]) => `${name(column)} = ${withCase(text(one))}`).join(" AND ");
}

/** @param {...string} names */
export const lakeLink = (...names) => link(["lake", ...names]);

/**
 * @param {string} catalog
 * @param {string} moment empty for the present
 */
export const atMoment = (catalog, moment) => (moment ? `${catalog}@${moment}` : catalog);

/**
 * Returns the catalogs of Iceberg, and then the internal one unless that is empty.
 * @param {AbortSignal} signal
 */
export async function catalogs(signal) {
  const all = await rows("SHOW CATALOGS", signal);
  const internal = all.find((row) => row.Catalog === INTERNAL);
  const lake = all.filter((row) => row !== internal);
  return internal && (await databases(INTERNAL, signal)).length > 0 ? [...lake, internal] : lake;
}

/** @param {AbortSignal} signal */
export async function icebergCatalogs(signal) {
  return (await rows("SHOW CATALOGS", signal))
    .map((row) => row.Catalog)
    .filter((one) => one !== INTERNAL);
}

/**
 * @param {string} catalog
 * @param {AbortSignal} signal
 */
export async function databases(catalog, signal) {
  const found = await read(`SHOW DATABASES FROM ${name(catalog)}`, signal);
  return found.rows.map(([one]) => one ?? "").filter((one) => one !== "information_schema");
}

/**
 * Returns the full names of the tables and views of a catalog.
 * @param {string} catalog
 * @param {AbortSignal} signal
 * @param {"BASE TABLE"} [type] leaves out the views
 */
export async function tablesOf(catalog, signal, type) {
  const from = name(catalog, "information_schema", "tables");
  const where = type ? `${OF_USERS} AND TABLE_TYPE = ${text(type)}` : OF_USERS;
  const found = await read(`SELECT TABLE_SCHEMA, TABLE_NAME FROM ${from} WHERE ${where}`, signal);
  return found.rows.map((row) => [catalog, ...row.map((part) => part ?? "")]);
}

/**
 * Returns the row of a table or view in `information_schema.tables`, if the user sees one.
 * @param {string[]} names
 * @param {AbortSignal} signal
 */
export async function tableRow([catalog, TABLE_SCHEMA, TABLE_NAME], signal) {
  const from = name(catalog, "information_schema", "tables");
  const where = named({ TABLE_SCHEMA, TABLE_NAME });
  return (await rows(`SELECT * FROM ${from} WHERE ${where}`, signal)).at(0);
}

/**
 * Works as {@link tablesOf}, for all catalogs of Iceberg.
 * @param {AbortSignal} signal
 * @param {"BASE TABLE"} [type]
 */
export async function lakeTables(signal, type) {
  const all = "SELECT `Catalog`, `Database`, `Table` FROM quorate.table_names";
  const found = await read(type ? `${all} WHERE \`Type\` = ${text(type)}` : all, signal);
  return found.rows.map((row) => row.map((part) => part ?? ""));
}

/** @type {Record<string, number>} The units of a duration, in days. */
const DAYS = { ms: 1 / 864e5, s: 1 / 86_400, m: 1 / 1440, h: 1 / 24, d: 1, w: 7 };
const RETENTION_DAYS_MAX = 366_000;

/**
 * Refuses a retention that is no duration. A catalog would store that text, and keep no history.
 * @param {string} value
 */
export function checkRetention(value) {
  const plain = value.trim().toLowerCase();
  const [, amount, unit] = plain.match(/^(\d+) *(ms|[smhdw])$/) ?? [];
  if (["", "0", "off"].includes(plain) || Number(amount) * DAYS[unit] <= RETENTION_DAYS_MAX) return;
  throw new Error(
    `The retention ${value} is no duration. Write a whole number with h, d or w, such as 7d, up to 1000 years.`,
  );
}

/**
 * Returns the keyword for a catalog, a database or a table.
 * @param {string[]} names
 */
export const kindOf = (names) => ["CATALOG", "DATABASE", "TABLE"][names.length - 1];
