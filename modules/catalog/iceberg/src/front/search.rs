//! Finds the catalogs, databases, tables and views that a filter names, such as
//! `WHERE Catalog = 'lake' AND Table = 'orders'`. System tables use this search in the indexes of
//! names, so that they need not read all their rows.
//!
//! SQL compares names without regard to case, and joins the levels of a namespace with dots. So a
//! name can mean several objects. Each function returns `None` if the budget does not suffice, and
//! none looks at privileges.
//!
//! The *budget* limits the reads of one search. After `None`, the caller reads the whole system
//! table instead. A *spelling* of a name is the same name in any case, such as `Orders` for
//! `orders`.
//!
//! `Name::Any` means no filter, and `Name::Folded` a name in lower case. `narrow` extends the key
//! prefix of an index by such a name. A `Securable` has the ids of an object and of the database
//! and catalog around it.

use quorate_guest::store::prefix_end;
use quorate_guest::{Key, ReadStore};

use crate::shared::grants::Securable;
use crate::shared::keys::tag;
use crate::shared::names::Name;
use crate::shared::sql::filter::{Budget, Wanted};
use crate::state::keys::{
    self, DROPPED, DROPPED_PLACES, Levels, NAMESPACE_NAMES, OBJECT_NAMES, WAREHOUSE_NAMES,
};

/// A row of [`NAMESPACE_NAMES`].
/// The key has the catalog, the parent and the name, and the value is the id.
pub(crate) type NamedNamespace = ((u64, u64, String), u64);

/// A search in the indexes of names.
pub struct Search<'a> {
    pub store: &'a dyn ReadStore,
    pub wanted: &'a Wanted,
    pub budget: &'a Budget,
}

impl Search<'_> {
    /// Returns the ids of the wanted catalogs.
    pub fn catalogs(&self) -> Option<Vec<u64>> {
        let prefix = self.wanted.catalog.narrow(vec![tag::WAREHOUSE_NAMES]);
        let found = WAREHOUSE_NAMES.scan_from(self.store, &Default::default(), &prefix);
        self.budget.all(found.map(|(_, id)| id))
    }

    /// Returns everything that `find` returns for the wanted catalogs.
    pub fn in_catalogs<T>(&self, find: impl Fn(u64) -> Option<Vec<T>>) -> Option<Vec<T>> {
        let found: Option<Vec<_>> = self.catalogs()?.into_iter().map(find).collect();
        Some(found?.into_iter().flatten().collect())
    }

    /// Returns the wanted databases of a catalog, in the order of the index.
    pub fn databases(&self, catalog: u64) -> Option<Vec<NamedNamespace>> {
        let Name::Folded(name) = &self.wanted.database else {
            return self.budget.all(NAMESPACE_NAMES.scan_prefix(self.store, &catalog));
        };

        // The parent of a first level is the catalog itself.
        let parent = |levels: &[String]| keys::below(self.store, (catalog, catalog), levels);
        let below = |levels: &[String]| Some(NAMESPACE_NAMES.prefix(&(catalog, parent(levels)?)));
        let named = |levels: &Vec<String>| {
            let (last, outer) = levels.split_last()?;
            let key = (catalog, parent(outer)?, last.clone());
            NAMESPACE_NAMES.get(self.store, &key).map(|id| (key, id))
        };

        let mut found: Vec<_> = self.levels(name, below)?.iter().filter_map(named).collect();
        found.sort_unstable();
        Some(found)
    }

    /// Returns the wanted live tables and views of a catalog.
    pub fn objects(&self, catalog: u64) -> Option<Vec<Securable>> {
        let mut found = Vec::new();
        for (_, database) in self.databases(catalog)? {
            let prefix = self.wanted.table.narrow(OBJECT_NAMES.prefix(&database));
            let named = OBJECT_NAMES.scan_from(self.store, &keys::name_key(database, ""), &prefix);
            let objects =
                named.map(|(_, entry)| Securable::object(catalog, database, entry.kind, entry.id));
            found.extend(self.budget.all(objects)?);
        }
        Some(found)
    }

    /// Returns the ids of the wanted live tables and views of a catalog.
    pub fn live(&self, catalog: u64) -> Option<Vec<u64>> {
        Some(self.objects(catalog)?.iter().map(|on| on.object).collect())
    }

    /// Returns the catalogs, the databases or the objects that the innermost wanted name means.
    pub fn places(&self) -> Option<Vec<Securable>> {
        self.in_catalogs(|catalog| match (&self.wanted.database, &self.wanted.table) {
            (Name::Any, Name::Any) => Some(vec![Securable::catalog(catalog)]),
            (_, Name::Any) => {
                let databases = self.databases(catalog)?;
                Some(databases.iter().map(|(_, id)| Securable::database(catalog, *id)).collect())
            }
            _ => self.objects(catalog),
        })
    }

    /// Returns the ids of the wanted dropped tables and views of a catalog.
    pub fn dropped(&self, catalog: u64) -> Option<Vec<u64>> {
        let mut found = Vec::new();
        for levels in self.databases_of_dropped(catalog)? {
            // The keys of `DROPPED` have the catalog, the levels of the namespace, the name and the
            // id.
            let place = (catalog, Levels(levels));
            let ranges = match &self.wanted.table {
                Name::Folded(name) => {
                    let names = self.spellings(&DROPPED.prefix(&place), name)?.into_iter();
                    names
                        .map(|name| DROPPED.scan_prefix(self.store, &(place.clone(), name)))
                        .collect()
                }
                _ => vec![DROPPED.scan_prefix(self.store, &place)],
            };
            found.extend(self.budget.all(ranges.into_iter().flatten().map(|((.., id), _)| id))?);
        }
        Some(found)
    }

    /// Returns whether a catalog has a dropped database whose tables a job is still dropping. A
    /// search by name cannot find those tables, because the database no longer has a name.
    pub fn has_left_overs(&self, catalog: u64) -> Option<bool> {
        let catalogs = DROPPED_PLACES.iter(self.store).map(|(_, place)| place.warehouse);
        Some(self.budget.all(catalogs)?.contains(&catalog))
    }

    /// Returns the levels of the wanted databases from which tables or views were dropped. These
    /// come from the keys of the dropped objects, because the database itself may be gone.
    fn databases_of_dropped(&self, catalog: u64) -> Option<Vec<Vec<String>>> {
        if let Name::Folded(name) = &self.wanted.database {
            return self.levels(name, |levels| Some(keys::dropped_below(catalog, levels)));
        }

        // Each step reads one key, and then jumps over the other keys of the same database.
        let first = |from: Option<&[u8]>| {
            DROPPED.page_prefix(self.store, &catalog, from, 1).entries.pop().map(|(key, _)| key.1)
        };
        let next =
            |levels: &Levels| first(Some(&prefix_end(&DROPPED.prefix(&(catalog, levels.clone())))));
        self.budget.all(std::iter::successors(first(None), next).map(|levels| levels.0))
    }

    /// Returns the stored namespaces, each as its levels, that a name with dots can mean. For
    /// example, `a.b` can mean `["a", "b"]`, `["A", "b"]` or `["a.b"]`. `below` takes the outer
    /// levels, and returns the key prefix under which the names of their children are stored.
    fn levels(
        &self,
        name: &str,
        below: impl Fn(&[String]) -> Option<Vec<u8>>,
    ) -> Option<Vec<Vec<String>>> {
        // Each open item has the levels that were found so far, and the rest of the name.
        let mut open = vec![(Vec::new(), name)];
        let mut found = Vec::new();
        while let Some((outer, rest)) = open.pop() {
            let Some(prefix) = below(&outer) else { continue };
            // A level may itself contain dots, so each dot may or may not end the level.
            for end in rest.match_indices('.').map(|(at, _)| at).chain([rest.len()]) {
                for level in self.spellings(&prefix, &rest[..end])? {
                    let levels = [&outer[..], &[level]].concat();
                    match rest.get(end + 1..) {
                        Some(rest) => open.push((levels, rest)),
                        None => found.push(levels),
                    }
                }
            }
        }
        Some(found)
    }

    /// Returns the names that follow `prefix` in keys and equal the lower-case `name` but for their
    /// case. Jumps from each stored name to the next possible spelling.
    fn spellings(&self, prefix: &[u8], name: &str) -> Option<Vec<String>> {
        let mut found = Vec::new();
        // No name has a control character, so the keys of the last spelling are below this end.
        let high = [prefix, name.as_bytes(), &[1]].concat();
        // Upper case sorts before lower case, so this is the lowest spelling.
        let first = [prefix, name.to_ascii_uppercase().as_bytes()].concat();
        let mut from = if name.contains('\0') { None } else { Some(first) };

        while let Some(low) = from {
            self.budget.spend()?;
            let page = self.store.scan(&low, &high, false, 1);
            from = page.next;
            // The store of a point in time leaves out the rows that did not exist then. So its page
            // may be empty although more keys follow.
            let Some((key, _)) = page.pairs.first() else { continue };

            let stored = String::decode_key(&mut &key[prefix.len()..]).expect("stored keys decode");
            let next = spelling_after(name.as_bytes(), stored.as_bytes());
            from = next.map(|next| [prefix, &next].concat());
            if stored.eq_ignore_ascii_case(name) {
                found.push(stored);
            }
        }
        Some(found)
    }
}

/// Returns the lowest spelling of the lower-case `name` that sorts after `stored`. For `ab`, that
/// is `Ab` after `AB`, and `aB` after `Az`.
fn spelling_after(name: &[u8], stored: &[u8]) -> Option<Vec<u8>> {
    let common = name.iter().zip(stored).take_while(|(a, b)| a.eq_ignore_ascii_case(b)).count();
    // The result keeps as much of `stored` as possible, has a higher byte at `at`, and then the
    // lowest spelling of the rest.
    (0..name.len().min(common + 1)).rev().find_map(|at| {
        let cases = [name[at].to_ascii_uppercase(), name[at]];
        let higher = cases.into_iter().find(|case| Some(case) > stored.get(at))?;
        Some([&stored[..at], &[higher], &name[at + 1..].to_ascii_uppercase()].concat())
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_jump_skips_no_spelling() {
        let parts = ["", "0", "A", "B", "_", "a", "b", "z"];
        for number in 0..parts.len().pow(4) {
            let stored = [0, 3, 6, 9].map(|shift| parts[(number >> shift) & 7]).concat();
            let next = ["A_B", "A_b", "a_B", "a_b"].into_iter().find(|it| **it > *stored);
            assert_eq!(spelling_after(b"a_b", stored.as_bytes()), next.map(Vec::from), "{stored}");
        }
    }
}
