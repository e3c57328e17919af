// Tells whether two states of one table read the same rows from a file that both list.

import { Columns, mappingOf } from "./columns.js";
import { canonical } from "./diff-members.js";
import { ABSENT_ID, fieldPairs, mismatches } from "./diff-shapes.js";
import { Parquet } from "./parquet.js";
import { allFields } from "./table.js";

/** @import { Mapped } from "./columns.js" */
/** @import { State } from "./diff.js" */
/** @import { Shape } from "./diff-shapes.js" */
/** @import { Files } from "./files.js" */
/** @import { Entry } from "./manifests.js" */

/**
 * Returns the highest field id that the files of a state can have.
 * @param {State} state
 */
function lastId({ metadata, schema }) {
  if (schema["schema-id"] === metadata["current-schema-id"]) return metadata["last-column-id"];
  const earlier = metadata.schemas.filter((one) => one["schema-id"] <= schema["schema-id"]);
  return allFields(earlier.flatMap((one) => one.fields)).reduce((a, b) => Math.max(a, b.id), 0);
}

/**
 * @param {Mapped[]} mapping
 * @returns {unknown[]}
 */
const idsIn = (mapping) => mapping.flatMap((one) => [one["field-id"], ...idsIn(one.fields ?? [])]);

/**
 * The id of a removed partitioning can come back with other fields.
 * @param {State} old
 * @param {State} fresh
 */
function haveEqualSpecs(old, fresh) {
  const had = new Map(old.metadata["partition-specs"].map((one) => [one["spec-id"], one]));
  return fresh.metadata["partition-specs"].every(
    (one) => canonical(had.get(one["spec-id"]) ?? one) === canonical(one),
  );
}

/** The things besides its bytes and its deletes that give a file its rows. */
export class Meaning {
  /**
   * @param {State} old
   * @param {State} fresh
   * @param {Shape[]} columns
   */
  constructor(old, fresh, columns) {
    const [pairs, last] = [columns.flatMap(fieldPairs), lastId(old)];
    this.sides = [
      { table: old.metadata, fields: columns.map((one) => one.before) },
      { table: fresh.metadata, fields: columns.map((one) => one.after) },
    ];
    this.hasEqualColumns =
      haveEqualSpecs(old, fresh) &&
      mismatches(columns).length === 0 &&
      pairs.every(
        ({ before, after }) =>
          canonical(before["initial-default"]) === canonical(after["initial-default"]) &&
          (before.id === ABSENT_ID ? after.id > last : before.id === after.id),
      );
    const [had, has] = this.sides.map((one) => mappingOf(one.table));
    const mapped = new Set(idsIn(has));
    this.isEqualForAll =
      this.hasEqualColumns &&
      canonical(had) === canonical(has) &&
      !pairs.some(({ before, after }) => before.id === ABSENT_ID && mapped.has(after.id));
  }

  /**
   * Reads the file's footer if the name mapping matters.
   * @param {Files} files
   * @param {Entry} was
   * @param {Entry} now
   */
  async isEqual(files, was, now) {
    if (was.partition !== now.partition || !this.hasEqualColumns) return false;
    if (this.isEqualForAll) return true;
    const { root } = await Parquet.open(files, now);
    const [before, after] = this.sides.map(({ table, fields }) =>
      JSON.stringify(new Columns(table, now.constants).sources(root, fields)),
    );
    return before === after;
  }
}
