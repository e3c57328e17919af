//! Finds the *namesakes* of a table: the tables that a query engine may take its name for.
//!
//! A worker asks for them with `READ TASK .. NAMESAKES` before it gives a name to an engine. Names
//! are compared by their *skeletons*, which lack all that some engine ignores: case, spaces, `.`
//! and `+`. So `Shop.Orders` and `shop.or ders` are namesakes.
//!
//! The indexes of names are not sorted by skeleton. To avoid reading all names, a search skips all
//! those that share a beginning which cannot fit.

use quorate_guest::store::prefix_end;
use quorate_guest::{Codec, Key, ReadStore};

use crate::state::keys::{NAMESPACE_NAMES, OBJECT_NAMES, WAREHOUSES};
use crate::state::model::Entry;

/// The number of rows that one search reads.
const ROWS_MAX: usize = 5000;
/// The skeletons of what engines add to the name of a table to mean a part or a state of it.
const SUFFIXES: [&str; 4] = ["$", "@", "#", "branch_"];

fn skeleton(letters: impl IntoIterator<Item = char>) -> String {
    let kept = letters.into_iter().filter(|it| !it.is_whitespace() && !['.', '+'].contains(it));
    let upper = kept.flat_map(char::to_lowercase).flat_map(char::to_uppercase);
    upper.flat_map(char::to_lowercase).collect()
}

/// Returns the ids of the live tables and views of all catalogs that `name` may mean, and of a few
/// others. `name` has the namespace, but no catalog. Returns `None` if too many names are similar.
pub fn find(store: &dyn ReadStore, name: &str) -> Option<Vec<u64>> {
    let wanted = skeleton(name.chars());
    let mut rows_left = ROWS_MAX;
    let mut ids = Vec::new();

    // Each place is a warehouse or a namespace, with the part of the name that must lie in it.
    let mut places: Vec<_> = WAREHOUSES.iter(store).map(|(id, _)| (id, id, &*wanted)).collect();
    while let Some((warehouse, place, wanted)) = places.pop() {
        let nested = NAMESPACE_NAMES.prefix(&(warehouse, place));
        let nested = beginnings::<u64>(store, &nested, wanted, &mut rows_left)?;
        places.extend(nested.into_iter().map(|(id, rest)| (warehouse, id, rest)));

        let objects =
            beginnings::<Entry>(store, &OBJECT_NAMES.prefix(&place), wanted, &mut rows_left)?;
        let fits = |rest: &str| rest.is_empty() || SUFFIXES.iter().any(|it| rest.starts_with(it));
        ids.extend(objects.into_iter().filter(|(_, rest)| fits(rest)).map(|(entry, _)| entry.id));
    }
    Some(ids)
}

/// Returns the values of the names in an index with which `wanted` begins, each with the rest of
/// `wanted`. Returns `None` if the search has read too many rows.
fn beginnings<'w, V: Codec>(
    store: &dyn ReadStore,
    index: &[u8],
    wanted: &'w str,
    rows_left: &mut usize,
) -> Option<Vec<(V, &'w str)>> {
    let (mut low, high, mut found) = (index.to_vec(), prefix_end(index), Vec::new());
    while let Some((key, value)) = store.scan(&low, &high, false, 1).pairs.pop() {
        *rows_left = rows_left.checked_sub(1)?;
        let name = String::decode_key(&mut &key[index.len()..]).expect("stored keys decode");

        // `Err` has the shortest beginning of the name that does not fit.
        let rest = name.char_indices().try_fold(wanted, |rest, (at, letter)| {
            rest.strip_prefix(&skeleton([letter])).ok_or(&name[..at + letter.len_utf8()])
        });
        low = match rest {
            // A key has each character as it is, except for zero.
            Err(unfit) if !unfit.contains('\0') => prefix_end(&[index, unfit.as_bytes()].concat()),
            // With a zero appended, the key is the next possible one.
            _ => [&key[..], &[0]].concat(),
        };
        found.extend(rest.map(|rest| (V::unpack(&value).expect("stored values decode"), rest)));
    }
    Some(found)
}
