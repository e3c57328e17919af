// Compares the rows of two states of a table. Each number of the result is exact, or is missing.

import { Meaning } from "./diff-meaning.js";
import { isSameTable, primaryKey } from "./diff-metadata.js";
import { readParts, Side, split } from "./diff-parts.js";
import { Surplus } from "./diff-rows.js";
import { mismatches, narrowed, shapes } from "./diff-shapes.js";
import { Budget, Exceeded } from "./limits.js";
import { hasVariant } from "./table.js";

/** @import { Part } from "./diff-parts.js" */
/** @import { RowChange } from "./diff-rows.js" */
/** @import { Shape } from "./diff-shapes.js" */
/** @import { Metadata, Schema, Snapshot } from "./table.js" */

/**
 * A table at a point in time or on a branch.
 * @typedef {object} State
 * @property {Record<string, string>} address
 * @property {Metadata} metadata
 * @property {Schema} schema
 * @property {Snapshot} [snapshot]
 *
 * @typedef {object} RowDiff
 * @property {{name: string, numeric: boolean, differs?: boolean, updates?: number}[]} columns
 *   `updates` is the number of updated rows that differ in the column. Without a key, `differs`
 *   tells that the deleted and the added rows each have a value there that the others lack
 * @property {{name: string, as: string}[]} casts the fields whose two types have no common one
 * @property {string[]} omitted the columns that the console cannot read
 * @property {string[]} key the columns that pair a deleted row with an added one
 * @property {"chosen" | "primary" | "first column"} [keySource]
 * @property {number} [rowsBefore]
 * @property {number} [rowsAfter]
 * @property {number} [added] an updated row counts as added and as deleted
 * @property {number} [deleted]
 * @property {number} [updated] the pairs of a deleted and an added row with one key
 * @property {number} [repeatedKeys] the keys whose rows could be paired in another way
 * @property {RowChange[]} sample
 * @property {boolean} [mayBeEmptied] rows were only deleted, and a limit hides whether any remain
 * @property {unknown} [problem] the error because of which a part is missing
 *
 * @typedef {{key?: string[], sampleRows: number}} Options `key` replaces the primary key
 */

/** @param {Part[]} parts */
const rowsOf = (parts) => parts.reduce((sum, part) => sum + part.count, 0);

/**
 * Returns the first key that fits. A table of dbt has none, even if the replaced one has.
 * @param {State[]} states
 * @param {Shape[]} columns
 * @param {string[]} [chosen]
 */
function keyOf(states, columns, chosen) {
  const withKey = isSameTable(states[0], states.at(-1)) ? states.slice(-1) : states.toReversed();
  const keys = chosen ? [chosen.map((name) => [name])] : withKey.map((it) => primaryKey(it.schema));
  for (const paths of keys) {
    const found = paths.flatMap((path) => narrowed(columns, path) ?? []);
    if (found.length > 0 && found.length === paths.length) return found;
  }
  return [];
}

/**
 * Reads the rows of both sides, or only so many of each.
 * @param {{gone: Part[], come: Part[]}} parts
 * @param {Shape[]} columns
 * @param {number} rowsMax
 * @param {Budget} budget
 */
async function subtract({ gone, come }, columns, rowsMax, budget) {
  const surplus = new Surplus(budget);
  for (const side of /** @type {const} */ (["before", "after"])) {
    const [parts, sign] = side === "before" ? [gone, -1] : [come, 1];
    const fields = columns.map((one) => one[side]);
    const casts = new Map(mismatches(columns).map((one) => [one[side].id, one[side]]));
    await readParts(parts, { fields, casts, rowsMax }, (cells) => surplus.add(cells, sign));
  }
  return surplus;
}

/**
 * Tells whether a side has no row. Returns undefined if a limit leaves that open.
 * @param {Side} [side]
 */
async function isEmpty(side) {
  try {
    return (await side?.isEmpty()) ?? true;
  } catch (error) {
    if (error instanceof Exceeded) return undefined;
    throw error;
  }
}

/**
 * Finds the differing parts of the files, and adds the numbers that need no look at their rows.
 * @param {RowDiff} found
 * @param {(State | undefined)[]} states
 * @param {Shape[]} columns
 * @param {Budget} budget
 */
async function addSizes(found, [old, fresh], columns, budget) {
  const meaning =
    old && fresh && isSameTable(old, fresh) ? new Meaning(old, fresh, columns) : undefined;
  const [had, has] = [old, fresh].map((one) => one?.snapshot?.["manifest-list"]);
  if (meaning?.isEqualForAll && had && had === has) {
    Object.assign(found, { added: 0, deleted: 0 });
    return { gone: [], come: [] };
  }
  const [before, after] = [await Side.open(old, budget), await Side.open(fresh, budget)];
  const parts = await split(before, after, meaning);
  const [gone, come] = [rowsOf(parts.gone), rowsOf(parts.come)];
  // If both sides have rows of their own, a row may only have moved into another file.
  if (!gone || !come) Object.assign(found, { added: come, deleted: gone });
  const isEmptied = Number.isNaN(parts.shared) && gone > 0 && !come && (await isEmpty(after));
  found.mayBeEmptied = isEmptied === undefined;
  const shared = isEmptied ? 0 : parts.shared;
  if (shared >= 0) Object.assign(found, { rowsBefore: shared + gone, rowsAfter: shared + come });
  return parts;
}

/**
 * Pairs the differing rows, and adds a sample of them.
 * @param {RowDiff} found
 * @param {Surplus} surplus
 * @param {{columns: Shape[], key: Shape[]}} read
 * @param {Options} options
 */
async function addSample(found, surplus, { columns, key }, options) {
  // Most tables have no primary key, but begin with a column that would be one.
  const guesses = key.length === 0 && !options.key && Boolean(found.added && found.deleted);
  let places = guesses ? [0] : key.map((one) => columns.indexOf(one));
  const numeric = columns.map((one) => one.numeric);
  const { pairs, repeated } = await surplus.pairs({ key: places, numeric, isGuessed: guesses });
  if (guesses && pairs.length > 0) {
    Object.assign(found, { key: [columns[0].name], keySource: "first column" });
  } else if (guesses) {
    places = [];
  }
  const wanted = { key: places, numeric, size: options.sampleRows };
  const { sample, updates } = await surplus.sample(pairs, wanted);
  if (places.length > 0) {
    Object.assign(found, { updated: pairs.length, repeatedKeys: repeated });
    for (const [at, column] of found.columns.entries()) column.updates = updates[at];
  } else if (found.added && found.deleted) {
    const differs = await surplus.differingColumns(columns.length);
    for (const [at, column] of found.columns.entries()) column.differs = differs[at];
  }
  const shown = found.columns.length;
  found.sample = sample.map(({ before, after }) => ({
    before: before?.slice(0, shown),
    after: after?.slice(0, shown),
  }));
}

/**
 * Returns the rows that differ. One state is missing if the table was created or dropped.
 * @param {State | undefined} old
 * @param {State | undefined} fresh
 * @param {Options} options
 * @param {AbortSignal} signal
 */
export async function rowDiff(old, fresh, options, signal) {
  const states = [old, fresh].flatMap((one) => one ?? []);
  const [first, last] = [states[0], states[states.length - 1]];
  const all = shapes(first.schema.fields, last.schema.fields, isSameTable(first, last));
  const readable = all.filter((one) => !hasVariant(one.before) && !hasVariant(one.after));
  const key = keyOf(states, readable, options.key);
  /** @type {RowDiff} */
  const found = {
    columns: readable.map(({ name, numeric }) => ({ name, numeric })),
    casts: mismatches(readable).map(({ name, after }) => ({ name, as: after.as })),
    omitted: all.filter((one) => !readable.includes(one)).map((one) => one.name),
    key: key.map((one) => one.name),
    keySource: key.length === 0 ? undefined : options.key ? "chosen" : "primary",
    sample: [],
  };
  const budget = new Budget(signal);
  try {
    const parts = await addSizes(found, [old, fresh], all, budget);
    // A key within a struct is read as a further column.
    const columns = [...new Set([...readable, ...key])];
    const isCounted = found.added !== undefined;
    if (!isCounted) {
      if (found.omitted.length > 0) throw new Error("the console cannot read the type variant");
      const nested = mismatches(readable).find((one) => one.isNested);
      if (nested) throw new Error(`${nested.name} is nested in another way than before`);
      const rows = rowsOf(parts.gone) + rowsOf(parts.come);
      budget.spend("compared rows", rows);
      budget.expect("decoded values", rows * columns.length);
    }
    const surplus = await subtract(
      parts,
      columns,
      isCounted ? options.sampleRows : Infinity,
      budget,
    );
    if (!isCounted) Object.assign(found, surplus.counts());
    await addSample(found, surplus, { columns, key }, options);
  } catch (error) {
    signal.throwIfAborted();
    found.problem = error;
  }
  return found;
}
