// Finds the columns of a table in a file, by their ids, and writes their values as text.

import { defaultValue, isNumeric, primitive } from "./values.js";

/** @import { Node } from "./parquet.js" */
/** @import { Field, Metadata, Type } from "./table.js" */
/** @typedef {(value: any) => string | null} Writer */
/** @typedef {{"field-id"?: number, names: string[], fields?: Mapped[]}} Mapped */

/**
 * Returns a writer for values in a nested one, which looks like JSON.
 * @param {Writer} write
 * @param {Type} type
 * @returns {Writer}
 */
function nested(write, type) {
  const isBare = typeof type !== "string" || type === "boolean" || isNumeric(type);
  return (value) => (isBare ? `${write(value)}` : JSON.stringify(write(value)));
}

/**
 * @param {Mapped[]} mapping
 * @returns {Mapped[]}
 */
const flat = (mapping) => mapping.flatMap((one) => [one, ...flat(one.fields ?? [])]);

export class Columns {
  /**
   * @param {Metadata} table
   * @param {Map<number, unknown>} constants the values that the file's partition gives to columns
   * @param {typeof primitive} [write] makes the text of each primitive value
   */
  constructor(table, constants, write = primitive) {
    this.write = write;
    this.constants = constants;
    this.mapping = flat(JSON.parse(table.properties?.["schema.name-mapping.default"] ?? "[]"));
  }

  /**
   * @param {Node} struct
   * @param {Field} field
   */
  find({ children }, { id }) {
    if (children.some((child) => child.id !== undefined)) {
      return children.find((child) => child.id === id);
    }
    if (this.mapping.length === 0) {
      throw new Error("a file has no field ids, and the table has no name mapping");
    }
    const names = this.mapping.find((one) => one["field-id"] === id)?.names;
    return children.find((child) => names?.includes(child.name));
  }

  /**
   * Returns the keys of the fields that a struct has.
   * @param {Node} struct
   * @param {Field[]} fields
   */
  keys(struct, fields) {
    return [...new Set(fields.flatMap((field) => this.find(struct, field)?.key ?? []))];
  }

  /**
   * Returns a function that makes the texts of some fields of a row.
   * @param {Node} root
   * @param {Field[]} fields
   */
  cells(root, fields) {
    const writers = fields.map((field) => this.#field(root, field));
    return (/** @type {object} */ row) => writers.map((write) => write(row));
  }

  /**
   * @param {Node} struct
   * @param {Field} field
   * @returns {Writer}
   */
  #field(struct, field) {
    const node = this.find(struct, field);
    if (node) return this.#child(node, field.type);
    const constant = this.constants.has(field.id)
      ? this.write(this.constants.get(field.id), `${field.type}`)
      : defaultValue(field["initial-default"], field.type);
    return () => constant;
  }

  /**
   * Returns a writer that gets the value around that of a node.
   * @param {Node} node
   * @param {Type} type
   * @returns {Writer}
   */
  #child(node, type) {
    if (node.repeats) throw new Error(`the list ${node.name} has an old layout of Parquet`);
    const write = this.#value(node, type);
    return (outer) => (outer[node.key] === null ? null : write(outer[node.key]));
  }

  /**
   * @param {Node} node
   * @param {Type} type
   * @returns {Writer}
   */
  #value(node, type) {
    if (typeof type === "string") return (value) => this.write(value, type, node.stored);
    const [group] = node.children;
    if (group && type.type === "struct") {
      const members = type.fields.map((field) => {
        const write = nested(this.#field(node, field), field.type);
        return (/** @type {object} */ value) => `${JSON.stringify(field.name)}: ${write(value)}`;
      });
      return (value) => `{${members.map((member) => member(value)).join(", ")}}`;
    }
    const parts =
      type.type === "map" ? [type.key, type.value] : "element" in type && [type.element];
    const isOld = group?.name === "array" || group?.name === `${node.name}_tuple`;
    if (!parts || !group?.repeats || isOld || group.children.length !== parts.length) {
      throw new Error(
        `the column ${node.name} does not have the standard layout of a ${type.type}`,
      );
    }
    const writers = parts.map((part, at) => nested(this.#child(group.children[at], part), part));
    const item = (/** @type {object} */ one) => writers.map((write) => write(one)).join(": ");
    const [open, close] = type.type === "map" ? "{}" : "[]";
    return (value) => open + value[group.key].map(item).join(", ") + close;
  }
}
