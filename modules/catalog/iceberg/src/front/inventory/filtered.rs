//! Reads `quorate.warehouse_tables` and `quorate.warehouse_folders` through the indexes of names,
//! when a query has a filter such as `WHERE Name = 'lake.shop.orders'`.
//!
//! The router calls [`scan`] for each page of the inventory. A filter *narrows* the scan: a
//! `Search` finds the ids that may match, and only their rows are made. Without a usable filter, or
//! if the search gives up (`None`), `inventory.rs` reads all rows.
//!
//! An *owner* is a database, table or view with its locations (*folders*). A *staged* table is one
//! whose creation is not committed yet. The `budget` limits the reads of a search. `Name::Any`
//! means no filter, and `Name::Folded` a name in lower case.

use quorate_guest::{Constraint, Failure, RelationPage};

use super::{FOLDERS, WAREHOUSES_NAME, ages, folder_of_branches, folders_of, tables_of};
use crate::front::maintenance::statements::check_worker;
use crate::front::search::Search;
use crate::shared::grants::Access;
use crate::shared::names::{Name, fold};
use crate::shared::sql::filter::{self, Wanted, narrowed};
use crate::state::keys::{OWNERS, STAGED, WAREHOUSES};
use crate::state::moments::HELD;

/// The positions of the columns with the catalog, the full name and the state.
const CATALOG_AT: usize = 0;
const NAME_AT: usize = 1;
const STATE_AT: usize = 3;
/// The first version of the state's layout (*schema*) in which each table has a row in [`OWNERS`].
pub(crate) const OWNERS_SCHEMA: u32 = 2;

/// Returns whether the scan of `relation` can use a filter on the column with the index `at`.
pub(super) fn narrows(relation: &str, at: usize) -> bool {
    ![WAREHOUSES_NAME, ages::NAME].contains(&relation)
        && [CATALOG_AT, NAME_AT, STATE_AT].contains(&at)
}

/// Works as [`super::scan`], for the objects that the constraints name.
pub fn scan(
    access: &Access<'_>,
    name: &str,
    constraints: &[Constraint],
    cursor: Option<&[u8]>,
) -> Result<RelationPage, Failure> {
    let store = access.store;
    let catalog = filter::name(constraints, Some(CATALOG_AT));
    let full_name = filter::text(constraints, Some(NAME_AT));
    let state = filter::text(constraints, Some(STATE_AT));
    // For a caller without the privileges, the scan is not narrowed, so that `inventory.rs` refuses
    // the caller.
    let is_narrowed = narrows(name, NAME_AT)
        && (catalog != Name::Any || full_name != Name::Any)
        && access.context.schema >= OWNERS_SCHEMA
        && check_worker(access).is_ok();

    // The three functions find the ids, make the rows of one id, and read a page without a filter.
    narrowed(
        (is_narrowed.then(|| Wanted { catalog, ..Wanted::default() }), cursor),
        |wanted, budget| {
            let search = Search { store, wanted, budget };
            // No index of names finds staged tables, or the tables that are kept only for points in
            // time. So each of these tables is a candidate, unless the filter on `State` excludes
            // it.
            let mut ids = match name {
                FOLDERS if state.admits("STAGED") => {
                    [search.catalogs()?, budget.all(STAGED.iter(store).map(|(_, id)| id))?].concat()
                }
                _ if name == FOLDERS || !state.admits("DROPPED") => Vec::new(),
                // `HELD` has the records that only points in time need. Its keys begin with the id.
                _ => budget.all(HELD.iter(store).map(|((id, _), _)| id))?,
            };
            ids.extend(search.in_catalogs(|catalog| owners(&search, catalog, &full_name))?);
            Some(ids)
        },
        |&id| match name {
            FOLDERS => match OWNERS.get(store, &id) {
                Some(owner) => folders_of(store, id, &owner),
                // The id of a catalog stands for the location of its branches.
                None => Vec::from_iter(
                    WAREHOUSES
                        .get(store, &id)
                        .and_then(|warehouse| folder_of_branches(store, &warehouse)),
                ),
            },
            _ => tables_of(store, id),
        },
        |cursor| super::scan(access, name, cursor),
    )
}

/// Returns the ids of the databases, and of the live and dropped objects, that may match
/// `full_name`. Returns `None` if the search gives up.
pub(crate) fn owners(search: &Search<'_>, catalog: u64, full_name: &Name) -> Option<Vec<u64>> {
    let mut ids = Vec::new();
    let mut add = |database, table| {
        let search = Search { wanted: &Wanted { database, table, ..Wanted::default() }, ..*search };
        ids.extend(search.databases(catalog)?.into_iter().map(|(_, id)| id));
        ids.extend([search.live(catalog)?, search.dropped(catalog)?].concat());
        Some(())
    };

    if let Name::Folded(name) = full_name {
        let start = fold(&WAREHOUSES.get(search.store, &catalog)?.name) + ".";
        let Some(rest) = name.strip_prefix(&start) else { return Some(Vec::new()) };
        // Names can contain dots, so `a.b.c` may be the table `b.c` in the database `a`, the table
        // `c` in `a.b`, or the database `a.b.c`. Each of these splits is tried.
        for end in rest.match_indices('.').map(|(at, _)| at).chain([rest.len()]) {
            let table = rest.get(end + 1..).unwrap_or_default();
            add(filter::indexed(&rest[..end]), filter::indexed(table))?;
        }
    } else {
        add(Name::Any, Name::Any)?;
    }

    // No index of names finds the tables of a database that is being dropped. While the catalog has
    // such tables, the search gives up.
    if search.has_left_overs(catalog)? { None } else { Some(ids) }
}
