// Knows which buttons are of no use to the user. The server alone decides what is allowed.

import { rows } from "./server.js";

/** A user who sees so many grants is offered every button. */
const GRANTS_MAX = 1000;
/** The roles that need no grant on an object. */
const ADMINS = ["root", "db_admin"];
const PLACE = ["OBJECT_CATALOG", "OBJECT_DATABASE", "OBJECT_NAME"];
/** Each restore needs at least one of these privileges. */
export const TO_RESTORE = "UPDATE, ALTER, DROP, CREATE TABLE, CREATE VIEW, CREATE DATABASE";

/** The grants of the user and of the user's roles, or null if every button is offered. */
let grants = /** @type {import("./server.js").Row[] | null} */ (null);

/**
 * @param {string} roles the answer to `CURRENT_ROLE()`
 * @param {AbortSignal} signal
 */
export async function learnRights(roles, signal) {
  const of = (/** @type {string} */ kind) =>
    rows(`SELECT * FROM sys.grants_to_${kind} LIMIT ${GRANTS_MAX}`, signal);
  const found = roles.split(", ").includes("root")
    ? null
    : await Promise.all([of("users"), of("roles")]).catch(() => null);
  if (!signal.aborted)
    grants = found?.every((all) => all.length < GRANTS_MAX) ? found.flat() : null;
}

/**
 * Splits a name such as `lake@month_end`. For the present, `moment` is empty.
 * @param {string} [catalog]
 */
export function momentOf(catalog = "") {
  const [present, ...rest] = catalog.split("@");
  return { present, moment: rest.join("@") };
}

/**
 * Returns false if the user has none of some privileges on, around or inside an object, or if the
 * object is in the past.
 * @param {string} privileges such as `ALTER, DROP`
 * @param {string[]} [names] none for the cluster
 */
export function may(privileges, names = []) {
  if (momentOf(names[0]).moment) return false;
  const wanted = privileges.split(", ");
  const fits = (/** @type {import("./server.js").Row} */ row) => {
    if (names.length > 0 && ADMINS.includes(row.GRANTEE)) return true;
    const held = row.PRIVILEGE_TYPE.split(", ");
    if (names.length > 0 && row.IS_GRANTABLE === "YES") held.push("GRANT");
    const reaches = names.every((part, at) => [part, ""].includes(row[PLACE[at]]));
    return reaches && wanted.some((one) => held.includes(one));
  };
  return grants?.some(fits) ?? true;
}

/** Returns false if the user can add a rule to no object at all. */
export const mayAddAnyRule = () =>
  may("ALTER, PLUGIN") || grants?.some((row) => ADMINS.includes(row.GRANTEE));

/** Returns false if the user can grant no privilege at all. */
export const mayGrantAny = () =>
  may("GRANT") || grants?.some((row) => row.IS_GRANTABLE === "YES" || ADMINS.includes(row.GRANTEE));
