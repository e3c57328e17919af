//! Output for people: tables on standard output, messages on standard error. The functions that
//! return an error fail only if standard output is closed.
//!
//! Names, values and messages can come from any client of the cluster, and a terminal obeys the
//! control characters in them. So these functions escape them, also for a pipe or a file, which
//! may end on a terminal too. JSON keeps its value.

use std::io::{Write, stderr, stdout};

use comfy_table::{Row as TableRow, Table, presets};
use indicatif::{ProgressBar, ProgressStyle};
use quorate::proto::client::{Row, Rows, Value, value};
use quorate::types::escape_controls;

pub fn print_rows(rows: &Rows) -> std::io::Result<()> {
    let header = rows.columns.iter().map(|column| &column.name);
    print_table(header, rows.rows.iter().map(|row| row.values.iter().map(text)))
}

pub fn print_table<R: Into<TableRow>>(
    header: impl Into<TableRow>,
    rows: impl IntoIterator<Item = R>,
) -> std::io::Result<()> {
    let mut table = Table::new();
    table.load_style(presets::ASCII_FULL_CONDENSED).set_header(header).add_rows(rows);
    print(&table.to_string())
}

pub fn print(line: &str) -> std::io::Result<()> {
    writeln!(stdout(), "{}", escape_controls(line))
}

/// Prints a message to standard error. Ignores errors, because the command must continue if
/// standard error is closed.
pub fn print_error(line: &str) {
    let _ = writeln!(stderr(), "{}", escape_controls(line));
}

/// Returns a progress bar on standard error. `template` is a template of `indicatif`.
pub fn progress_bar(template: &str) -> ProgressBar {
    let style = ProgressStyle::with_template(template).expect("the template is valid");
    ProgressBar::new(0).with_style(style)
}

/// Returns the text of one value of a row, or `None` if it is NULL or there is no such column.
pub fn cell(rows: &Rows, row: &Row, column: &str) -> Option<String> {
    let at = rows.columns.iter().position(|known| known.name == column)?;
    row.values.get(at).filter(|value| value.value.is_some()).map(text)
}

/// Returns the values of a property, in rows with the columns `Property` and `Value`.
pub fn properties(rows: &Rows, name: &str) -> Vec<String> {
    let has_name = |row: &&Row| cell(rows, row, "Property").as_deref() == Some(name);
    rows.rows.iter().filter(has_name).filter_map(|row| cell(rows, row, "Value")).collect()
}

/// Returns the first of those values.
pub fn property(rows: &Rows, name: &str) -> Option<String> {
    properties(rows, name).into_iter().next()
}

/// Formats a value. Bytes that are not UTF-8 are written in hexadecimal.
pub fn text(cell: &Value) -> String {
    match &cell.value {
        None => "NULL".to_owned(),
        Some(value::Value::Int(v)) => v.to_string(),
        Some(value::Value::Uint(v)) => v.to_string(),
        Some(value::Value::Double(v)) => v.to_string(),
        Some(value::Value::Text(v)) => v.clone(),
        Some(value::Value::Bytes(v)) => {
            std::str::from_utf8(v).map_or_else(|_| hex::encode(v), str::to_owned)
        }
    }
}
