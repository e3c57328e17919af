// Lists the partitions and the files of a snapshot, from its manifests.

import { Files } from "./files.js";
import { Budget, Exceeded } from "./limits.js";
import { entries, manifests } from "./manifests.js";
import { allFields } from "./table.js";
import { primitive } from "./values.js";

/** @import { Entry } from "./manifests.js" */
/** @import { Metadata, Snapshot } from "./table.js" */

/**
 * @typedef {object} Partition
 * @property {string} id
 * @property {{name: string, text: string | null}[]} values none for files without a partition
 * @property {number} dataFiles
 * @property {number} deleteFiles
 * @property {number} rows those of the data files, with the rows that delete files remove
 * @property {number} bytes the size of the data files
 *
 * @typedef {object} ListedFile
 * @property {string} path
 * @property {string} kind
 * @property {string} format
 * @property {Partition} partition
 * @property {number} rows
 * @property {number} bytes
 */

const KINDS = ["data", "position deletes", "equality deletes"];
const [EPOCH_YEAR, YEAR_MONTHS, DAY_HOURS] = [1970, 12, 24];

/**
 * Returns the text of a partition's value. Times are in UTC.
 * @param {any} value
 * @param {string} transform
 * @param {unknown} type that of the column from which the value is derived
 */
function valueText(value, transform, type) {
  if (value === null) return null;
  const two = (/** @type {number} */ number) => `${number}`.padStart(2, "0");
  if (transform === "year") return `${EPOCH_YEAR + Number(value)}`;
  if (transform === "day") return primitive(Number(value), "date");
  if (transform === "month") {
    const years = Math.floor(Number(value) / YEAR_MONTHS);
    return `${EPOCH_YEAR + years}-${two(Number(value) - years * YEAR_MONTHS + 1)}`;
  }
  if (transform === "hour") {
    const days = Math.floor(Number(value) / DAY_HOURS);
    return `${primitive(days, "date")} ${two(Number(value) - days * DAY_HOURS)}:00`;
  }
  const keepsType = typeof type === "string" && /^(identity|truncate)/.test(transform);
  return keepsType ? primitive(value, type) : `${value}`;
}

/**
 * Orders partitions by their stored values, with NULL last.
 * @param {Entry["place"]} a
 * @param {Entry["place"]} b
 */
function order(a, b) {
  for (const [at, field] of a.fields.entries()) {
    if (at === b.fields.length) return 1;
    const [left, right] = /** @type {any[]} */ ([a.values[at], b.values[at]]);
    if (field["field-id"] !== b.fields[at]["field-id"]) {
      return field["field-id"] - b.fields[at]["field-id"];
    }
    if ((left === null) !== (right === null)) return left === null ? 1 : -1;
    if (left < right || left > right) return left < right ? -1 : 1;
  }
  return a.fields.length - b.fields.length;
}

/**
 * Returns the partitions and the files. If it stops at a limit, `limit` names that.
 * @param {{address: Record<string, string>, metadata: Metadata}} table
 * @param {Snapshot} snapshot
 * @param {AbortSignal} signal
 */
export async function listFiles({ address, metadata }, snapshot, signal) {
  const source = new Files(address, new Budget(signal));
  const schemas = metadata.schemas.toSorted((a, b) => a["schema-id"] - b["schema-id"]);
  const columns = new Map(allFields(schemas.flatMap((it) => it.fields)).map((it) => [it.id, it]));
  /** @type {Map<string, Partition & {place: Entry["place"]}>} */
  const partitions = new Map();
  const partitionOf = (/** @type {Entry} */ { partition: id, place }) => {
    const known = partitions.get(id);
    if (known) return known;
    const values = place.fields.map(({ transform, "source-id": source, name: own }, at) => {
      const column = columns.get(source);
      const name = column?.path.join(".") ?? own ?? "";
      const text = valueText(place.values[at], transform, column?.type);
      return { name: transform === "identity" ? name : `${transform}(${name})`, text };
    });
    const made = { id, place, values, dataFiles: 0, deleteFiles: 0, rows: 0, bytes: 0 };
    partitions.set(id, made);
    return made;
  };
  const files = /** @type {ListedFile[]} */ ([]);
  let limit = "";
  const { data, deletes } = await manifests(source, metadata, snapshot);
  try {
    for await (const entry of entries(source, metadata, [...data, ...deletes])) {
      source.spend("listed files", 1);
      const [{ path, format, count: rows }, partition] = [entry, partitionOf(entry)];
      // Several vectors can share a file.
      const isVector = format === "PUFFIN";
      const kind = isVector ? "deletion vector" : (KINDS[entry.content] ?? "unknown");
      const bytes = isVector ? entry.length : entry.bytes;
      files.push({ path, kind, format, partition, rows, bytes });
      if (entry.content) {
        partition.deleteFiles++;
      } else {
        partition.dataFiles++;
        partition.rows += rows;
        partition.bytes += bytes;
      }
    }
  } catch (error) {
    if (!(error instanceof Exceeded)) throw error;
    limit = error.limit;
  }
  const sorted = [...partitions.values()].sort((a, b) => order(a.place, b.place));
  return { partitions: /** @type {Partition[]} */ (sorted), files, limit };
}
