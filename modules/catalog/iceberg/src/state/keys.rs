//! The layout of the keys, and functions to look up records. The *tag* of a key is its first byte,
//! which names the kind of row.
//!
//! | tag | key | value |
//! |---|---|---|
//! | 10 | warehouse id | [`Warehouse`] |
//! | 11 | lower-case name, name | warehouse id |
//! | 12 | namespace id | [`Namespace`] |
//! | 13 | warehouse id, id of the parent, name | namespace id |
//! | 14 | object id | [`Object`] |
//! | 15 | namespace id, lower-case name, name | [`Entry`]: object id and kind |
//! | 16 | object id | [`Definition`] |
//! | 17 | history id, number | [`Commit`] |
//! | 18 | history id, snapshot id | number of the snapshot in tag 17 |
//! | 19 | URL of a folder, with a slash at the end | id of a live object. Only in schema 1 |
//! | 20 | warehouse id, levels, name, object id | [`Dropped`] |
//! | 22 | digests of a key and of its request | [`Outcome`] of a request with an `Idempotency-Key` |
//! | 23 | time, the two digests | index of tag 22 |
//! | 26 | warehouse or namespace id | [`DroppedPlace`] |
//! | 27 | id of a namespace, an object or a staged table | [`Owner`]: its folders |
//! | 28 | part of the index, URL of a folder with a slash, zero, id of the owner | id of the owner |
//! | 29 | namespace id, name, user id, id of a staged table | the same id |
//! | 30 | object id | [`Recent`] commits |
//! | 31 | `0` | [`Progress`] of the migration to schema 2 |
//!
//! Ids come from the counter that StarRocks' own databases and tables also use. Names are
//! case-sensitive. To load a table takes four reads: the ids of warehouse, namespace and table, and
//! the [`Object`]. A nested namespace takes one more for each of its parents.
//!
//! The parent of a namespace is another one or the warehouse. A drop removes the name and the
//! record of the dropped place, and the first objects in it. Nobody finds the others from then on,
//! and a new place with the same name has another id. So jobs can remove them later.

use quorate_guest::store::prefix_end;
use quorate_guest::{
    Codec as _, DecodeError, Index, IndexedTable, Key, ReadStore, Table, WriteStore,
};

use super::model::migration::Progress;
use super::model::outcome::Outcome;
use super::model::owner::Owner;
use super::model::{
    Commit, Definition, Dropped, DroppedPlace, Entry, Namespace, Object, Recent, Warehouse,
};
use crate::format::names::is_possible;
use crate::format::versions::MAIN;
use crate::shared::grants::Visible;
use crate::shared::keys::{FIRST_ID, ID_COUNTER, NEXT_ID, Tail, tag};
use crate::shared::names::{Name, fold};

/// Warehouses by id.
pub const WAREHOUSES: Table<u64, Warehouse> = Table::new(tag::WAREHOUSES);
/// Warehouse ids by name.
pub const WAREHOUSE_NAMES: Table<(String, String), u64> = Table::new(tag::WAREHOUSE_NAMES);
/// Namespaces by id.
pub const NAMESPACES: Table<u64, Namespace> = Table::new(tag::NAMESPACES);
/// Namespace ids by warehouse, parent and name. The parent of the first level is the warehouse.
pub const NAMESPACE_NAMES: Table<(u64, u64, String), u64> = Table::new(tag::NAMESPACE_NAMES);
/// Tables and views by id.
pub const OBJECTS: Table<u64, Object> = Table::new(tag::LAKE_OBJECTS);
/// Tables and views by namespace and name.
pub const OBJECT_NAMES: Table<(u64, String, String), Entry> = Table::new(tag::LAKE_OBJECT_NAMES);
/// The definitions of tables and views by id.
pub const DEFINITIONS: Table<u64, Definition> = Table::new(tag::DEFINITIONS);
/// The snapshots of tables by [`Object::history`], in the order in which they were committed.
pub const HISTORY: Table<(u64, u64), Commit> = Table::new(tag::HISTORY);
/// The numbers of the snapshots in [`HISTORY`], by history and snapshot id.
pub const SNAPSHOTS: Table<(u64, i64), u64> = Table::new(tag::SNAPSHOTS);
/// The index of folders of schema 1, which the migration empties: the ids of live objects by the
/// URLs of their folders, each with a slash at the end.
pub const FOLDERS: Table<Tail, u64> = Table::new(tag::FOLDERS);
/// The folders of namespaces, objects and staged tables by id.
pub const OWNERS: Table<u64, Owner> = Table::new(tag::OWNERS);
/// The ids of owners by [`Owner::key`].
pub const FOLDER_OWNERS: Table<Tail, u64> = Table::new(tag::FOLDER_OWNERS);
/// The ids of staged tables by namespace, name, user and id.
pub const STAGED: Table<(u64, String, u64, u64), u64> = Table::new(tag::STAGED);
/// The last commits of tables and views by id.
pub const RECENT: Table<u64, Recent> = Table::new(tag::RECENT);
/// The progress of the migration, under the key 0.
pub const MIGRATION: Table<u8, Progress> = Table::new(tag::MIGRATION);
/// Dropped tables and views by warehouse, namespace, name and id.
pub const DROPPED: Table<(u64, Levels, String, u64), Dropped> = Table::new(tag::DROPPED);
/// Dropped warehouses and namespaces whose content jobs still remove, by id.
pub const DROPPED_PLACES: Table<u64, DroppedPlace> = Table::new(tag::DROPPED_PLACES);
/// Answers to requests with an `Idempotency-Key`.
pub const OUTCOMES: IndexedTable<(u64, u64), Outcome> =
    IndexedTable::new(tag::OUTCOMES, &[&OUTCOME_TIMES]);
/// Answers by time.
pub const OUTCOME_TIMES: Index<(u64, u64), Outcome, u64> =
    Index::new(tag::OUTCOME_TIMES, |_, outcome| Some(outcome.time_us));

/// The levels of a namespace as a part of a key. An end mark follows them, so that no namespace is
/// a prefix of another.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub struct Levels(pub Vec<String>);

/// The byte before each level, and the byte after the last one.
const LEVEL: u8 = 1;
const END: u8 = 0;

impl Key for Levels {
    fn encode_key(&self, out: &mut Vec<u8>) {
        for level in &self.0 {
            out.push(LEVEL);
            level.encode_key(out);
        }
        out.push(END);
    }

    fn decode_key(input: &mut &[u8]) -> Result<Self, DecodeError> {
        let mut levels = Vec::new();
        loop {
            match u8::decode_key(input)? {
                END => return Ok(Self(levels)),
                LEVEL => levels.push(String::decode_key(input)?),
                unknown => return Err(DecodeError::Unknown(unknown)),
            }
        }
    }
}

/// Returns the prefix of the keys in [`DROPPED`] that go on with a level after these.
pub(crate) fn dropped_below(warehouse: u64, levels: &[String]) -> Vec<u8> {
    let mut prefix = DROPPED.prefix(&(warehouse, Levels(levels.to_vec())));
    prefix.pop();
    prefix.push(LEVEL);
    prefix
}

/// Returns the id of the warehouse with exactly this name, or with that in `name@main`.
pub fn warehouse_id(store: &dyn ReadStore, name: &str) -> Option<u64> {
    if !is_possible(&[], name) {
        return None;
    }
    let exactly = |name: &str| WAREHOUSE_NAMES.get(store, &(fold(name), name.to_owned()));
    exactly(name).or_else(|| {
        let catalog = name.strip_suffix(MAIN)?.strip_suffix('@')?;
        exactly(catalog).filter(|id| is_main(store, *id, MAIN))
    })
}

/// Returns whether `version`, the text after the `@` in `lake@main`, means the warehouse itself. It
/// does if it is `main`, unless the catalog has a tag or branch of that name. One lookup finds
/// either, because each branch also has a row among the catalog's tags.
pub(crate) fn is_main(store: &dyn ReadStore, warehouse: u64, version: &str) -> bool {
    const TAG_NAMES: Table<(u64, String), bool> = Table::new(tag::TAGS);
    version == MAIN && !TAG_NAMES.contains(store, &(warehouse, MAIN.to_owned()))
}

/// Returns the warehouse with exactly this name.
pub fn warehouse(store: &dyn ReadStore, name: &str) -> Option<Warehouse> {
    WAREHOUSES.get(store, &warehouse_id(store, name)?)
}

/// Returns the key of a namespace in [`NAMESPACE_NAMES`].
pub fn namespace_key(namespace: &Namespace) -> (u64, u64, String) {
    let name = namespace.levels.last().cloned().unwrap_or_default();
    (namespace.warehouse, namespace.parent, name)
}

/// Returns the id of a namespace.
pub fn namespace_id(store: &dyn ReadStore, warehouse: u64, levels: &[String]) -> Option<u64> {
    if levels.is_empty() || !is_possible(levels, "") {
        return None;
    }
    below(store, (warehouse, warehouse), levels)
}

/// Returns the id of the namespace with these levels below `place`: a warehouse or a namespace,
/// which may be dropped. Without levels, returns `place`.
pub fn below(
    store: &dyn ReadStore,
    (warehouse, place): (u64, u64),
    levels: &[String],
) -> Option<u64> {
    levels.iter().try_fold(place, |parent, name| {
        NAMESPACE_NAMES.get(store, &(warehouse, parent, name.clone()))
    })
}

/// Returns whether all namespaces that contain a stored one still exist. Does not check the
/// warehouse.
pub fn is_attached(store: &dyn ReadStore, namespace: &Namespace) -> bool {
    let Namespace { id, warehouse, parent, levels, .. } = namespace;
    parent == warehouse || namespace_id(store, *warehouse, levels) == Some(*id)
}

/// Returns the namespace with this id, unless it, a parent or its warehouse was dropped.
pub fn live_namespace(store: &dyn ReadStore, id: u64) -> Option<Namespace> {
    let namespace = NAMESPACES.get(store, &id);
    namespace.filter(|one| WAREHOUSES.contains(store, &one.warehouse) && is_attached(store, one))
}

/// Returns a namespace.
pub fn namespace(store: &dyn ReadStore, warehouse: u64, levels: &[String]) -> Option<Namespace> {
    NAMESPACES.get(store, &namespace_id(store, warehouse, levels)?)
}

/// Returns the key of an object in [`OBJECT_NAMES`].
pub fn name_key(namespace: u64, name: &str) -> (u64, String, String) {
    (namespace, fold(name), name.to_owned())
}

/// Returns id and kind of the table or view with exactly this name.
pub fn entry(store: &dyn ReadStore, namespace: u64, name: &str) -> Option<Entry> {
    if !is_possible(&[], name) {
        return None;
    }
    OBJECT_NAMES.get(store, &name_key(namespace, name))
}

/// Returns the names and entries of a namespace's tables and views from the name `from` on,
/// inclusive, in the order of the index. The result has every name that matches `wanted` and that
/// the caller sees, but may have others too, so the caller must filter it.
pub fn entries<'s>(
    store: &'s dyn ReadStore,
    visible: &Visible<'_>,
    namespace: u64,
    wanted: &Name,
    from: String,
) -> Box<dyn Iterator<Item = (String, Entry)> + 's> {
    let Some(few) = visible.few() else {
        let prefix = wanted.narrow(OBJECT_NAMES.prefix(&namespace));
        let found = OBJECT_NAMES.scan_from(store, &name_key(namespace, &from), &prefix);
        return Box::new(found.map(|((_, _, name), entry)| (name, entry)));
    };
    let from = (fold(&from), from);
    let objects = few.iter().filter_map(|id| OBJECTS.get(store, id));
    let objects = objects.filter(|one| one.namespace == namespace && wanted.admits(&one.name));
    let mut found: Vec<_> = objects
        .map(|Object { id, kind, name, .. }| ((fold(&name), name), Entry { id, kind }))
        .filter(|(name, _)| *name >= from)
        .collect();
    found.sort_by(|(one, _), (other, _)| one.cmp(other));
    Box::new(found.into_iter().map(|((_, name), entry)| (name, entry)))
}

/// Returns the table or view with exactly this name.
pub fn object(store: &dyn ReadStore, namespace: u64, name: &str) -> Option<Object> {
    OBJECTS.get(store, &entry(store, namespace, name)?.id)
}

/// Returns whether a dropped namespace with these levels still has a table or view with this name.
/// A job will drop it, and only then can it be recovered.
pub fn is_in_dropped(store: &dyn ReadStore, warehouse: u64, levels: &[String], name: &str) -> bool {
    let mut places = DROPPED_PLACES.iter(store).filter(|(_, place)| place.warehouse == warehouse);
    places.any(|(id, place)| {
        let rest = levels.strip_prefix(&place.levels[..]);
        let namespace = rest.and_then(|rest| below(store, (warehouse, id), rest));
        namespace.is_some_and(|namespace| entry(store, namespace, name).is_some())
    })
}

/// Returns the last dropped table or view with this name that can still be recovered.
pub fn last_dropped(
    store: &dyn ReadStore,
    warehouse: u64,
    levels: &[String],
    name: &str,
) -> Option<Dropped> {
    if !is_possible(levels, name) {
        return None;
    }
    let prefix = (warehouse, Levels(levels.to_vec()), name.to_owned());
    let found = DROPPED.scan_prefix(store, &prefix).map(|(_, dropped)| dropped);
    // The definition is removed when the time for recovery is over.
    let found = found.filter(|dropped| DEFINITIONS.contains(store, &dropped.object.id));
    found.max_by_key(|dropped| (dropped.at.lsn, dropped.object.id))
}

/// Returns the definition of a table or view that exists or can be recovered.
pub(crate) fn definition(store: &dyn ReadStore, object: &Object) -> Definition {
    DEFINITIONS.get(store, &object.id).expect("a definition stays while recovery is possible")
}

/// Returns a new id.
pub(crate) fn new_id(store: &mut dyn WriteStore) -> u64 {
    let id = NEXT_ID.get(store, &ID_COUNTER).unwrap_or(FIRST_ID);
    NEXT_ID.put(store, &ID_COUNTER, &(id + 1));
    id
}

/// Returns the newest dropped tables and views with the name of a live one, and whether older ones
/// may exist.
pub fn dropped_namesakes(
    store: &dyn ReadStore,
    id: u64,
    limit: u32,
) -> Option<(Vec<Object>, bool)> {
    let object = OBJECTS.get(store, &id)?;
    let namespace = NAMESPACES.get(store, &object.namespace)?;
    let prefix = DROPPED.prefix(&(namespace.warehouse, Levels(namespace.levels), object.name));
    let page = store.scan(&prefix, &prefix_end(&prefix), true, limit);
    let all = page.pairs.iter().map(|(_, row)| Dropped::unpack(row).expect("stored rows decode"));
    Some((all.map(|dropped| dropped.object).collect(), page.next.is_some()))
}

#[cfg(test)]
mod tests {
    use quorate_guest::testing::MemoryStore;

    use super::*;

    #[test]
    fn a_namespace_is_found_only_in_its_parent() {
        let mut store = MemoryStore::default();
        let mut put = |parent: u64, name: &str, id: u64| {
            NAMESPACE_NAMES.put(&mut store, &(7, parent, name.to_owned()), &id);
        };
        put(7, "a", 8);
        put(8, "b", 9);
        put(9, "c", 10);
        let found = |store: &MemoryStore| {
            [&["a"][..], &["a", "b"], &["a", "b", "c"], &["b"], &[]].map(|levels| {
                let levels: Vec<_> = levels.iter().map(|&level| level.to_owned()).collect();
                namespace_id(store, 7, &levels)
            })
        };
        assert_eq!(found(&store), [Some(8), Some(9), Some(10), None, None]);
        NAMESPACE_NAMES.put(&mut store, &(7, 7, "a".to_owned()), &11);
        assert_eq!(found(&store), [Some(11), None, None, None, None]);
    }
}
