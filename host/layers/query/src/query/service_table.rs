//! Knows in which orders a service can return the rows of a table.
//!
//! The SDK reads a table by its key, or by an index whose first column has a constraint. The host
//! does not know which of several it prefers. So it relies on an order only if each of them has it.

use quorate_wire::api::{Shape, TypeKind};
use quorate_wire::{Api, ColumnType, Constraint, Operator, Relation, RelationColumn, Value};

/// The key and the indexes of a service's table, in one view of the state.
pub struct ServiceTable {
    columns: Vec<StoredColumn>,
    key: Vec<usize>,
    indexes: Vec<StoredIndex>,
    /// False for a service of release 0.4.0, which reads no table from its end.
    pub(super) has_layout: bool,
}

struct StoredColumn {
    /// The lowest value of the type, if that is an integer.
    lowest: Option<Value>,
    is_nullable: bool,
}

struct StoredIndex {
    /// The indexed columns, and then the key, which ends each entry.
    columns: Vec<usize>,
    is_complete: bool,
}

impl StoredColumn {
    /// Describes a part of the key by the name of its type, or else a field by its shape.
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
            _ => None,
        };
        Self { lowest, is_nullable: is_nullable && key_type.is_none() }
    }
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
            StoredColumn::new(column.column_type, table.key.get(at).map(String::as_str), shape)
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
        self.columns[column].is_nullable
    }

    /// Returns the constraints to add to a scan with these comparisons, so that its rows ascend by
    /// the `wanted` columns. Returns `None` if SQLite must sort them.
    ///
    /// A row costs more by an index than by the key. So an index is read for its order alone only
    /// if the statement `stops_early`.
    pub(super) fn ordering_constraints(
        &self,
        wanted: &[usize],
        comparisons: &[(u32, Operator)],
        stops_early: bool,
    ) -> Option<Vec<Constraint>> {
        let is_compared = |column: usize| comparisons.iter().any(|it| it.0 as usize == column);
        // Integers are stored in their order, with their signs. Texts are not offered, because a
        // lookup returns one spelling after the other. `visible` only leaves rows out.
        let has_order = |columns: &[usize]| {
            let integers = columns.iter().take_while(|at| self.columns[**at].lowest.is_some());
            let varying = integers.filter(|at| !comparisons.contains(&(**at as u32, Operator::Eq)));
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
        Some(vec![Constraint { column: column as u32, operator: Operator::Ge, value }])
    }
}
