// Shows what a service learns of the users of an identity provider.

import { type Context, Failure, service, t } from "#quorate";

const app = service({ guarded: true, claims: ["email", "email_verified"] });
const members = app.table(1, "members", { key: { id: t.u64 }, row: t.string });

const nameOf = (id: bigint, context: Context) => context.nameOf(id) ?? "unknown";

/** Stores nothing without `stays`. Returns the caller's address and name. */
export const join = app.command(
  "join",
  { args: { stays: t.bool, fails: t.option(t.bool) }, result: t.string },
  ({ stays, fails }, context) => {
    const { id, claims } = context.caller;
    if (stays) members.put(id, claims.email ?? "");
    if (fails) throw new Failure("DENIED", "on purpose");
    return `${claims.email} ${nameOf(id, context)}`;
  },
);

export const claims = app.query("claims", { result: t.string }, (_, { caller }) =>
  Object.values(caller.claims).join(),
);

/** Returns the stored address and the name of a user. */
export const member = app.query(
  "member",
  { args: { name: t.string }, result: t.option(t.string) },
  ({ name }, context) => {
    const id = context.findUser(name);
    return id === undefined ? null : `${members.get(id)} ${nameOf(id, context)}`;
  },
);
