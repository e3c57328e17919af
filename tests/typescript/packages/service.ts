// A service with packages from npm.

import { Decimal } from "decimal.js";
import lodash from "lodash";
import * as z from "zod";
import { Failure, service, t } from "#quorate";

// Without this, zod would compile each schema again in each call.
z.config({ jitless: true });

const shop = service();

const Customer = z.object({ email: z.email(), age: z.number().int().min(18) });

export const register = shop.command(
  "register",
  { args: { email: t.string, age: t.u8 } },
  (args) => {
    const checked = Customer.safeParse(args);
    if (!checked.success) throw new Failure("INVALID_ARGUMENT", z.prettifyError(checked.error));
  },
);

export const gross = shop.query("gross", { args: { net: t.string }, result: t.string }, ({ net }) =>
  new Decimal(net).times("1.19").toFixed(2),
);

/** lodash reads the clock while it loads. */
export const sorted = shop.query(
  "sorted",
  { args: { words: t.list(t.string) }, result: t.list(t.string) },
  ({ words }) => lodash.sortBy(words, "length"),
);
