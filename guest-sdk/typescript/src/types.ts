// Types as values. TypeScript's own types are erased, and the host needs them: for JSON and SQL,
// and to compare a new version with the stored rows. The types for `tsc` are inferred from these.

import { checkDistinct, checkedName, checkedNumber } from "./names.ts";

declare const valueType: unique symbol;
declare const keyMark: unique symbol;

/** A field, or a variant whose type is the struct of its fields. */
export interface Member {
  readonly name: string;
  readonly stored: string;
  readonly doc: string;
  readonly of: Type<unknown>;
}

type Plain = "Nothing" | "Bool" | "Text" | "Uuid" | "Bytes";
type Integer = "U8" | "U16" | "U32" | "U64" | "U128" | "I32" | "I64";

/** The content of a type. Two types with the same object here are the same type. */
export type Form =
  | { type: Plain | Integer }
  | { type: "Array"; bytes: number }
  | { type: "Optional" | "List" | "Map"; of: Type<unknown> }
  | { type: "Named"; name: string; of: Type<unknown> }
  | { type: "Struct"; name: string; doc: string; fields: Member[] }
  | { type: "Enum"; name: string; doc: string; variants: Member[]; isChoice: boolean }
  | { type: "Lazy"; resolve: () => Type<unknown> };

/** The type of an argument, a result, a row or an event, whose values are `T`. */
export class Type<T> {
  declare readonly [valueType]: T;
  /** @internal */
  readonly form: Form;
  /** @internal The first name and the doc comment of a field with this type. */
  readonly asField: { stored?: string; doc?: string };

  /** @internal */
  constructor(form: Form, asField: { stored?: string; doc?: string } = {}) {
    this.form = form;
    this.asField = asField;
  }

  /** Lets a field keep its stored values under a new name. Name its first name, also later. */
  renamedFrom(name: string): this {
    const stored = checkedName(name, "a field");
    return new Type(this.form, { ...this.asField, stored }) as this;
  }
}

/** A type that can also be a part of a key or of an index. */
export interface KeyType<T> extends Type<T> {
  readonly [keyMark]: true;
}

/** The values of a type, as in `type Task = Infer<typeof Task>`. */
export type Infer<X> = X extends Type<infer T> ? T : never;

export type Fields = Readonly<Record<string, Type<unknown>>>;

/** The object with a value for each field. */
export type Row<F> = { -readonly [Name in keyof F]: Infer<F[Name]> };

type Variant<Name, F> = { [K in keyof ({ type: Name } & Row<F>)]: ({ type: Name } & Row<F>)[K] };

/** The values of `t.option`. Around another option, `undefined` says that no value was given. */
type Optional<T> = null extends T ? T | undefined : T | null;

/** The first names of renamed variants, by their present names. */
interface Renames<Name extends string> {
  readonly renamedFrom?: Partial<Record<Name, string>>;
}

export function checkedType<X>(type: X, what: string): X & Type<unknown> {
  if (!(type instanceof Type)) {
    throw new TypeError(`${what} needs a type such as t.string, not ${String(type)}`);
  }
  return type;
}

/** Returns a struct without a name: the arguments of a call, the parts of a key, or a variant. */
export function structOf(fields: Fields, name = ""): Type<unknown> {
  if (fields instanceof Type) {
    throw new TypeError("name each field here, as in { id: t.u64 }");
  }
  const members = Object.entries(fields).map(([field, type]): Member => {
    const { stored = field, doc = "" } = checkedType(type, `'${field}'`).asField;
    return { name: checkedName(field, "a field"), stored, doc, of: type };
  });
  checkStoredNames(members);
  return new Type({ type: "Struct", name, doc: "", fields: members });
}

function checkStoredNames(members: readonly Member[]): void {
  const stored = members.map((member) => member.stored);
  checkDistinct(stored, "fields or variants, by their first names,");
}

function enumOf(name: string, all: [string, Fields][], renames: Renames<string>): Type<unknown> {
  const firstNames = new Map(Object.entries(renames.renamedFrom ?? {}));
  const variants = all.map(([variant, fields]): Member => {
    if (Object.hasOwn(fields, "type")) {
      throw new TypeError(`rename the field 'type' of ${variant}: that member names the variant`);
    }
    const stored = checkedName(firstNames.get(variant) ?? variant, "a variant");
    firstNames.delete(variant);
    return { name: checkedName(variant, "a variant"), stored, doc: "", of: structOf(fields) };
  });
  if (variants.length === 0) throw new TypeError(`${name} needs at least one variant`);
  for (const [unknown] of firstNames) throw new TypeError(`${name} has no variant '${unknown}'`);
  checkStoredNames(variants);

  const isChoice = all.every(([, fields]) => Object.keys(fields).length === 0);
  return new Type({ type: "Enum", name: checkedName(name, "a type"), doc: "", variants, isChoice });
}

/** Returns a type that is to be within another. Only the outer type belongs to a field. */
function inner(type: Type<unknown>, outer: string): Type<unknown> {
  if (checkedType(type, outer).asField.stored !== undefined) {
    throw new TypeError("put renamedFrom at the end, as in t.option(t.u64).renamedFrom('limit')");
  }
  return type;
}

function around<T>(type: "Optional" | "List" | "Map", of: Type<unknown>): Type<T> {
  if (inner(of, "this").form.type === "Nothing") {
    throw new TypeError("t.nothing cannot be within another type");
  }
  return new Type({ type, of });
}

function key<T>(type: Plain | Integer): KeyType<T> {
  return new Type({ type }) as KeyType<T>;
}

/** The types. There are no floats: use cents or another small unit. */
export const t = {
  /** The result of a call that has none, or the payload of a job that has none. */
  nothing: new Type<void>({ type: "Nothing" }),
  bool: key<boolean>("Bool"),
  u8: key<number>("U8"),
  u16: key<number>("U16"),
  u32: key<number>("U32"),
  i32: key<number>("I32"),
  u64: key<bigint>("U64"),
  i64: key<bigint>("I64"),
  u128: key<bigint>("U128"),
  string: key<string>("Text"),
  /** A UUID as a string with hyphens. It is stored in 16 bytes, and read in lower case. */
  uuid: key<string>("Uuid"),
  /** Bytes. In JSON they are a list of numbers. */
  bytes: key<Uint8Array>("Bytes"),

  /** A fixed number of bytes, such as a hash. */
  fixedBytes(length: number): KeyType<Uint8Array> {
    const bytes = checkedNumber(length, 1, 4096, "the length");
    return new Type({ type: "Array", bytes }) as KeyType<Uint8Array>;
  },

  /** A value or `null`. A client may leave out such an argument or field. */
  option<T>(of: Type<T>): Type<Optional<T>> {
    return around("Optional", of);
  },

  list<T>(of: Type<T>): Type<T[]> {
    return around("List", of);
  },

  /** An object with any names. One that was read has no prototype, so every name is safe. */
  map<T>(of: Type<T>): Type<Record<string, T>> {
    return around("Map", of);
  },

  /** An object with these fields. Generated clients use `name` for it. */
  struct<const F extends Fields>(name: string, fields: F): Type<Row<F>> {
    return structOf(fields, checkedName(name, "a type")) as Type<Row<F>>;
  },

  /** One of these strings. In a key they sort as they are listed, so add new ones at the end. */
  enum<const Name extends string>(
    name: string,
    variants: readonly Name[],
    renames: Renames<NoInfer<Name>> = {},
  ): KeyType<Name> {
    const withoutFields = variants.map((variant): [string, Fields] => [variant, {}]);
    return enumOf(name, withoutFields, renames) as KeyType<Name>;
  },

  /** An object whose member `type` names one of these variants, with the fields of that variant. */
  variants<const V extends Readonly<Record<string, Fields>>>(
    name: string,
    variants: V,
    renames: Renames<NoInfer<keyof V & string>> = {},
  ): Type<{ [Name in keyof V]: Variant<Name, V[Name]> }[keyof V]> {
    const type = enumOf(name, Object.entries(variants), renames);
    if (type.form.type === "Enum" && type.form.isChoice) {
      throw new TypeError(`no variant of ${name} has a field, so declare it with t.enum`);
    }
    return type as Type<never>;
  },

  /** Gives a type a name, such as `UserId`. The host then notices if two such types are swapped. */
  named<X extends Type<unknown>>(name: string, of: X): X {
    return new Type({
      type: "Named",
      name: checkedName(name, "a type"),
      of: inner(of, name),
    }) as X;
  },

  /** Names a struct or variants within their own declaration, as in `t.lazy(() => Comment)`. */
  lazy<T>(resolve: () => Type<T>): Type<T> {
    return new Type({ type: "Lazy", resolve });
  },
};
