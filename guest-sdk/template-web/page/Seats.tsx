import { useCommand, useQuery } from "quorate-client/react";
import { Problem, price } from "./parts.tsx";
import { shop, signIn, user } from "./shop.ts";

export function Seats() {
  const { data: seats, error } = useQuery(shop, "seats");
  const { data: mine = [] } = useQuery(shop, "mySeats", user ? {} : null);
  const hold = useCommand(shop, "hold", {
    optimistic: { mySeats: (mine, { seat }) => [...mine, seat] },
  });
  const free = seats?.filter((seat) => seat.isFree).length;

  return (
    <section aria-label="Seats" aria-busy={!seats && !error}>
      <h2>{seats ? `${free} of ${seats.length} seats are free` : "Loading the seats…"}</h2>
      <div className="stage">Stage</div>
      <div className="hall">
        {seats?.map(({ seat, cents, isFree }) => {
          const other = isFree ? "free" : "taken";
          const state = mine.includes(seat) ? "yours" : other;
          return (
            <button
              key={seat}
              type="button"
              className={state}
              aria-label={`${seat}, ${state}`}
              title={price(cents)}
              disabled={state !== "free"}
              onClick={() => (user ? hold.run({ seat }) : signIn())}
            >
              {seat}
            </button>
          );
        })}
      </div>
      <ul className="legend">
        <li className="free">Free</li>
        <li className="taken">Taken</li>
        <li className="yours">Yours</li>
      </ul>
      <Problem error={error ?? hold.error} />
    </section>
  );
}
