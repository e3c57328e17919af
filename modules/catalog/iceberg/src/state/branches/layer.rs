//! Reads and writes the *layer* of a branch: the rows that the branch has changed.
//!
//! A command on a branch runs on a draft, which only collects its writes. `apply/branches/run.rs`
//! then passes these to [`write()`], which takes only the kinds of rows that [`OnBranch::of`] gives
//! to a branch. So the command cannot change a table of the main catalog (the *lake*). Each
//! *incarnation* of a branch, from one merge to the next, has its own layer.

use std::collections::BTreeMap;

use quorate_guest::{Codec, Indexing, Key, ReadStore, Table, WriteStore};

use super::Branch;
use crate::format::refusal::{Reason, Refusal};
use crate::shared::grants::Grant;
use crate::shared::keys::{GRANTS_OF, OnBranch, Tail, tag};
use crate::state::keys::RECENT;
use crate::state::model::Recent;
use crate::state::moments::undo::{decoded, id_in};
use crate::state::overlay::LAYERED_BYTES_MAX;
pub use crate::state::records::branches::LAYERS;

/// The size of a layer: the bytes of its keys and values. The layer itself stores this row, under
/// the key 0.
pub const SIZE: Table<u8, u64> = Table::new(tag::BRANCH_SIZE);
/// The size at which a layer takes no further command. There is a limit because each frontend
/// stores the whole layer.
pub const BYTES_MAX: u64 = 128 << 20;

/// Returns `None` if the incarnation `number` has not touched a key, `Some(None)` if it has deleted
/// the key, and else the value.
pub(super) fn read(store: &dyn ReadStore, number: u64, key: &[u8]) -> Option<Option<Vec<u8>>> {
    if key.len() > LAYERED_BYTES_MAX {
        return None;
    }
    LAYERS.get(store, &(number, Tail(key.to_vec())))
}

/// Returns whether the incarnation `number` has written or deleted a key.
pub fn has(store: &dyn ReadStore, number: u64, key: &[u8]) -> bool {
    read(store, number, key).is_some()
}

/// Returns the fingerprints of the last commits to a table in an incarnation. The layer of a merged
/// incarnation stays for as long as clients repeat requests.
pub fn requests(store: &dyn ReadStore, number: u64, table: u64) -> Option<Vec<u64>> {
    // `RECENT` has the digests by which a repeated commit is recognised.
    Some(decoded::<Recent>(&read(store, number, &RECENT.stored_key(&table))??).requests)
}

/// Stores the writes of a command on a branch. The command reaches the state in no other way.
pub fn write(
    store: &mut dyn WriteStore,
    branch: &Branch,
    writes: BTreeMap<Vec<u8>, Option<Vec<u8>>>,
) -> Result<(), Refusal> {
    count_bytes(store, branch, &writes);

    for (key, value) in writes {
        // A branch only reads `Lake` rows and has no `Absent` ones. It shares `Common` rows, such
        // as the next id, with the lake. `Own` rows are only in the layer, and `Inherited` ones
        // come from the lake until the layer has them.
        match (OnBranch::of(&key), &value) {
            (OnBranch::Lake | OnBranch::Absent, _) => {}
            (OnBranch::Common, Some(value)) => store.put(&key, value),
            (OnBranch::Common, None) => store.delete(&key),
            _ if key.len() > LAYERED_BYTES_MAX => {
                let message = "A name is too long for a branch. Choose a shorter one";
                return Err(Refusal::new(Reason::TooLarge, message));
            }
            // A branch inherits no row of this kind, so the deletion needs no mark.
            (OnBranch::Own, None) => LAYERS.delete(store, &(branch.number, Tail(key))),
            (OnBranch::Inherited | OnBranch::Own, _) => {
                // `Branched` makes up a grant whenever one of the caller is read (`rights.rs`). So
                // the command takes a new grant for an existing one, and writes no entry into the
                // index by grantee. Add that entry here.
                if value.is_some()
                    && let Some(indexed) = index_of_grant(&key)
                {
                    LAYERS.put(store, &(branch.number, Tail(indexed)), &Some(Vec::new()));
                }
                LAYERS.put(store, &(branch.number, Tail(key)), &value);
            }
        }
    }
    Ok(())
}

/// Fails if the layer of a branch may not grow any more. `store` is the lake.
pub fn check_room(store: &dyn ReadStore, branch: &Branch) -> Result<(), Refusal> {
    if size(store, branch) < BYTES_MAX {
        return Ok(());
    }
    let message = format!(
        "Branch {} is full: its names, columns, properties and lists of snapshots take {} MiB. \
         Nothing was changed. Merge the branch, or drop it",
        branch.name,
        BYTES_MAX >> 20
    );
    Err(Refusal::new(Reason::TooLarge, message))
}

fn size(store: &dyn ReadStore, branch: &Branch) -> u64 {
    read(store, branch.number, &SIZE.stored_key(&0)).flatten().map_or(0, |it| decoded(&it))
}

/// Adds writes to the size of a layer.
fn count_bytes(
    store: &mut dyn WriteStore,
    branch: &Branch,
    writes: &BTreeMap<Vec<u8>, Option<Vec<u8>>>,
) {
    let (mut added, mut freed) = (0, 0);
    for (key, value) in writes.iter().filter(|(key, _)| OnBranch::of(key).is_layered()) {
        let bytes =
            |value: &Option<Vec<u8>>| (key.len() + value.as_ref().map_or(0, Vec::len)) as u64;
        freed += read(store, branch.number, key).as_ref().map_or(0, bytes);
        // The deletion of an inherited row is stored as a mark, and so takes room too.
        if value.is_some() || OnBranch::of(key) == OnBranch::Inherited {
            added += bytes(value);
        }
    }

    // Release 0.3.0 did not count the rows that it wrote, so a command may free more bytes than the
    // stored size has.
    let new = (size(store, branch) + added).saturating_sub(freed);
    LAYERS.put(store, &(branch.number, Tail(SIZE.stored_key(&0))), &Some(new.pack()));
}

/// Returns the key that a grant has in the index by grantee, or `None` if `key` is no grant's.
fn index_of_grant(key: &[u8]) -> Option<Vec<u8>> {
    let key = Key::decode_key(&mut key.strip_prefix(&[tag::GRANTS])?).ok()?;
    GRANTS_OF.stored(&key, &Grant::default())
}

/// Returns the ids of the tables and views that a branch has created, changed or dropped, in
/// ascending order from `from` on. `store` is the lake.
pub fn changed_objects<'s>(
    store: &'s dyn ReadStore,
    branch: &Branch,
    from: u64,
) -> impl Iterator<Item = u64> + use<'s> {
    changed(store, branch.number, tag::LAKE_OBJECTS, from)
}

/// Works as [`changed_objects`], for namespaces.
pub fn changed_namespaces<'s>(
    store: &'s dyn ReadStore,
    branch: &Branch,
    from: u64,
) -> impl Iterator<Item = u64> + use<'s> {
    changed(store, branch.number, tag::NAMESPACES, from)
}

/// Returns the ids in the keys of a layer that begin with `tag`, from the id `from` on.
fn changed(store: &dyn ReadStore, number: u64, tag: u8, from: u64) -> impl Iterator<Item = u64> {
    let first = (number, Tail([&[tag][..], &from.to_be_bytes()].concat()));
    let rows = LAYERS.scan_from(store, &first, &LAYERS.prefix(&(number, tag)));
    rows.map(|((_, Tail(key)), _)| id_in(&key))
}
