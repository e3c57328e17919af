//! Runs rewritten queries on SQLite. Each query gets a new connection.

use std::mem;
use std::sync::Arc;

use quorate_wire::{Column, ColumnType, Failure, Rows, Value};
use rusqlite::limits::Limit;
use rusqlite::{Connection, OpenFlags, Statement};

use super::allocator::Charging;
use super::guard::Guard;
use super::rewrite::{self, Plan};
use super::shape::Output;
use super::table::{self, Cell, Source};
use super::{
    COLUMNS_MAX, PROGRESS_OPERATIONS, Relations, RowPart, RowSink, SQL_BYTES_MAX, definitions,
    failure, function,
};

/// The maximum depth of an expression in SQLite. Parentheses, which the rewriter adds, do not
/// count.
const EXPRESSION_DEPTH_MAX: i32 = 1000;
/// The memory of the rows, in bytes, at which a part of a streamed result is full.
const PART_BYTES: usize = 128 << 10;

/// Runs `plan`, and returns all rows that `sink` has not got.
pub(super) fn run(
    plan: &Plan,
    relations: &Arc<dyn Relations>,
    rows_max: usize,
    mut sink: Option<RowSink<'_>>,
    guard: &Arc<Guard>,
) -> Result<Rows, Failure> {
    let failed = |error: rusqlite::Error| guard.failure(&error);
    let _charging = Charging::begin(guard);
    let connection = open(plan, relations, guard).map_err(failed)?;
    let mut statement = connection.prepare(&plan.sql).map_err(failed)?;
    let outputs = outputs(plan, &statement);
    // Placeholders in clauses that the rewriter dropped have no parameter in the statement.
    let wanted = statement.parameter_count();
    for (index, value) in plan.parameters.iter().enumerate().take(wanted) {
        statement.raw_bind_parameter(index + 1, Cell(value)).map_err(failed)?;
    }

    let (mut rows, mut held) = (Vec::new(), guard.hold(0)?);
    let mut part_bytes = 0;
    let mut cursor = statement.raw_query();
    while let Some(row) = cursor.next().map_err(failed)? {
        if rows.len() == rows_max {
            return Err(failure::rows(rows_max));
        }
        held.grow(size_of::<Vec<Value>>())?;
        let mut values = Vec::with_capacity(outputs.len());
        for index in 0..outputs.len() {
            let value = row.get_ref(index).map_err(failed)?;
            let bytes = table::bytes(value);
            held.grow(bytes)?;
            part_bytes += bytes;
            values.push(table::value(value));
        }
        rows.push(values);

        if part_bytes >= PART_BYTES
            && let Some(sink) = &mut sink
        {
            let rows = definitions::checked(plan, settled(outputs.clone(), mem::take(&mut rows)))?;
            sink(RowPart { rows, held: mem::replace(&mut held, guard.hold(0)?) })?;
            part_bytes = 0;
        }
    }
    definitions::checked(plan, settled(outputs, rows))
}

/// Prepares `plan` and returns its columns.
pub(super) fn describe(
    plan: &Plan,
    relations: &Arc<dyn Relations>,
    guard: &Arc<Guard>,
) -> Result<Vec<Column>, Failure> {
    let failed = |error: rusqlite::Error| guard.failure(&error);
    let _charging = Charging::begin(guard);
    let connection = open(plan, relations, guard).map_err(failed)?;
    let statement = connection.prepare(&plan.sql).map_err(failed)?;
    Ok(settled(outputs(plan, &statement), Vec::new()).columns)
}

fn open(
    plan: &Plan,
    relations: &Arc<dyn Relations>,
    guard: &Arc<Guard>,
) -> rusqlite::Result<Connection> {
    let flags = OpenFlags::SQLITE_OPEN_READ_WRITE
        | OpenFlags::SQLITE_OPEN_MEMORY
        | OpenFlags::SQLITE_OPEN_NO_MUTEX;
    let mut connection = Connection::open_in_memory_with_flags(flags)?;
    // Sorters and intermediate tables would otherwise fill the disk with temporary files.
    connection.pragma_update(None, "temp_store", "MEMORY")?;
    // Quoting and parentheses make the rewritten text longer than the client's.
    connection.set_limit(Limit::SQLITE_LIMIT_SQL_LENGTH, SQL_BYTES_MAX as i32 * 16)?;
    connection.set_limit(Limit::SQLITE_LIMIT_LENGTH, function::VALUE_BYTES_MAX as i32)?;
    connection.set_limit(Limit::SQLITE_LIMIT_COLUMN, COLUMNS_MAX as i32)?;
    connection.set_limit(Limit::SQLITE_LIMIT_EXPR_DEPTH, EXPRESSION_DEPTH_MAX)?;
    connection.set_limit(Limit::SQLITE_LIMIT_ATTACHED, 0)?;
    connection.set_limit(Limit::SQLITE_LIMIT_WORKER_THREADS, 0)?;
    let watch = guard.clone();
    let stops = move || watch.check().map_err(|failure| watch.stop(failure)).is_err();
    connection.progress_handler(PROGRESS_OPERATIONS, Some(stops))?;
    for (index, relation) in &plan.tables {
        let source = Source {
            relations: relations.clone(),
            relation: relation.clone(),
            service_table: relations.service_table(relation),
            has_data: plan.has_data,
            stops_early: plan.stops_early,
            guard: guard.clone(),
        };
        table::register(&connection, &rewrite::table_name(*index), source)?;
    }
    for name in &plan.functions {
        function::register(&connection, name, guard)?;
    }
    for (index, separator) in plan.separators.iter().enumerate() {
        function::register_concat(&connection, &rewrite::concat_name(index), separator, guard)?;
    }
    Ok(connection)
}

/// Returns the columns that were derived from the syntax tree. If there are none, or SQLite reports
/// another number of columns, returns SQLite's column names without types.
fn outputs(plan: &Plan, statement: &Statement<'_>) -> Vec<Output> {
    match &plan.outputs {
        Some(outputs) if outputs.len() == statement.column_count() => outputs.clone(),
        _ => {
            let output = |name: &str| Output { name: name.to_owned(), column_type: None };
            statement.column_names().map(output).collect()
        }
    }
}

/// Gives each column one type and converts its values to it.
fn settled(outputs: Vec<Output>, mut rows: Vec<Vec<Value>>) -> Rows {
    let mut columns = Vec::with_capacity(outputs.len());
    for (index, Output { name, column_type }) in outputs.into_iter().enumerate() {
        let column_type = widened(column_type, rows.iter().map(|row| &row[index]));
        for row in &mut rows {
            convert(&mut row[index], column_type);
        }
        columns.push(Column { name, column_type });
    }
    Rows { columns, rows }
}

/// Returns `derived`, or the narrowest wider type that holds all values. Returns text if nothing
/// determines the type.
fn widened<'a>(derived: Option<ColumnType>, values: impl Iterator<Item = &'a Value>) -> ColumnType {
    use ColumnType as T;
    let mut found = derived;
    for value in values {
        found = Some(match (found, value) {
            (Some(column_type), Value::Null) => column_type,
            (None, Value::Null) => continue,
            (Some(T::Bytes), _) | (_, Value::Bytes(_)) => T::Bytes,
            (None, Value::Int(_)) => T::Int,
            (None, Value::Double(_)) => T::Double,
            (None, _) => T::Text,
            (Some(T::UInt), Value::Int(v)) if *v < 0 => T::Int,
            (Some(T::UInt), Value::Text(v)) if v.parse::<u64>().is_ok() => T::UInt,
            (Some(T::Int | T::UInt), Value::Double(_)) => T::Double,
            (Some(T::Int | T::UInt | T::Double), Value::Text(_)) => T::Text,
            (Some(column_type), _) => column_type,
        });
    }
    found.unwrap_or(T::Text)
}

fn convert(value: &mut Value, column_type: ColumnType) {
    use ColumnType as T;
    let new = match (column_type, &*value) {
        (_, Value::Null) => return,
        (T::UInt, Value::Int(v)) => Value::UInt(v.unsigned_abs()),
        (T::UInt, Value::Text(v)) => Value::UInt(v.parse().unwrap_or_default()),
        (T::Double, Value::Int(v)) => Value::Double(*v as f64),
        (T::Int | T::UInt | T::Double, _) => return,
        (T::Bytes, Value::Text(v)) => Value::Bytes(v.as_bytes().to_vec()),
        (T::Bytes, Value::Int(v)) => Value::Bytes(v.to_string().into_bytes()),
        (T::Bytes, Value::Double(v)) => Value::Bytes(v.to_string().into_bytes()),
        (_, Value::Int(v)) => Value::Text(v.to_string()),
        (_, Value::Double(v)) => Value::Text(v.to_string()),
        _ => return,
    };
    *value = new;
}
