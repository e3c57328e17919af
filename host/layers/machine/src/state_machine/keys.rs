//! The key layout of the state database.
//!
//! | key (numbers big endian)                | value                                          |
//! |-----------------------------------------|------------------------------------------------|
//! | `00 00`                                 | format of this table, one byte                 |
//! | `00 01`                                 | last applied log id, state digest and clock    |
//! | `00 02`                                 | membership and the log id that set it          |
//! | `00 03`                                 | cluster id and generation                      |
//! | `00 04`                                 | node id that was assigned last                 |
//! | `00 05`                                 | level in force, if it was ever raised          |
//! | `00 06`                                 | pause of deletion, and last reset of the time  |
//! | `00 07`                                 | holds on outboxes and jobs after a restore     |
//! | `01 node:8`                             | a registered frontend                          |
//! | `02 00 digest:32`                       | manifest of an installed module                |
//! | `02 01 digest:32 node:8`                | a frontend's acknowledgement of a module       |
//! | `02 02 digest:32 index:4`               | one chunk of a module's file                   |
//! | `02 03 digest:32`                       | progress of a module's unfinished upload       |
//! | `02 04 digest:32`                       | LSN at which a module was retired              |
//! | `02 05 digest:32`                       | signature of a module's file                   |
//! | `02 06 digest:32`                       | release whose program contains a module        |
//! | `02 07 digest:32`                       | mark on a module that imports `rules`          |
//! | `02 08 digest:32 name`                  | mark on a rule that a module retains           |
//! | `03 00 lsn:8 number:4`                  | an attempt to activate a module                |
//! | `03 01`                                 | the active module                              |
//! | `03 02 name`                            | schema version of the module's store           |
//! | `03 03`                                 | the migration that is under way                |
//! | `03 04`                                 | the activation that is scheduled               |
//! | `03 05`                                 | the removal of a module's rows, under way      |
//! | `03 06 length name 00,01,03,04…`        | the same as `03 00` and so on, for a module    |
//! |                                         | beside the default one                         |
//! | `03 06 length name 07`                  | schema of its migration, while it is inactive  |
//! | `03 08 name`                            | layout of the module's stored rows             |
//! | `03 09 name`                            | progress of the copy of its converted tables   |
//! | `04 name`                               | a setting                                      |
//! | `05 client:8 lsn:8`                     | outcomes of a client's requests in one entry   |
//! | `06 slot:4`                             | LSN and state digest, in a ring buffer         |
//! | `07 lsn:8`                              | a recovery after a lost majority               |
//! | `08 node:8`                             | a frontend's join nonce                        |
//! | `09 node:8`                             | levels that a frontend knows                   |
//! | `0a 00 length name due:8 lsn:8 key`     | a job of a module, sorted by due time          |
//! | `0a 01 length name key`                 | id of the job with that key                    |
//! | `0a 02 length name due:8 lsn:8 key`     | a job that waits for the end of that pause     |
//! | `0a 03 length name id`                  | a request that waits in an outbox              |
//! | `0a 04 length name 00 receiver 00`      | number and size of the requests to a receiver  |
//! | `0a 04 length name 01 … due:8 id`       | an unclaimed one, sorted by due time           |
//! | `0a 04 length name 02 … expiry:8 id`    | a claimed one, sorted by expiry                |
//! | `0a 04 length name 03 … lsn:8 id`       | its path, headers and body, sorted by age      |
//! | `0a 04 length name 04 … delivery:32`    | a webhook that was taken                       |
//! | `0a 04 length name 05 time:8 key`       | the key of that row, sorted by age             |
//! | `0b 00`                                 | number given last to a user, role or token     |
//! | `0b 01 id:8`                            | a user                                         |
//! | `0b 02 id:8`                            | a role                                         |
//! | `0b 03 id:8`                            | a token                                        |
//! | `0b 04 id:8`                            | the modules that a user or role may use        |
//! | `0b 05 id:8`                            | a security integration                         |
//! | `0b 06 id:8`                            | an external group                              |
//! | `0b 07 id:8`                            | the limit on the connections of a user         |
//! | `0b 08 id:8`                            | the integration that a group was mapped for    |
//! | `0c 00`                                 | LSN from which the change feed has no gaps     |
//! | `0c 01 lsn:8 part:4`                    | the changes of an entry, for the change feed   |
//! | `0c 02`                                 | the quarantine mark                            |
//! | `0c 03`                                 | the promise not to apply an entry              |
//! | `0d lsn:8 number:4`                     | the abort of a command                         |
//! | `0e node:8`                             | the token with which a frontend may join       |
//! | `0f length name 00 user:8 key`          | the answer for an idempotency key of a module  |
//! | `0f length name 01 user:8 lsn:8 index:4`| that key, among those of its user by age       |
//! | `0f length name 02 lsn:8 index:4`       | that key, among those of all users by age      |
//! | `0f length name 03 user:8`              | the bytes of a user's keys and answers         |
//! | `0f length name 20 key:32`              | the progress of an import                      |
//! | `0f length name 21 user:8`              | the number of such rows that a user has made   |
//! | `10 length name key…`                   | a key in a module's store                      |
//!
//! A store belongs to the *name* of a module: all versions of the module share it, and no other
//! module sees it.
//!
//! Keys that begin with `0c` are local to this frontend: no digest covers them, and applying never
//! reads them.

use bytes::Bytes;

use crate::types::{JobId, Lsn, ModuleDigest, NodeId};

pub const FORMAT: Bytes = Bytes::from_static(&[0x00, 0]);
pub const POSITION: Bytes = Bytes::from_static(&[0x00, 1]);
pub const MEMBERSHIP: Bytes = Bytes::from_static(&[0x00, 2]);
pub const CLUSTER: Bytes = Bytes::from_static(&[0x00, 3]);
pub const NEWEST_NODE: Bytes = Bytes::from_static(&[0x00, 4]);
pub const LEVEL: Bytes = Bytes::from_static(&[0x00, 5]);
pub const HOLDS: Bytes = Bytes::from_static(&[0x00, 7]);
pub const FRONTENDS: &[u8] = &[0x01];
pub const MANIFESTS: &[u8] = &[0x02, 0];
pub const ACKNOWLEDGEMENTS: &[u8] = &[0x02, 1];
pub const CHUNKS: &[u8] = &[0x02, 2];
pub const UPLOADS: &[u8] = &[0x02, 3];
pub const RETIRED: &[u8] = &[0x02, 4];
pub const SIGNATURES: &[u8] = &[0x02, 5];
pub const SHIPPED: &[u8] = &[0x02, 6];
pub const RULE_ASKERS: &[u8] = &[0x02, 7];
pub const RETAINED_RULES: &[u8] = &[0x02, 8];
pub const HISTORY: &[u8] = &[0x03, 0];
pub const ACTIVE: Bytes = Bytes::from_static(&[0x03, 1]);
pub const SCHEMAS: &[u8] = &[0x03, 2];
pub const MIGRATION: Bytes = Bytes::from_static(&[0x03, 3]);
pub const SCHEDULED: Bytes = Bytes::from_static(&[0x03, 4]);
pub const PURGE: Bytes = Bytes::from_static(&[0x03, 5]);
pub const PAUSED: Bytes = Bytes::from_static(&[0x03, 7]);
const LAYOUTS: &[u8] = &[0x03, 8];
const COPIES: &[u8] = &[0x03, 9];
pub const SETTINGS: &[u8] = &[0x04];
pub const REQUESTS: &[u8] = &[0x05];
pub const DIGESTS: &[u8] = &[0x06];
pub const RECOVERIES: &[u8] = &[0x07];
pub const JOIN_NONCES: &[u8] = &[0x08];
pub const LEVELS: &[u8] = &[0x09];
pub const JOBS: &[u8] = &[0x0a, 0];
const JOBS_BY_KEY: &[u8] = JobId::BY_KEY;
pub const PARKED_JOBS: &[u8] = &[0x0a, 2];
pub const NEWEST_ACCOUNT: Bytes = Bytes::from_static(&[0x0b, 0]);
pub const USERS: &[u8] = &[0x0b, 1];
pub const ROLES: &[u8] = &[0x0b, 2];
pub const TOKENS: &[u8] = &[0x0b, 3];
pub const MODULE_GRANTS: &[u8] = &[0x0b, 4];
pub const INTEGRATIONS: &[u8] = &[0x0b, 5];
pub const GROUPS: &[u8] = &[0x0b, 6];
pub const CONNECTION_LIMITS: &[u8] = &[0x0b, 7];
pub const GROUP_INTEGRATIONS: &[u8] = &[0x0b, 8];
pub const CHANGES_BEGIN: Bytes = Bytes::from_static(&[0x0c, 0]);
pub const CHANGES: &[u8] = &[0x0c, 1];
pub const QUARANTINE: Bytes = Bytes::from_static(&[0x0c, 2]);
pub const HOLD: Bytes = Bytes::from_static(&[0x0c, 3]);
const ABORTS: &[u8] = &[0x0d];
pub const JOIN_TOKENS: &[u8] = &[0x0e];
const IDEMPOTENCY: &[u8] = &[0x0f];
const PLACES: &[u8] = &[0x03, 6];
const SPACES: u8 = 0x10;

pub fn frontend(node: NodeId) -> Bytes {
    join(FRONTENDS, &[&node.0.to_be_bytes()])
}

pub fn join_nonce(node: NodeId) -> Bytes {
    join(JOIN_NONCES, &[&node.0.to_be_bytes()])
}

pub fn join_token(node: NodeId) -> Bytes {
    join(JOIN_TOKENS, &[&node.0.to_be_bytes()])
}

pub fn levels(node: NodeId) -> Bytes {
    join(LEVELS, &[&node.0.to_be_bytes()])
}

pub fn manifest(module: ModuleDigest) -> Bytes {
    join(MANIFESTS, &[&module.0])
}

pub fn acknowledgement(module: ModuleDigest, node: NodeId) -> Bytes {
    join(ACKNOWLEDGEMENTS, &[&module.0, &node.0.to_be_bytes()])
}

pub fn chunk(module: ModuleDigest, index: u32) -> Bytes {
    join(CHUNKS, &[&module.0, &index.to_be_bytes()])
}

pub fn upload(module: ModuleDigest) -> Bytes {
    join(UPLOADS, &[&module.0])
}

pub fn retired(module: ModuleDigest) -> Bytes {
    join(RETIRED, &[&module.0])
}

pub fn shipped(digest: ModuleDigest) -> Bytes {
    join(SHIPPED, &[&digest.0])
}

pub fn rule_asker(module: ModuleDigest) -> Bytes {
    join(RULE_ASKERS, &[&module.0])
}

pub fn retained_rule(rule: ModuleDigest, module: &str) -> Bytes {
    join(RETAINED_RULES, &[&rule.0, module.as_bytes()])
}

pub fn signature(module: ModuleDigest) -> Bytes {
    join(SIGNATURES, &[&module.0])
}

/// Returns the key of an attempt to activate a module. It contains `index` plus one, so that a
/// scheduled activation ([`SCHEDULED_INDEX`]) sorts before the commands of its entry.
///
/// [`SCHEDULED_INDEX`]: super::registry::SCHEDULED_INDEX
pub fn activation(lsn: Lsn, index: u32) -> Bytes {
    join(HISTORY, &[&lsn.0.to_be_bytes(), &index.wrapping_add(1).to_be_bytes()])
}

/// Returns the key prefix of the place of a module beside the default one.
pub fn beside(name: &str) -> Bytes {
    join(PLACES, &[&[length(name)], name.as_bytes()])
}

/// Returns the key that a row has in a place, from its key in the place of the default module.
pub fn at(place: Option<&str>, key: &[u8]) -> Bytes {
    place.map_or_else(|| Bytes::copy_from_slice(key), |name| join(&beside(name), &[&key[1..]]))
}

/// Returns whether `key` begins with [`at`] of `area` for some place.
pub fn is_in_a_place(key: &[u8], area: &[u8]) -> bool {
    match key.strip_prefix(PLACES) {
        Some([length, rest @ ..]) => {
            rest.get(usize::from(*length)..).is_some_and(|own| own.starts_with(&area[1..]))
        }
        _ => key.starts_with(area),
    }
}

pub fn schema(name: &str) -> Bytes {
    join(SCHEMAS, &[name.as_bytes()])
}

pub fn layout(name: &str) -> Bytes {
    join(LAYOUTS, &[name.as_bytes()])
}

pub fn copy(name: &str) -> Bytes {
    join(COPIES, &[name.as_bytes()])
}

pub fn setting(name: &str) -> Bytes {
    join(SETTINGS, &[name.as_bytes()])
}

pub fn requests(client: u64, lsn: Lsn) -> Bytes {
    join(REQUESTS, &[&client.to_be_bytes(), &lsn.0.to_be_bytes()])
}

pub fn digest(slot: u32) -> Bytes {
    join(DIGESTS, &[&slot.to_be_bytes()])
}

pub fn abort(lsn: Lsn, earlier_aborts: u32) -> Bytes {
    join(ABORTS, &[&lsn.0.to_be_bytes(), &earlier_aborts.to_be_bytes()])
}

pub fn recovery(lsn: Lsn) -> Bytes {
    join(RECOVERIES, &[&lsn.0.to_be_bytes()])
}

/// Returns the key prefix of a module's jobs. They sort by due time.
pub fn jobs(module: &str) -> Bytes {
    join(JOBS, &[&[length(module)], module.as_bytes()])
}

pub fn job(module: &str, id: &JobId) -> Bytes {
    join(&jobs(module), &[&id.due_us.to_be_bytes(), &id.since.0.to_be_bytes(), &id.key])
}

/// Returns the key prefix of a module's parked jobs.
pub fn parked_jobs(module: &str) -> Bytes {
    join(PARKED_JOBS, &[&jobs(module)[JOBS.len()..]])
}

pub fn parked_job(module: &str, id: &JobId) -> Bytes {
    join(PARKED_JOBS, &[&job(module, id)[JOBS.len()..]])
}

/// Returns the name of the module in the key of a job, which may be parked, or of a request.
pub fn module_of_job(key: &[u8]) -> Option<&str> {
    let (length, rest) = key.get(JOBS.len()..)?.split_first()?;
    std::str::from_utf8(rest.get(..usize::from(*length))?).ok()
}

pub fn job_by_key(module: &str, key: &[u8]) -> Bytes {
    join(JOBS_BY_KEY, &[&[length(module)], module.as_bytes(), key])
}

pub fn user(id: u64) -> Bytes {
    join(USERS, &[&id.to_be_bytes()])
}

pub fn role(id: u64) -> Bytes {
    join(ROLES, &[&id.to_be_bytes()])
}

pub fn token(id: u64) -> Bytes {
    join(TOKENS, &[&id.to_be_bytes()])
}

pub fn module_grants(id: u64) -> Bytes {
    join(MODULE_GRANTS, &[&id.to_be_bytes()])
}

pub fn integration(id: u64) -> Bytes {
    join(INTEGRATIONS, &[&id.to_be_bytes()])
}

pub fn group(id: u64) -> Bytes {
    join(GROUPS, &[&id.to_be_bytes()])
}

pub fn group_integration(group: u64) -> Bytes {
    join(GROUP_INTEGRATIONS, &[&group.to_be_bytes()])
}

pub fn connection_limit(user: u64) -> Bytes {
    join(CONNECTION_LIMITS, &[&user.to_be_bytes()])
}

/// Returns the key prefix of a module's idempotency keys.
pub fn idempotency(module: &str) -> Bytes {
    join(IDEMPOTENCY, &[&[length(module)], module.as_bytes()])
}

pub fn changes(lsn: Lsn, part: u32) -> Bytes {
    join(CHANGES, &[&lsn.0.to_be_bytes(), &part.to_be_bytes()])
}

/// Returns the name of the module and the key in its store, if `key` belongs to a module.
pub fn in_space(key: &[u8]) -> Option<(&[u8], &[u8])> {
    let [SPACES, length, rest @ ..] = key else { return None };
    rest.split_at_checked(usize::from(*length))
}

/// Returns whether the value of a key contains a secret, or data by which one is checked. Tools
/// must not show it.
pub fn is_secret(key: &[u8]) -> bool {
    [USERS, TOKENS, INTEGRATIONS, JOIN_TOKENS].iter().any(|secret| key.starts_with(secret))
}

/// Describes a key for people.
pub fn name(key: &[u8]) -> String {
    let area = match key {
        [0x00, 0, ..] => "format",
        [0x00, 1, ..] => "position",
        [0x00, 2, ..] => "membership",
        [0x00, 3, ..] => "cluster",
        [0x00, 4, ..] => "newest frontend",
        [0x00, 5, ..] => "level",
        [0x00, 6, ..] => "timekeeping",
        [0x00, 7, ..] => "holds after a restore",
        [0x01, ..] => "frontend",
        [0x02, 0, ..] => "module",
        [0x02, 1, ..] => "acknowledgement",
        [0x02, 2, ..] => "chunk of a module",
        [0x02, 3, ..] => "upload of a module",
        [0x02, 4, ..] => "retirement of a module",
        [0x02, 5, ..] => "signature of a module",
        [0x02, 6, ..] => "release of a module",
        [0x02, 7, ..] => "module that asks rules",
        [0x02, 8, ..] => "retained rule",
        [0x03, 0, ..] => "activation",
        [0x03, 1, ..] => "active module",
        [0x03, 2, ..] => "schema of a module",
        [0x03, 3, ..] => "migration",
        [0x03, 4, ..] => "scheduled activation",
        [0x03, 5, ..] => "removal of a module's rows",
        [0x03, 6, ..] => "module beside the default one",
        [0x03, 8, ..] => "layout of a module",
        [0x03, 9, ..] => "copy of a module's tables",
        [0x04, ..] => "setting",
        [0x05, ..] => "outcomes of a client",
        [0x06, ..] => "digest",
        [0x07, ..] => "recovery",
        [0x08, ..] => "join nonce of a frontend",
        [0x09, ..] => "levels of a frontend",
        [0x0a, 3 | 4, ..] => "request or webhook of a module",
        [0x0a, ..] => "job of a module",
        [0x0b, 0, ..] => "newest account",
        [0x0b, 1, ..] => "user",
        [0x0b, 2, ..] => "role",
        [0x0b, 3, ..] => "token",
        [0x0b, 4, ..] => "grants on modules",
        [0x0b, 5, ..] => "security integration",
        [0x0b, 6, ..] => "external group",
        [0x0b, 7, ..] => "limit on connections",
        [0x0d, ..] => "abort of a command",
        [0x0e, ..] => "join token of a frontend",
        [0x0f, ..] => "idempotency key",
        _ => "",
    };
    match in_space(key) {
        Some((module, own)) => format!("{}: {}", module.escape_ascii(), own.escape_ascii()),
        None if area.is_empty() => key.escape_ascii().to_string(),
        None => format!("host: {area}: {}", key.escape_ascii()),
    }
}

/// Returns the key prefix of a module's store.
pub fn space(name: &str) -> Bytes {
    join(&[SPACES, length(name)], &[name.as_bytes()])
}

fn length(module: &str) -> u8 {
    u8::try_from(module.len()).expect("a module's name is checked when it is installed")
}

/// Returns the first key after all keys that begin with `prefix`. The prefix must not be empty or
/// consist of `ff` only.
pub fn end(prefix: &[u8]) -> Bytes {
    let kept = prefix.iter().rposition(|byte| *byte != 0xff).map_or(0, |last| last + 1);
    let mut end = prefix[..kept].to_vec();
    if let Some(last) = end.last_mut() {
        *last += 1;
    }
    end.into()
}

fn join(area: &[u8], parts: &[&[u8]]) -> Bytes {
    let mut key =
        Vec::with_capacity(area.len() + parts.iter().map(|part| part.len()).sum::<usize>());
    key.extend_from_slice(area);
    parts.iter().for_each(|part| key.extend_from_slice(part));
    key.into()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn hashes_of_tokens_are_secret() {
        assert!(is_secret(&join_token(NodeId(2))) && is_secret(&token(7)));
        assert!(!is_secret(&frontend(NodeId(2))));
    }

    #[test]
    fn no_space_of_a_module_lies_inside_that_of_another() {
        let (short, long) = (space("kv"), space("kv2"));
        assert!(!long.starts_with(&short));
        assert!(long >= end(&short));
    }

    #[test]
    fn the_end_of_a_prefix_follows_all_that_begin_with_it() {
        assert_eq!(end(&[2, 0xff, 0xff]), [3].as_slice());
        assert_eq!(end(&[2, 7]), [2, 8].as_slice());
    }
}
