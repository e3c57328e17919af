// Nothing imports this file. The build fails if `tsc` accepts one of the marked lines.

import { service, t } from "#quorate";

const app = service();
const Row = t.struct("Row", {
  cents: t.i64,
  note: t.option(t.string),
  kind: t.enum("Kind", ["A", "B"]),
});
const rows = app.table(1, "rows", { key: { owner: t.string, id: t.u32 }, row: Row });
const byKind = rows.index(2, ["kind"]);
const jobs = app.queue("jobs", { key: t.u32, payload: t.string }, () => {});
const key = { owner: "ann", id: 1 };

// @ts-expect-error: a number is no bigint
rows.put(key, { cents: 1, note: null, kind: "A" });
// @ts-expect-error: a field is missing
rows.put(key, { cents: 1n, kind: "A" });
// @ts-expect-error: the enum has no such variant
rows.put(key, { cents: 1n, note: null, kind: "C" });
// @ts-expect-error: a part of the key is missing
rows.get({ owner: "ann" });
// @ts-expect-error: there may be no row
rows.get(key).cents;
// @ts-expect-error: the table has no such column
rows.index(3, ["cent"]);
// @ts-expect-error: the index has other values
byKind.keys({ eq: 1 });
// @ts-expect-error: a list cannot be a part of a key
app.table(4, "lists", { key: { all: t.list(t.u8) }, row: Row });
// @ts-expect-error: the payload has another type
jobs.put(1, 0, 7);
// @ts-expect-error: the call has no such argument
app.command("a", { args: { id: t.u32 } }, ({ di }) => void di);
// @ts-expect-error: the result has another type
app.query("b", { result: t.u64 }, () => 1);
// @ts-expect-error: the result may be missing
app.query("c", { result: Row }, () => rows.get(key));
// @ts-expect-error: the client would not get this result
app.command("d", {}, () => 1);
// @ts-expect-error: the new row lacks fields
rows.convert({ from: 2, row: t.u32 }, (old) => ({ cents: BigInt(old) }));
// @ts-expect-error: there is no such access
app.query("e", { access: "pubic" }, () => {});
// @ts-expect-error: a visitor has no id
app.query("f", { access: "public", result: t.u64 }, (_, { caller }) => caller.id);
// @ts-expect-error: no client calls a job
app.queue("g", { key: t.u32, access: "public" }, () => {});
// @ts-expect-error: no client calls a hook
app.hook("h", { access: "public" }, () => {});
// @ts-expect-error: the service names no such claim
service({ claims: ["email"] }).query("i", {}, (_, { caller }) => void caller.claims.phone);
