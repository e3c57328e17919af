//! The relations of maintenance, as far as a filter on catalog, database or table wants them.

use quorate_guest::{Constraint, Failure, RelationPage};

use super::{health, relations};
use crate::format::names::dotted;
use crate::front::search::Search;
use crate::shared::grants::Access;
use crate::shared::sql::filter::{Wanted, narrowed};
use crate::state::keys::OBJECTS;
use crate::state::maintenance::model::{ENDED, ORDERS, PLANS, Subject, TALLIES, TASKS};
use crate::state::maintenance::queue::{ORDERS_SCHEMA, control};

/// Returns one page of a relation, or `None` if the name is none of these.
#[doc(hidden)]
pub fn scan(
    access: &Access<'_>,
    name: &str,
    constraints: &[Constraint],
    cursor: Option<&[u8]>,
) -> Option<Result<RelationPage, Failure>> {
    let relation = relations::describe().find(|relation| relation.name.name == name)?;
    let (store, asked) = (access.store, (Wanted::of(&relation, constraints), cursor));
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
                let tallies = TALLIES.scan_prefix(store, id);
                tallies.filter_map(|(key, tally)| relations::count(access, key, &tally))
            },
            whole,
        ),
        _ => narrowed(
            asked,
            |wanted, budget| {
                let is_indexed = access.context.schema >= ORDERS_SCHEMA;
                is_indexed.then(|| tasks(&Search { store, wanted, budget }))?
            },
            |number| {
                let task = TASKS.get(store, number)?;
                relations::task(access, control(store).is_paused, *number, task)
            },
            whole,
        ),
    })
}

/// Returns the numbers of the wanted tasks. A task is in a plan, or an open order, or has ended.
fn tasks(search: &Search<'_>) -> Option<Vec<u64>> {
    let Search { store, wanted, budget } = *search;
    let ended = ENDED.iter(store).map(|(_, number)| number);
    let unplanned = budget.all(ended.chain(ORDERS.all(store)).filter_map(|number| {
        TASKS.get(store, &number).map(|task| (number, task.warehouse, task.table))
    }))?;
    search.in_catalogs(|catalog| {
        let unplanned = unplanned.iter().filter(|(_, warehouse, _)| *warehouse == catalog);
        if wanted.is_whole_catalog() || search.has_left_overs(catalog)? {
            let planned = budget.all(PLANS.scan_prefix(store, &catalog).map(|(_, it)| it.task))?;
            return Some(planned.into_iter().flatten().chain(unplanned.map(|it| it.0)).collect());
        }
        let mut ids = search.live(catalog)?;
        ids.sort_unstable();
        // A task shows the present name of its table, or else the last known one.
        let is_wanted = |Subject { id, levels, name, .. }: &Subject| {
            ids.binary_search(id).is_ok()
                || wanted.table.admits(name) && wanted.database.admits(&dotted(levels, None))
        };
        let unplanned = unplanned.filter(|(.., table)| table.as_ref().is_some_and(is_wanted));
        let plans = ids.iter().flat_map(|id| PLANS.scan_prefix(store, &(catalog, *id)));
        budget.all(plans.filter_map(|(_, plan)| plan.task).chain(unplanned.map(|it| it.0)))
    })
}
