// A service with each kind of access, and with claims.

import { type Caller, service, t, type Visitor } from "#quorate";

const app = service({ guarded: true, claims: ["email"] });

const notes = app.table(1, "notes", {
  key: { text: t.string },
  row: t.struct("Note", { email: t.option(t.string) }),
  visible: (note, _text, { caller }) => note.email === caller.claims.email,
});

function described(caller: Caller<"email"> | Visitor): string {
  if (caller.isVisitor) return `a visitor with ${Object.keys(caller)}`;
  return `${caller.name} with ${JSON.stringify(caller.claims)}`;
}

export const whoami = app.query("whoami", { access: "public", result: t.string }, (_, { caller }) =>
  described(caller),
);

export const write = app.command(
  "write",
  { access: "public", args: { text: t.string }, result: t.string },
  ({ text }, { caller }) => {
    notes.put(text, { email: caller.claims.email ?? null });
    return described(caller);
  },
);

export const ownName = app.query(
  "ownName",
  { access: { role: "public" }, result: t.string },
  (_, { caller }) => caller.name,
);

export const count = app.query(
  "count",
  { access: { role: "clerks" }, result: t.u32 },
  () => notes.keys().toArray().length,
);

export const clear = app.command("clear", {}, () => void notes.clear());
