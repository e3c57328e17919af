// The twin of lib.rs.

import { Failure, service, t } from "#quorate";

const SHOP_COUNT = 1000;

const app = service();

const Order = t.struct("Order", { owner: t.u32, shop: t.u32, cents: t.u32, note: t.string });
const Shop = t.struct("Shop", { region: t.u32 });
const Person = t.struct("Person", { name: t.string, born: t.i64, biography: t.string });
const Tally = t.struct("Tally", { runs: t.u32, total: t.u32 });
const range = { low: t.u32, high: t.u32 };

const orders = app.table(1, "orders", { key: { id: t.u32 }, row: Order, visible: () => true });
const byOwner = orders.index(2, ["owner"]);
const shops = app.table(3, "shops", { key: { id: t.u32 }, row: Shop, visible: () => true });
const people = app.table(7, "people", {
  key: { email: t.string },
  row: Person,
  visible: () => true,
});
people.index(8, ["name"]);
const notes = app.table(4, "notes", { key: { id: t.u32 }, row: t.string });
const tallies = app.table(5, "tally", { key: { id: t.u8 }, row: Tally });
const ticks = app.topic("ticks", t.u32);

const tally = () => tallies.get(0) ?? { runs: 0, total: 0 };

function count(amount: number) {
  const { runs, total } = tally();
  tallies.put(0, { runs: runs + 1, total: total + amount });
}

const timers = app.queue("timers", { key: t.u32, payload: t.u32 }, (_, amount) => count(amount));
const pings = app.outbox("pings", { receiver: "sink", key: t.u32 }, (_, answer) =>
  count(answer.ok ? 1 : 0),
);

app.command("fill", { args: range, result: t.u32 }, ({ low, high }) => {
  for (let id = low; id < high; id++) {
    const owner = Math.imul(id, 2_654_435_761) >>> 0;
    const note = String(id).padStart(80, "0");
    orders.put(id, { owner, shop: id % SHOP_COUNT, cents: id % 997, note });
    if (id < SHOP_COUNT) shops.put(id, { region: id % 10 });
  }
  return high;
});

app.command("enrol", { args: range, result: t.u32 }, ({ low, high }) => {
  for (let id = low; id < high; id++) {
    const name = `n${String(Math.imul(id, 2_654_435_761) >>> 0).padStart(10, "0")}`;
    const biography = `é${String(id).padStart(900, "0")}`;
    people.put(`p${id}@example.org`, { name, born: BigInt(-id), biography });
  }
  return high;
});

app.query("by_key", { args: range, result: t.list(Order) }, ({ low, high }) =>
  Array.from(orders.entries({ gte: low, lt: high }), ([, order]) => order),
);

app.query("by_index", { args: { rows: t.u32 }, result: t.list(Order) }, ({ rows }) =>
  Array.from(byOwner.entries().take(rows), ([, order]) => order),
);

app.query("scattered", { args: { ids: t.list(t.u32) }, result: t.u32 }, ({ ids }) =>
  ids.reduce((sum, id) => sum + (orders.get(id)?.cents ?? 0), 0),
);

app.command("put", { args: { id: t.u32, note: t.string }, result: t.u32 }, ({ id, note }) => {
  if (notes.has(id)) throw new Failure("DUPLICATE", `note ${id} was put twice`);
  notes.put(id, note);
  return id;
});

app.command("sign", { access: "public", args: { id: t.u16, note: t.string } }, ({ id, note }) => {
  notes.put(0xffff_ffff - id, note);
});

app.query(
  "note",
  { access: "public", args: { id: t.u32 }, result: t.option(t.string) },
  ({ id }) => notes.get(id) ?? null,
);

app.command("schedule", { args: { ...range, due_ms: t.u64 } }, ({ low, high, due_ms }) => {
  for (let id = low; id < high; id++) timers.put(id, Number(due_ms), id);
});

app.command("ping", { args: range }, ({ low, high }) => {
  for (let id = low; id < high; id++) pings.send(id, { path: "/ping" });
});

app.query("tally", { args: {}, result: Tally }, tally);

app.command("tick", { args: { events: t.u32 } }, ({ events }) => {
  for (let number = 0; number < events; number++) ticks.publish(number);
});
