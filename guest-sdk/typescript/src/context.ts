import { host } from "./host.ts";

/** The user for whom a call runs. A job runs for the host itself, whose `id` is 0. */
export interface Caller<Claim extends string = never> {
  readonly isVisitor: false;
  /** The number of the user, which is never reused. Store it instead of the name. */
  readonly id: bigint;
  readonly name: string;
  /** The numbers of the active roles. */
  readonly roles: readonly bigint[];
  /**
   * The claims that the service names, from the verified token of an identity provider. A claim
   * that is no string is its JSON. One that is `null` or `false` is missing.
   */
  readonly claims: { readonly [Name in Claim]?: string };
}

/** The caller of a public call, if it has not logged in. It has no `id` and no `name`. */
export interface Visitor<Claim extends string = never> {
  readonly isVisitor: true;
  readonly roles: readonly bigint[];
  readonly claims: { readonly [Name in Claim]?: undefined };
}

/** The facts of a call, which are equal on all frontends. For its time, use `Date`. */
export interface Context<Who = Caller> {
  /** The log sequence number of the command. A query has that of the state which it reads. */
  readonly lsn: bigint;
  /** The schema of the stored rows. It is the old one while a migration goes on in steps. */
  readonly schema: number;
  readonly caller: Who;
  /** Returns the number of the user `'name'@'host'`. */
  findUser(name: string, host?: string): bigint | undefined;
  /** Returns the number of a role. */
  findRole(name: string): bigint | undefined;
  /** Returns `'name'@'host'` for the number of a user, and the name for that of a role. */
  nameOf(id: bigint): string | undefined;
  /** Returns whether the caller has a privilege of `GRANT .. ON SYSTEM`, such as `SECURITY`. */
  may(privilege: string): boolean;
  /** Returns the names of the caller's roles that are not active. */
  inactiveRoles(): string[];
  /**
   * Says that the result of a query may change at this time, so that the host runs a watched query
   * again then. The earliest of several times counts. In other functions, it has no effect.
   */
  validUntil(time: Date | number): void;
}

/** One object serves all calls. It asks the runtime, so a call pays only for what it reads. */
export const context: Context = {
  get lsn() {
    return host.lsn();
  },
  get schema() {
    return host.schema();
  },
  get caller() {
    return host.caller();
  },
  findUser: (name, from = "%") => host.findUser(name, from),
  findRole: host.findRole,
  nameOf: host.nameOf,
  may: host.may,
  inactiveRoles: host.inactiveRoles,
  validUntil: (time) => host.validUntil(time instanceof Date ? time.getTime() : time),
};
