// The twin of modules/depot/src/first.rs. A test builds it as first.wasm.

import { service, t } from "#quorate";

const depot = service({ guarded: true });

const Stock = t.struct("Stock", { count: t.u32, label: t.string });
const shelves = depot.table(1, "shelves", {
  key: { aisle: t.u16, item: t.string },
  row: Stock,
  visible: () => true,
});
const suppliers = depot.table(4, "suppliers", {
  key: { id: t.u32 },
  row: t.struct("Supplier", { since: t.u32 }),
  visible: () => true,
});
const counters = depot.table(5, "counters", {
  key: { name: t.string },
  row: t.u32,
  visible: () => true,
});

export const fill = depot.command(
  "fill",
  { args: { first: t.u32, count: t.u32 } },
  ({ first, count }) => {
    for (let id = first; id < first + count; id++) {
      shelves.put({ aisle: id % 3, item: `item ${id}` }, { count: id, label: `label ${id % 7}` });
      suppliers.put(id, { since: 1900 + (id % 100) });
      counters.put(`counter ${id}`, id);
    }
  },
);
