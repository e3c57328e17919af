// The input of a rule. Quorate's manual explains each member under "The input of a rule".
// A member with `?` is absent if the catalog does not know it, or if it is too large.

export type Settings = Record<string, string | undefined>;

export interface Rule {
  judge(change: Change, settings: Settings): string | undefined;
  check?(settings: Settings): string | undefined;
}

export interface Change {
  version: number;
  operation: string;
  kind: "table" | "view";
  time: string;
  user: string;
  via: string;
  merge?: boolean;
  roles: string[];
  catalog: string;
  database: string[];
  name: string;
  before: Definition | null;
  after: Definition | null;
  changed: string[];
  "dropped-columns": string[];
  "renamed-columns": { from: string; to: string }[];
  updates: string[];
  refs?: Ref[];
  snapshots: Snapshot[];
  "omitted-snapshots": number;
  "removed-snapshots": number;
  rollback: boolean;
  "lost-rows": number;
  totals: { before: Size; after: Size };
  "new-rows": NewRows | null;
  partial: boolean;
}

export interface NewRows {
  files: number;
  records: number;
  complete: boolean;
  columns: Record<string, ColumnStatistics>;
}

export interface ColumnStatistics {
  nulls: number | null;
  nans: number | null;
  min: number | string | null;
  max: number | string | null;
}

export interface Definition {
  database: string[];
  name: string;
  "format-version": number;
  location: string;
  properties: Record<string, string | undefined>;
  "omitted-properties": number;
  columns: { name: string; type: string; required: boolean; doc: string | null }[];
  "omitted-columns": number;
  schema?: Record<string, unknown>;
  fields?: Field[];
  partition?: { name: string; source: string; transform: string }[];
  order?: { source: string; transform: string; direction: string; "null-order": string }[];
}

export interface Field {
  id: number;
  path: string;
  name: string;
  type: string;
  required: boolean;
  doc: string;
}

export interface Ref {
  name: string;
  type: "branch" | "tag";
  action: "create" | "advance" | "move" | "alter" | "drop";
  from: string | null;
  to: string | null;
  "rows-before": number | null;
  "rows-after": number | null;
}

export interface Snapshot {
  id: string;
  parent: string | null;
  operation: string;
  summary: Record<string, string | undefined>;
}

export type Size = Record<
  "rows" | "files" | "bytes" | "position-deletes" | "equality-deletes",
  number | null
>;
