// The keys of tables, indexes and queues.

import {
  checkedType,
  type Fields,
  type Form,
  type Infer,
  type KeyType,
  type Row,
  structOf,
  Type,
} from "./types.ts";

/** The number of values of the byte that stands for a variant in a key. */
const KEY_VARIANTS_MAX = 256;

/** The parts of a key by their names, in the order in which they sort. */
export type KeyParts = Readonly<Record<string, KeyType<unknown>>>;

/** The parts of a key without names: one type, or an array of several. */
export type KeyTuple =
  KeyType<unknown> | readonly [KeyType<unknown>, KeyType<unknown>, ...KeyType<unknown>[]];

type IsOne<Name, All = Name> = Name extends unknown ? ([All] extends [Name] ? true : false) : never;

/** The only value of an object, or else `Several`. */
export type OneOr<Values, Several> =
  IsOne<keyof Values> extends true ? Values[keyof Values] : Several;

/** A key with one part is the value of that part. A key with several is an object. */
export type Key<K> = OneOr<Row<K>, Row<K>>;

/** The first parts of a key. */
export type Prefix<K> = OneOr<Row<K>, Partial<Row<K>>>;

export type TupleKey<K> = K extends readonly unknown[]
  ? { readonly [At in keyof K]: Infer<K[At]> }
  : Infer<K>;

export type TuplePrefix<K> = K extends readonly unknown[] ? Partial<TupleKey<K>> : Infer<K>;

/**
 * A range of keys. Each bound is a key or the first parts of one, and all given bounds hold.
 * `{ eq: { show: "aida" }, gte: { show: "aida", seat: 10 } }` has the seats of one show from 10 on.
 */
export interface Range<P> {
  readonly eq?: P;
  /** Here and in the next three bounds, `null` and `undefined` stand for no bound. */
  readonly gt?: P | null | undefined;
  readonly gte?: P | null | undefined;
  readonly lt?: P | null | undefined;
  readonly lte?: P | null | undefined;
  /** Begins at the highest key. */
  readonly reverse?: boolean;
}

/** A key as the runtime wants it. */
export interface DeclaredKey {
  readonly parts: Type<unknown>;
  readonly is_tuple: boolean;
}

function canBePart(form: Form): boolean {
  if (form.type === "Named") return canBePart(form.of.form);
  if (form.type === "Enum") return form.isChoice && form.variants.length <= KEY_VARIANTS_MAX;
  return !["Nothing", "Optional", "List", "Map", "Struct", "Lazy"].includes(form.type);
}

function checkParts(parts: [string, unknown][]): void {
  if (parts.length === 0) throw new TypeError("a key needs at least one part");
  for (const [name, part] of parts) {
    if (!canBePart(checkedType(part, `the part '${name}'`).form)) {
      throw new TypeError(
        `'${name}' cannot be a part of a key or an index: use a bool, an integer, a string, a ` +
          "UUID, bytes or an enum",
      );
    }
  }
}

export function namedKey(parts: Fields): DeclaredKey {
  const struct = structOf(parts);
  checkParts(Object.entries(parts));
  return { parts: struct, is_tuple: false };
}

export function tupleKey(key: KeyTuple): DeclaredKey {
  const parts = [key].flat();
  checkParts(Object.entries(parts));
  const fields = parts.map((of, at) => ({ name: `${at}`, stored: `${at}`, doc: "", of }));
  return { parts: new Type({ type: "Struct", name: "", doc: "", fields }), is_tuple: true };
}
