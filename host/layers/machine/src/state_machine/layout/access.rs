//! Finds the ways in which a version lets more users in than the last one. The findings decide
//! whether an activation needs the token, so they belong to level 10.

use quorate_wire::api::StoredTable;
use quorate_wire::layout::Fingerprint;

use super::record::Record;
use super::{RowChange, Weight};
use crate::state_machine::registry::Installed;

/// Compares a version with the last one that was active. `record` has the stored tables.
pub(super) fn widenings(last: &Installed, next: &Installed, record: &Record) -> Vec<RowChange> {
    let mut found = Vec::new();
    if next.description.guarded && !last.description.guarded {
        found.push("the module is guarded now, so users without USE MODULE can call it".to_owned());
    }

    for table in shown_tables(next) {
        let what = widening(last, next, table, record);
        found.extend(what.map(|what| format!("table {}: {what}", table.name)));
    }
    found.into_iter().map(|text| RowChange::new(Weight::Widened, text)).collect()
}

fn widening(
    last: &Installed,
    next: &Installed,
    table: &StoredTable,
    record: &Record,
) -> Option<&'static str> {
    // A migration can give a table another number, and a rename another name.
    let by_name = shown_tables(last).find(|old| old.name == table.name);
    let Some(old) = shown_tables(last).find(|old| old.tag == table.tag).or(by_name) else {
        let is_stored = record.table(table.tag).is_some()
            || record.tables.iter().any(|recorded| recorded.layout.name == table.name);
        return is_stored.then_some("it was private, and SELECT reads it now");
    };

    match (visibility(last, old), visibility(next, table)) {
        (Some(_), None) => Some("its `visible` is gone, so USE MODULE shows all rows"),
        (Some(old), Some(new)) if old != new => {
            Some("the source of its `visible` has changed, and may show more rows")
        }
        (old, Some(_))
            if next.description.guarded && (old.is_none() || !last.description.guarded) =>
        {
            Some("users without USE MODULE read the rows that `visible` allows")
        }
        _ => None,
    }
}

fn shown_tables(version: &Installed) -> impl Iterator<Item = &StoredTable> {
    version.api.iter().flat_map(|api| &api.tables)
}

fn visibility(version: &Installed, table: &StoredTable) -> Option<Fingerprint> {
    version.api.as_ref()?.visible_tables.get(&table.name).copied()
}
