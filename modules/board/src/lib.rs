//! A service with each kind of read, for the tests and the benchmark of live queries.
//!
//! Version 2.0.0 has the same rows. Its `get` adds a million to the value, and it has no `count`.

#[cfg(test)]
mod tests;

use std::cell::RefCell;
use std::collections::BTreeMap;

use quorate_guest::*;

/// The number of groups over which `fill` spreads its notes.
const GROUPS: u32 = 4;
/// The value at which `must` panics.
const PANIC_VALUE: u32 = 13;
/// The value at which `spin` never returns.
const SPIN_VALUE: u32 = 1;

#[derive(Debug, Clone, PartialEq, Data, Codec)]
pub struct Note {
    pub group: u32,
    pub value: u32,
    /// The number of the user who has written the note.
    pub owner: u64,
}

/// A note in a list.
#[derive(Debug, Clone, PartialEq, Data)]
pub struct Item {
    pub id: u32,
    pub value: u32,
}

fn items(notes: impl Iterator<Item = (u32, Note)>) -> Vec<Item> {
    notes.map(|(id, note)| Item { id, value: note.value }).collect()
}

thread_local! {
    /// Hides the reads of `cached` from a host that uses an instance again.
    static CACHE: RefCell<BTreeMap<u32, Option<u32>>> = RefCell::default();
}

/// Declares one version. A `cfg` cannot remove a single call from a service.
macro_rules! board {
    ($module:ident, version = $version:literal, added = $added:literal $(, $count:ident)?) => {
        /// Keeps numbered notes.
        #[service(version = $version)]
        pub mod $module {
            use super::*;

            const ADDED_BY_GET: u32 = $added;

            #[index(group)]
            const BY_GROUP: Index<u32, Note, u32> = Index::new(2);
            #[table(id)]
            const NOTES: IndexedTable<u32, Note> = IndexedTable::new(1, &[&BY_GROUP]);
            /// The end of each lease, in microseconds since 1970.
            #[table(id)]
            const LEASES: Table<u32, u64> = Table::new(3);

            fn value_of(store: &dyn ReadStore, id: u32) -> Option<u32> {
                NOTES.get(store, &id).map(|note| note.value)
            }

            #[command]
            fn put(context: &Context, store: &mut dyn WriteStore, id: u32, group: u32, value: u32) {
                NOTES.put(store, &id, &Note { group, value, owner: context.caller.id });
            }

            #[command]
            fn delete(store: &mut dyn WriteStore, id: u32) {
                NOTES.delete(store, &id);
            }

            /// Removes the notes `from..to` with one range deletion.
            #[command]
            fn clear(store: &mut dyn WriteStore, from: u32, to: u32) {
                let notes = NOTES.scan_range(store, from..to);
                let index_keys = notes.filter_map(|(id, note)| BY_GROUP.stored(&id, &note));
                for key in Vec::from_iter(index_keys) {
                    store.delete(&key);
                }
                // An indexed table deletes only single rows, so this passes it by.
                let rows = Table::<u32, Note>::new(1);
                store.delete_range(&rows.stored_key(&from), &rows.stored_key(&to));
            }

            /// Writes the notes `from..to` with the value 0, in four groups.
            #[command]
            fn fill(context: &Context, store: &mut dyn WriteStore, from: u32, to: u32) {
                for id in from..to {
                    put(context, store, id, id % GROUPS, 0);
                }
            }

            /// Begins a lease that ends after so many milliseconds.
            #[command]
            fn lease(context: &Context, store: &mut dyn WriteStore, id: u32, ms: u32) {
                LEASES.put(store, &id, &(context.time_us + u64::from(ms) * 1000));
            }

            #[query]
            fn get(store: &dyn ReadStore, id: u32) -> Option<u32> {
                value_of(store, id).map(|value| value.saturating_add(ADDED_BY_GET))
            }

            /// Fails if the note is absent, and panics if its value is 13.
            #[query]
            fn must(store: &dyn ReadStore, id: u32) -> Result<u32, Failure> {
                let value = value_of(store, id);
                assert_ne!(value, Some(PANIC_VALUE), "note {id} is unlucky");
                let message = || format!("there is no note {id}");
                value.ok_or_else(|| Failure::of(errors::NOT_FOUND, message()))
            }

            #[query]
            fn many(store: &dyn ReadStore, ids: Vec<u32>) -> Vec<Option<u32>> {
                let notes = NOTES.get_many(store, ids).into_iter();
                notes.map(|note| note.map(|note| note.value)).collect()
            }

            #[query]
            fn range(store: &dyn ReadStore, from: u32, to: u32) -> Vec<Item> {
                items(NOTES.scan_range(store, from..to))
            }

            #[query]
            fn first(store: &dyn ReadStore, count: u32) -> Vec<Item> {
                items(NOTES.iter(store).take(count as usize))
            }

            /// Returns the notes with the highest ids, the highest first.
            #[query]
            fn last(store: &dyn ReadStore, count: u32) -> Vec<Item> {
                items(NOTES.iter(store).rev().take(count as usize))
            }

            /// Returns whether a page of so many notes, from 1 to 1024, has a cursor.
            #[query]
            fn has_more(store: &dyn ReadStore, count: u32) -> bool {
                NOTES.page(store, None, count).next.is_some()
            }

            /// Returns the ids of a group. It reads only the index.
            #[query]
            fn in_group(store: &dyn ReadStore, group: u32) -> Vec<u32> {
                BY_GROUP.keys(store, &group).collect()
            }

            $(
                #[query]
                fn $count(store: &dyn ReadStore) -> u32 {
                    NOTES.iter(store).count() as u32
                }
            )?

            /// Adds up the notes `from..to`, with one read for each id.
            #[query]
            fn each(store: &dyn ReadStore, from: u32, to: u32) -> u64 {
                (from..to).filter_map(|id| value_of(store, id)).map(u64::from).sum()
            }

            /// Works as `get`, but reads each note only once in an instance.
            #[query]
            fn cached(store: &dyn ReadStore, id: u32) -> Option<u32> {
                CACHE.with_borrow_mut(|cache| *cache.entry(id).or_insert_with(|| get(store, id)))
            }

            /// Returns the value, if there is one, with dots after it up to this length.
            #[query]
            fn text(store: &dyn ReadStore, id: u32, bytes: u32) -> String {
                let digits = value_of(store, id).map(|value| value.to_string()).unwrap_or_default();
                let padding = ".".repeat((bytes as usize).saturating_sub(digits.len()));
                digits + &padding
            }

            /// Returns the value, but never returns if that is 1.
            #[query]
            fn spin(store: &dyn ReadStore, id: u32) -> Option<u32> {
                let value = value_of(store, id);
                while std::hint::black_box(value) == Some(SPIN_VALUE) {}
                value
            }

            /// Returns the notes of the caller. It reads all notes.
            #[query]
            fn mine(context: &Context, store: &dyn ReadStore) -> Vec<Item> {
                items(NOTES.iter(store).filter(|(_, note)| note.owner == context.caller.id))
            }

            #[query]
            fn is_admin(context: &Context) -> bool {
                context.may("SECURITY")
            }

            #[query]
            fn has_user(context: &Context, name: String) -> bool {
                context.find_user(&name, "%").is_some()
            }

            #[query]
            fn is_leased(context: &Context, store: &dyn ReadStore, id: u32) -> bool {
                let end_us = LEASES.get(store, &id).filter(|end_us| context.time_us < *end_us);
                end_us.inspect(|end_us| context.valid_until(*end_us)).is_some()
            }

            /// Works as `is_leased`, but names no time.
            #[query]
            fn is_held(context: &Context, store: &dyn ReadStore, id: u32) -> bool {
                LEASES.get(store, &id).is_some_and(|end_us| context.time_us < end_us)
            }

            #[query]
            fn now(context: &Context) -> u64 {
                context.time_us
            }
        }
    };
}

board!(first_version, version = "1.0.0", added = 0, count);
board!(second_version, version = "2.0.0", added = 1_000_000);

#[cfg(not(feature = "v2"))]
export!(first_version::Module);
#[cfg(feature = "v2")]
export!(second_version::Module);
