//! The system table `quorate.restores`: the progress and the results of large restores and merges.
//!
//! Each row is one *publication* (an atomic publish). It holds a lock while it runs, so a row
//! without a lock has ended. The host calls [`scan`] for each page of a `SELECT`.

use quorate_guest::{ColumnType, Relation, RelationColumn, RelationName, RelationPage, Value};

use crate::format::names::dotted;
use crate::shared::calendar::timestamp_text;
use crate::shared::changes::DATABASE;
use crate::shared::grants::{Access, Securable};
use crate::state::keys::WAREHOUSES;
use crate::state::merge::MERGES;
use crate::state::publication::{Lock, PUBLICATIONS, Publication};
use crate::state::restore::large::Large;
use crate::state::restore::plan::parts::RestorePass;

/// The name of the relation.
pub const NAME: &str = "restores";
/// The number of restores that are visited for one page.
const PAGE_ROWS: u32 = 100;

/// Returns the description for the host.
pub fn describe() -> Relation {
    let columns = [
        ("Restore", ColumnType::Int),
        ("Catalog", ColumnType::Text),
        ("Database", ColumnType::Text),
        ("User", ColumnType::Text),
        ("State", ColumnType::Text),
        ("Objects", ColumnType::Int),
        ("Prepared", ColumnType::Int),
        ("StepsToSettle", ColumnType::Int),
        ("Before", ColumnType::Text),
        ("StartTime", ColumnType::Timestamp),
        ("Message", ColumnType::Text),
        ("Branch", ColumnType::Text),
    ];
    let columns = columns.map(|(name, kind)| RelationColumn::new(name, kind)).into();
    Relation { name: RelationName::new(DATABASE, NAME), columns }
}

/// Returns one page, with the restores in the catalogs that the caller sees.
pub fn scan(access: &Access<'_>, cursor: Option<&[u8]>) -> RelationPage {
    let page = PUBLICATIONS.page(access.store, cursor, PAGE_ROWS);
    let rows = page.entries.into_iter().filter_map(|(number, one)| row(access, number, one));
    RelationPage { rows: rows.collect(), next: page.next }
}

/// Returns the row of a publication, unless the caller has no privilege in its catalog.
fn row(access: &Access<'_>, number: u64, publication: Publication) -> Option<Vec<Value>> {
    // `on` names the restored database or catalog in the form that privileges use. `tally` counts
    // the objects that may differ, and those that are prepared. `before` has the catalog's version
    // from before the changes, such as `1:4711`.
    let Large { restore, on, cursor, tally, before } = Large::of(&publication);
    let warehouse = WAREHOUSES.get(access.store, &restore.warehouse);
    let warehouse = warehouse.filter(|found| access.sees(Securable::catalog(found.id)))?;

    let lock = Lock::of(access.store, number);
    let state = match &lock {
        // Readers see the changes, but they are still being written to the state.
        Some(lock) if lock.visible.is_some() => "VISIBLE",
        // The first pass finds the tables and views that may differ.
        Some(_) if cursor.pass == RestorePass::Survey => "COMPARING",
        Some(_) => "PREPARING",
        None if publication.refusal.is_some() => "FAILED",
        None => "DONE",
    };

    // The message may name any object, so only the restore's own user and a caller with full access
    // get it.
    let is_told = access.is_full() || restore.user == access.context.caller.id;
    // The name of the database, in parts. It is empty for a whole catalog.
    let levels = restore.reach.levels();
    let shows_database = !levels.is_empty() && (is_told || access.sees(on));
    let database = shows_database.then(|| dotted(levels, None));
    let message = match &publication.refusal {
        Some(refusal) if is_told => Some(refusal.message.clone()),
        _ => None,
    };
    // Each batch of changes is first *tried*, and later *settled*: written to the state.
    let unsettled = if lock.is_some() { publication.tried - publication.settled } else { 0 };

    let int = |number: u64| Value::Int(number.cast_signed());
    Some(vec![
        int(number),
        warehouse.name.into(),
        database.into(),
        publication.caller().name.into(),
        state.into(),
        int(tally.found),
        int(tally.prepared),
        int(unsettled),
        before.map(|(position, _)| position).into(),
        timestamp_text(publication.began_us).into(),
        message.into(),
        // Only a merge has a branch.
        MERGES.get(access.store, &number).map(|merge| merge.name).into(),
    ])
}
