//! Reads the system tables of maintenance through the indexes of names, when a query has a filter
//! such as `WHERE Catalog = 'lake'`.
//!
//! The router calls [`scan`] for each page. Each call of `narrowed` gets three functions: one
//! searches the keys that may match the filter, one makes the rows of a key, and `whole` reads a
//! page without a filter. `whole` also serves if the search gives up and returns `None`.
//!
//! `wanted` has the names in the filter, and the `budget` limits the reads of a search. `live`
//! returns the ids of the wanted tables and views that are not dropped.

use quorate_guest::{Constraint, Failure, RelationPage};

use super::{health, relations};
use crate::format::names::dotted;
use crate::front::search::Search;
use crate::shared::grants::Access;
use crate::shared::sql::filter::{Wanted, narrowed};
use crate::state::keys::OBJECTS;
use crate::state::maintenance::model::{ENDED, ORDERS, PLANS, Subject, TALLIES, TASKS};
use crate::state::maintenance::queue::{ORDERS_SCHEMA, control};

/// Returns one page of a system table of maintenance, or `None` if `name` is not such a table.
pub fn scan(
    access: &Access<'_>,
    name: &str,
    constraints: &[Constraint],
    cursor: Option<&[u8]>,
) -> Option<Result<RelationPage, Failure>> {
    let relation = relations::describe().find(|relation| relation.name.name == name)?;
    let store = access.store;
    let asked = (Wanted::of(&relation, constraints), cursor);
    let whole =
        |cursor: Option<&[u8]>| Ok(relations::scan(access, name, cursor).unwrap_or_default());

    Some(match name {
        relations::HEALTH => narrowed(
            asked,
            |wanted, budget| {
                let search = Search { store, wanted, budget };
                search.in_catalogs(|catalog| search.live(catalog))
            },
            |id| health::row(access, &OBJECTS.get(store, id)?),
            whole,
        ),
        relations::COUNTS => narrowed(
            asked,
            |wanted, budget| Search { store, wanted, budget }.catalogs(),
            |id| {
                // A *tally* counts the tasks of one kind in a catalog.
                let tallies = TALLIES.scan_prefix(store, id);
                tallies.filter_map(|(key, tally)| relations::count(access, key, &tally))
            },
            whole,
        ),
        // `quorate.maintenance`, the list of tasks.
        _ => narrowed(
            asked,
            |wanted, budget| {
                // Earlier schemas lack the index of the tasks that users have ordered.
                if access.context.schema < ORDERS_SCHEMA {
                    return None;
                }
                tasks(&Search { store, wanted, budget })
            },
            |number| {
                let task = TASKS.get(store, number)?;
                relations::task(access, control(store).is_paused, *number, task)
            },
            whole,
        ),
    })
}

/// Returns the numbers of the wanted tasks. Each task is found in one of three places: in the plan
/// that has scheduled it, among the open orders of users, or among the ended tasks.
fn tasks(search: &Search<'_>) -> Option<Vec<u64>> {
    let Search { store, wanted, budget } = *search;
    // A *plan* schedules one kind of work for a table or catalog, and names its open task. Its key
    // begins with their ids. `ENDED` and `ORDERS` list the tasks that no plan names.
    let ended = ENDED.iter(store).map(|(_, number)| number);
    let unplanned = budget.all(ended.chain(ORDERS.all(store)).filter_map(|number| {
        TASKS.get(store, &number).map(|task| (number, task.warehouse, task.table))
    }))?;

    search.in_catalogs(|catalog| {
        let unplanned = unplanned.iter().filter(|(_, warehouse, _)| *warehouse == catalog);
        // No index of names finds the tables of a database that is being dropped. So all tasks of
        // the catalog are candidates while it has such tables, as they are if the filter names only
        // the catalog.
        if wanted.is_whole_catalog() || search.has_left_overs(catalog)? {
            let planned =
                budget.all(PLANS.scan_prefix(store, &catalog).map(|(_, plan)| plan.task))?;
            return Some(
                planned
                    .into_iter()
                    .flatten()
                    .chain(unplanned.map(|(number, ..)| *number))
                    .collect(),
            );
        }

        let mut ids = search.live(catalog)?;
        ids.sort_unstable();
        // The row of a task has the present name of its table, or else the last known name. So a
        // task is wanted if its table was found by name, or if its recorded name matches the
        // filter.
        let is_wanted = |Subject { id, levels, name, .. }: &Subject| {
            ids.binary_search(id).is_ok()
                || wanted.table.admits(name) && wanted.database.admits(&dotted(levels, None))
        };
        let unplanned = unplanned.filter(|(.., table)| table.as_ref().is_some_and(is_wanted));
        let plans = ids.iter().flat_map(|id| PLANS.scan_prefix(store, &(catalog, *id)));
        budget.all(
            plans.filter_map(|(_, plan)| plan.task).chain(unplanned.map(|(number, ..)| *number)),
        )
    })
}
