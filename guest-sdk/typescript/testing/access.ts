// Admits callers to the calls of a service, by the rule in `guest-sdk/wire/src/access.rs`.

import type { Description } from "./description.ts";
import { Refusal, type User } from "./instance.ts";

export const VISITOR: User = { id: 2n ** 64n - 2n, name: "", roles: [], privileges: [] };

/** Throws unless a caller may make the call with this name. `accounts` has the roles' numbers. */
export function checkAccess(
  { calls }: Description,
  name: string,
  { id, roles, privileges }: User,
  accounts: ReadonlyMap<string, bigint>,
): void {
  const call = calls.find((it) => it.name === name);
  if (call?.is_public) return;
  if (id === VISITOR.id) {
    throw new Refusal(1045, "28000", "this call is not public; log in to make it");
  }

  const hasRole = (role: string): boolean => roles.some((own) => own === accounts.get(role));
  if (privileges === "all" || hasRole("root")) return;
  const denied = (missing: string): Refusal =>
    new Refusal(5203, "42000", `Access denied; this call needs ${missing}`);
  if (call?.role) {
    if (call.role === "public" || hasRole(call.role)) return;
    throw denied(`the role '${call.role}', which must be granted and active`);
  }

  // The tests of a service without marks need not grant USE MODULE.
  const hasMarks = calls.some((it) => it.is_public || it.role);
  if (hasMarks && !privileges.includes("USE MODULE")) throw denied("the USE MODULE privilege");
}
