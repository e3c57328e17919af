// The whole server of a ticket shop. Its clients are the page and the payment provider.

import { Failure, type Infer, service, t } from "#quorate";

const HOLD_MS = 2 * 60_000;
const PAYMENT_MS = 10 * 60_000;
const SEATS_PER_CUSTOMER_MAX = 6;
const TO_CHECK_MAX = 100;
const CENTS_BY_ROW = { A: 6000, B: 6000, C: 4500, D: 4500, E: 3000, F: 3000 };
const PRICES = new Map<string, number>();
for (const [row, cents] of Object.entries(CENTS_BY_ROW)) {
  for (let seat = 1; seat <= 10; seat++) PRICES.set(`${row}${seat}`, cents);
}

/** Sells the seats of one concert. */
const app = service({ claims: ["email", "email_verified"] });
const CUSTOMERS = { role: "public" };

const State = t.enum("State", [
  "Held",
  "Paying",
  "Paid",
  "Released",
  "Declined",
  "Unconfirmed", // The seat is free again, but the customer may have paid.
  "Refunding",
  "Refunded",
  "RefundFailed",
]);
type State = Infer<typeof State>;
const WITH_SEAT: readonly State[] = ["Held", "Paying", "Paid"];

const Order = t.struct("Order", {
  id: t.uuid,
  customer: t.u64,
  seat: t.string,
  cents: t.u32,
  state: State,
  heldAt: t.string,
  expiresAt: t.string,
});
type Order = Infer<typeof Order>;
const orders = app.table(1, "orders", { key: { order: t.uuid }, row: Order });
const byCustomer = orders.index(2, ["customer", "heldAt"]);
const byState = orders.index(3, ["state", "customer"]);
const taken = app.table(4, "taken", { key: { seat: t.string }, row: State });

/** Only this function changes an order, so the seats always agree with it. */
function save(order: Order, state: State): void {
  if (WITH_SEAT.includes(state)) taken.put(order.seat, state);
  else if (WITH_SEAT.includes(order.state)) taken.delete(order.seat);
  orders.put(order.id, { ...order, state });
}

function seatsOf(customer: bigint): string[] {
  const own = (state: State) => byState.entries({ eq: { state, customer } });
  return WITH_SEAT.flatMap((state) => [...own(state)].map(([, it]) => it.seat));
}

function heldOrder(id: string, customer: bigint): Order {
  const order = orders.get(id);
  if (order?.customer !== customer) throw new Failure("NOT_FOUND", "no such order");
  if (order.state !== "Held") throw new Failure("CONFLICT", "this hold has ended");
  return order;
}

const Seat = t.struct("Seat", { seat: t.string, cents: t.u32, isFree: t.bool });

/** Returns all seats. It reads no caller, so all its watchers share one run. */
export const seats = app.query("seats", { access: "public", result: t.list(Seat) }, () => {
  const gone = new Set(taken.keys());
  return [...PRICES].map(([seat, cents]) => ({ seat, cents, isFree: !gone.has(seat) }));
});

/** Returns the seats that the caller holds or has bought. */
export const mySeats = app.query(
  "mySeats",
  { access: CUSTOMERS, result: t.list(t.string) },
  (_, { caller }) => seatsOf(caller.id),
);

/** Returns the caller's newest orders. */
export const myOrders = app.query(
  "myOrders",
  { access: CUSTOMERS, args: { limit: t.u32 }, result: t.list(Order) },
  ({ limit }, { caller }) => {
    const own = byCustomer.entries({ eq: { customer: caller.id }, reverse: true });
    return Array.from(own.take(limit), ([, order]) => order);
  },
);

const expiries = app.queue("expiries", { key: t.uuid }, (id) => {
  const order = orders.get(id);
  if (order?.state === "Held") save(order, "Released");
  if (order?.state === "Paying") save(order, "Unconfirmed");
});

/** Replaces the job that ends an order, and returns its time. */
function expireIn(id: string, ms: number): string {
  expiries.put(id, Date.now() + ms);
  return new Date(Date.now() + ms).toISOString();
}

/** Keeps a seat for the caller for a short time, and returns the order. */
export const hold = app.command(
  "hold",
  { access: CUSTOMERS, args: { seat: t.string }, result: t.uuid },
  ({ seat }, { caller }) => {
    const cents = PRICES.get(seat);
    if (cents === undefined) throw new Failure("NOT_FOUND", "no such seat");
    if (taken.has(seat)) throw new Failure("CONFLICT", `${seat} is taken`);
    if (seatsOf(caller.id).length >= SEATS_PER_CUSTOMER_MAX) {
      throw new Failure("OUT_OF_RANGE", "you cannot have more seats");
    }

    const id = crypto.randomUUID();
    const heldAt = new Date().toISOString();
    const times = { heldAt, expiresAt: expireIn(id, HOLD_MS) };
    save({ id, customer: caller.id, seat, cents, state: "Held", ...times }, "Held");
    return id;
  },
);

/** Gives a held seat back. */
export const release = app.command(
  "release",
  { access: CUSTOMERS, args: { id: t.uuid } },
  ({ id }, { caller }) => save(heldOrder(id, caller.id), "Released"),
);

const PAYMENTS = { receiver: "payments", key: t.uuid, repeatForHours: 1 };

function decline(order: Order | undefined): void {
  if (order?.state === "Paying" || order?.state === "Unconfirmed") save(order, "Declined");
}

// After any other answer the charge may exist, so the order waits for its webhook.
const charges = app.outbox("charges", PAYMENTS, (id, answer) => {
  const isRefused = answer.type === "Status" && answer.status === 402;
  if (isRefused || answer.type === "NotSent") decline(orders.get(id));
});

const refunds = app.outbox("refunds", PAYMENTS, (id, answer) => {
  const order = orders.get(id);
  if (order) save(order, answer.ok ? "Refunded" : "RefundFailed");
});

/** Charges the caller for a held seat. */
export const pay = app.command(
  "pay",
  { access: CUSTOMERS, args: { id: t.uuid } },
  ({ id }, { caller }) => {
    const order = heldOrder(id, caller.id);
    save({ ...order, expiresAt: expireIn(id, PAYMENT_MS) }, "Paying");
    const email = caller.claims.email_verified && caller.claims.email;
    const json = { order: id, cents: order.cents, email };
    charges.send(id, { path: "/charges", json });
  },
);

app.hook("payments", {}, (webhook) => {
  const event = webhook.json() as { type: string; order: string };
  if (event.type === "charge.failed") decline(orders.get(event.order));
  if (event.type !== "charge.succeeded") return;

  const order = orders.get(event.order);
  if (!order) return console.error(`refund the unknown order ${event.order}`);
  if (["Held", "Paying"].includes(order.state)) save(order, "Paid");
  if (["Released", "Declined", "Unconfirmed"].includes(order.state)) {
    // The payment is late, and another customer may have the seat by now.
    save(order, "Refunding");
    refunds.send(order.id, { path: `/charges/${order.id}/refund` });
  }
});

const Report = t.struct("Report", {
  sold: t.u32,
  cents: t.u32,
  /** The orders that a person must look up at the payment provider. */
  toCheck: t.list(t.uuid),
});
const reports = app.table(5, "reports", { key: { day: t.string }, row: Report });

app.cron("report", "0 4 * * *", { timeZone: "Europe/Berlin" }, (time) => {
  const paid = [...byState.entries({ eq: { state: "Paid" } })];
  const first = (state: State) => byState.keys({ eq: { state } }).take(TO_CHECK_MAX);
  reports.put(time.toISOString().slice(0, 10), {
    sold: paid.length,
    cents: paid.reduce((sum, [, order]) => sum + order.cents, 0),
    toCheck: [...first("Unconfirmed"), ...first("RefundFailed")],
  });
});

/** Returns the sales up to the night of a day, such as 2030-01-31. */
export const report = app.query(
  "report",
  { access: { role: "clerks" }, args: { day: t.string }, result: t.option(Report) },
  ({ day }) => reports.get(day) ?? null,
);
