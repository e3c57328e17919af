//! `SHOW CATALOG RECYCLE BIN`: the dropped objects of all catalogs that can still be recovered.

use quorate_guest::{Failure, Listing, RelationName, RelationPage};
use quorate_sql::{Show, ShowFilter};

use crate::iceberg;
use crate::shared::grants::Access;
use crate::shared::keys::tag;
use crate::shared::sql::answer::Columns;
use crate::shared::sql::list::SHOW;
use crate::starrocks;

fn columns() -> Columns {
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

/// Returns one page of the rows that fulfil the condition, first those of Iceberg's catalogs. The
/// cursor is the key at which the page begins.
pub fn scan(
    access: &Access<'_>,
    filter: Option<&ShowFilter>,
    cursor: Option<&[u8]>,
) -> RelationPage {
    let mut page = match cursor {
        Some([tag::BIN, ..]) => starrocks::recycled(access, cursor),
        _ => {
            let page = iceberg::sql::recycled::scan(access, cursor);
            RelationPage { next: page.next.or_else(|| Some(vec![tag::BIN])), ..page }
        }
    };
    let columns = columns();
    page.rows.retain(|row| columns.fulfils(row, filter));
    page
}
