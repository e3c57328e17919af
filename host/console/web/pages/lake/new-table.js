// The form that creates an Iceberg table.

import { name, text } from "../../core/sql.js";
import { html, onText } from "../../core/view.js";
import { ask } from "../../parts/ask.js";
import { button } from "../../parts/basics.js";
import { icon } from "../../parts/icons.js";

/** @typedef {{name: string, type: string, partition: string, isRequired: boolean}} Column */

const TYPES = [
  "BIGINT",
  "INT",
  "STRING",
  "BOOLEAN",
  "DOUBLE",
  "DECIMAL(18, 2)",
  "DATE",
  "DATETIME",
  "TIMESTAMPTZ",
  "ARRAY<STRING>",
];
/** @type {Record<string, (column: string) => string>} */
const PARTITIONS = {
  "no partition": () => "",
  "by value": (column) => column,
  "by year": (column) => `year(${column})`,
  "by month": (column) => `month(${column})`,
  "by day": (column) => `day(${column})`,
  "by hour": (column) => `hour(${column})`,
  "16 buckets": (column) => `bucket(${column}, 16)`,
};
/** @type {Column} */
const BLANK = { name: "", type: "", partition: "no partition", isRequired: false };

/** @param {HTMLElement | null} input */
const focus = (input) => void queueMicrotask(() => input?.focus());

/**
 * @param {string} value the columns as JSON
 * @param {(value: string) => void} set
 */
function columnFields(value, set) {
  /** @type {Column[]} */
  const all = JSON.parse(value);
  const keep = (/** @type {Column[]} */ columns) => set(JSON.stringify(columns));
  const lines = all.map((column, at) => {
    const change = (/** @type {Partial<Column>} */ part) =>
      keep(all.with(at, { ...column, ...part }));
    const bound = (/** @type {"name" | "type" | "partition"} */ key) => ({
      "aria-label": `Column ${at + 1}: ${key}`,
      value: column[key],
      onInput: onText((typed) => change({ [key]: typed })),
      autocomplete: "off",
      spellcheck: false,
    });
    return html`<div key=${at}>
      <input ...${bound("name")} placeholder="Name" ref=${at > 0 ? focus : undefined} />
      <input ...${bound("type")} placeholder="Type" list="types" />
      <select ...${bound("partition")}>
        ${Object.keys(PARTITIONS).map((one) => html`<option value=${one}>${one}</option>`)}
      </select>
      <label>
        <input type="checkbox" checked=${column.isRequired} aria-label="Column ${at + 1}: not null"
          onChange=${() => change({ isRequired: !column.isRequired })} />not null
      </label>
      <button type="button" class="plain" aria-label="Remove column ${at + 1}"
        disabled=${all.length === 1} onClick=${() => keep(all.toSpliced(at, 1))}>${icon("remove")}</button>
    </div>`;
  });
  return html`${lines}${button("Add a column", () => keep([...all, BLANK]), "small")}
    <datalist id="types">${TYPES.map((one) => html`<option value=${one} />`)}</datalist>`;
}

/** @param {string[]} database with its catalog */
export function newTable(database) {
  ask({
    title: `New table in ${database.join(".")}`,
    text: "A query engine writes the rows. The tab Connect of the new table has the lines for it.",
    verb: "Create table",
    fields: [
      { key: "table", label: "Name" },
      {
        key: "columns",
        label: "Columns",
        value: JSON.stringify([{ ...BLANK, name: "id", type: "BIGINT" }]),
        lines: columnFields,
      },
      { key: "comment", label: "Comment", optional: true },
    ],
    statement: ({ table, columns, comment }) => {
      const all = /** @type {Column[]} */ (JSON.parse(columns))
        .map((one) => ({ ...one, name: one.name.trim() }))
        .filter((one) => one.name || one.type);
      if (all.length === 0 || all.some((one) => !one.name || !one.type))
        throw new Error("Each column needs a name and a type.");
      const lines = all.map(
        (one) => `  ${name(one.name)} ${one.type}${one.isRequired ? " NOT NULL" : ""}`,
      );
      const parts = all.map((one) => PARTITIONS[one.partition](name(one.name))).filter(Boolean);
      return [
        `CREATE TABLE ${name(...database, table)} (\n${lines.join(",\n")}\n)`,
        comment && `COMMENT ${text(comment)}`,
        parts.length > 0 && `PARTITION BY (${parts.join(", ")})`,
      ]
        .filter(Boolean)
        .join("\n");
    },
    done: "The table was created",
  });
}
