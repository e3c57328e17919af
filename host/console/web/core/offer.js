// Learns what the active modules offer, and follows their swaps.

import { LIVE_MS, useLoad } from "./load.js";
import { call, reason } from "./server.js";
import { useRef } from "./view.js";

/**
 * The form of a value in JSON.
 * @typedef {{kind: "nothing"} | {kind: "bool"} | {kind: "text"}
 *   | {kind: "integer", min: string, max: string} | {kind: "named", name: string}
 *   | {kind: "optional", inner: Shape} | {kind: "list", inner: Shape} | {kind: "map", inner: Shape}} Shape
 *
 * @typedef {{name: string, doc: string, shape: Shape}} Member an argument, or a field of a struct
 *
 * @typedef {object} NamedType
 * @property {string} name
 * @property {string} doc
 * @property {Member[]} [fields] of a struct
 * @property {string[]} [choices] of an enum without fields
 * @property {{name: string, fields: Member[]}[]} [variants] of an enum with fields
 *
 * @typedef {object} ServiceCall
 * @property {string} name
 * @property {string} doc
 * @property {boolean} is_command
 * @property {"public" | {role: string} | null} access is null for a call without a mark
 * @property {Member[]} arguments
 * @property {Shape} result
 *
 * @typedef {object} TableColumn
 * @property {string} name
 * @property {boolean} is_integer
 * @property {boolean} is_bytes
 * @property {boolean} is_constrainable
 * @property {string | null} key_type its type in Rust, if it is a part of a service's key
 *
 * @typedef {object} ModuleTable
 * @property {string[]} path the parts of its name in SQL
 * @property {TableColumn[]} columns
 * @property {Shape | null} row
 *
 * @typedef {object} Description
 * @property {string} name
 * @property {string} version
 * @property {boolean} is_beside
 * @property {string} doc
 * @property {ModuleTable[]} tables
 * @property {ServiceCall[]} calls
 * @property {NamedType[]} types
 * @property {{syntax: string, writes: boolean}[]} statements
 *
 * @typedef {Description & {digest: string}} ActiveModule
 *
 * @typedef {object} Offer
 * @property {ActiveModule[]} modules those that the user may use, without the catalog
 * @property {boolean} hasCatalog
 * @property {typeof import("../lake-console.js")} [lake] the pages for an active catalog
 * @property {string} [problem] the reason why pages are missing
 */

const LEFT_OUT = "The Iceberg catalog is active, but this build of Quorate has no pages for it.";
const NOT_LOADED = "The pages for the Iceberg catalog could not be loaded. Load this page again.";

/** True while the cluster has the level or the catalog of an earlier release. */
let isUpgradeWaiting = false;

/**
 * Throws until an upgrade is finished. Call it before you use what the last release lacks.
 * @param {string} [promise] says what has to wait, if the place of the message does not
 */
export function checkUpgraded(promise = "This works") {
  if (!isUpgradeWaiting) return;
  throw new Error(
    `The upgrade is not finished. ${promise} once an operator has run quorate upgrade.`,
  );
}

/**
 * @param {Offer | undefined} last its descriptions are used again
 * @param {AbortSignal} signal
 * @returns {Promise<Offer>}
 */
async function load(last, signal) {
  const listing = await call("console/modules", { signal });
  isUpgradeWaiting = listing.is_upgrade_waiting;
  const describe = async (/** @type {{name: string, digest: string}} */ { name, digest }) => {
    const path = `console/description?${new URLSearchParams({ module: name })}`;
    const known = last?.modules.find((module) => module.digest === digest);
    return known ?? { ...(await call(path, { signal })), digest };
  };
  const modules = await Promise.all(listing.modules.map(describe));

  if (!listing.has_catalog) return { modules, hasCatalog: false };
  if (listing.catalog_too_old) {
    const problem = `The pages for the Iceberg catalog are missing: ${listing.catalog_too_old}.`;
    return { modules, hasCatalog: true, problem };
  }
  if (last?.lake) return { modules, hasCatalog: true, lake: last.lake };
  if (!listing.has_catalog_pages) return { modules, hasCatalog: true, problem: LEFT_OUT };

  // These files come from the frontend that served the page, which may be lost by now.
  const lake = await import("../lake-console.js").catch(() => undefined);
  return { modules, hasCatalog: true, lake, problem: lake ? undefined : NOT_LOADED };
}

/** @param {Offer} offer */
const fingerprint = ({ modules, hasCatalog, problem }) =>
  JSON.stringify([modules.map((module) => module.digest), hasCatalog, problem]);

/**
 * Returns the offer once the frontend has answered or failed. It changes only with its content.
 * @returns {Offer | undefined}
 */
export function useOffer() {
  const known = useRef(/** @type {Offer | undefined} */ (undefined));
  const renew = async (/** @type {AbortSignal} */ signal) => {
    const next = await load(known.current, signal);
    if (!known.current || fingerprint(known.current) !== fingerprint(next)) known.current = next;
    return known.current;
  };
  const { data, error } = useLoad("offer", renew, LIVE_MS);
  if (data || !error) return data;
  return {
    modules: [],
    hasCatalog: false,
    problem: `The active modules are unknown. ${reason(error)}`,
  };
}
