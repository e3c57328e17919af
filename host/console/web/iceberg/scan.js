// Reads the first rows of a snapshot, without the deleted ones. Any doubt is an error.

import { Columns } from "./columns.js";
import { Deletes } from "./deletes.js";
import { Files } from "./files.js";
import { entries, manifests } from "./manifests.js";
import { Parquet } from "./parquet.js";

/** @import { Entry } from "./manifests.js" */
/** @import { Field, Metadata, Snapshot } from "./table.js" */

const FORMAT_VERSION_MAX = 3;
/** The rows of the first batch of a file, and the factor by which batches grow up to a limit. */
const [BATCH_ROWS_MIN, BATCH_GROWTH, BATCH_ROWS_MAX] = [256, 8, 131_072];

/**
 * @param {Entry} data
 * @param {Field[]} fields
 * @param {Deletes} deletes
 */
async function* liveRows(data, fields, deletes) {
  const { files, table } = deletes;
  const file = await Parquet.open(files, data);
  const [isDeleted, equal] = [await deletes.byPosition(data), await deletes.byEquality(data)];
  const columns = new Columns(table, data.constants);
  const keys = columns.keys(file.root, [...fields, ...equal.flatMap((one) => one.fields)]);
  const cells = columns.cells(file.root, fields);
  const tests = equal.map((one) => {
    const compared = columns.cells(file.root, one.fields);
    return (/** @type {object} */ row) => {
      files.spend("decoded values", one.fields.length);
      return one.keys.has(JSON.stringify(compared(row)));
    };
  });
  for (
    let [at, size] = [0, BATCH_ROWS_MIN];
    ;
    size = Math.min(size * BATCH_GROWTH, BATCH_ROWS_MAX)
  ) {
    for (; at < data.count && isDeleted(at); at++) files.spend("skipped rows", 1);
    if (at >= data.count) return;
    for (const row of await file.rows(keys, at, Math.min(at + size, data.count))) {
      if (!isDeleted(at++) && !tests.some((test) => test(row))) yield cells(row);
    }
  }
}

/**
 * Returns up to `count` rows as texts, in the order of the manifests.
 * @param {{address: Record<string, string>, metadata: Metadata}} table
 * @param {{snapshot: Snapshot, fields: Field[], count: number}} wanted
 * @param {AbortSignal} signal
 */
export async function firstRows({ address, metadata }, { snapshot, fields, count }, signal) {
  const version = metadata["format-version"];
  if (version > FORMAT_VERSION_MAX) throw new Error(`the table has the format version ${version}`);
  const files = new Files(address, signal);
  const listed = await manifests(files, snapshot);
  const all = [];
  for await (const entry of entries(files, metadata, listed.deletes)) all.push(entry);
  const deletes = new Deletes(files, metadata, all);
  const rows = [];
  for await (const data of entries(files, metadata, listed.data)) {
    if (data.content) throw new Error(`a manifest of data files lists the deletes ${data.path}`);
    for await (const row of liveRows(data, fields, deletes)) {
      if (rows.push(row) === count) return rows;
    }
  }
  return rows;
}
