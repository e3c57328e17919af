//! Relations that show the entries of a table.

use quorate_wire::{ColumnType, Failure, Relation, RelationColumn, RelationName, errors};

use crate::machine::{Context, RelationPage};
use crate::store::ReadStore;

/// A relation with a row for each entry of a table. [`table_relation!`](crate::table_relation)
/// makes one.
pub struct TableRelation {
    #[doc(hidden)]
    pub name: (&'static str, &'static str),
    #[doc(hidden)]
    pub columns: &'static [(&'static str, ColumnType)],
    #[doc(hidden)]
    pub page: fn(&Context, &dyn ReadStore, Option<&[u8]>) -> RelationPage,
}

impl TableRelation {
    /// The number of entries that one call of `scan` reads.
    pub const PAGE_ROWS: u32 = 256;

    /// Returns the relation for [`Description::relations`](crate::Description::relations).
    pub fn describe(&self) -> Relation {
        let column = |(name, column_type): &(&str, ColumnType)| {
            RelationColumn::new(name.trim_start_matches("r#"), *column_type)
        };
        Relation { name: self.name(), columns: self.columns.iter().map(column).collect() }
    }

    /// Returns one page of the relation among `all` that has this name, for
    /// [`Machine::scan`](crate::Machine::scan).
    ///
    /// # Errors
    /// Fails if none of them has the name.
    pub fn scan(
        all: &[Self],
        context: &Context,
        store: &dyn ReadStore,
        name: &RelationName,
        cursor: Option<&[u8]>,
    ) -> Result<RelationPage, Failure> {
        let found = all.iter().find(|relation| relation.name().matches(name));
        found.map(|relation| (relation.page)(context, store, cursor)).ok_or_else(|| {
            Failure::of(errors::NO_SUCH_TABLE, format!("relation '{name}' does not exist"))
        })
    }

    fn name(&self) -> RelationName {
        RelationName::new(self.name.0, self.name.1)
    }
}

/// Makes a [`TableRelation`] of a [`Table`](crate::Table) or an
/// [`IndexedTable`](crate::IndexedTable). Each column has a name, a [`ColumnType`] and its value.
///
/// The values are computed from key and value of an entry. A third parameter gets the [`Context`],
/// and `where` leaves entries out.
///
/// ```
/// # use quorate_guest::{*, testing::MemoryStore};
/// const ENDS: Table<String, u64> = Table::new(1);
/// const RELATIONS: &[TableRelation] = &[table_relation!("shop", "offers", ENDS,
///     |name, end_us, context| {
///         name: Text = name,
///         left_us: UInt = end_us - context.time_us,
///     } where end_us > context.time_us
/// )];
///
/// // In `describe`:
/// let relations: Vec<_> = RELATIONS.iter().map(TableRelation::describe).collect();
/// # let (mut store, name) = (MemoryStore::default(), &relations[0].name);
/// # let (context, cursor) = (&Context { time_us: 5, ..Context::default() }, None);
/// # ENDS.put(&mut store, &"old".into(), &5);
/// # ENDS.put(&mut store, &"tea".into(), &7);
/// # let store = &store;
/// // In `scan`:
/// let page = TableRelation::scan(RELATIONS, context, store, name, cursor)?;
/// assert_eq!(page.rows, [row!["tea", 2u64]]);
/// # Ok::<(), Failure>(())
/// ```
#[macro_export]
macro_rules! table_relation {
    (
        $database:expr, $name:expr, $table:expr,
        |$key:pat_param, $value:pat_param $(, $context:pat_param)?| {
            $($column:ident: $type:ident = $cell:expr),+ $(,)?
        } $(where $is_shown:expr)? $(,)?
    ) => {
        $crate::TableRelation {
            name: ($database, $name),
            columns: &[$((::std::stringify!($column), $crate::ColumnType::$type)),+],
            page: |_context, store, cursor| {
                $(let $context = _context;)?
                let page = $table.page(store, cursor, $crate::TableRelation::PAGE_ROWS);
                let mut rows = ::std::vec::Vec::with_capacity(page.entries.len());
                for ($key, $value) in page.entries {
                    $(let is_shown: bool = $is_shown; if !is_shown { continue; })?
                    rows.push($crate::row![$($cell),+]);
                }
                $crate::RelationPage { rows, next: page.next }
            },
        }
    };
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::testing::MemoryStore;
    use crate::{IndexedTable, Table, row};

    const WORDS: Table<(u32, u32), String> = Table::new(1);
    const SIZES: IndexedTable<u32, u64> = IndexedTable::new(2, &[]);
    const ALL: &[TableRelation] = &[
        table_relation!("d", "sizes", SIZES, |_, size| { size: UInt = size }),
        table_relation!("d", "words", WORDS, |(_, number), word| {
            number: UInt = number,
            r#type: Text = word,
        } where number >= 300 && !word.is_empty()),
    ];

    #[test]
    fn the_pages_have_the_described_columns_of_all_entries_that_are_shown() {
        let (mut store, context) = (MemoryStore::default(), Context::default());
        (0..600).for_each(|number| WORDS.put(&mut store, &(1, number), &"w".into()));
        let Relation { name, columns } = ALL[1].describe();
        let expected = [("number", ColumnType::UInt), ("type", ColumnType::Text)];
        assert_eq!(columns, expected.map(|(name, kind)| RelationColumn::new(name, kind)));
        let (mut rows, mut cursor, mut pages) = (Vec::new(), None::<Vec<u8>>, 0);
        while pages == 0 || cursor.is_some() {
            let page = TableRelation::scan(ALL, &context, &store, &name, cursor.as_deref());
            let page = page.expect("the relation exists");
            rows.extend(page.rows);
            (cursor, pages) = (page.next, pages + 1);
        }
        assert_eq!(pages, 3);
        assert_eq!(rows, (300..600u32).map(|number| row![number, "w"]).collect::<Vec<_>>());
        let other = TableRelation::scan(ALL, &context, &store, &RelationName::new("d", "x"), None);
        assert!(other.is_err_and(|failure| errors::NO_SUCH_TABLE.is(&failure)));
    }
}
