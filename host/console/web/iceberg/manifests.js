// Lists the data files and the delete files of a snapshot.

import { records } from "./avro.js";
import { hash, utf8 } from "./values.js";

/** @import { Files } from "./files.js" */
/** @import { Metadata, PartitionField, Snapshot } from "./table.js" */

const FORMAT_VERSION_MAX = 3;
/** The status of an entry whose file a snapshot has removed. */
const REMOVED = 2;
/** The column of a position delete with the path of the data file. */
export const FILE_PATH = { id: 2147483546, name: "file_path", type: "string" };
/** The ids of that column's bounds in a manifest. DuckDB writes the id of the column `_file`. */
const PATH_BOUNDS = [FILE_PATH.id, 2147483646];

/**
 * A file of a snapshot.
 * @typedef {object} Entry
 * @property {string} path
 * @property {string} format
 * @property {number} bytes
 * @property {number} count the number of rows
 * @property {number} content 0 for data, 1 for position deletes, 2 for equality deletes
 * @property {bigint} sequence
 * @property {string} partition equal for the files of one partition
 * @property {boolean} isPartitioned
 * @property {{fields: PartitionField[], values: unknown[]}} place the partition, as it is stored
 * @property {Map<number, unknown>} constants the values of identity partitions, by column
 * @property {string | undefined} target the only data file that the deletes concern
 * @property {string} bounds a hash of the bounds of all columns
 * @property {number[]} equalityIds
 * @property {number} offset the beginning of a deletion vector
 * @property {number} length the size of a deletion vector
 */

/** @param {{key: number, value: Uint8Array}[] | null} [bounds] in any order */
const hashOfBounds = (bounds) =>
  (bounds ?? []).reduce((sum, one) => sum + hash(one.value, one.key), 0);

/** @param {any} file */
function targetOf(file) {
  const [lower, upper] = [file.lower_bounds, file.upper_bounds].map(
    (bounds) => bounds?.find((/** @type {any} */ one) => PATH_BOUNDS.includes(one.key))?.value,
  );
  return (
    file.referenced_data_file ?? (lower && `${lower}` === `${upper}` ? utf8(lower) : undefined)
  );
}

/**
 * Tells whether a summary proves that its list has files. A list that is cut after its header still
 * decodes. The totals alone prove nothing, because writers inherit their errors.
 * @param {Snapshot} snapshot
 */
function countsFiles({ summary }) {
  const has = (/** @type {string} */ name) => Number(summary?.[name]) > 0;
  const adds = ["added-data-files", "added-delete-files", "added-records"].some(has);
  return adds || (has("deleted-data-files") && has("total-data-files"));
}

/**
 * Returns the manifests of a snapshot.
 * @param {Files} files
 * @param {Metadata} table
 * @param {Snapshot} snapshot
 */
export async function manifests(files, { "format-version": version }, snapshot) {
  const list = snapshot["manifest-list"];
  if (version > FORMAT_VERSION_MAX) throw new Error(`the table has the format version ${version}`);
  if (!list) throw new Error("the snapshot has no manifest list");
  const all = [];
  for await (const manifest of records(files, list)) all.push(manifest);
  if (all.length === 0 && countsFiles(snapshot)) throw new Error(`${list} is cut short`);
  return { data: all.filter((one) => !one.content), deletes: all.filter((one) => one.content) };
}

/**
 * Returns the live files of manifests.
 * @param {Files} files
 * @param {Metadata} table
 * @param {any[]} listed
 * @returns {AsyncGenerator<Entry>}
 */
export async function* entries(files, table, listed) {
  for (const manifest of listed) {
    const { manifest_path: path, partition_spec_id: id } = manifest;
    const spec = table["partition-specs"].find((one) => one["spec-id"] === id);
    for await (const entry of records(files, path, Number(manifest.manifest_length))) {
      await files.budget.pause();
      if (entry.status === REMOVED) continue;
      const file = entry.data_file;
      if (file.key_metadata?.length) throw new Error(`${file.file_path} is encrypted`);
      if (!spec) throw new Error(`the table lacks the partitioning of ${path}`);
      const fields = spec.fields.filter((field) => field.transform !== "void");
      const values = fields.map((field) => file.partition[`#${field["field-id"]}`]);
      if (values.includes(undefined)) throw new Error(`${path} lacks a value of a partition`);
      const texts = values.map((one) =>
        one === null ? one : Object.is(one, -0) ? "-0" : `${one}`,
      );
      const constants = new Map();
      for (const [at, field] of fields.entries()) {
        if (field.transform === "identity") constants.set(field["source-id"], values[at]);
      }
      if (file.content && !manifest.content) {
        throw new Error(`a manifest of data files lists the deletes ${file.file_path}`);
      }
      yield {
        path: file.file_path,
        format: file.file_format.toUpperCase(),
        bytes: Number(file.file_size_in_bytes),
        count: Number(file.record_count),
        content: file.content ?? 0,
        sequence: entry.sequence_number ?? manifest.sequence_number ?? 0n,
        partition: JSON.stringify([id, texts]),
        isPartitioned: fields.length > 0,
        place: { fields, values },
        constants,
        target: targetOf(file),
        bounds: `${[file.lower_bounds, file.upper_bounds].map(hashOfBounds)}`,
        equalityIds: (file.equality_ids ?? []).map(Number),
        offset: Number(file.content_offset),
        length: Number(file.content_size_in_bytes),
      };
    }
  }
}
