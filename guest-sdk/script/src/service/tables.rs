//! The tables and indexes of a script, as tables of the SDK whose keys and rows stay bytes.

use quorate_guest::api::Shape;
use quorate_guest::layout::{NodeId, Nodes};
use quorate_guest::service::{
    AnyRelation, ByteTable, Declared, EntryCells, EntryTypes, IndexColumns, IndexFunction,
    KeyBytes, KeyColumn, SelectedTable, StoredFields, TableNames, Types, ValueBytes,
};
use quorate_guest::store::prefix_end;
use quorate_guest::{Column, Context, Indexing, Reader, Table, Value as Cell};

use super::keys::{EntryType, KeyType};
use super::program;
use super::scope::{self, Scope, ScopeStore};
use super::values::{Converted, Unfit};
use crate::declared::{DeclaredIndex, DeclaredService, DeclaredTable, TableRole};
use crate::engine;
use crate::types::{Decoded, Type, read_whole};

pub struct ScriptTable {
    pub declared: &'static DeclaredTable,
    pub types: &'static EntryType,
    /// The table with its indexes.
    pub indexed: ByteTable,
    /// The table with its indexes of columns, for SELECT and for the check. A page of the check
    /// would lack the fuel for a costly function, and the host builds such an index anew anyway.
    selected: ByteTable,
    /// The store through which each access of a script goes.
    pub store: ScopeStore,
    pub indexes: &'static [ScriptIndex],
    indexings: &'static [&'static dyn Indexing<KeyBytes, ValueBytes>],
    key_names: Vec<&'static str>,
    key_columns: Vec<KeyColumn>,
}

impl ScriptTable {
    pub fn new(
        service: &'static DeclaredService,
        declared: &'static DeclaredTable,
    ) -> &'static Self {
        let key = KeyType::new(service, &declared.key);
        let types = &*Box::leak(Box::new(EntryType { key, value: service.type_at(declared.row) }));
        let indexes = declared.indexes.iter().map(|it| ScriptIndex::new(service, it, *types));
        let indexes = &*Vec::from_iter(indexes).leak();
        let indexings = indexes.iter().map(|index| index as &dyn Indexing<_, _>);
        let of_columns = indexes.iter().filter(|index| index.declared.function.is_none());
        let of_columns = of_columns.map(|index| index as &dyn Indexing<_, _>);
        let indexings = &*Vec::from_iter(indexings).leak();
        Box::leak(Box::new(Self {
            declared,
            indexings,
            types,
            indexed: ByteTable::new(declared.tag, indexings),
            selected: ByteTable::new(declared.tag, Vec::from_iter(of_columns).leak()),
            store: ScopeStore { types: Some(EntryTypes::Described(types)) },
            indexes,
            key_names: key.names(),
            key_columns: key.columns(),
        }))
    }

    /// Returns the table without its indexes. A write to it does not read the old row.
    pub fn plain(&self) -> Table<KeyBytes, ValueBytes> {
        Table::new(self.declared.tag)
    }

    /// Returns a copy of `indexed`.
    pub(super) fn with_indexes(&self) -> ByteTable {
        ByteTable::new(self.declared.tag, self.indexings)
    }

    pub(super) fn declaration(&'static self) -> Option<Declared> {
        let DeclaredTable { name, first_name, role, .. } = self.declared;
        let names = TableNames { name, first_name, key: &self.key_names };
        let types = EntryTypes::Described(self.types);
        (*role != TableRole::Earlier)
            .then(|| Declared::described(names, types, self.with_indexes()))
    }

    pub(super) fn index_functions(&'static self) -> impl Iterator<Item = (u8, IndexFunction)> {
        self.indexes.iter().map(|index| match index.declared.function {
            // Without a source that it can read, the host builds the index at each activation.
            Some(_) => (index.declared.tag, IndexFunction::Source("")),
            None => (index.declared.tag, IndexFunction::Columns(&index.names)),
        })
    }

    pub(super) fn relation(&'static self) -> Option<Box<dyn AnyRelation>> {
        if self.declared.role != TableRole::Shown {
            return None;
        }
        let of_columns = self.indexes.iter().filter(|index| index.declared.function.is_none());
        let columns = |index: &'static ScriptIndex| IndexColumns {
            index,
            names: &index.names,
            parts: &index.columns,
        };
        Some(Box::new(SelectedTable {
            name: &self.declared.name,
            table: &self.selected,
            key: &self.key_names,
            indexes: of_columns.map(columns).collect(),
            cells: self,
        }))
    }
}

fn intact<T>(decoded: Decoded<T>) -> T {
    decoded.unwrap_or_else(|error| panic!("{}", Unfit::from(error)))
}

impl EntryCells<KeyBytes, ValueBytes> for &ScriptTable {
    fn key_columns(&self) -> &[KeyColumn] {
        &self.key_columns
    }

    fn row_columns(&self) -> Vec<Column> {
        self.types.value.columns()
    }

    fn row_shape(&self, types: &mut Types) -> Shape {
        self.types.value.shape(types)
    }

    fn hides_rows(&self) -> bool {
        self.declared.visible.is_some()
    }

    fn is_visible(&self, context: &Context, key: &KeyBytes, row: &ValueBytes) -> bool {
        let Some(function) = self.declared.visible else { return true };
        let scope = Scope { context: Some(&|| context), ..Scope::pure("the function 'visible'") };
        scope.run_to_end(|| {
            let (row, key) =
                (self.types.value.to_script(&row.0)?, self.types.key.to_script(&key.0)?);
            let result = scope::call(function, &[row, key, program().context.clone()])?;
            result
                .bool()
                .ok_or_else(|| Unfit::expected("true or false", &result).within("the result"))
        })
    }

    fn key_cells(&self, key: &KeyBytes) -> Vec<Cell> {
        let mut rest = &key.0[..];
        self.types.key.types().map(|part| intact(part.take_key_cell(&mut rest))).collect()
    }

    fn row_cells(&self, row: &ValueBytes, is_used: &dyn Fn(usize) -> bool) -> Vec<Cell> {
        intact(read_whole(&row.0, |input| self.types.value.read_cells(input, is_used)))
    }
}

pub struct ScriptIndex {
    pub declared: &'static DeclaredIndex,
    /// The type of the indexed value.
    pub value: KeyType,
    table: EntryType,
    names: Vec<&'static str>,
    columns: Vec<KeyColumn>,
    /// The place of each column, if the index has no function.
    sources: Vec<ColumnSource>,
}

/// A position among the parts of the table's key, or among the fields of its row.
#[derive(Clone, Copy)]
enum ColumnSource {
    Key(usize),
    Row(usize),
}

impl ScriptIndex {
    fn new(
        service: &'static DeclaredService,
        declared: &'static DeclaredIndex,
        table: EntryType,
    ) -> Self {
        let value = KeyType::new(service, &declared.key);
        let names = value.names();
        let sources = names.iter().filter_map(|name| {
            let position = |all: Vec<&str>| all.iter().position(|own| own == name);
            let in_key = position(table.key.names()).map(ColumnSource::Key);
            in_key.or_else(|| position(table.value.field_names()).map(ColumnSource::Row))
        });
        let sources = sources.collect();
        Self { declared, value, table, names, columns: value.columns(), sources }
    }

    /// Appends the indexed columns of an entry. Returns false if one of them is `null`.
    fn append_columns(&self, key: &[u8], row: &[u8], out: &mut Vec<u8>) -> Decoded<bool> {
        for (source, column) in self.sources.iter().zip(self.value.types()) {
            match *source {
                ColumnSource::Key(position) => {
                    let (mut rest, mut found) = (key, &[][..]);
                    for part in self.table.key.types().take(position + 1) {
                        found = part.take_key_part(&mut rest)?;
                    }
                    out.extend(found);
                }
                ColumnSource::Row(position) => {
                    let field = &self.table.value.fields()[position];
                    let stored = StoredFields::read(&mut Reader::new(row))?.bytes(&field.stored);
                    let mut input = Reader::new(stored);
                    if matches!(column.at(field.of).kind(), Type::Optional { .. })
                        && !input.flag()?
                    {
                        return Ok(false);
                    }
                    column.key_of_value(&mut input, out)?;
                }
            }
        }
        Ok(true)
    }

    /// Returns the value that the function of the index gives an entry.
    fn computed(&self, function: u32, key: &[u8], row: &[u8]) -> Option<Vec<u8>> {
        let compute = || -> Converted<_> {
            let entry = [self.table.value.to_script(row)?, self.table.key.to_script(key)?];
            let value = scope::call(function, &entry)?;
            Ok(if value.is_nothing() { None } else { Some(self.value.of_script(&value)?.0) })
        };
        // One call runs the function for many rows, and the heap is not put back in between. A
        // function with a state would leave keys in the index that no later call finds.
        let (first, second) =
            Scope::pure("the function of an index").run_to_end(|| Ok((compute()?, compute()?)));
        if first != second {
            engine::abort(&format!(
                "the function of index {} has given one row two values. It must not change a \
                 variable, as a regular expression with the flag g or y does",
                self.declared.tag
            ));
        }
        first
    }
}

impl Indexing<KeyBytes, ValueBytes> for ScriptIndex {
    fn stored(&self, key: &KeyBytes, row: &ValueBytes) -> Option<Vec<u8>> {
        let mut stored = vec![self.declared.tag];
        if let Some(function) = self.declared.function {
            stored.extend(self.computed(function, &key.0, &row.0)?);
        } else if !intact(self.append_columns(&key.0, &row.0, &mut stored)) {
            return None;
        }
        stored.extend(&key.0);
        Some(stored)
    }

    fn range(&self) -> (Vec<u8>, Vec<u8>) {
        (vec![self.declared.tag], prefix_end(&[self.declared.tag]))
    }

    fn key(&self, stored: &[u8]) -> Option<KeyBytes> {
        let mut rest = stored.get(1..)?;
        for part in self.value.types() {
            part.take_key_part(&mut rest).ok()?;
        }
        Some(KeyBytes(rest.to_vec()))
    }

    fn index_tag(&self) -> Option<u8> {
        Some(self.declared.tag)
    }

    fn indexed_parts(&self, nodes: &mut Nodes) -> Vec<NodeId> {
        self.value.nodes(nodes)
    }
}
