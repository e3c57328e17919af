// The twin of modules/depot/src/second.rs. Tests let each replace the other.

import { Failure, service, type Type, t } from "#quorate";

/** Keeps goods and their orders. */
const depot = service({ schema: 2, guarded: true });

/** The goods of one kind in one aisle. */
const Stock = t.struct("Stock", {
  /** The number of pieces. */
  count: t.i64,
  brand: t.string.renamedFrom("label"),
  keeper: t.option(t.u64),
});
const Supplier = t.struct("Supplier", { since: t.u32 });
const Stage = t.enum("Stage", ["Open", "Overdue"], { renamedFrom: { Overdue: "Late" } });
const OrderId = t.named("OrderId", t.uuid);

type Parcel =
  | { type: "Envelope" }
  | {
      type: "Crate";
      tags: Record<string, bigint>;
      note: string | null | undefined;
      within: Parcel[];
    }
  | { type: "Sealed"; seal: Uint8Array; is_fragile: boolean; layers: number };
const Parcel: Type<Parcel> = t.variants("Parcel", {
  Envelope: {},
  Crate: {
    tags: t.map(t.u128),
    note: t.option(t.option(t.string)),
    within: t.list(t.lazy(() => Parcel)),
  },
  Sealed: { seal: t.bytes, is_fragile: t.bool, layers: t.u8 },
});

/**
 * An order of a user.
 *
 * Only that user sees it.
 */
const Order = t.struct("Order", {
  user: t.u64,
  stage: Stage,
  priority: t.i32,
  placed_ms: t.u64,
  parcel: Parcel,
});

const PAGE_ROWS = 20;

const stock = depot.table(1, "stock", {
  key: { aisle: t.u16, item: t.string },
  row: Stock,
  visible: () => true,
  renamedFrom: "shelves",
});
const byBrand = stock.index(2, ["brand", "aisle"]);
const byKeeper = stock.index(3, ["keeper"]);
const suppliers = depot.table(4, "suppliers", {
  key: { code: t.string },
  row: Supplier,
  visible: () => true,
});
const counters = depot.table(5, "counters", {
  key: { name: t.string },
  row: t.i64,
  visible: () => true,
});

const orders = depot.table(6, "orders", {
  key: { id: OrderId },
  row: Order,
  visible: (order, _id, context) => order.user === context.caller.id,
});
const byStage = orders.index(7, ["stage"]);
const byUrgency = orders.computedIndex(8, [t.i32, t.u64], (order) =>
  order.stage === "Open" ? [order.priority, order.placed_ms] : null,
);

/** Goods that have moved. */
const moves = depot.topic("moves", t.struct("Moved", { item: t.string, count: t.i64 }));
const reminders = depot.topic("reminders", OrderId);

const deadlines = depot.queue(
  "deadlines",
  { key: [t.u64, OrderId], payload: t.i32 },
  ([user, id], priority) => {
    const order = orders.get(id);
    if (order) {
      orders.put(id, { ...order, stage: "Overdue", priority: -priority });
      reminders.publishTo([user], id);
    }
  },
);

function stockOf(aisle: number, item: string) {
  const found = stock.get({ aisle, item });
  if (!found) throw new Failure("NOT_FOUND", `aisle ${aisle} has no '${item}'`);
  return found;
}

/** Sets the stock of an item. The caller needs the privilege OPERATE. */
export const receive = depot.command(
  "receive",
  { args: { aisle: t.u16, item: t.string, stock: Stock } },
  ({ aisle, item, stock: received }, context) => {
    if (!context.may("OPERATE")) {
      throw new Failure("DENIED", `${context.nameOf(context.caller.id)} may not receive goods`);
    }
    stock.put({ aisle, item }, received);
  },
);

/** Moves pieces to another aisle, and returns how many are left. */
export const shift = depot.command(
  "shift",
  { args: { item: t.string, from: t.u16, to: t.u16, count: t.i64 }, result: t.i64 },
  ({ item, from, to, count }) => {
    const source = stockOf(from, item);
    source.count -= count;
    stock.put({ aisle: from, item }, source);
    if (source.count < 0n) throw new Failure("OUT_OF_RANGE", `${-source.count} pieces are missing`);
    const target = stockOf(to, item);
    target.count += count;
    stock.put({ aisle: to, item }, target);
    moves.publish({ item, count });
    return source.count;
  },
);

export const order = depot.command(
  "order",
  { args: { parcel: Parcel, priority: t.option(t.i32), due_ms: t.u32 }, result: OrderId },
  (args, context) => {
    const [id, user, priority] = [crypto.randomUUID(), context.caller.id, args.priority ?? 0];
    orders.put(id, {
      user,
      stage: "Open",
      priority,
      placed_ms: BigInt(Date.now()),
      parcel: args.parcel,
    });
    deadlines.put([user, id], Date.now() + args.due_ms, priority);
    counters.put("last order", context.lsn);
    return id;
  },
);

/** Removes some orders in a stage, and returns their number. */
export const purge = depot.command(
  "purge",
  { args: { stage: Stage }, result: t.u32, freesSpace: true },
  ({ stage }) => {
    let count = 0;
    for (const [id, { user }] of byStage.entries({ eq: stage }).take(PAGE_ROWS)) {
      orders.delete(id);
      deadlines.delete([user, id]);
      count++;
    }
    return count;
  },
);

/** Returns the open orders with at least this priority, the most urgent one first. */
export const urgent = depot.query(
  "urgent",
  { args: { priority: t.i32 }, result: t.list(Order) },
  ({ priority }) => {
    const found = byUrgency.entries({ gte: [priority], reverse: true }).take(PAGE_ROWS);
    return Array.from(found, ([, row]) => row);
  },
);

/** Returns the items of an aisle that follow an item. */
export const items = depot.query(
  "items",
  { args: { aisle: t.u16, after: t.string }, result: t.list(t.string) },
  ({ aisle, after }) => {
    const keys = stock.keys({ eq: { aisle }, gt: { aisle, item: after } }).take(PAGE_ROWS);
    return Array.from(keys, (key) => key.item);
  },
);

/** Counts the pieces of a brand in each aisle. */
export const pieces = depot.query(
  "pieces",
  { args: { brand: t.string }, result: t.map(t.i64) },
  ({ brand }) => {
    const sums: Record<string, bigint> = {};
    for (const [{ aisle }, { count }] of byBrand.entries({ eq: { brand } })) {
      sums[aisle] = (sums[aisle] ?? 0n) + count;
    }
    return sums;
  },
);

/** Returns a stock that a user keeps. */
export const kept = depot.query(
  "kept",
  { args: { user: t.string }, result: t.option(Stock) },
  ({ user }, context) => {
    const id = context.findUser(user);
    const key = id === undefined ? undefined : byKeeper.first(id);
    return (key && stock.get(key)) ?? null;
  },
);

stock.convert({ from: 1, row: t.struct("Stock", { count: t.u32, label: t.string }) }, (old) => ({
  count: BigInt(old.count),
  brand: old.label,
  keeper: null,
}));

suppliers.convertEntries({ from: 1, key: { id: t.u32 }, row: Supplier }, (supplier, id) => [
  `S-${id}`,
  supplier,
]);

const oldCounters = depot.earlierTable(5, { key: { name: t.string }, row: t.u32 });
depot.migrate([1], (cursor) => {
  const page = oldCounters.page(cursor);
  for (const [name, count] of page.entries) counters.put(name, -BigInt(count));
  return page.next;
});

depot.check((cursor) => {
  const { entries, next } = stock.page(cursor);
  const short = entries.filter(([, { count }]) => count < 0n);
  return { problems: short.map(([{ item }]) => `'${item}' is short`), next };
});
