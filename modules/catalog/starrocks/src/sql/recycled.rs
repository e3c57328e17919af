//! Rows of `SHOW CATALOG RECYCLE BIN`: what `RECOVER` can bring back now.

use quorate_guest::RelationPage;

use crate::bin::{self, BIN, Dropped, Slot, TOP};
use crate::keys::{self, DATABASES};
use crate::shared::calendar::timestamp_text;
use crate::shared::grants::{Access, INTERNAL, Securable};
use crate::shared::model::RECOVERABLE_US;
use crate::shared::names::CATALOG;
use crate::shared::sql::page::Row;

/// The number of entries that are visited for one page.
const PAGE_VISITS: u32 = 250;

/// Converts the row of an entry in `SHOW CATALOG RECYCLE BIN` to that of another list.
type Form = fn(Slot, Row) -> Row;

/// Returns one page of `SHOW CATALOG RECYCLE BIN`.
pub fn scan(access: &Access<'_>, cursor: Option<&[u8]>) -> RelationPage {
    page(access, cursor, |_, row| row)
}

/// Returns one page of `information_schema.recyclebin_catalogs`.
pub(super) fn relation(access: &Access<'_>, cursor: Option<&[u8]>) -> RelationPage {
    page(access, cursor, |((database, table), id), shown| {
        let mut ids = [database, table, id].into_iter().filter(|id| *id != 0);
        let mut id = || ids.next().map(u64::cast_signed).into();
        vec![shown[1].clone(), shown[0].clone(), id(), id(), id(), shown[4].clone()]
    })
}

/// Returns one page, without objects on which the caller has no privilege, and without those whose
/// database or table is dropped too.
fn page(access: &Access<'_>, cursor: Option<&[u8]>, form: Form) -> RelationPage {
    let page = BIN.page(access.store, cursor, PAGE_VISITS);
    let mut rows = Vec::new();
    // The record of a table may be large, so a page reads at most one.
    let mut partitioned: Option<(u64, Option<String>)> = None;
    for (slot @ ((database, table), _), dropped) in page.entries {
        if table == 0 {
            rows.extend(row(access, slot, dropped, None).map(|row| form(slot, row)));
            continue;
        }
        let (known, name) = partitioned.get_or_insert_with(|| {
            let names = keys::names_of(access.store, bin::table_on(database, table));
            (table, names.and_then(|names| names.object))
        });
        if *known != table {
            return RelationPage { rows, next: Some(bin::ENTRIES.stored_key(&slot)) };
        }
        rows.extend(row(access, slot, dropped, name.as_deref()).map(|row| form(slot, row)));
    }
    RelationPage { rows, next: page.next }
}

/// Returns the row of an entry. `table` is the name of a partition's table.
fn row(access: &Access<'_>, slot: Slot, dropped: Dropped, table: Option<&str>) -> Option<Row> {
    let Dropped { name, at, user, .. } = dropped;
    let (kind, name, is_seen) = match slot {
        (TOP, id) => ("Database", name, access.sees(Securable::database(INTERNAL, id))),
        ((database, 0), id) => {
            let is_seen = access.sees(bin::parked(id)) || access.sees(bin::table_on(database, id));
            ("Table", name, is_seen)
        }
        ((database, id), _) => {
            ("Partition", format!("{}.{name}", table?), access.sees(bin::table_on(database, id)))
        }
    };
    let database = match slot {
        _ if !is_seen => return None,
        (TOP, _) => name.clone(),
        ((database, _), _) => DATABASES.get(access.store, &database)?.name,
    };
    let (dropped, until) =
        (timestamp_text(at.time_us), timestamp_text(at.time_us + RECOVERABLE_US));
    let row = [&name, kind, CATALOG, &database, &dropped, &until, &user, "false"];
    Some(row.map(Into::into).into())
}
