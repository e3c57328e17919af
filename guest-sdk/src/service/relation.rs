//! Relations that read only the rows which a condition on a key or an index allows.

use quorate_wire::api::{Shape, StoredTable};
use quorate_wire::layout::UNCHANGED_TAGS;
use quorate_wire::{Codec, Column, Constraint, Relation, RelationColumn, RelationName, Value};

use super::data::Types;
use super::lookup::{KeyColumn, Lookup};
use crate::index::{IndexedTable, Indexing};
use crate::key::Key;
use crate::machine::{CheckPage, Context, RelationPage};
use crate::store::{PAGE_BYTES, PAGE_ROWS_MAX, Page, ReadStore};
use crate::table::Table;

/// A table as a relation: the parts of its key, and then the fields of its rows.
pub struct SelectedTable<K: 'static, V: 'static, C> {
    pub name: &'static str,
    pub table: &'static dyn AnyTable<K, V>,
    /// The names of the key's parts.
    pub key: &'static [&'static str],
    pub indexes: Vec<IndexColumns<K, V>>,
    pub cells: C,
}

/// Shows the entries of a table to SELECT, by their types in Rust or by a description.
pub trait EntryCells<K, V> {
    fn key_columns(&self) -> &[KeyColumn];

    fn row_columns(&self) -> Vec<Column>;

    fn row_shape(&self, types: &mut Types) -> Shape;

    /// Returns whether the table has a function `visible`.
    fn hides_rows(&self) -> bool;

    fn is_visible(&self, context: &Context, key: &K, row: &V) -> bool;

    fn key_cells(&self, key: &K) -> Vec<Value>;

    /// Returns a cell for each of the row's columns. One whose position is not used may be NULL.
    fn row_cells(&self, row: &V, is_used: &dyn Fn(usize) -> bool) -> Vec<Value>;
}

/// An index, with the names and the types of its columns.
pub struct IndexColumns<K: 'static, V: 'static> {
    pub index: &'static dyn Indexing<K, V>,
    pub names: &'static [&'static str],
    pub parts: &'static [KeyColumn],
}

impl<K, V> IndexColumns<K, V> {
    fn tag(&self) -> u8 {
        self.index.range().0[0]
    }
}

/// A [`Table`] or an [`IndexedTable`].
pub trait AnyTable<K, V> {
    fn rows(&self) -> &Table<K, V>;

    fn check_indexes(&self, _store: &dyn ReadStore, _cursor: Option<&[u8]>) -> CheckPage {
        CheckPage::default()
    }
}

impl<K, V> AnyTable<K, V> for Table<K, V> {
    fn rows(&self) -> &Self {
        self
    }
}

impl<K: Key, V: Codec> AnyTable<K, V> for IndexedTable<K, V> {
    fn rows(&self) -> &Table<K, V> {
        &self.table
    }

    fn check_indexes(&self, store: &dyn ReadStore, cursor: Option<&[u8]>) -> CheckPage {
        // An index without a tag is in no layout, so the host knows nothing of it.
        let unchanged = store.get(UNCHANGED_TAGS).unwrap_or_default();
        let mut tags = self.indexes.iter().map(|it| it.index_tag()).chain([Some(self.table.tag)]);
        if tags.all(|tag| tag.is_some_and(|tag| unchanged.contains(&tag))) {
            return CheckPage::default();
        }

        self.check(store, cursor, PAGE_ROWS_MAX)
    }
}

impl<K: Key, V: Codec, C: EntryCells<K, V>> SelectedTable<K, V, C> {
    /// Reads the rows for a page of an index, until they fill a page.
    fn rows_of(&self, index: &dyn Indexing<K, V>, store: &dyn ReadStore, found: Page) -> Page {
        let (mut pairs, mut bytes) = (Vec::new(), 0);
        for (stored, _) in found.pairs {
            if bytes >= PAGE_BYTES {
                return Page { pairs, next: Some(stored) };
            }
            let key = index.key(&stored).map(|key| self.table.rows().stored_key(&key));
            let pair = key.and_then(|key| store.get(&key).map(|value| (key, value)));
            let Some(pair) = pair else { panic!("an index of {} names no row", self.name) };
            bytes += pair.1.len();
            pairs.push(pair);
        }
        Page { pairs, next: found.next }
    }

    fn columns(&self) -> Vec<RelationColumn> {
        let key = self.key.iter().zip(self.cells.key_columns());
        let key = key.map(|(name, part)| RelationColumn::constrainable(name, part.column_type));
        let fields = self.cells.row_columns().into_iter().filter(|column| self.is_own(column));
        let fields = fields.map(|column| RelationColumn {
            constrainable: self.indexes.iter().any(|it| it.names.contains(&column.name.as_str())),
            name: column.name,
            column_type: column.column_type,
        });
        key.chain(fields).collect()
    }

    /// Returns false for a field that repeats a part of the key under its name.
    fn is_own(&self, field: &Column) -> bool {
        !self.key.contains(&field.name.as_str())
    }
}

/// Returns whether the statement uses a column. A host that does not tell gets all columns.
fn is_used(constraints: &[Constraint], column: usize) -> bool {
    match constraints.iter().find(|it| it.column == Constraint::USED_COLUMNS) {
        Some(Constraint { value: Value::UInt(bits), .. }) => *bits & (1 << column.min(63)) != 0,
        _ => true,
    }
}

/// A [`SelectedTable`] of any types.
pub trait AnyRelation {
    fn name(&self) -> &str;

    fn describe(&self, database: &str) -> Relation;

    fn layout(&self, types: &mut Types) -> StoredTable;

    fn page(
        &self,
        context: &Context,
        store: &dyn ReadStore,
        constraints: &[Constraint],
        cursor: Option<&[u8]>,
    ) -> RelationPage;

    fn check(&self, store: &dyn ReadStore, cursor: Option<&[u8]>) -> CheckPage;
}

impl<K: Key, V: Codec, C: EntryCells<K, V>> AnyRelation for SelectedTable<K, V, C> {
    fn name(&self) -> &str {
        self.name
    }

    fn describe(&self, database: &str) -> Relation {
        Relation { name: RelationName::new(database, self.name), columns: self.columns() }
    }

    fn layout(&self, types: &mut Types) -> StoredTable {
        let index = |index: &IndexColumns<K, V>| {
            (index.tag(), index.names.iter().map(|name| (*name).to_owned()).collect())
        };
        StoredTable {
            name: self.name.to_owned(),
            tag: self.table.rows().tag,
            key: self.cells.key_columns().iter().map(|part| part.stored_as.to_owned()).collect(),
            row: self.cells.row_shape(types),
            indexes: self.indexes.iter().map(index).collect(),
        }
    }

    fn page(
        &self,
        context: &Context,
        store: &dyn ReadStore,
        constraints: &[Constraint],
        cursor: Option<&[u8]>,
    ) -> RelationPage {
        let (table, columns, parts) = (self.table.rows(), self.columns(), self.cells.key_columns());
        let mut best = (Lookup::new(table.tag, parts.iter().enumerate(), constraints), None);
        // A whole key names one row, so no index can be narrower.
        let is_one_row = best.0.narrowness().0 == parts.len();
        let candidates = if is_one_row { &[] } else { &self.indexes[..] };
        for index in candidates {
            let position = |name: &&str| columns.iter().position(|column| column.name == *name);
            let parts = index.names.iter().map_while(position).zip(index.parts);
            let lookup = Lookup::new(index.tag(), parts, constraints);
            let is_narrower = lookup.narrowness() > best.0.narrowness();
            if is_narrower && !store.is_incomplete_index(index.tag()) {
                best = (lookup, Some(index.index));
            }
        }
        let mut page = best.0.page(store, cursor);
        if let Some(index) = best.1 {
            page = self.rows_of(index, store, page);
        }

        let fields = self.cells.row_columns();
        let is_own = Vec::from_iter(fields.iter().map(|field| self.is_own(field)));
        let is_wanted = Vec::from_iter(fields.iter().map(|field| {
            let position = columns.iter().position(|column| column.name == field.name);
            self.is_own(field) && position.is_some_and(|at| is_used(constraints, at))
        }));
        let needs_row = self.cells.hides_rows() || is_wanted.contains(&true);

        // The key is always among the cells, because the host tells rows apart by their cells.
        let mut rows = Vec::with_capacity(page.pairs.len());
        for (key, value) in &page.pairs {
            let key = table.key(key);
            let mut cells = Vec::with_capacity(columns.len());
            cells.extend(self.cells.key_cells(&key));
            if needs_row {
                let row = table.value(value);
                if !self.cells.is_visible(context, &key, &row) {
                    continue;
                }
                let of_row = self.cells.row_cells(&row, &|field| is_wanted[field]);
                cells.extend(of_row.into_iter().zip(&is_own).filter(|it| *it.1).map(|it| it.0));
            }
            cells.resize(columns.len(), Value::Null);
            rows.push(cells);
        }
        RelationPage { rows, next: page.next }
    }

    fn check(&self, store: &dyn ReadStore, cursor: Option<&[u8]>) -> CheckPage {
        self.table.check_indexes(store, cursor)
    }
}
