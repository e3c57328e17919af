import type { ResultOf } from "quorate-client";
import { useCommand, usePages } from "quorate-client/react";
import { Problem, price } from "./parts.tsx";
import { type Shop, shop } from "./shop.ts";

type Order = ResultOf<Shop, "myOrders">[number];

const TIME = new Intl.DateTimeFormat("en", { timeStyle: "medium" });
const LABELS: Record<Order["state"], string> = {
  Held: "Held",
  Paying: "Waiting for the payment",
  Paid: "Paid",
  Released: "Released",
  Declined: "The payment has failed",
  Unconfirmed: "The payment is not confirmed. We will refund any charge",
  Refunding: "The payment came too late. We are refunding it",
  Refunded: "Refunded",
  RefundFailed: "The refund is delayed",
};

function Ticket({ order: { id, seat, cents, state, expiresAt } }: { order: Order }) {
  const pay = useCommand(shop, "pay");
  const release = useCommand(shop, "release");
  const isBusy = pay.isPending || release.isPending;

  return (
    <li className={`ticket ${state}`}>
      <strong>{seat}</strong>
      <div>
        <b>{price(cents)}</b>
        <p>
          {LABELS[state]}
          {state === "Held" && ` until ${TIME.format(new Date(expiresAt))}`}
        </p>
        {state === "Held" && (
          <fieldset className="actions" disabled={isBusy}>
            <button type="button" className="primary" onClick={() => pay.run({ id })}>
              Pay
            </button>
            <button type="button" onClick={() => release.run({ id })}>
              Release
            </button>
          </fieldset>
        )}
        <Problem error={pay.error ?? release.error} />
      </div>
    </li>
  );
}

export function Orders() {
  const orders = usePages(shop, "myOrders", {}, { pageSize: 6 });
  const isEmpty = orders.rows.length === 0 && !orders.isLoading && !orders.error;

  return (
    <section aria-label="Your orders" aria-busy={orders.isLoading}>
      <h2>Your orders</h2>
      {isEmpty && <p>Choose a free seat. We hold it for you while you pay.</p>}
      <ul>
        {orders.rows.map((order) => (
          <Ticket key={order.id} order={order} />
        ))}
      </ul>
      {orders.hasMore && (
        <button type="button" onClick={orders.loadMore}>
          Show older orders
        </button>
      )}
      <Problem error={orders.error} />
    </section>
  );
}
