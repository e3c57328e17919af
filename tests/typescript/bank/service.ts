// The twin of modules/bank, for the benchmark of services.

import { Failure, service, t } from "#quorate";

const OPENED_ACCOUNTS_MAX = 500;
const PAGE_ACCOUNTS_MAX = 1000;
const CENTS_MAX = 2n ** 64n - 1n;

/** Moves money between accounts. */
const bank = service();

/** An account. */
const Account = t.struct("Account", {
  /** The balance. */
  cents: t.u64,
});
const Subtotal = t.struct("Subtotal", { accounts: t.u32, cents: t.u128, next: t.option(t.u32) });

const accounts = bank.table(1, "accounts", {
  key: { id: t.u32 },
  row: Account,
  visible: () => true,
});

function accountOf(id: number) {
  const account = accounts.get(id);
  if (!account) throw new Failure("NOT_FOUND", `there is no account ${id}`);
  return account;
}

/** Opens `count` accounts from `first` on, each with the same balance. */
bank.command(
  "open",
  { args: { first: t.u32, count: t.u32, cents: t.u64 } },
  ({ first, count, cents }) => {
    if (count > OPENED_ACCOUNTS_MAX) {
      throw new Failure("OUT_OF_RANGE", `open at most ${OPENED_ACCOUNTS_MAX} accounts`);
    }
    for (const id of accounts.keys({ gte: first, lt: first + count })) {
      throw new Failure("DUPLICATE", `account ${id} is open already`);
    }
    for (let id = first; id < first + count; id++) accounts.put(id, { cents });
  },
);

/** Moves money from one account to another. */
bank.command(
  "transfer",
  { args: { from: t.u32, to: t.u32, cents: t.u64 } },
  ({ from, to, cents }) => {
    const payer = accountOf(from);
    const payee = accountOf(to);
    if (payer.cents < cents) {
      throw new Failure("OUT_OF_RANGE", `account ${from} has only ${payer.cents} cents`);
    }
    // The second put would overwrite the first, and so create money.
    if (from === to) return;
    const raised = payee.cents + cents;
    if (raised > CENTS_MAX) {
      throw new Failure("OUT_OF_RANGE", `account ${to} cannot hold ${cents} cents more`);
    }
    accounts.put(from, { cents: payer.cents - cents });
    accounts.put(to, { cents: raised });
  },
);

/** Adds up one page of the accounts from `first` on. */
bank.query("subtotal", { args: { first: t.u32 }, result: Subtotal }, ({ first }) => {
  const subtotal = { accounts: 0, cents: 0n };
  for (const [id, { cents }] of accounts.entries({ gte: first })) {
    if (subtotal.accounts === PAGE_ACCOUNTS_MAX) return { ...subtotal, next: id };
    subtotal.accounts++;
    subtotal.cents += cents;
  }
  return { ...subtotal, next: null };
});
