// Collects the declarations of the service while it loads, and gives them to the runtime.
// `guest-sdk/script/src/declared.rs` reads them, so their fields have the names of that file.

import { context } from "./context.ts";
import { Failure } from "./failure.ts";
import { host } from "./host.ts";
import type { DeclaredKey } from "./keys.ts";
import { checkDistinct, checkedNumber } from "./names.ts";
import { type Form, type Member, Type } from "./types.ts";
import { freezeVariables } from "./variables.ts";

/** Tag 255 belongs to the host. */
const TAG_MAX = 254;

export type AnyFunction = (...values: never[]) => unknown;

/** A declaration that clients see with its doc comment. */
export interface Documented {
  doc: string;
}

export interface DeclaredTable {
  name: string;
  first_name: string;
  tag: number;
  role: "Shown" | "Hidden" | "Earlier";
  key: DeclaredKey;
  row: Type<unknown>;
  visible: AnyFunction | undefined;
  visible_source?: string;
  indexes: { tag: number; key: DeclaredKey; function?: AnyFunction }[];
}

export interface DeclaredService extends Documented {
  schema: number;
  serves: readonly number[];
  guarded: boolean;
  claims: readonly string[];
  fuel: number | undefined;
  memory_bytes: number | undefined;
  calls: (Documented & {
    name: string;
    is_command: boolean;
    frees_space: boolean;
    is_public: boolean;
    role?: string;
    arguments: Type<unknown>;
    result: Type<unknown>;
    function: AnyFunction;
  })[];
  tables: DeclaredTable[];
  topics: (Documented & { name: string; event: Type<unknown> })[];
  queues: {
    name: string;
    key: DeclaredKey;
    payload: Type<unknown>;
    ignores_leaps: boolean;
    function: AnyFunction;
  }[];
  outboxes: {
    name: string;
    receiver: string;
    key: DeclaredKey;
    payload: Type<unknown>;
    repeat_hours: number;
    function: AnyFunction;
  }[];
  hooks: { receiver: string; headers: string[]; function: AnyFunction }[];
  schedules: {
    name: string;
    expression: string;
    time_zone: string;
    cursor: Type<unknown>;
    function: AnyFunction;
  }[];
  conversions: {
    table: number;
    from_schema: number;
    key: DeclaredKey | undefined;
    row: Type<unknown>;
    function: AnyFunction;
  }[];
  migration?: { from_schemas: readonly number[]; function: AnyFunction };
  check?: AnyFunction;
}

/** The hashes of the functions `visible`, in decimal digits. The build makes them. */
export interface VisibleSources {
  /** The functions that the build has found, by the numbers of their tables. */
  tables: Record<number, { hash: string; isAlwaysTrue: boolean }>;
  /** The hash of the whole script, which stands for any other function. */
  whole: string;
}

/** The service, from the call of `service` until the runtime has it. */
let loading: DeclaredService | undefined;
/** The declarations by the objects that their author has got for them. */
let documented: Map<unknown, Documented> | undefined = new Map();

export function begin(service: DeclaredService): void {
  if (loading || !documented)
    throw new Error("a module has one service; export it for other files");
  loading = service;
}

/** Returns the service, to which a declaration can be added only while the module loads. */
export function declared(): DeclaredService {
  if (!loading) throw new Error("declare tables and calls at the top of a file, and not in a call");
  return loading;
}

export function checkedFunction<F extends AnyFunction>(candidate: F): F {
  if (typeof candidate !== "function") throw new TypeError("a function is missing here");
  return candidate;
}

/** Returns a tag that no other table or index has. */
export function freeTag(tag: number): number {
  checkedNumber(tag, 0, TAG_MAX, "the number of a table or index");
  for (const table of declared().tables) {
    const tags = [table.tag, ...table.indexes.map((index) => index.tag)];
    if (table.role !== "Earlier" && tags.includes(tag)) {
      throw new TypeError(
        `the table ${table.name} or one of its indexes has the number ${tag} too`,
      );
    }
  }
  return tag;
}

export function earlierTag(tag: number): number {
  return checkedNumber(tag, 0, TAG_MAX, "the number of a table");
}

/** Notes that a doc comment on `handle` describes this declaration. Returns `handle`. */
export function describedBy<H>(declaration: Documented, handle: H): H {
  documented?.set(handle, declaration);
  return handle;
}

/** The build wraps each statement that has a doc comment in this function. */
export function withDoc<V>(doc: string, value: V): V {
  const described = value instanceof Type ? value.form : documented?.get(value);
  if (described && "doc" in described) described.doc ||= doc;
  return value;
}

/** The build wraps each property that has a doc comment in this function. */
export function withFieldDoc<V>(doc: string, value: V): V {
  return value instanceof Type ? (new Type(value.form, { ...value.asField, doc }) as V) : value;
}

/** Numbers the types, and replaces each within another by its number. */
class TypeList {
  readonly all: object[] = [];
  readonly #positions = new Map<Form, number>();

  positionOf({ form }: Type<unknown>): number {
    if (form.type === "Lazy") {
      const type = form.resolve();
      if (!(type instanceof Type) || !["Struct", "Enum"].includes(type.form.type)) {
        throw new TypeError("the function of t.lazy must return a struct or variants");
      }
      return this.positionOf(type);
    }
    let position = this.#positions.get(form);
    if (position === undefined) {
      // The place is taken first, because a type can contain itself.
      position = this.all.push(form) - 1;
      this.#positions.set(form, position);
      this.all[position] = this.#numbered(form);
    }
    return position;
  }

  #numbered(form: Form): object {
    const numbered = (member: Member) => ({ ...member, of: this.positionOf(member.of) });
    if (form.type === "Struct") {
      const stored = form.fields.map((field) => field.stored);
      const order = stored.toSorted().map((name) => stored.indexOf(name));
      return { ...form, fields: form.fields.map(numbered), stored_order: order };
    }
    if (form.type === "Enum") {
      const { isChoice, variants, ...rest } = form;
      return { ...rest, variants: variants.map(numbered), is_choice: isChoice };
    }
    return "of" in form ? { ...form, of: this.positionOf(form.of) } : form;
  }

  /** Returns the names of the structs and enums so far. */
  names(): string[] {
    const named = [...this.#positions.keys()].filter((form) => "doc" in form);
    return named.map((form) => form.name).filter((name) => name !== "");
  }
}

/** Adds the hash of each `visible`, so that the host sees when another version changes it. */
function identifyVisible({ tables, guarded }: DeclaredService, sources: VisibleSources): void {
  for (const table of tables) {
    const found = sources.tables[table.tag];

    // Without `guarded`, the host admits the same users, so SELECT need not run the script.
    const isNeedless = !guarded && found?.isAlwaysTrue && table.visible?.length === 0;
    if (table.role !== "Shown" || isNeedless) table.visible = undefined;
    else table.visible_source = found?.hash ?? sources.whole;
  }
}

/** Gives the service to the runtime. The build calls this after the author's files have run. */
export function finish(name: string, version: string, sources: VisibleSources): void {
  if (!loading) throw new Error("src/service.ts declares no service; call service() of '#quorate'");
  const service = loading;
  loading = undefined;
  documented = undefined;
  service.calls.sort((one, other) => (one.name.toLowerCase() < other.name.toLowerCase() ? -1 : 1));
  identifyVisible(service, sources);

  // The old type in a conversion may have the name of the new one, because no client sees it.
  const types = new TypeList();
  const seenByClients = [
    ...service.calls.flatMap((call) => [call.arguments, call.result]),
    ...service.topics.map((topic) => topic.event),
    ...service.tables.filter((table) => table.role === "Shown").map((table) => table.row),
  ];
  for (const type of seenByClients) types.positionOf(type);
  checkDistinct(types.names(), "types that clients see");

  const functions: unknown[] = [];
  const numbered = JSON.stringify({ ...service, name, version }, (_, value) => {
    if (value instanceof Type) return types.positionOf(value);
    return typeof value === "function" ? functions.push(value) - 1 : value;
  });
  const description = JSON.stringify({ ...JSON.parse(numbered), types: types.all });
  freezeVariables();
  host.declare(description, functions, context, Failure);
}
