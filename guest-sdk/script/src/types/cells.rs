//! Shows stored values to SQL.

use quorate_guest::service::{StoredFields, VALUE};
use quorate_guest::{Column, ColumnType, Reader, Reply, Value};

use super::{Decoded, Described, Type, read_whole};

impl Described {
    pub(super) fn column_type(self) -> ColumnType {
        match self.kind() {
            Type::Optional { of } | Type::Named { of, .. } => self.at(*of).column_type(),
            Type::Enum { is_choice: true, .. } => ColumnType::Text,
            Type::Nothing
            | Type::Array { .. }
            | Type::List { .. }
            | Type::Map { .. }
            | Type::Struct { .. }
            | Type::Enum { .. } => ColumnType::Json,
            other => other.leaf().column,
        }
    }

    /// Reads a value as one column.
    fn read_cell(self, input: &mut Reader<'_>) -> Decoded<Value> {
        match self.kind() {
            Type::Optional { of } if input.flag()? => self.at(*of).read_cell(input),
            Type::Optional { .. } => Ok(Value::Null),
            Type::Named { of, .. } => self.at(*of).read_cell(input),
            Type::Enum { is_choice: true, .. } => self.read_choice(input).map(Value::from),
            _ if self.column_type() == ColumnType::Json => {
                self.read_as_json(input).map(Value::Text)
            }
            other => (other.leaf().cell)(input),
        }
    }

    /// Returns the columns of a value as a row: the fields of a struct, or else the value itself.
    pub fn columns(self) -> Vec<Column> {
        if self.fields().is_empty() {
            return vec![Column::new(VALUE, self.column_type())];
        }
        self.fields().iter().map(|it| Column::new(&it.name, self.at(it.of).column_type())).collect()
    }

    /// Reads a value as a row. A column whose position is not used may be NULL.
    pub fn read_cells(
        self,
        input: &mut Reader<'_>,
        is_used: &dyn Fn(usize) -> bool,
    ) -> Decoded<Vec<Value>> {
        if self.fields().is_empty() {
            return Ok(vec![self.read_cell(input)?]);
        }
        let stored = StoredFields::read(input)?;
        let cells = self.fields().iter().enumerate().map(|(position, field)| {
            if !is_used(position) {
                return Ok(Value::Null);
            }
            read_whole(stored.bytes(&field.stored), |input| self.at(field.of).read_cell(input))
        });
        cells.collect()
    }

    /// Reads the result of a call, and returns the answer to a statement.
    pub fn read_rows(self, input: &mut Reader<'_>) -> Decoded<Reply> {
        let (row, count) = match self.kind() {
            Type::Nothing => return Ok(Reply::done()),
            Type::Bytes => {
                let rows = input.bytes()?.iter().map(|byte| vec![Value::UInt((*byte).into())]);
                let columns = vec![Column::new(VALUE, ColumnType::UInt)];
                return Ok(Reply::rows(columns, rows.collect()));
            }
            Type::Optional { of } => (self.at(*of), usize::from(input.flag()?)),
            Type::List { of } => (self.at(*of), input.count()?),
            _ => (self, 1),
        };
        let rows = (0..count).map(|_| row.read_cells(input, &|_| true)).collect::<Decoded<_>>()?;
        Ok(Reply::rows(row.columns(), rows))
    }
}
