// Reads the first rows of a snapshot, without the deleted ones. Any doubt is an error.

import { Columns } from "./columns.js";
import { Deletes } from "./deletes.js";
import { Files } from "./files.js";
import { Budget } from "./limits.js";
import { entries, manifests } from "./manifests.js";
import { Parquet } from "./parquet.js";

/** @import { Entry } from "./manifests.js" */
/** @import { Field, Metadata, Snapshot } from "./table.js" */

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
  const keys = columns.keys(file.root, [...fields, ...equal.fields]);
  const cells = columns.cells(file.root, fields);
  const isEqual = equal.testIn(file);
  for (
    let [at, size] = [0, BATCH_ROWS_MIN];
    ;
    size = Math.min(size * BATCH_GROWTH, BATCH_ROWS_MAX)
  ) {
    for (; at < data.count && isDeleted(at); at++) files.spend("skipped rows", 1);
    if (at >= data.count) return;
    for (const row of await file.rows(keys, at, Math.min(at + size, data.count))) {
      if (!isDeleted(at++) && !isEqual(row)) yield cells(row);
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
  const files = new Files(address, new Budget(signal));
  const listed = await manifests(files, metadata, snapshot);
  const all = [];
  for await (const entry of entries(files, metadata, listed.deletes)) all.push(entry);
  const deletes = new Deletes(files, metadata, all);
  const rows = [];
  for await (const data of entries(files, metadata, listed.data)) {
    for await (const row of liveRows(data, fields, deletes)) {
      if (rows.push(row) === count) return rows;
    }
  }
  return rows;
}
