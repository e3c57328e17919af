//! Gives the rows of `quorate.changes` the names that their objects have now, in both catalogs.

use catalog_iceberg::front::search::Search;
use catalog_iceberg::state::rules::bindings;
use quorate_guest::{Constraint, ReadStore, RelationPage};

use crate::shared::changes::{self, CURRENT_NAME_AT};
use crate::shared::grants::{ALL, Access, INTERNAL, Names, Securable};
use crate::shared::names::Name;
use crate::shared::sql::filter::{self, Budget, Wanted};
use crate::starrocks;

/// The number of reads with which a page searches the objects of one name.
const SEARCH_READS_MAX: usize = 1000;

/// Returns one page. A filter on the current name is turned into ids first, so that the objects of
/// all other changes need not be looked up.
pub(super) fn scan(
    access: &Access<'_>,
    constraints: &[Constraint],
    cursor: Option<&[u8]>,
) -> RelationPage {
    let wanted = match filter::name(constraints, Some(CURRENT_NAME_AT)) {
        Name::Folded(name) => objects_named(access.store, &name),
        _ => None,
    };
    changes::scan(access, constraints, cursor, wanted.as_deref(), |on| locate(access.store, on))
}

/// Returns the objects that a full name can mean, since any dot may end the name of the database.
/// Returns `None` for the name of a catalog, and if the search needs too many reads.
fn objects_named(store: &dyn ReadStore, name: &str) -> Option<Vec<Securable>> {
    let (catalog, rest) = name.split_once('.')?;
    let (catalog, budget) = (filter::indexed(catalog), &Budget::new(SEARCH_READS_MAX));
    let mut found = Vec::new();
    for end in rest.match_indices('.').map(|(at, _)| at).chain([rest.len()]) {
        let table = rest.get(end + 1..).map_or(Name::Any, filter::indexed);
        let database = filter::indexed(&rest[..end]);
        let wanted = &Wanted { catalog: catalog.clone(), database, table };
        found.extend(Search { store, wanted, budget }.places()?);
        found.extend(starrocks::places(store, wanted, budget)?);
    }
    Some(found)
}

/// Returns the present ids and the full name of an object, or `None` if it was dropped.
fn locate(store: &dyn ReadStore, on: Securable) -> Option<(Securable, String)> {
    if on.catalog == INTERNAL {
        let Names { catalog, database, object } = starrocks::names_of(store, on)?;
        let parts: Vec<String> = [catalog, database, object].into_iter().flatten().collect();
        return Some((on, parts.join(".")));
    }
    let id = [on.object, on.database, on.catalog].into_iter().find(|id| *id != ALL)?;
    let place = bindings::locate(store, on.catalog, id).filter(|place| !place.is_dropped)?;
    Some((place.on, place.full_name()))
}
