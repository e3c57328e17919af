//! The relation of a table whose keys and rows have types in Rust.

use quorate_wire::api::{Shape, StoredTable};
use quorate_wire::{Codec, Column, Constraint, Relation, Value};

use super::data::{Data, Types};
use super::lookup::{KeyColumn, KeyColumns};
use super::relation::{AnyRelation, AnyTable, EntryCells, IndexColumns, SelectedTable};
use crate::index::Index;
use crate::machine::{CheckPage, Context, RelationPage};
use crate::store::ReadStore;

/// A table as a relation: the parts of its key, and then the fields of its rows. The attribute
/// `table` makes one, and a machine that is written by hand can use it in `describe` and `scan`.
///
/// ```
/// # use quorate_guest::{*, testing::MemoryStore};
/// const CENTS: Table<(String, u32), i64> = Table::new(1);
/// let relation = KeyedRelation::new("cents", &CENTS, &["owner", "account"]);
///
/// let mut store = MemoryStore::default();
/// CENTS.put(&mut store, &("ann".into(), 7), &1250);
/// CENTS.put(&mut store, &("bob".into(), 8), &3);
/// let of_ann = Constraint { column: 0, operator: Operator::Eq, value: "Ann".into() };
/// let page = relation.page(&Context::default(), &store, &[of_ann], None);
/// assert_eq!(page.rows, [row!["ann", 7u32, 1250]]);
/// ```
pub struct KeyedRelation<K: 'static, V: 'static> {
    selected: SelectedTable<K, V, TypedCells<K, V>>,
}

struct TypedCells<K, V> {
    is_visible: Option<fn(&Context, &K, &V) -> bool>,
}

impl<K: KeyColumns, V: Data> EntryCells<K, V> for TypedCells<K, V> {
    fn key_columns(&self) -> &[KeyColumn] {
        K::COLUMNS
    }

    fn row_columns(&self) -> Vec<Column> {
        V::columns()
    }

    fn row_shape(&self, types: &mut Types) -> Shape {
        V::shape(types)
    }

    fn hides_rows(&self) -> bool {
        self.is_visible.is_some()
    }

    fn is_visible(&self, context: &Context, key: &K, row: &V) -> bool {
        self.is_visible.is_none_or(|is_visible| is_visible(context, key, row))
    }

    fn key_cells(&self, key: &K) -> Vec<Value> {
        key.cells()
    }

    fn row_cells(&self, row: &V, is_used: &dyn Fn(usize) -> bool) -> Vec<Value> {
        row.cells(is_used)
    }
}

impl<K: KeyColumns, V: Codec + Data> KeyedRelation<K, V> {
    /// Creates the relation of a [`Table`](crate::Table) or an
    /// [`IndexedTable`](crate::IndexedTable). `key` names the parts of the key.
    ///
    /// # Panics
    /// If the key has another number of parts.
    pub fn new(
        name: &'static str,
        table: &'static impl AnyTable<K, V>,
        key: &'static [&'static str],
    ) -> Self {
        assert_eq!(key.len(), K::COLUMNS.len(), "{name} must name each part of its key");
        let cells = TypedCells { is_visible: None };
        Self { selected: SelectedTable { name, table, key, indexes: Vec::new(), cells } }
    }

    /// Lets conditions on these columns use an index of the table. The indexed value of each row
    /// must be exactly these columns, or SELECT would miss rows.
    ///
    /// # Panics
    /// If the index has another number of parts.
    #[must_use]
    pub fn indexed<I: KeyColumns>(
        mut self,
        index: &'static Index<K, V, I>,
        names: &'static [&'static str],
    ) -> Self {
        let name = self.selected.name;
        assert_eq!(names.len(), I::COLUMNS.len(), "name each column of an index of {name}");
        self.selected.indexes.push(IndexColumns { index, names, parts: I::COLUMNS });
        self
    }

    /// Shows a user only the rows for which a function returns true.
    #[must_use]
    pub fn visible(mut self, is_visible: fn(&Context, &K, &V) -> bool) -> Self {
        self.selected.cells.is_visible = Some(is_visible);
        self
    }

    /// Returns the relation for [`Description::relations`](crate::Description::relations).
    pub fn describe(&self, database: &str) -> Relation {
        self.selected.describe(database)
    }

    /// Returns one page, for [`Machine::scan`](crate::Machine::scan). It may have rows that a
    /// constraint excludes, because the host filters again.
    pub fn page(
        &self,
        context: &Context,
        store: &dyn ReadStore,
        constraints: &[Constraint],
        cursor: Option<&[u8]>,
    ) -> RelationPage {
        self.selected.page(context, store, constraints, cursor)
    }
}

impl<K: KeyColumns, V: Codec + Data> AnyRelation for KeyedRelation<K, V> {
    fn name(&self) -> &str {
        self.selected.name
    }

    fn describe(&self, database: &str) -> Relation {
        self.describe(database)
    }

    fn layout(&self, types: &mut Types) -> StoredTable {
        self.selected.layout(types)
    }

    fn page(
        &self,
        context: &Context,
        store: &dyn ReadStore,
        constraints: &[Constraint],
        cursor: Option<&[u8]>,
    ) -> RelationPage {
        self.page(context, store, constraints, cursor)
    }

    fn check(&self, store: &dyn ReadStore, cursor: Option<&[u8]>) -> CheckPage {
        self.selected.check(store, cursor)
    }
}
