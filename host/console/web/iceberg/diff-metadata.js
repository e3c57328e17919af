// Compares the columns, the properties and the definitions of two tables or views.

import { canonicalDefault, members, newStatistics, partitionNames } from "./diff-members.js";
import { allFields, inner } from "./table.js";

/** @import { State } from "./diff.js" */
/** @import { Field, Schema, Source, Type, ViewState } from "./table.js" */
/** @typedef {{name: string, before?: string, after?: string}} Change a side may lack the thing */

/** Branches and points in time show their own values for these, so that engines delete no files. */
const FENCE = [
  "gc.enabled",
  "write.data.path",
  "write.folder-storage.path",
  "write.metadata.delete-after-commit.enabled",
  "write.metadata.path",
  "write.object-storage.path",
];

/**
 * Tells whether field ids have the same meaning on both sides. Otherwise only names pair columns.
 * @param {State} [old]
 * @param {State} [fresh]
 */
export function isSameTable(old, fresh) {
  const id = old?.metadata["table-uuid"];
  return id !== undefined && id === fresh?.metadata["table-uuid"];
}

/**
 * @param {Field} field
 * @param {boolean} byId
 */
export const identity = (field, byId) => (byId ? field.id : field.name);

/**
 * Returns a type without its field ids.
 * @param {Type} type
 * @returns {string}
 */
export function typeName(type) {
  if (typeof type === "string") return type.replace(/, */, ", ");
  const label = (/** @type {Field} */ one) => (type.type === "struct" ? `${one.name}: ` : "");
  return `${type.type}<${inner(type)
    .map((one) => label(one) + typeName(one.type))
    .join(", ")}>`;
}

/** @param {Type} type */
export const kindOf = (type) => (typeof type === "string" ? "" : type.type);

/**
 * @param {Field} field
 * @param {boolean} isWhole false leaves out what is nested
 */
function described({ type, required, doc, "write-default": preset }, isWhole) {
  const words = [
    (!isWhole && kindOf(type)) || typeName(type),
    required && "not null",
    preset !== undefined && preset !== null && `default ${canonicalDefault(preset, type)}`,
    doc && `comment ${JSON.stringify(doc)}`,
  ];
  return words.filter(Boolean).join(" ");
}

/**
 * Returns the dropped columns and then the other changed ones. A struct's fields are columns too.
 * @param {Field[]} old
 * @param {Field[]} fresh
 * @param {boolean} byId
 * @returns {Change[]}
 */
function columns(old, fresh, byId, path = "") {
  const [had, has] = [old, fresh].map((all) => new Map(all.map((it) => [identity(it, byId), it])));
  const dropped = old
    .filter((was) => !has.has(identity(was, byId)))
    .map((was) => ({ name: path + was.name, before: described(was, true) }));
  const others = fresh.flatMap((now) => {
    const [was, name] = [had.get(identity(now, byId)), path + now.name];
    if (!was) return [{ name, after: described(now, true) }];
    const isWhole = kindOf(was.type) !== kindOf(now.type);
    const initial = [was, now].map(
      (one) => ` initial default ${canonicalDefault(one["initial-default"], one.type)}`,
    );
    const [before, after] = [was, now].map(
      (one, at) =>
        (was.name === now.name ? "" : `${one.name} `) +
        described(one, isWhole) +
        (initial[0] === initial[1] ? "" : initial[at]),
    );
    return [
      ...(before === after ? [] : [{ name, before, after }]),
      ...(isWhole ? [] : columns(inner(was.type), inner(now.type), byId, `${name}.`)),
    ];
  });
  return [...dropped, ...others];
}

/**
 * @param {Record<string, string>} old
 * @param {Record<string, string>} fresh
 * @returns {Change[]}
 */
function changes(old, fresh) {
  const [had, has] = [old, fresh].map((one) => new Map(Object.entries(one)));
  return [...new Set([...had.keys(), ...has.keys()])]
    .sort()
    .map((name) => ({ name, before: had.get(name), after: has.get(name) }))
    .filter((one) => one.before !== one.after);
}

/**
 * @param {State | ViewState | undefined} old
 * @param {State | ViewState} fresh
 */
function properties(old, fresh) {
  const all = changes(old?.metadata.properties ?? {}, fresh.metadata.properties ?? {});
  return all.filter((one) => !FENCE.includes(one.name));
}

/**
 * Returns the paths of Iceberg's identifier fields.
 * @param {Schema} schema
 */
export const primaryKey = (schema) =>
  allFields(schema.fields)
    .filter((field) => schema["identifier-field-ids"]?.includes(field.id))
    .map((field) => field.path);

/** @param {State} state */
function definition({ metadata: table, schema }) {
  const known = allFields([...table.schemas, schema].flatMap((one) => one.fields));
  const names = new Map(known.map((field) => [field.id, field.path.join(".")]));
  const source = (/** @type {Source} */ { transform, "source-id": id }) =>
    transform === "identity" ? names.get(id) : `${transform}(${names.get(id)})`;
  const spec = table["partition-specs"].find((one) => one["spec-id"] === table["default-spec-id"]);
  const order = table["sort-orders"].find(
    (one) => one["order-id"] === table["default-sort-order-id"],
  );
  const parts = Object.entries({
    "format version": [table["format-version"]],
    partitioning: spec?.fields.map(source),
    "primary key": primaryKey(schema)
      .map((path) => path.join("."))
      .sort(),
    "sort order": order?.fields.map((it) => `${source(it)} ${it.direction} ${it["null-order"]}`),
  });
  return Object.fromEntries(
    parts.flatMap(([key, all]) => (all?.length ? [[key, all.join(", ")]] : [])),
  );
}

/**
 * @param {Field[]} old
 * @param {Field[]} fresh
 * @param {boolean} byId
 * @param {string[]} [path]
 * @returns {Change[]}
 */
function reordering(old, fresh, byId, path = []) {
  const [had, has] = [old, fresh].map((all) => new Map(all.map((it) => [identity(it, byId), it])));
  const [before, after] = [had, has].map((side) =>
    [...side.keys()].filter((one) => had.has(one) && has.has(one)).map((one) => has.get(one)?.name),
  );
  const within = fresh.flatMap((now) => {
    const was = had.get(identity(now, byId));
    return was ? reordering(inner(was.type), inner(now.type), byId, [...path, now.name]) : [];
  });
  if (before.every((one, at) => one === after[at])) return within;
  const name = path.length > 0 ? `order of fields in ${path.join(".")}` : "order of columns";
  return [{ name, before: before.join(", "), after: after.join(", ") }, ...within];
}

/**
 * @param {State} old
 * @param {State} fresh
 */
const further = (old, fresh) => [
  ...changes(members(old), members(fresh)),
  ...changes(partitionNames(old), partitionNames(fresh)).filter((one) => one.before && one.after),
  ...newStatistics(old, fresh),
];

/**
 * Returns what differs besides the rows. A dropped table has no such changes.
 * @param {State} [old]
 * @param {State} [fresh]
 * @returns {Record<"columns" | "properties" | "definition", Change[]>}
 */
export function metadataDiff(old, fresh) {
  if (!fresh) return { columns: [], properties: [], definition: [] };
  const [had, has, byId] = [old?.schema.fields ?? [], fresh.schema.fields, isSameTable(old, fresh)];
  // All new tables have a format version, so only another one is news.
  const was = old ? definition(old) : { "format version": `${fresh.metadata["format-version"]}` };
  return {
    columns: columns(had, has, byId),
    properties: properties(old, fresh),
    definition: [
      ...changes(was, definition(fresh)),
      ...reordering(had, has, byId),
      ...(old ? further(old, fresh) : []),
    ],
  };
}

/**
 * Works as {@link metadataDiff} for a view.
 * @param {ViewState} [old]
 * @param {ViewState} [fresh]
 * @returns {ReturnType<typeof metadataDiff>}
 */
export function viewDiff(old, fresh) {
  if (!fresh) return metadataDiff();
  const [had, has] = [old?.schema.fields ?? [], fresh.schema.fields];
  const [was, now] = [old, fresh].map((view) => {
    const queries = view?.metadata.representations ?? [];
    return Object.fromEntries(queries.map((one) => [`query (${one.dialect})`, one.sql]));
  });
  // An engine without a query in its own dialect may take the first one.
  const order = (/** @type {object} */ queries) => ({
    "order of queries": Object.keys(queries)
      .filter((it) => it in was && it in now)
      .join(", "),
  });
  return {
    columns: columns(had, has, false),
    properties: properties(old, fresh),
    definition: [
      ...changes(was, now),
      ...changes(order(was), order(now)),
      ...reordering(had, has, false),
      ...(old ? changes(members(old), members(fresh)) : []),
    ],
  };
}
