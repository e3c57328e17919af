// Columns and partitioning of a table, and their history, from its Iceberg metadata.

import { useRows } from "../../core/load.js";
import { name } from "../../core/sql.js";
import { html } from "../../core/view.js";
import { badge, beside, card, empty, loaded, mono, muted, timeline } from "../../parts/basics.js";
import { grid } from "../../parts/grid.js";

/** @import { Field, Metadata, Schema, Source, Type } from "../../iceberg/table.js" */

/**
 * @param {Type | undefined} type
 * @returns {string}
 */
function typeText(type) {
  if (typeof type !== "object") return type ?? "";
  if (type.type === "list") return `list<${typeText(type.element)}>`;
  return type.type === "map" ? `map<${typeText(type.key)}, ${typeText(type.value)}>` : type.type;
}

/**
 * Returns the fields of a type with all nested ones.
 * @param {Type | undefined} type
 * @param {string} [around] the path of the type
 * @returns {(Field & {path: string})[]}
 */
function flat(type, around = "") {
  if (typeof type !== "object") return [];
  if (type.type === "list") return flat(type.element, around);
  if (type.type === "map") return [type.key, type.value].flatMap((one) => flat(one, around));
  return type.fields.flatMap((field) => {
    const path = around + field.name;
    return [{ ...field, path }, ...flat(field.type, `${path}.`)];
  });
}

/** @param {Schema | undefined} schema */
const fieldsOf = (schema) => flat({ type: "struct", fields: schema?.fields ?? [] });

/** @param {Metadata} table */
const current = (table) =>
  table.schemas.find((one) => one["schema-id"] === table["current-schema-id"]);

/** @param {Metadata} table */
export function columns(table) {
  const schema = current(table);
  const spec = table["partition-specs"].find((one) => one["spec-id"] === table["default-spec-id"]);
  const marks = (/** @type {Field} */ { id, required }) => [
    schema?.["identifier-field-ids"]?.includes(id) && badge("key", "info"),
    spec?.fields.some((one) => one["source-id"] === id) && badge("partition", "info"),
    required && badge("not null"),
  ];
  return grid(fieldsOf(schema), [
    [
      "Column",
      (field) => [muted(field.path.slice(0, -field.name.length)), html`<b>${field.name}</b>`],
    ],
    ["Type", (field) => mono(typeText(field.type))],
    ["Attributes", marks],
    ["Comment", (field) => muted(field.doc), "wide"],
  ]);
}

/**
 * The columns of a table whose metadata the user cannot load, of a view, or of StarRocks' own table.
 * @param {{names: string[]}} props
 */
export function SummaryColumns({ names }) {
  return loaded(useRows(`SHOW FULL COLUMNS FROM ${name(...names)}`), (all) =>
    grid(all, [
      ["Column", (row) => html`<b>${row.Field}</b>`],
      ["Type", (row) => mono(row.Type)],
      [
        "Attributes",
        (row) => [
          row.Key === "YES" && badge("key", "info"),
          row.Null === "NO" && badge("not null"),
        ],
      ],
      ["Comment", (row) => muted(row.Comment), "wide"],
    ]),
  );
}

/**
 * Returns what a schema changes. Fields keep their ids, so a rename differs from a drop.
 * @param {Schema} earlier
 * @param {Schema} later
 */
function changes(earlier, later) {
  const [old, fresh] = [earlier, later].map(
    (one) => new Map(fieldsOf(one).map((field) => [field.id, field])),
  );
  const dropped = [...old.values()].filter(({ id }) => !fresh.has(id));
  const others = [...fresh.values()].flatMap((field) => {
    const [was, path, type] = [old.get(field.id), mono(field.path), typeText(field.type)];
    if (!was) return [["added ", path, " as ", mono(type)]];
    return [
      was.name !== field.name && ["renamed ", mono(was.path), " to ", path],
      typeText(was.type) !== type && [
        "changed ",
        path,
        " from ",
        mono(typeText(was.type)),
        " to ",
        mono(type),
      ],
      was.required !== field.required && [
        "made ",
        path,
        field.required ? " required" : " optional",
      ],
      was.doc !== field.doc && ["changed the comment of ", path],
    ].filter(Boolean);
  });
  const all = [...others, ...dropped.map((field) => ["dropped ", mono(field.path)])];
  return all.length > 0
    ? all.map((line) => html`<div>${line}</div>`)
    : "changed order, key or defaults";
}

/** @param {Metadata} table */
export function columnHistory(table) {
  const all = table.schemas.toSorted((a, b) => a["schema-id"] - b["schema-id"]);
  const events = all.map((schema, at) => {
    const isCurrent = schema === current(table);
    const first = schema.fields.map((field) => field.name).join(", ");
    return {
      title: html`<b>Schema ${schema["schema-id"]}</b> ${isCurrent && badge("current", "good")}`,
      note: at === 0 ? first : changes(all[at - 1], schema),
      tone: /** @type {"good" | ""} */ (isCurrent ? "good" : ""),
    };
  });
  return timeline(events.reverse());
}

/**
 * @param {Metadata} table
 * @param {import("../../core/view.js").View} partitions shown if the table was ever partitioned
 */
export function partitioning(table, partitions) {
  const paths = new Map(
    [...table.schemas, current(table)].flatMap(fieldsOf).map((one) => [one.id, one.path]),
  );
  const source = (/** @type {Source} */ field) => {
    const column = paths.get(field["source-id"]) ?? "a dropped column";
    return mono(field.transform === "identity" ? column : `${field.transform}(${column})`);
  };
  const specs = table["partition-specs"].toReversed();
  const order = table["sort-orders"].find(
    (one) => one["order-id"] === table["default-sort-order-id"],
  );
  const isPartitioned = specs.some((spec) => spec.fields.length > 0);
  const list = isPartitioned
    ? grid(specs, [
        ["Spec", (spec) => spec["spec-id"]],
        [
          "Used for",
          (spec) =>
            spec["spec-id"] === table["default-spec-id"]
              ? badge("new rows", "good")
              : badge("older files"),
        ],
        [
          "Partitioned by",
          (spec) => (spec.fields.length ? spec.fields.map(source) : muted("nothing")),
          "wide list",
        ],
      ])
    : empty("The table is not partitioned.");
  const sorted = grid(
    order?.fields ?? [],
    [
      ["Sorted by", source],
      ["Direction", (field) => field.direction, "wide"],
    ],
    "The table has no sort order.",
  );
  return [
    beside(card({ title: "Partitioning" }, list), card({ title: "Sort order" }, sorted)),
    isPartitioned && partitions,
  ];
}
