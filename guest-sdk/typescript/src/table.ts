// Tables and their indexes. The rows are in the store, so a function sees only copies of them.

import type { Caller, Context } from "./context.ts";
import {
  type AnyFunction,
  checkedFunction,
  type DeclaredTable,
  declared,
  freeTag,
} from "./declared.ts";
import { host } from "./host.ts";
import {
  type DeclaredKey,
  type Key,
  type KeyParts,
  type KeyTuple,
  namedKey,
  type OneOr,
  type Prefix,
  type Range,
  type TupleKey,
  type TuplePrefix,
  tupleKey,
} from "./keys.ts";
import { checkedSchema, checkOptions } from "./names.ts";
import { checkedType, type Row, type Type } from "./types.ts";

/** The number of rows in a page, unless its reader asks for another. */
const PAGE_ROWS = 100;

export interface TableOptions<K, R, Claim extends string = never> {
  /** The parts of the key. Rows are sorted by the first part, then by the second, and so on. */
  readonly key: K;
  readonly row: Type<R>;
  /**
   * Lets SELECT read the table, and shows each user of the module the rows for which this returns
   * true. Without it, the table is private. The service's own functions always get all rows.
   */
  readonly visible?: (
    row: NoInfer<R>,
    key: Key<NoInfer<K>>,
    context: Context<Caller<Claim>>,
  ) => boolean;
  /** Keeps the table private even if it has `visible`. */
  readonly hidden?: boolean;
  /** Lets the table keep its rows under a new name. Name its first name, also later. */
  readonly renamedFrom?: string;
}

/** The place at which a migration or a check goes on. It is `null` at the start and at the end. */
export type Cursor = Uint8Array | null;

export interface Page<K, R> {
  readonly entries: [K, R][];
  readonly next: Cursor;
}

/** The parts of the key and the fields of the row, by their names. */
type Columns<K, R> = Row<K> & (R extends object ? Omit<R, keyof K> : unknown);

type Indexed<Values> = OneOr<
  { [Name in keyof Values]: NonNullable<Values[Name]> },
  Partial<Values>
>;

/** No value has this type. It lets `tsc` take the array in a result for a tuple. */
type TupleHint = readonly [never];

function* loop<T>(
  table: number,
  index: number | null,
  range: object,
  hasRows: boolean,
): Generator<T, undefined> {
  const cursor = host.open(table, index, range, hasRows);
  try {
    for (let item = host.next(cursor); item !== undefined; item = host.next(cursor))
      yield item as T;
  } finally {
    host.close(cursor);
  }
}

/** Finds the rows of a table by other values than their keys. The table keeps it up to date. */
export class Index<P, K, R> {
  readonly #table: number;
  readonly #position: number;

  /** @internal */
  constructor(table: number, position: number) {
    this.#table = table;
    this.#position = position;
  }

  /** Returns the keys and rows within a range of indexed values, in the order of those values. */
  entries(range: Range<P> = {}): Generator<[K, R], undefined> {
    return loop(this.#table, this.#position, range, true);
  }

  /** Works as `entries`, without reading the rows. */
  keys(range: Range<P> = {}): Generator<K, undefined> {
    return loop(this.#table, this.#position, range, false);
  }

  /** Returns the lowest key of the rows with an indexed value. */
  first(value: P): K | undefined {
    const [key] = this.keys({ eq: value });
    return key;
  }
}

/** Rows by their keys, in the order of the keys. `K` has the parts of the key. */
export class Table<K, R> {
  readonly #position: number;

  /** @internal */
  constructor(position: number) {
    this.#position = position;
  }

  /** Returns a copy of a row. A change of the copy is stored only by `put`. */
  get(key: Key<K>): R | undefined {
    return host.get(this.#position, key) as R | undefined;
  }

  has(key: Key<K>): boolean {
    return host.has(this.#position, key);
  }

  /** Adds a row, or replaces the row with this key. */
  put(key: Key<K>, row: R): void {
    host.put(this.#position, key, row);
  }

  /** Removes a row, whether it exists or not. */
  delete(key: Key<K>): void {
    host.delete(this.#position, key);
  }

  /** Removes all rows, and returns their number. All other commands wait meanwhile. */
  clear(): number {
    return host.clear(this.#position);
  }

  /** Returns the keys and rows within a range. They are read as the loop goes on. */
  entries(range: Range<Prefix<K>> = {}): Generator<[Key<K>, R], undefined> {
    return loop(this.#position, null, range, true);
  }

  keys(range: Range<Prefix<K>> = {}): Generator<Key<K>, undefined> {
    return loop(this.#position, null, range, false);
  }

  /** Returns up to `rows` rows from a cursor on, for a migration or a check. */
  page(cursor: Cursor, rows: number = PAGE_ROWS): Page<Key<K>, R> {
    return host.page(this.#position, cursor, rows) as Page<Key<K>, R>;
  }

  /**
   * Declares an index of columns, which SELECT uses too. `tag` is a number that no other table or
   * index has. An index of one column leaves out the rows that have `null` there.
   */
  index<const Name extends keyof Columns<K, R> & string>(
    tag: number,
    columns: readonly Name[],
  ): Index<Indexed<Pick<Columns<K, R>, Name>>, Key<K>, R> {
    const table = ownTable(this.#position);
    const parts = columns.map((name) => [name, columnType(table, name, columns.length === 1)]);
    return addIndex(this.#position, { tag, key: namedKey(Object.fromEntries(parts)) });
  }

  /**
   * Declares an index of the value that a function computes from a row and its key. The index
   * leaves out a row for which the function returns `null`. The host builds it again at each
   * activation.
   */
  computedIndex<const V extends KeyTuple>(
    tag: number,
    type: V,
    compute: (row: R, key: Key<K>) => TupleKey<V> | TupleHint | null,
  ): Index<TuplePrefix<V>, Key<K>, R> {
    return addIndex(this.#position, {
      tag,
      key: tupleKey(type),
      function: checkedFunction(compute),
    });
  }

  /** Declares how an activation rewrites each row that has the schema `from`. */
  convert<Old>(old: { from: number; row: Type<Old> }, convert: (row: Old, key: Key<K>) => R): void {
    checkOptions(old, ["from", "row"]);
    addConversion(this.#position, old, undefined, convert);
  }

  /** Works as `convert`, for a conversion that changes the keys too. */
  convertEntries<const OldKey extends KeyParts, Old>(
    old: { from: number; key: OldKey; row: Type<Old> },
    convert: (row: Old, key: Key<OldKey>) => [Key<K>, R],
  ): void {
    checkOptions(old, ["from", "key", "row"]);
    addConversion(this.#position, old, namedKey(old.key), convert);
  }
}

function ownTable(position: number): DeclaredTable {
  const table = declared().tables[position];
  if (!table || table.role === "Earlier") {
    throw new TypeError("an earlier table has no indexes and no conversions");
  }
  return table;
}

function columnType(table: DeclaredTable, name: string, isAlone: boolean): Type<unknown> {
  const columns = [table.key.parts, table.row].flatMap(({ form }) =>
    form.type === "Struct" ? form.fields : [],
  );
  const type = columns.find((column) => column.name === name)?.of;
  if (!type) throw new TypeError(`the table ${table.name} has no column '${name}'`);
  if (type.form.type !== "Optional") return type;
  if (isAlone) return type.form.of;
  throw new TypeError(`'${name}' can be null, so index it alone, or use computedIndex`);
}

function addIndex<P, K, R>(table: number, index: DeclaredTable["indexes"][number]): Index<P, K, R> {
  freeTag(index.tag);
  return new Index(table, ownTable(table).indexes.push(index) - 1);
}

function addConversion(
  table: number,
  old: { from: number; row: Type<unknown> },
  key: DeclaredKey | undefined,
  convert: AnyFunction,
): void {
  const { conversions, schema } = declared();
  const { name } = ownTable(table);
  if (checkedSchema(old.from) === schema) {
    throw new TypeError(`the service has schema ${schema} itself; give service() a new schema`);
  }
  if (conversions.some((other) => other.table === table && other.from_schema === old.from)) {
    throw new TypeError(`the table ${name} has a conversion from schema ${old.from} already`);
  }
  const row = checkedType(old.row, "the old row");
  conversions.push({ table, from_schema: old.from, key, row, function: checkedFunction(convert) });
}
