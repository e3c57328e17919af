//! The system table `quorate.history`: how far back each catalog can be read.
//!
//! A catalog keeps points in time (*moments*) for its retention and for its tags. Such a catalog
//! has a *journal* in the state, from which its row is made. The router calls `filtered` for each
//! page of a `SELECT`.
//!
//! The *retention* is the time for which all points in time are kept. A *tag* names and keeps one
//! of them. `id` is that of a catalog (*warehouse*).

use quorate_guest::{
    ColumnType, Constraint, Failure, Relation, RelationColumn, RelationName, RelationPage, Value,
    clock,
};

use crate::front::search::Search;
use crate::shared::calendar::timestamp_text;
use crate::shared::changes::DATABASE;
use crate::shared::duration;
use crate::shared::grants::{Access, Securable};
use crate::shared::sql::filter::{self, Wanted, narrowed};
use crate::shared::sql::page::Row;
use crate::state::holds::is_tagged;
use crate::state::keys::WAREHOUSES;
use crate::state::moments::{JOURNALS, Journal, TAG_ORDER};

/// The name of the relation.
pub const NAME: &str = "history";
/// The number of catalogs that are visited for one page.
const PAGE_ROWS: u32 = 100;

/// Returns the description for the host.
pub fn describe() -> Relation {
    let columns = vec![
        filter::column("Catalog", ColumnType::Text),
        RelationColumn::new("Retention", ColumnType::Text),
        RelationColumn::new("RetainedSince", ColumnType::Timestamp),
        RelationColumn::new("Tags", ColumnType::UInt),
        RelationColumn::new("OldestTagTime", ColumnType::Timestamp),
    ];
    Relation { name: RelationName::new(DATABASE, NAME), columns }
}

/// Returns one page, with the catalogs that keep moments and that the caller sees.
pub fn scan(access: &Access<'_>, cursor: Option<&[u8]>) -> RelationPage {
    let page = JOURNALS.page(access.store, cursor, PAGE_ROWS);
    let rows = page.entries.iter().filter_map(|(id, journal)| row(access, *id, journal));
    RelationPage { rows: rows.collect(), next: page.next }
}

/// Works as [`scan`], for the catalogs that the constraints name.
pub fn filtered(
    access: &Access<'_>,
    constraints: &[Constraint],
    cursor: Option<&[u8]>,
) -> Result<RelationPage, Failure> {
    let store = access.store;
    // The three functions find the wanted catalogs by name, make the row of one, and read a page
    // without a filter.
    narrowed(
        (Wanted::of(&describe(), constraints), cursor),
        |wanted, budget| Search { store, wanted, budget }.catalogs(),
        |id| row(access, *id, &JOURNALS.get(store, id)?),
        |cursor| Ok(scan(access, cursor)),
    )
}

/// Returns the row of a catalog, if it has a retention or tags, and if the caller sees it.
fn row(access: &Access<'_>, id: u64, journal: &Journal) -> Option<Row> {
    let store = access.store;
    let time = |time_us: Option<u64>| time_us.map_or(Value::Null, |us| timestamp_text(us).into());
    // `TAG_ORDER` is ordered by LSN, so its first tag is the oldest. It also lists the points in
    // time that backups keep, which are no tags and are skipped.
    let mut tags = TAG_ORDER.scan_prefix(store, &id).filter(|((_, _, name), _)| is_tagged(name));
    let is_shown =
        (journal.retention_us > 0 || journal.tags > 0) && access.sees(Securable::catalog(id));
    // The retention is counted back from `age_us`. That is the present, except that it stands still
    // while deletion is paused after a leap of the clocks.
    let age_us = clock::age_us(access.store, access.context.time_us);
    let since = (journal.retention_us > 0).then(|| journal.earliest_us(age_us));

    let catalog = WAREHOUSES.get(store, &id)?;
    if !is_shown {
        return None;
    }
    Some(vec![
        catalog.name.into(),
        duration::text(journal.retention_us).into(),
        time(since),
        Value::UInt(journal.tags),
        time(tags.next().map(|(_, time_us)| time_us)),
    ])
}
