//! Relations that read only the rows which a condition on a key or an index allows.

use quorate_wire::api::StoredTable;
use quorate_wire::{Codec, Constraint, Relation, RelationColumn, RelationName};

use super::data::{Data, Types};
use super::lookup::{KeyColumn, KeyColumns, Lookup};
use crate::index::{Index, IndexedTable, Indexing};
use crate::machine::{CheckPage, Context, RelationPage};
use crate::store::{PAGE_BYTES, PAGE_ROWS_MAX, Page, ReadStore};
use crate::table::Table;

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
    name: &'static str,
    table: &'static dyn AnyTable<K, V>,
    key: &'static [&'static str],
    indexes: Vec<IndexColumns<K, V>>,
    is_visible: fn(&Context, &K, &V) -> bool,
}

/// An index, with the names and the types of its columns.
struct IndexColumns<K: 'static, V: 'static> {
    index: &'static dyn Indexing<K, V>,
    names: &'static [&'static str],
    parts: &'static [KeyColumn],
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

impl<K: KeyColumns, V: Codec> AnyTable<K, V> for IndexedTable<K, V> {
    fn rows(&self) -> &Table<K, V> {
        &self.table
    }

    fn check_indexes(&self, store: &dyn ReadStore, cursor: Option<&[u8]>) -> CheckPage {
        self.check(store, cursor, PAGE_ROWS_MAX)
    }
}

impl<K: KeyColumns, V: Codec + Data> KeyedRelation<K, V> {
    /// Creates the relation of a [`Table`] or an [`IndexedTable`]. `key` names the parts of the
    /// key.
    ///
    /// # Panics
    /// If the key has another number of parts.
    pub fn new(
        name: &'static str,
        table: &'static impl AnyTable<K, V>,
        key: &'static [&'static str],
    ) -> Self {
        assert_eq!(key.len(), K::COLUMNS.len(), "{name} must name each part of its key");
        Self { name, table, key, indexes: Vec::new(), is_visible: |_, _, _| true }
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
        assert_eq!(names.len(), I::COLUMNS.len(), "name each column of an index of {}", self.name);
        self.indexes.push(IndexColumns { index, names, parts: I::COLUMNS });
        self
    }

    /// Shows a user only the rows for which a function returns true.
    #[must_use]
    pub fn visible(self, is_visible: fn(&Context, &K, &V) -> bool) -> Self {
        Self { is_visible, ..self }
    }

    /// Returns the relation for [`Description::relations`](crate::Description::relations).
    pub fn describe(&self, database: &str) -> Relation {
        Relation { name: RelationName::new(database, self.name), columns: self.columns() }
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
        let (table, columns) = (self.table.rows(), self.columns());
        let mut best = (Lookup::new(table.tag, K::COLUMNS.iter().enumerate(), constraints), None);
        let is_one_row = best.0.narrowness().0 == K::COLUMNS.len();
        for index in self.indexes.iter().filter(|_| !is_one_row) {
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
        let entries = page.pairs.iter().map(|(key, value)| table.entry(key, value));
        let visible = entries.filter(|(key, value)| (self.is_visible)(context, key, value));
        let rows = visible.map(|(key, value)| [key.cells(), self.fields(value.cells())].concat());
        RelationPage { rows: rows.collect(), next: page.next }
    }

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
        let key = self.key.iter().zip(K::COLUMNS);
        let key = key.map(|(name, part)| RelationColumn::constrainable(name, part.column_type));
        let fields = self.fields(V::columns()).into_iter().map(|column| RelationColumn {
            constrainable: self.indexes.iter().any(|it| it.names.contains(&column.name.as_str())),
            name: column.name,
            column_type: column.column_type,
        });
        key.chain(fields).collect()
    }

    /// Leaves out the fields that repeat a part of the key under its name.
    fn fields<T>(&self, all: Vec<T>) -> Vec<T> {
        let is_own = V::columns().into_iter().map(|it| !self.key.contains(&it.name.as_str()));
        all.into_iter().zip(is_own).filter_map(|(field, is_own)| is_own.then_some(field)).collect()
    }
}

/// A [`KeyedRelation`] of any types.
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

impl<K: KeyColumns, V: Codec + Data> AnyRelation for KeyedRelation<K, V> {
    fn name(&self) -> &str {
        self.name
    }

    fn describe(&self, database: &str) -> Relation {
        self.describe(database)
    }

    fn layout(&self, types: &mut Types) -> StoredTable {
        let index = |index: &IndexColumns<K, V>| {
            (index.tag(), index.names.iter().map(|name| (*name).to_owned()).collect())
        };
        StoredTable {
            name: self.name.to_owned(),
            tag: self.table.rows().tag,
            key: K::COLUMNS.iter().map(|part| part.stored_as.to_owned()).collect(),
            row: V::shape(types),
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
        self.page(context, store, constraints, cursor)
    }

    fn check(&self, store: &dyn ReadStore, cursor: Option<&[u8]>) -> CheckPage {
        self.table.check_indexes(store, cursor)
    }
}
