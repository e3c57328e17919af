// Decides which delete files apply to a data file, and reads each of them once.

import { Columns } from "./columns.js";
import { FILE_PATH } from "./manifests.js";
import { Parquet } from "./parquet.js";
import { deletionVector } from "./vectors.js";

/** @import { Files } from "./files.js" */
/** @import { Entry } from "./manifests.js" */
/** @import { Field, Metadata } from "./table.js" */

const [POSITIONS, EQUALITY] = [1, 2];
const POSITION = { id: 2147483545, name: "pos", type: "long" };

/**
 * Tells whether a delete file may delete rows of a data file.
 * @param {Entry} one
 * @param {Entry} data
 */
function applies(one, data) {
  const isNear = one.partition === data.partition;
  if (one.content === EQUALITY)
    return one.sequence > data.sequence && (isNear || !one.isPartitioned);
  return one.sequence >= data.sequence && (one.target ? one.target === data.path : isNear);
}

export class Deletes {
  /** @type {Map<Entry, Map<string | null, number[]>>} */
  #positions = new Map();
  /** @type {Map<Entry, Set<string>>} */
  #keys = new Map();

  /**
   * @param {Files} files
   * @param {Metadata} table
   * @param {Entry[]} all the delete files of a snapshot
   */
  constructor(files, table, all) {
    const unknown = all.find((one) => one.content !== POSITIONS && one.content !== EQUALITY);
    if (unknown) throw new Error(`${unknown.path} is an unknown kind of delete file`);
    this.files = files;
    this.table = table;
    this.all = all;
  }

  /**
   * @param {Entry} entry
   * @param {Field[]} fields
   */
  async #read(entry, fields) {
    this.files.spend("rows of delete files", entry.count);
    const file = await Parquet.open(this.files, entry);
    const columns = new Columns(this.table, new Map());
    const keys = columns.keys(file.root, fields);
    if (keys.length < Math.max(1, fields.length)) throw new Error(`${entry.path} lacks a column`);
    return (await file.rows(keys, 0, entry.count)).map(columns.cells(file.root, fields));
  }

  /**
   * Returns the positions in a delete file, by data file.
   * @param {Entry} entry
   */
  async #positionsIn(entry) {
    const known = this.#positions.get(entry);
    if (known) return known;
    const all = new Map();
    for (const [path, position] of await this.#read(entry, [FILE_PATH, POSITION])) {
      if (!all.has(path)) all.set(path, []);
      all.get(path).push(Number(position));
    }
    this.#positions.set(entry, all);
    return all;
  }

  /**
   * Reads those position deletes that could name files of other partitions, unseen by a manifest.
   * @param {Entry[]} deletes
   */
  async findTargets(deletes) {
    if (this.table["partition-specs"].every((spec) => spec.fields.length === 0)) return;
    for (const one of deletes) {
      if (one.content === POSITIONS && !one.target) await this.#positionsIn(one);
    }
  }

  /**
   * Returns the delete files that may delete rows of a data file, in at least one query engine.
   * @param {Entry} data
   */
  applying(data) {
    const names = (/** @type {Entry} */ one) =>
      !one.target && one.sequence >= data.sequence && this.#positions.get(one)?.has(data.path);
    return this.all.filter((one) => applies(one, data) || names(one));
  }

  /**
   * Returns the test whether a position of a data file is deleted.
   * @param {Entry} data
   * @returns {Promise<(position: number) => boolean>}
   */
  async byPosition(data) {
    const own = this.applying(data).filter((one) => one.content === POSITIONS);
    const [vector, second] = own.filter((one) => one.format === "PUFFIN");
    if (second) throw new Error(`${data.path} has two deletion vectors`);
    // A vector contains all earlier position deletes.
    if (vector) {
      const { path, offset, length, count, target } = vector;
      if (!target) throw new Error(`the deletion vector in ${path} names no data file`);
      return deletionVector(await this.files.range(path, offset, offset + length), count);
    }
    // DuckDB writes such files after a change of the partitioning.
    const stray = own.find((one) => one.partition !== data.partition);
    if (stray) {
      throw new Error(
        `query engines disagree on them, because ${stray.path} deletes rows of another partition`,
      );
    }
    const lists = [];
    for (const entry of own) lists.push((await this.#positionsIn(entry)).get(data.path) ?? []);
    const deleted = new Set(lists.flat());
    return (position) => deleted.has(position);
  }

  /**
   * Returns a column in its newest form. A delete still counts after its column is dropped.
   * @param {number} id
   */
  #field(id) {
    const schemas = this.table.schemas.toSorted((a, b) => b["schema-id"] - a["schema-id"]);
    const field = schemas.flatMap((schema) => schema.fields).find((one) => one.id === id);
    if (!field) throw new Error("an equality delete compares a nested or an unknown column");
    return field;
  }

  /**
   * Returns the columns that the equality deletes of a data file compare, and a function that
   * makes the test whether a row of the opened file is deleted.
   * @param {Entry} data
   */
  async byEquality(data) {
    /** @type {{fields: Field[], keys: Set<string>}[]} a key has the texts of the fields, as JSON */
    const found = [];
    for (const entry of this.all) {
      if (entry.content !== EQUALITY || !applies(entry, data)) continue;
      const fields = entry.equalityIds.map((id) => this.#field(id));
      const keys =
        this.#keys.get(entry) ??
        new Set((await this.#read(entry, fields)).map((cells) => JSON.stringify(cells)));
      this.#keys.set(entry, keys);
      found.push({ fields, keys });
    }
    const testIn = (/** @type {Parquet} */ file) => {
      const columns = new Columns(this.table, data.constants);
      const tests = found.map(({ fields, keys }) => {
        const compared = columns.cells(file.root, fields);
        return (/** @type {object} */ row) => {
          this.files.spend("decoded values", fields.length);
          return keys.has(JSON.stringify(compared(row)));
        };
      });
      return (/** @type {object} */ row) => tests.some((test) => test(row));
    };
    return { fields: found.flatMap((one) => one.fields), testIn };
  }
}
