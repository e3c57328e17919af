//! The numbers of the roles that every cluster has. Modules compare them with the roles of a
//! caller.

/// The number of the user `root`.
pub const ROOT_USER: u64 = 1;
/// The number of each caller who has not logged in. No user or role has it. A visitor has an empty
/// name and no role, not even [`PUBLIC`].
pub const VISITOR: u64 = u64::MAX - 1;

/// The number of the role `root`, which has every privilege.
pub const ROOT_ROLE: u64 = 1;
/// The number of the role `cluster_admin`, which manages frontends.
pub const CLUSTER_ADMIN: u64 = 2;
/// The number of the role `db_admin`, which manages modules, settings and all data.
pub const DB_ADMIN: u64 = 3;
/// The number of the role `user_admin`, which manages users, roles and privileges.
pub const USER_ADMIN: u64 = 4;
/// The number of the role `security_admin`, which manages settings that protect the cluster.
pub const SECURITY_ADMIN: u64 = 5;
/// The number of the role `public`, which every user has and no user activates.
pub const PUBLIC: u64 = 6;

/// The numbers among a caller's roles that mark an actor. No account has such a number.
const ACTORS: std::ops::Range<u64> = 1 << 61..1 << 62;

/// Returns the number that a caller has among its roles while the user `actor` acts for it, as a
/// shared query engine does. The mark gives no privilege. Callers can have one from level 6 on.
pub fn actor_mark(actor: u64) -> u64 {
    ACTORS.start | actor
}

/// Returns the number of the user who acts for a caller with these roles: see [`actor_mark`].
pub fn actor(roles: &[u64]) -> Option<u64> {
    roles.last().filter(|last| ACTORS.contains(last)).map(|mark| mark - ACTORS.start)
}
