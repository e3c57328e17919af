// Checks the marks of calls and the names of claims. `guest-sdk/wire/src/access.rs` has the limits.

import { checkDistinct, checkOptions } from "./names.ts";

const CLAIMS_MAX = 16;
const NAME_LENGTH_MAX = 128;

/**
 * The callers that a command or a query admits. `"public"` needs no login. A role needs no other
 * privilege, and every user has the role `public`. Once a service has any `access`, its calls
 * without one need `USE MODULE`.
 */
export type Access = "public" | { readonly role: string };

function isName(name: unknown): boolean {
  return typeof name === "string" && name.length > 0 && name.length <= NAME_LENGTH_MAX;
}

/** Returns the fields that describe the access of a call. */
export function checkedAccess(access: Access | undefined): { is_public: boolean; role?: string } {
  if (access === undefined || access === "public") return { is_public: access === "public" };
  if (!isName(access?.role)) throw new TypeError('write access: "public" or { role: "name" }');
  checkOptions(access, ["role"]);
  return { is_public: false, role: access.role };
}

export function checkedClaims(claims: readonly string[]): readonly string[] {
  if (!Array.isArray(claims) || claims.length > CLAIMS_MAX || !claims.every(isName)) {
    throw new TypeError(`claims is a list of at most ${CLAIMS_MAX} names, such as ["email"]`);
  }
  checkDistinct(claims, "claims");
  return claims;
}
