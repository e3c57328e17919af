//! The form of the answer to `SHOW CATALOG RECYCLE BIN`.

use quorate_guest::{Failure, Listing, RelationName};
use quorate_sql::{Show, ShowFilter};

use super::answer::Columns;
use super::list::SHOW;

/// Returns the columns of the answer.
pub fn columns() -> Columns {
    let names = "Name, Type, Catalog, Database, DropTime, RecoverableUntil, User, PurgesFiles";
    Columns::new(names.split(", ")).timestamps(&["DropTime", "RecoverableUntil"])
}

/// Names the relation with the rows of the statement.
///
/// # Errors
/// Fails if the condition names an unknown column.
pub fn listing(filter: Option<ShowFilter>) -> Result<Listing, Failure> {
    columns().check(filter.as_ref())?;
    let statement = Show::RecycleBin(filter).to_string();
    Ok(Listing::new(RelationName::new(SHOW, &statement), columns().0))
}
