//! Knows in which orders a service can return the rows of a table.
//!
//! The SDK reads a table by its key, or by an index whose first column has a constraint. The host
//! does not know which of several it prefers. So it relies on an order only if each of them has it.

use std::sync::OnceLock;

use quorate_wire::api::{Shape, StoredTable, TypeKind};
use quorate_wire::layout::{Node, NodeId};
use quorate_wire::{Api, ColumnType, Constraint, Operator, Relation, RelationColumn, Value};

use super::Page;
use super::table::Source;

/// The key and the indexes of a service's table, in one view of the state.
pub struct ServiceTable {
    columns: Vec<StoredColumn>,
    key: Vec<usize>,
    indexes: Vec<StoredIndex>,
    /// False for a service of release 0.4.0, which reads no table from its end.
    pub(super) has_layout: bool,
}

struct StoredColumn {
    /// The lowest value of the type, if that is an integer, a UUID or a string.
    lowest: Option<Value>,
    /// True for strings and bytes. Several stored values of them may fulfil one equality.
    is_bytewise: bool,
    is_nullable: bool,
    /// The result of [`ServiceTable::reads_ranges`].
    reads_ranges: OnceLock<bool>,
}

struct StoredIndex {
    /// The indexed columns, and then the key, which ends each entry.
    columns: Vec<usize>,
    is_complete: bool,
}

impl StoredColumn {
    /// Describes a column by the name of its type in the key or an index, and by its field's shape.
    fn new(column_type: ColumnType, key_type: Option<&str>, shape: Option<&Shape>) -> Self {
        let (shape, is_nullable) = match shape {
            Some(Shape::Optional(inner)) => (Some(&**inner), true),
            other => (other, other.is_none()),
        };
        let lowest = match (column_type, key_type, shape) {
            (ColumnType::UInt, ..) => Some(Value::UInt(0)),
            (ColumnType::Int, Some("i64"), _) => Some(i64::MIN.into()),
            (ColumnType::Int, Some("i32"), _) => Some(i32::MIN.into()),
            (ColumnType::Int, Some("bool"), _) | (_, None, Some(Shape::Bool)) => Some(false.into()),
            (ColumnType::Int, None, Some(Shape::Integer { min, .. })) => Some(Value::Int(*min)),
            (_, Some("String"), _) => Some("".into()),
            (_, Some("Uuid"), _) => Some("00000000-0000-0000-0000-000000000000".into()),
            _ => None,
        };
        let is_bytewise = column_type == ColumnType::Bytes || lowest == Some("".into());
        Self { lowest, is_bytewise, is_nullable, reads_ranges: OnceLock::new() }
    }
}

/// Returns the type with which an index stores a column. A shape takes a `u128` for a string.
fn indexed_type<'a>(api: &'a Api, table: &StoredTable, column: &str) -> Option<&'a str> {
    let layout = api.layout.as_ref()?;
    let node = |id: NodeId| layout.nodes.get(id.0 as usize);
    let (tag, names) = table.indexes.iter().find(|it| it.1.iter().any(|name| name == column))?;
    let indexes = &layout.tables.iter().find(|it| it.tag == table.tag)?.indexes;
    let index = indexes.iter().find(|it| it.tag == *tag)?;
    let Node::Compound { parts, .. } = node(index.columns)? else { return None };
    let part = node(parts.get(names.iter().position(|name| name == column)?)?.node)?;
    let part = if let Node::Named { inner, .. } = part { node(*inner)? } else { part };
    if let Node::Key(name) = part { Some(name.as_str()) } else { None }
}

impl ServiceTable {
    /// Returns the table behind a relation, if `api` has it. `incomplete` has the tags of the
    /// indexes that the host is still building.
    pub fn new(api: &Api, relation: &Relation, incomplete: &[u8]) -> Option<Self> {
        let table = api.tables.iter().find(|table| table.name == relation.name.name)?;
        let row_type = if let Shape::Named(name) = &table.row { api.named(name) } else { None };
        let fields = match row_type.map(|named| &named.kind) {
            Some(TypeKind::Struct(fields)) => &fields[..],
            _ => &[],
        };
        let stored = |(at, column): (usize, &RelationColumn)| {
            let shape = fields.iter().find(|field| field.name == column.name).map(|it| &it.shape);
            let mut key_type = table.key.get(at).map(String::as_str);
            if key_type.is_none() && column.column_type == ColumnType::Text {
                key_type = indexed_type(api, table, &column.name);
            }
            StoredColumn::new(column.column_type, key_type, shape)
        };
        let columns = Vec::from_iter(relation.columns.iter().enumerate().map(stored));

        let key = Vec::from_iter((0..columns.len()).take(table.key.len()));
        let position = |name: &String| relation.columns.iter().position(|it| it.name == *name);
        let mut indexes = Vec::new();
        for (tag, names) in table.indexes.iter().filter(|(_, names)| !names.is_empty()) {
            let indexed = names.iter().map(position).collect::<Option<Vec<_>>>()?;
            let columns = [indexed, key.clone()].concat();
            indexes.push(StoredIndex { columns, is_complete: !incomplete.contains(tag) });
        }
        Some(Self { columns, key, indexes, has_layout: api.layout.is_some() })
    }

    pub(super) fn is_nullable(&self, column: usize) -> bool {
        self.columns[column].is_nullable && !self.key.contains(&column)
    }

    /// Returns whether the module narrows a scan by a bound on these strings. The SDKs before
    /// release 0.7.0 ignore it, and no description tells them apart. So this asks for the strings
    /// below the empty one. Such an SDK then finds nothing only in a table that looks empty.
    fn reads_ranges(&self, source: &Source, column: usize) -> bool {
        *self.columns[column].reads_ranges.get_or_init(|| {
            let (operator, value) = (Operator::Lt, "".into());
            let none = Constraint { column: column as u32, operator, value };
            let scan = || Ok(source.relations.scan(&source.relation, &[none], None));
            matches!(source.guard.callback(scan), Ok(Ok(page)) if page == Page::default())
        })
    }

    /// Returns whether a bound on a column of texts can narrow a scan. After an equality it may do
    /// so on a later column of a key.
    pub(super) fn takes_bound(&self, source: &Source, at: usize, has_equality: bool) -> bool {
        let StoredColumn { lowest, is_bytewise, .. } = &self.columns[at];
        lowest.is_some() && (!is_bytewise || has_equality || self.reads_ranges(source, at))
    }

    /// Returns whether the module compares a column of texts with this bound as SQLite does.
    pub(super) fn agrees_on(&self, column: usize, bound: &Value) -> bool {
        // Beside a column of numbers, SQLite compares as numbers. The largest ones come as texts.
        let Value::Text(text) = bound else { return false };
        let is_wide_number = text.parse::<u64>().is_ok() && text.parse::<i64>().is_err();
        let has_capitals = text.bytes().any(|byte| byte.is_ascii_uppercase());
        !is_wide_number && (self.columns[column].is_bytewise || !has_capitals)
    }

    /// Returns the constraints to add to a scan with these comparisons, so that its rows ascend by
    /// the `wanted` columns. Returns `None` if SQLite must sort them.
    ///
    /// A row costs more by an index than by the key. So an index is read for its order alone only
    /// if the statement `stops_early`.
    pub(super) fn ordering_constraints(
        &self,
        source: &Source,
        wanted: &[usize],
        comparisons: &[(u32, Operator)],
        stops_early: bool,
    ) -> Option<Vec<Constraint>> {
        let is_compared = |column: usize| comparisons.iter().any(|it| it.0 as usize == column);
        let is_equal = |column: usize| comparisons.contains(&(column as u32, Operator::Eq));
        // The order ends at an equality of strings, because a lookup returns one spelling after the
        // other. Enums and `u128` have another order than their texts. `visible` only omits rows.
        let has_order = |columns: &[usize]| {
            let sorted = columns.iter().take_while(|at| {
                let column = &self.columns[**at];
                if column.is_bytewise { !is_equal(**at) } else { column.lowest.is_some() }
            });
            let varying = sorted.filter(|at| !is_equal(**at));
            varying.take(wanted.len()).eq(wanted)
        };

        let mut indexes =
            Vec::from_iter(self.indexes.iter().filter(|it| is_compared(it.columns[0])));
        if indexes.is_empty() && has_order(&self.key) {
            return Some(Vec::new());
        }
        if indexes.is_empty() && stops_early {
            indexes.extend(self.indexes.iter().filter(|it| it.columns.first() == wanted.first()));
        }

        // An index lacks the rows with NULL, which only a comparison excludes too. While an index
        // is built, the SDK reads the table instead.
        let serves = |index: &&StoredIndex| {
            let has_all_rows = |at: &usize| !self.is_nullable(*at) || is_compared(*at);
            index.is_complete && index.columns.iter().all(has_all_rows) && has_order(&index.columns)
        };
        // A constraint on the key's first column, also the bound below, lets the SDK take the key.
        let may_take_key = is_compared(0) || indexes.iter().any(|it| it.columns[0] == 0);
        let key_disturbs = may_take_key && !has_order(&self.key);
        if !self.has_layout || key_disturbs || !indexes.iter().all(serves) {
            return None;
        }

        // This bound excludes no row, but makes the SDK prefer the index to the whole table. A
        // comparison does not ensure that, because its value may not fit the column.
        let column = indexes.first()?.columns[0];
        let value = self.columns[column].lowest.clone()?;
        if !self.takes_bound(source, column, false) {
            return None;
        }
        Some(vec![Constraint { column: column as u32, operator: Operator::Ge, value }])
    }
}
