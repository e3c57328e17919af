//! Reads a listing: an answer whose rows a module returns page by page.

use quorate_wire::{Column, Failure, Listing, Relation, RelationColumn, Rows, Value};

use super::guard::Guard;
use super::{Cancel, Limits, Relations, failure, table};

/// Reads all rows of a listing. Blocks, so it needs a thread that may block.
///
/// # Errors
/// Returns 3024 for the deadline, 1317 if it was cancelled, 1041 for memory, and 1104 for too many
/// rows. Errors of [`Relations::scan`] are passed on.
pub fn list(
    listing: Listing,
    relations: &dyn Relations,
    limits: &Limits,
    cancel: &Cancel,
) -> Result<Rows, Failure> {
    let guard = Guard::new(limits, cancel);
    let column = |column: &Column| RelationColumn::new(&column.name, column.column_type);
    let columns = listing.columns.iter().map(column).collect();
    let relation = Relation { name: listing.relation.clone(), columns };
    let (mut rows, mut cursor) = (Vec::new(), None::<Vec<u8>>);
    // The deadline also ends a listing whose pages never end.
    loop {
        guard.check()?;
        let page = relations.scan(&relation, &[], cursor.as_deref())?;
        if rows.len() + page.rows.len() > limits.rows_max {
            return Err(failure::rows(limits.rows_max));
        }
        let bytes = page.rows.iter().flatten().map(table::size).sum::<usize>();
        guard.charge(bytes + page.rows.len() * size_of::<Vec<Value>>())?;
        rows.extend(page.rows);
        cursor = page.next;
        if cursor.is_none() || listing.is_complete(rows.len()) {
            return Ok(listing.answer(rows));
        }
    }
}
