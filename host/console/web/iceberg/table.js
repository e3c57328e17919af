// Loads the metadata of a table or view, and chooses a snapshot and its schema.

import { callForText, Refusal } from "../core/server.js";

/**
 * @typedef {{id: number, name: string, type: Type, required?: boolean, doc?: string,
 *   "initial-default"?: unknown, "write-default"?: unknown}} Field
 * @typedef {string | {type: "struct", fields: Field[]} | {type: "list", element: Type}
 *   | {type: "map", key: Type, value: Type}} Type
 * @typedef {number | string} Id
 * @typedef {{"snapshot-id": Id, "schema-id"?: number, "manifest-list"?: string,
 *   "parent-snapshot-id"?: Id | null, summary?: Record<string, string>}} Snapshot
 * @typedef {{"schema-id": number, fields: Field[], "identifier-field-ids"?: number[]}} Schema
 * @typedef {{"source-id": number, transform: string, name?: string, direction?: string,
 *   "null-order"?: string}} Source
 * @typedef {Source & {"field-id": number}} PartitionField
 * @typedef {{
 *   "format-version": number, "table-uuid"?: string, location: string,
 *   properties?: Record<string, string>,
 *   schemas: Schema[], "current-schema-id": number, "last-column-id": number,
 *   "partition-specs": {"spec-id": number, fields: PartitionField[]}[], "default-spec-id": number,
 *   "sort-orders": {"order-id": number, fields: Source[]}[], "default-sort-order-id": number,
 *   snapshots?: Snapshot[], "current-snapshot-id"?: Id | null,
 *   statistics?: Statistics[], "partition-statistics"?: Statistics[],
 *   refs?: Record<string, {"snapshot-id": Id, type: string}>,
 * }} Metadata
 * @typedef {{"statistics-path": string}} Statistics
 * @typedef {{schema: Schema, metadata: Pick<Metadata, "properties" | "refs">
 *   & {representations: {dialect: string, sql: string}[]}}} ViewState
 * @typedef {{snapshot: string, ref: string}} Version both are empty for the current one
 */

/** As in SQL, only so many dots of a database's name may belong to a level of its namespace. */
const DOTS_MAX = 6;
const [FORBIDDEN, NOT_FOUND] = [403, 404];

/**
 * Parses JSON. Whole numbers that JavaScript could round become strings.
 * @param {string} json
 */
function exact(json) {
  const quoted = (/** @type {string} */ token) =>
    /^-?\d{16,}$/.test(token) ? `"${token}"` : token;
  return JSON.parse(json.replace(/"[^"\\]*(?:\\.[^"\\]*)*"|-?\d[\d.eE+-]*/g, quoted));
}

/**
 * Returns the metadata of a table, and the parameters by which calls name the table.
 * @param {string[]} names
 * @param {"all" | "refs"} snapshots
 * @param {AbortSignal} signal
 */
export const loadTable = (names, snapshots, signal) => loadObject(names, { snapshots }, signal);

/**
 * Returns the metadata of a view together with the members of its current version.
 * @param {string[]} names
 * @param {AbortSignal} signal
 * @returns {Promise<ViewState>}
 */
export async function loadView(names, signal) {
  /** @type {{metadata: any}} */
  const { metadata } = await loadObject(names, { kind: "view" }, signal);
  const find = (/** @type {string} */ kind, /** @type {number} */ id) =>
    metadata[`${kind}s`].find((/** @type {any} */ one) => one[`${kind}-id`] === id);
  const version = find("version", metadata["current-version-id"]);
  return { metadata: { ...metadata, ...version }, schema: find("schema", version["schema-id"]) };
}

/**
 * @param {string[]} names
 * @param {Record<string, string>} options
 * @param {AbortSignal} signal
 */
async function loadObject([catalog, database, table], options, signal) {
  const load = async (/** @type {string} */ namespace) => {
    const address = { catalog, namespace, table };
    const query = new URLSearchParams({ ...address, ...options });
    const { error, code, metadata } = exact(
      await callForText(`console/table?${query}`, { signal }),
    );
    if (error) throw new Refusal(error.message ?? error, error.code ?? code);
    return { address, metadata: /** @type {Metadata} */ (metadata) };
  };
  const refusals = [];
  for (const namespace of namespaces(database)) {
    try {
      return await load(namespace);
    } catch (error) {
      if (!(error instanceof Refusal && [FORBIDDEN, NOT_FOUND].includes(error.code))) throw error;
      refusals.push(error);
    }
  }
  throw refusals.find((one) => one.code === FORBIDDEN) ?? refusals[0];
}

/**
 * Returns the namespaces that a name can mean, in the order in which SQL tries them. A dot
 * separates two levels, or else belongs to one.
 * @param {string} database
 */
function namespaces(database) {
  const [first, ...rest] = database.split(".");
  let all = [first];
  for (const [at, part] of rest.entries()) {
    const signs = at < DOTS_MAX ? ["\x1f", "."] : ["\x1f"];
    all = signs.flatMap((sign) => all.map((one) => one + sign + part));
  }
  return new Set([...all, database]);
}

/**
 * Returns a snapshot, unless the table is new, and its schema. As in query engines, a branch has
 * the present columns, and a tag or a snapshot has those of its time.
 * @param {Metadata} table
 * @param {Version} version
 */
export function choose(table, version) {
  const ref = new Map(Object.entries(table.refs ?? {})).get(version.ref);
  if (!ref && !["", "main"].includes(version.ref)) {
    throw new Refusal(`The table has no branch or tag ${version.ref}.`, NOT_FOUND);
  }
  const id = version.snapshot || `${ref?.["snapshot-id"] ?? table["current-snapshot-id"] ?? -1}`;
  const snapshot = table.snapshots?.find((one) => `${one["snapshot-id"]}` === id);
  if (!snapshot && (version.snapshot || id !== "-1")) {
    throw new Refusal(`The table has no snapshot ${id}. It may have expired.`, NOT_FOUND);
  }
  const past = version.snapshot || ref?.type === "tag" ? snapshot?.["schema-id"] : undefined;
  const wanted = past ?? table["current-schema-id"];
  const schema = table.schemas.find((one) => one["schema-id"] === wanted);
  if (!schema) throw new Error("the table no longer has the schema of the snapshot");
  return { snapshot, schema };
}

/**
 * Returns the fields of a struct, the element of a list, or the key and the value of a map.
 * @param {Type} type
 * @returns {Field[]}
 */
export function inner(type) {
  if (typeof type === "string") return [];
  if (type.type === "struct") return type.fields;
  const parts = /** @type {any} */ (type);
  return (type.type === "list" ? ["element"] : ["key", "value"]).map((name) => ({
    id: parts[`${name}-id`],
    name,
    type: parts[name],
    required: parts[`${name}-required`] ?? true,
  }));
}

/**
 * Returns each field, also the nested ones, with the names that lead to it.
 * @param {Field[]} fields
 * @param {string[]} [around]
 * @returns {(Field & {path: string[]})[]}
 */
export function allFields(fields, around = []) {
  return fields.flatMap((field) => {
    const path = [...around, field.name];
    return [{ ...field, path }, ...allFields(inner(field.type), path)];
  });
}

/** @param {Field} field */
export const hasVariant = (field) => allFields([field]).some((one) => one.type === "variant");
