// Finds the columns of a table in a file, by their ids, and writes their values as text.

import { inner } from "./table.js";
import { defaultValue, isNumeric, primitive } from "./values.js";

/** @import { Cast } from "./diff-casts.js" */
/** @import { Node } from "./parquet.js" */
/** @import { Field, Metadata } from "./table.js" */
/** @typedef {(value: any) => string | null} Writer */
/** @typedef {{"field-id"?: number, names: string[], fields?: Mapped[]}} Mapped */

/**
 * @param {Metadata} table
 * @returns {Mapped[]}
 */
export const mappingOf = (table) =>
  JSON.parse(table.properties?.["schema.name-mapping.default"] ?? "[]");

/**
 * Returns the part of a mapping for the fields within a field.
 * @param {Mapped[]} mapping
 * @param {Field} field
 */
const below = (mapping, { id }) => mapping.findLast((one) => one["field-id"] === id)?.fields ?? [];

/**
 * Returns the fields of a struct, and none for another type.
 * @param {Field} field
 */
const membersOf = ({ type }) =>
  typeof type !== "string" && type.type === "struct" ? type.fields : [];

export class Columns {
  /**
   * A diff passes `casts`. The entries of maps are then sorted, and a file that query engines read
   * in different ways is an error.
   * @param {Metadata} table
   * @param {Map<number, unknown>} constants the values that the file's partition gives to columns
   * @param {Map<number, Cast>} [casts] by the ids of their fields
   */
  constructor(table, constants, casts) {
    this.casts = casts;
    this.constants = constants;
    this.mapping = mappingOf(table);
  }

  /**
   * @param {Node} struct
   * @param {Field} field
   */
  find({ children }, { id, name }, mapping = this.mapping) {
    if (this.mapping.length === 0 && children.every((child) => child.id === undefined)) {
      throw new Error("a file has no field ids, and the table has no name mapping");
    }
    const names = mapping
      .filter((one) => one["field-id"] === id)
      .flatMap((one) => one.names)
      .filter((own) => mapping.findLast((one) => one.names.includes(own))?.["field-id"] === id);
    const [found, second] = children.filter((child) =>
      child.id === undefined ? names.includes(child.name) : child.id === id,
    );
    if (second) throw new Error(`the column ${name} is twice in one file`);
    const isUnmapped = (/** @type {Node} */ child) =>
      child.id === undefined &&
      child.name.toLowerCase() === name.toLowerCase() &&
      !mapping.some((one) => one.names.includes(child.name));
    if (!found && this.casts && id >= 0 && children.some(isUnmapped)) {
      throw new Error(`the column ${name} has no field id in a file or in the name mapping`);
    }
    return found;
  }

  /**
   * Returns the parts of a file from which some fields are read, at all depths.
   * @param {Node} struct
   * @param {Field[]} fields
   * @returns {unknown[]}
   */
  sources(struct, fields, mapping = this.mapping, byPlace = false) {
    return fields.map((field, at) => {
      const node = byPlace ? struct.children[0]?.children[at] : this.find(struct, field, mapping);
      const [within, isStruct] = [inner(field.type), membersOf(field).length > 0];
      return node && [node.key, this.sources(node, within, below(mapping, field), !isStruct)];
    });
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
    const writers = fields.map((field) => this.#field(root, field, this.mapping));
    return (/** @type {object} */ row) => writers.map((write) => write(row));
  }

  /**
   * @param {Node | undefined} struct missing if the file lacks it
   * @param {Field} field
   * @param {Mapped[]} mapping
   * @returns {Writer}
   */
  #field(struct, field, mapping) {
    const node = struct && this.find(struct, field, mapping);
    const write = node && this.#child(node, field, mapping);
    if (write && !(this.casts && this.constants.has(field.id))) return write;
    const constant = this.#absent(field);
    return (outer) => {
      if (!write || write(outer) === constant) return constant;
      throw new Error(
        `query engines disagree on them, because ${field.name} contradicts its file's partition`,
      );
    };
  }

  /**
   * Returns the value of a field that a file lacks.
   * @param {Field} field
   * @returns {string | null}
   */
  #absent(field) {
    const [members, preset] = [membersOf(field), field["initial-default"]];
    /** @type {(one: Field) => boolean} */
    const hasConstant = (one) =>
      (this.constants.get(one.id) ?? null) !== null || membersOf(one).some(hasConstant);
    if (members.length > 0 && (JSON.stringify(preset) === "{}" || hasConstant(field))) {
      return this.#struct(undefined, members, [])({});
    }
    const text = this.constants.has(field.id)
      ? primitive(this.constants.get(field.id), `${field.type}`)
      : defaultValue(preset, field.type);
    return text && (this.casts?.get(field.id)?.convert(text) ?? text);
  }

  /**
   * Returns a writer that gets the value around that of a node.
   * @param {Node} node
   * @param {Field} field
   * @param {Mapped[]} mapping
   * @returns {Writer}
   */
  #child(node, field, mapping) {
    if (node.repeats) throw new Error(`the list ${node.name} has an old layout of Parquet`);
    const write = this.#value(node, field, below(mapping, field));
    const cast = this.casts?.get(field.id);
    return (outer) => {
      const text = outer[node.key] === null ? null : write(outer[node.key]);
      return cast && text ? cast.convert(text) : text;
    };
  }

  /**
   * Returns a writer for values in a nested one, which looks like JSON.
   * @param {Writer} write
   * @param {Field} field
   * @returns {Writer}
   */
  #nested(write, { id, type }) {
    const isText = this.casts?.get(id)?.as === "text";
    const isBare = !isText && (typeof type !== "string" || type === "boolean" || isNumeric(type));
    return (value) => (isBare ? `${write(value)}` : JSON.stringify(write(value)));
  }

  /**
   * @param {Node | undefined} node
   * @param {Field[]} fields
   * @param {Mapped[]} mapping
   * @returns {Writer}
   */
  #struct(node, fields, mapping) {
    const members = fields.map((field) => {
      const write = this.#nested(this.#field(node, field, mapping), field);
      return (/** @type {object} */ value) => `${JSON.stringify(field.name)}: ${write(value)}`;
    });
    return (value) => `{${members.map((member) => member(value)).join(", ")}}`;
  }

  /**
   * @param {Node} node
   * @param {Field} field
   * @param {Mapped[]} mapping that of the fields within
   * @returns {Writer}
   */
  #value(node, { type }, mapping) {
    if (typeof type === "string") return (value) => primitive(value, type, node.stored);
    const [[group], parts] = [node.children, inner(type)];
    if (group && type.type === "struct") return this.#struct(node, parts, mapping);
    const isOld = group?.name === "array" || group?.name === `${node.name}_tuple`;
    if (!group?.repeats || isOld || group.children.length !== parts.length) {
      throw new Error(
        `the column ${node.name} does not have the standard layout of a ${type.type}`,
      );
    }
    const writers = parts.map((part, at) =>
      this.#nested(this.#child(group.children[at], part, mapping), part),
    );
    const item = (/** @type {object} */ one) => writers.map((write) => write(one)).join(": ");
    return (value) => {
      const items = value[group.key].map(item);
      if (type.type === "list") return `[${items.join(", ")}]`;
      return `{${(this.casts ? items.sort() : items).join(", ")}}`;
    };
  }
}
