//! The tables of a service, also the hidden ones: their layout, and the steps that the host asks
//! for when a version becomes active.

use quorate_wire::layout::{
    ConversionLayout, IndexLayout, IndexStep, Layout, Node, NodeId, Nodes, TableLayout,
};
use quorate_wire::{Codec, Failure, errors};

use super::conversion::Conversion;
use crate::index::IndexedTable;
use crate::key::Key;
use crate::machine::undecodable;
use crate::store::{ReadStore, WriteStore};
use crate::table::Table;

/// The result of a step: the cursor of the next one.
pub(super) type Stepped = Result<Option<Vec<u8>>, Failure>;
/// A function with the attribute `migrate`.
type Migrate = fn(&mut dyn WriteStore, u32, Option<&[u8]>) -> Stepped;

/// The declarations about the store in a `mod` with the attribute `service`.
pub struct Declarations {
    pub schema: u32,
    pub tables: fn() -> Vec<Declared>,
    /// The tag of each index in the `mod`, with its function.
    pub indexes: fn() -> Vec<(u8, IndexFunction)>,
    pub conversions: fn() -> Vec<Conversion>,
    pub migrate: Option<Migrate>,
}

#[derive(Clone, Copy)]
pub enum IndexFunction {
    /// The macro has written the function for these columns.
    Columns(&'static [&'static str]),
    /// The author has written this source.
    Source(&'static str),
}

/// The names that the source gives to a table.
#[derive(Clone, Copy)]
pub struct TableNames {
    pub name: &'static str,
    pub first_name: &'static str,
    /// The names of the key's parts. A hidden table has none.
    pub key: &'static [&'static str],
}

/// A table of any types.
pub struct Declared {
    names: TableNames,
    pub(super) table: Box<dyn AnyRows>,
}

/// Any constant of the `mod`. Only the compiler knows whether its type is that of a table.
pub struct Constant<T>(pub T);

/// The methods of a [`Constant`] that is no table. The compiler prefers the inherent ones.
pub trait NoTable: Sized {
    fn declared(self, _: TableNames) -> Option<Declared> {
        None
    }
}

impl<T> NoTable for Constant<T> {}

impl<K: Key + 'static, V: Codec + 'static> Constant<Table<K, V>> {
    pub fn declared(self, names: TableNames) -> Option<Declared> {
        Constant(self.rows()).declared(names)
    }

    pub fn rows(self) -> IndexedTable<K, V> {
        IndexedTable::new(self.0.tag, &[])
    }
}

impl<K: Key, V: Codec> Constant<IndexedTable<K, V>> {
    pub fn declared(self, names: TableNames) -> Option<Declared> {
        Some(Declared { names, table: Box::new(self.0) })
    }

    pub fn rows(self) -> IndexedTable<K, V> {
        self.0
    }
}

/// The keys that an index has for some rows.
pub(super) struct IndexPage {
    pub keys: Vec<Vec<u8>>,
    /// The stored key of the next row.
    pub next: Option<Vec<u8>>,
}

pub(super) trait AnyRows {
    fn layout(&self, of: &Declarations, names: TableNames, nodes: &mut Nodes) -> TableLayout;

    fn has_index(&self, tag: u8) -> bool;

    fn index_page(&self, store: &dyn ReadStore, step: &IndexStep) -> IndexPage;
}

/// Returns the node of a key whose parts have these names, or none.
pub(super) fn named_parts(parts: Vec<NodeId>, names: &[&str], nodes: &mut Nodes) -> NodeId {
    let names = names.iter().copied().chain(std::iter::repeat(""));
    nodes.add(Node::sequence(names.zip(parts)))
}

impl<K: Key, V: Codec> AnyRows for IndexedTable<K, V> {
    fn layout(&self, of: &Declarations, names: TableNames, nodes: &mut Nodes) -> TableLayout {
        let functions = (of.indexes)();
        let indexes = self.indexes.iter().filter_map(|index| {
            let tag = index.index_tag()?;
            let parts = index.indexed_parts(nodes);
            let (columns, source) = match functions.iter().find(|(own, _)| *own == tag) {
                Some((_, IndexFunction::Columns(columns))) => (*columns, None),
                Some((_, IndexFunction::Source(source))) => (&[][..], Some((*source).to_owned())),
                None => (&[][..], Some(String::new())),
            };
            Some(IndexLayout { tag, columns: named_parts(parts, columns, nodes), source })
        });
        TableLayout {
            indexes: indexes.collect(),
            name: names.name.to_owned(),
            first_name: names.first_name.to_owned(),
            tag: self.table.tag,
            key: named_parts(K::stored_parts(nodes), names.key, nodes),
            row: V::stored_as(nodes),
        }
    }

    fn has_index(&self, tag: u8) -> bool {
        self.indexes.iter().any(|index| index.index_tag() == Some(tag))
    }

    fn index_page(&self, store: &dyn ReadStore, step: &IndexStep) -> IndexPage {
        let page = self.page(store, step.from.as_deref(), step.rows_max);
        let index = self.indexes.iter().find(|index| index.index_tag() == Some(step.tag));
        let keys = page.entries.iter().filter_map(|(key, row)| index?.stored(key, row));
        IndexPage { keys: keys.collect(), next: page.next }
    }
}

impl Declarations {
    pub fn layout(&self, runs_jobs: bool) -> Layout {
        let mut nodes = Nodes::default();
        let mut tables: Vec<TableLayout> = Vec::new();
        for Declared { names, table } in (self.tables)() {
            let layout = table.layout(self, names, &mut nodes);
            match tables.iter_mut().find(|other| other.tag == layout.tag) {
                None => tables.push(layout),
                // Only the functions know which of two constants reads which rows.
                Some(other) => {
                    other.row =
                        nodes.add(Node::Unknown(format!("{} or {}", other.name, names.name)));
                    other.key = other.row;
                }
            }
        }
        let conversion = |it: &Conversion| -> ConversionLayout { it.layout(&mut nodes) };
        let conversions = (self.conversions)().iter().map(conversion).collect();
        let migrates_by_hand = self.migrate.is_some();
        Layout { nodes: nodes.all, tables, conversions, migrates_by_hand, runs_jobs }
    }

    /// Adds the schemas that the conversions read to a list of the description.
    pub fn add_converted_schemas(&self, migrates_from: &mut Vec<u32>) {
        for conversion in (self.conversions)() {
            if !migrates_from.contains(&conversion.from_schema) {
                migrates_from.push(conversion.from_schema);
            }
        }
    }

    /// Takes one step: of building an index, of a conversion, or of the author's migration. With
    /// conversions, a cursor has the number of the function and that function's own cursor.
    pub fn migrate(&self, store: &mut dyn WriteStore, from: u32, cursor: Option<&[u8]>) -> Stepped {
        let mut conversions = (self.conversions)();
        conversions.retain(|conversion| conversion.from_schema == from);
        if from == self.schema
            && let Some(Ok(step)) = cursor.map(IndexStep::unpack)
        {
            return self.build_index(store, &step);
        }
        if conversions.is_empty() {
            let migrate = self.migrate.ok_or_else(|| cannot_migrate(from))?;
            return migrate(&mut self.store(store), from, cursor);
        }
        let cursor = cursor.map(<(u32, Option<Vec<u8>>)>::unpack).transpose();
        let (function, at) = cursor.map_err(undecodable)?.unwrap_or_default();
        let next = match (conversions.get(function as usize), self.migrate) {
            (Some(conversion), _) => conversion.step(store, at.as_deref())?,
            (None, Some(migrate)) => migrate(&mut self.store(store), from, at.as_deref())?,
            (None, None) => None,
        };
        let is_last = function as usize >= conversions.len();
        Ok(match next {
            Some(at) => Some((function, Some(at)).pack()),
            None => (!is_last).then(|| (function + 1, None::<Vec<u8>>).pack()),
        })
    }

    fn build_index(&self, store: &mut dyn WriteStore, step: &IndexStep) -> Stepped {
        let tables = (self.tables)();
        let Some(declared) = tables.iter().find(|it| it.table.has_index(step.tag)) else {
            return Err(Failure::of(errors::OTHER, format!("no table has index {}", step.tag)));
        };
        let IndexPage { keys, next } = declared.table.index_page(store, step);
        keys.iter().for_each(|key| store.put(key, &[]));
        Ok(next)
    }
}

fn cannot_migrate(from: u32) -> Failure {
    let message = format!(
        "cannot migrate from schema {from}; add a function with #[convert] or #[migrate], or keep \
         the schema: a new field or index needs no new one"
    );
    Failure::of(errors::OTHER, message)
}
