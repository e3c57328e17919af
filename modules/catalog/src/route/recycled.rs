//! `SHOW CATALOG RECYCLE BIN`: the dropped objects of all catalogs that can still be recovered.

use catalog_iceberg as iceberg;
use quorate_guest::RelationPage;
use quorate_sql::ShowFilter;

use crate::shared::grants::Access;
use crate::shared::keys::tag;
use crate::shared::sql::recycled::columns;
pub use crate::shared::sql::recycled::listing;
use crate::starrocks;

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
            let page = iceberg::front::sql::recycled::scan(access, cursor);
            RelationPage { next: page.next.or_else(|| Some(vec![tag::BIN])), ..page }
        }
    };
    let columns = columns();
    page.rows.retain(|row| columns.fulfils(row, filter));
    page
}
