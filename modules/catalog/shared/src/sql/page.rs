//! Pages of relations and lists, which are built row by row.
//!
//! A page ends at a maximum number of rows, bytes or visits, so each call is short and needs little
//! memory however large the catalog is. A page may be empty although more pages follow.

use std::ops::ControlFlow;

use quorate_guest::{Codec, Failure, RelationPage, Value, codec, errors};

/// The maximum number of rows of a page.
const PAGE_ROWS_MAX: usize = 1024;
/// The number of bytes after which a page ends.
const PAGE_BYTES_MAX: usize = 200 << 10;
/// The maximum number of databases, tables, views and partitions that are visited for one page.
const PAGE_VISITS_MAX: usize = 2048;
/// The number of columns that count as one visit.
const VISIT_COLUMNS: usize = 64;

/// A row with a value for each column of its relation.
pub type Row = Vec<Value>;

/// The position of a row. Empty names sort before all others.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Position {
    /// The database.
    pub database: String,
    /// The object in the database.
    pub object: String,
    /// The number of the row among the rows of the object.
    pub row: u32,
    /// The position of a partition or of a namespace.
    pub part: Vec<u8>,
}
codec!(struct Position { database, object, row, part });

impl Position {
    /// Returns the position of the first row of an object.
    pub fn new(database: &str, object: &str) -> Self {
        let (database, object) = (database.to_owned(), object.to_owned());
        Self { database, object, ..Self::default() }
    }
}

/// A page that is being built.
pub struct Page<'a> {
    /// The position at which the page begins.
    pub start: Position,
    /// Returns whether a row belongs to the page.
    keeps: &'a dyn Fn(&Row) -> bool,
    rows: Vec<Row>,
    bytes: usize,
    visits: usize,
    next: Option<Position>,
}

impl Page<'_> {
    /// Returns the page after the one that ended with `cursor`. `fill` visits everything from
    /// [`start`](Self::start) on and adds the rows, until a call breaks because the page is full.
    /// The page gets the rows for which `keeps` is true.
    ///
    /// # Errors
    /// Fails if the cursor is invalid.
    pub fn build(
        cursor: Option<&[u8]>,
        keeps: &dyn Fn(&Row) -> bool,
        fill: impl FnOnce(&mut Page<'_>) -> ControlFlow<()>,
    ) -> Result<RelationPage, Failure> {
        let start = match cursor {
            None => Position::default(),
            Some(bytes) => Position::unpack(bytes)
                .map_err(|error| Failure::of(errors::OTHER, format!("cursor: {error}")))?,
        };
        let mut page = Page { start, keeps, rows: Vec::new(), bytes: 0, visits: 0, next: None };
        // `Break` only means that the page is full.
        let _ = fill(&mut page);
        Ok(RelationPage { rows: page.rows, next: page.next.map(|next| next.pack()) })
    }

    /// Counts a visit. Breaks if the page has had its maximum, so that the next page begins `here`.
    pub fn visit(&mut self, here: impl FnOnce() -> Position) -> ControlFlow<()> {
        if self.visits >= PAGE_VISITS_MAX {
            self.next = Some(here());
            return ControlFlow::Break(());
        }
        self.visits += 1;
        ControlFlow::Continue(())
    }

    /// Counts columns that were read, because a filter may leave no row of a wide table.
    pub fn pass_columns(&mut self, columns: usize) {
        self.visits += columns / VISIT_COLUMNS;
    }

    /// Adds a row. Breaks if the page is full, so that the next page begins with the row.
    pub fn add(&mut self, row: Row, here: impl FnOnce() -> Position) -> ControlFlow<()> {
        if self.rows.len() >= PAGE_ROWS_MAX || self.bytes >= PAGE_BYTES_MAX {
            self.next = Some(here());
            return ControlFlow::Break(());
        }
        if (self.keeps)(&row) {
            self.bytes += row.iter().map(size).sum::<usize>();
            self.rows.push(row);
        }
        ControlFlow::Continue(())
    }

    /// Adds the rows of the object `here`, without those that earlier pages contain.
    pub fn add_all(&mut self, here: &Position, rows: Vec<Row>) -> ControlFlow<()> {
        self.add_each(here, rows, |row| row)
    }

    /// Adds a row for each item of the object `here`. Calls `make` only for those of this page.
    pub fn add_each<T>(
        &mut self,
        here: &Position,
        items: impl IntoIterator<Item = T>,
        make: impl Fn(T) -> Row,
    ) -> ControlFlow<()> {
        let Position { database, object, part, .. } = &self.start;
        let begun = (database, object, part) == (&here.database, &here.object, &here.part);
        let skipped = if begun { self.start.row } else { 0 };
        for (row, item) in (0..).zip(items).skip(skipped as usize) {
            self.add(make(item), || Position { row, ..here.clone() })?;
        }
        ControlFlow::Continue(())
    }
}

/// Returns the approximate encoded size of a value.
fn size(value: &Value) -> usize {
    match value {
        Value::Text(text) => 4 + text.len(),
        Value::Bytes(bytes) => 4 + bytes.len(),
        Value::Null | Value::Int(_) | Value::UInt(_) | Value::Double(_) => 5,
    }
}
