//! The schema, partition spec and sort order of a table or view, as rules get them.

use quorate_guest::versioned;

use super::table::{Table, UNPARTITIONED, UNSORTED, find};
use super::view::View;

mod pairing;

/// The size of the JSON of a schema, in bytes: about 2,000 fields.
const SCHEMA_BYTES_MAX: usize = 128 << 10;
/// The size of the JSON of a partition spec or sort order, in bytes.
const LAYOUT_BYTES_MAX: usize = 8 << 10;

/// Parts of a metadata document, as its JSON has them. A part that is too large or unknown is
/// `None`. A summary carries the structure if that changes, or if the state lacks it.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Structure {
    pub schema: Option<String>,
    pub spec: Option<String>,
    pub order: Option<String>,
}
versioned!(struct Structure { 1 = { schema, spec, order } });

/// The same parts in their document. To compare them copies nothing.
#[derive(Clone, Copy, PartialEq, Eq)]
pub struct BorrowedStructure<'a>([Option<&'a str>; 3]);

impl<'a> BorrowedStructure<'a> {
    pub fn of_table(table: &'a Table<'_>) -> Self {
        let schema = find(&table.schemas, table.current_schema_id, "schema");
        let (spec, order) = table.layout().ok().unzip();
        Self([schema.ok(), spec, order])
    }

    pub fn of_view(view: &'a View<'_>) -> Self {
        let schema =
            view.current_version().and_then(|it| find(&view.schemas, it.schema_id, "schema"));
        Self([schema.ok(), Some(UNPARTITIONED), Some(UNSORTED)])
    }

    pub fn structure(self) -> Structure {
        let Self([schema, spec, order]) = self;
        let fit = |text: Option<&str>, max| text.filter(|it| it.len() <= max).map(str::to_owned);
        Structure {
            schema: fit(schema, SCHEMA_BYTES_MAX),
            spec: fit(spec, LAYOUT_BYTES_MAX),
            order: fit(order, LAYOUT_BYTES_MAX),
        }
    }
}
