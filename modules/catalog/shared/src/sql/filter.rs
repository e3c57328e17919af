//! Lets filters on catalog, database and table reach a relation.
//!
//! A relation first searches the indexes of names for the keys of the [`Wanted`] rows, and then
//! reads only these, in its usual order: see [`narrowed`]. A search may find too much, because the
//! host filters again, but never too little. It gives up at the end of its [`Budget`], and the
//! relation is then read whole.

use std::cell::Cell;

use quorate_guest::{
    Codec, ColumnType, Constraint, Failure, Operator, Relation, RelationColumn, RelationPage, Value,
};

use super::page::Row;
use crate::names::{Name, fold};
use crate::refusal::invalid;

/// The names of the columns with the catalog, the database and the table.
const PLACES: [[&str; 2]; 3] =
    [["Catalog", "catalog"], ["Database", "database_name"], ["Table", "object_name"]];
/// The maximum length of a name in an index of any catalog, in bytes.
const NAME_BYTES_MAX: usize = 2000;
/// The number of reads of one search. It also limits the number of keys in a cursor.
const SEARCH_READS_MAX: usize = 20_000;
/// The maximum numbers of keys and of rows of a page.
const PAGE_KEYS_MAX: usize = 64;
const PAGE_ROWS_MAX: usize = 500;
/// The first bytes of a cursor with the remaining keys, and of one with that of the whole relation.
const OF_KEYS: u8 = 0;
const OF_WHOLE: u8 = 1;

/// Describes a column. The host hands down filters on one with a catalog, database or table.
pub fn column(name: &str, column_type: ColumnType) -> RelationColumn {
    let constrainable = PLACES.as_flattened().contains(&name);
    RelationColumn { name: name.to_owned(), column_type, constrainable }
}

/// Returns the text that the constraints demand of the column at a position.
pub fn text(constraints: &[Constraint], at: Option<usize>) -> Name {
    let equal = constraints.iter().find_map(|one| match (&one.value, one.operator) {
        (Value::Text(text), Operator::Eq) if Some(one.column as usize) == at => Some(fold(text)),
        _ => None,
    });
    equal.map_or(Name::Any, Name::Folded)
}

/// Works as [`text`], for a name that is looked up in an index.
pub fn name(constraints: &[Constraint], at: Option<usize>) -> Name {
    match text(constraints, at) {
        Name::Folded(name) => indexed(&name),
        any => any,
    }
}

/// Returns the condition with which a name is looked up in an index, without regard to case.
pub fn indexed(name: &str) -> Name {
    // No object has the empty name, nor one that is too long for a key.
    Name::Folded(if name.len() > NAME_BYTES_MAX { String::new() } else { fold(name) })
}

/// The names that a query demands.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Wanted {
    /// The catalogs.
    pub catalog: Name,
    /// The databases.
    pub database: Name,
    /// The tables and views.
    pub table: Name,
}

impl Wanted {
    /// Returns the names in the constraints, or `None` if there is none.
    pub fn of(relation: &Relation, constraints: &[Constraint]) -> Option<Self> {
        let [catalog, database, table] = PLACES.map(|names| {
            name(constraints, relation.columns.iter().position(|it| names.contains(&&*it.name)))
        });
        Some(Self { catalog, database, table }).filter(|wanted| *wanted != Self::default())
    }

    /// Returns whether everything in the catalogs is wanted.
    pub fn is_whole_catalog(&self) -> bool {
        self.database == Name::Any && self.table == Name::Any
    }
}

/// The number of reads that a search has left.
pub struct Budget(Cell<usize>);

impl Budget {
    /// Allows so many reads.
    pub fn new(reads: usize) -> Self {
        Self(Cell::new(reads))
    }

    /// Counts a read. Returns `None` if none was left.
    pub fn spend(&self) -> Option<()> {
        self.0.set(self.0.get().checked_sub(1)?);
        Some(())
    }

    /// Returns all rows of a range, or `None` if they are too many.
    pub fn all<T>(&self, rows: impl Iterator<Item = T>) -> Option<Vec<T>> {
        rows.map(|row| self.spend().map(|()| row)).collect()
    }
}

/// Returns one page of a relation. `search` returns the keys of the wanted rows, or `None` if it
/// gives up. `rows` makes the rows of a key that the caller may see. `whole` reads a page of the
/// relation without a filter.
///
/// # Errors
/// Fails if the cursor is invalid, or if `whole` fails.
pub fn narrowed<K: Codec + Ord, R: IntoIterator<Item = Row>>(
    (wanted, cursor): (Option<Wanted>, Option<&[u8]>),
    search: impl FnOnce(&Wanted, &Budget) -> Option<Vec<K>>,
    rows: impl Fn(&K) -> R,
    whole: impl FnOnce(Option<&[u8]>) -> Result<RelationPage, Failure>,
) -> Result<RelationPage, Failure> {
    let Some(wanted) = wanted else { return whole(cursor) };
    let whole = |cursor| {
        let RelationPage { rows, next } = whole(cursor)?;
        Ok(RelationPage { rows, next: next.map(|next| [vec![OF_WHOLE], next].concat()) })
    };
    // The remaining keys, and the number of rows of the first one that earlier pages had.
    let (mut keys, sent): (Vec<K>, u64) = match cursor.and_then(<[u8]>::split_first) {
        Some((&OF_WHOLE, rest)) => return whole(Some(rest)),
        Some((_, rest)) => Codec::unpack(rest).map_err(|why| invalid(format!("cursor: {why}")))?,
        None => {
            let found = search(&wanted, &Budget::new(SEARCH_READS_MAX));
            let Some(mut keys) = found else { return whole(None) };
            keys.sort_unstable();
            keys.dedup();
            (keys, 0)
        }
    };
    let (mut page, mut end) = (RelationPage::default(), (PAGE_KEYS_MAX, 0));
    'keys: for (at, key) in keys.iter().enumerate().take(PAGE_KEYS_MAX) {
        for (number, row) in (0..).zip(rows(key)).filter(|(number, _)| at > 0 || *number >= sent) {
            if page.rows.len() == PAGE_ROWS_MAX {
                end = (at, number);
                break 'keys;
            }
            page.rows.push(row);
        }
    }
    if end.0 < keys.len() {
        page.next = Some([vec![OF_KEYS], (keys.split_off(end.0), end.1).pack()].concat());
    }
    Ok(page)
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Reads a relation whose search finds so many keys. The key `k` has `k` rows.
    fn read(keys: usize) -> Vec<Row> {
        let (mut all, mut cursor) = (Vec::new(), None::<Vec<u8>>);
        loop {
            let page = narrowed(
                (Some(Wanted::default()), cursor.as_deref()),
                |_, budget| budget.all((0..keys as u64).rev()),
                |key| (0..*key).map(|number| vec![number.into()]),
                |cursor| {
                    let next = cursor.is_none().then(|| vec![OF_KEYS]);
                    Ok(RelationPage { rows: vec![vec![format!("{cursor:?}").into()]], next })
                },
            );
            let RelationPage { rows, next } = page.unwrap();
            assert!(rows.len() <= PAGE_ROWS_MAX);
            all.extend(rows);
            cursor = next;
            if cursor.is_none() {
                return all;
            }
        }
    }

    #[test]
    fn pages_of_keys_lose_and_repeat_no_row() {
        let rows = (0..100_u64).flat_map(|key| 0..key).map(|number| vec![number.into()]);
        assert_eq!(read(100), rows.collect::<Vec<Row>>());
    }

    #[test]
    fn a_search_that_finds_too_much_gives_way_to_the_whole_relation() {
        assert_eq!(read(SEARCH_READS_MAX + 1), [["None".into()], ["Some([0])".into()]]);
    }
}
