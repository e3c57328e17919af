// The description that a built module has of its service, and the values of its types in JSON.

/** The custom section of the module that has the description. */
export const DESCRIPTION_SECTION = "quorate:description";

interface Member {
  name: string;
  of: number;
}

interface DescribedType {
  type: string;
  of?: number;
  fields?: Member[];
  variants?: Member[];
}

/** The part of `guest-sdk/script/src/declared.rs` that tests need. */
export interface Description {
  name: string;
  schema: number;
  serves: number[];
  /** The fuel that the service asks for. */
  fuel?: number | string | null;
  types: DescribedType[];
  /** A build of an earlier release has no claims, and no marks on its calls. */
  claims?: string[];
  calls: { name: string; result: number; is_public?: boolean; role?: string | null }[];
  topics: { name: string; event: number }[];
  /** A build of an earlier release has none of these three. */
  outboxes?: { name: string }[];
  hooks?: { receiver: string; headers: string[] }[];
  schedules?: { name: string; expression: string; time_zone: string }[];
  tables: {
    name: string;
    role: string;
    key: { parts: number };
    row: number;
    indexes: { tag: number }[];
  }[];
}

export function descriptionOf(module: WebAssembly.Module): Description {
  const [section] = WebAssembly.Module.customSections(module, DESCRIPTION_SECTION);
  if (!section) throw new Error("this file is not a target/module.core.wasm of a service");
  return JSON.parse(Buffer.from(section).toString());
}

/** Returns the JSON that a client sends for some arguments. */
export function jsonOf(value: unknown): string {
  return JSON.stringify(value, function (this: Record<string, unknown>, name, item) {
    // A Buffer has turned itself into an object by now.
    const original = this[name];
    if (original instanceof Uint8Array) return [...original];
    return typeof item === "bigint" ? String(item) : item;
  });
}

/** Returns a value from JSON as the service's own functions see it, for example with bigints. */
export function typedValue(json: unknown, position: number, types: DescribedType[]): unknown {
  const { type, of = 0, fields, variants } = types[position] ?? { type: "" };
  if (type === "Nothing") return undefined;
  if (json === null) return null;
  if (["U64", "I64", "U128"].includes(type)) return BigInt(json as number | string);
  if (["Bytes", "Array"].includes(type)) return Uint8Array.from(json as number[]);
  if (["Optional", "Named"].includes(type)) return typedValue(json, of, types);
  if (Array.isArray(json)) return json.map((item) => typedValue(item, of, types));
  if (typeof json !== "object") return json;

  const variant = variants?.find(({ name }) => "type" in json && name === json.type);
  if (variant) return typedValue(json, variant.of, types);
  const members = Object.entries(json).map(([name, item]) => {
    const itemType = fields ? fields.find((field) => field.name === name)?.of : of;
    return [name, itemType === undefined ? item : typedValue(item, itemType, types)];
  });
  return Object.fromEntries(members);
}

/** Returns the names of the columns that SELECT shows for a table. */
export function columnsOf(
  { key, row }: Description["tables"][number],
  types: DescribedType[],
): string[] {
  const names = (position: number): string[] => types[position]?.fields?.map((it) => it.name) ?? [];
  const fields = names(row);
  return [...new Set([...names(key.parts), ...(fields.length > 0 ? fields : ["value"])])];
}
