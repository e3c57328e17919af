//! Output for people: tables on standard output, messages on standard error. The functions that
//! return an error fail only if standard output is closed.
//!
//! Names, values and messages can come from any client of the cluster, and a terminal obeys the
//! control characters in them. So tables and messages have them escaped, also in the log of a CI
//! job. Output for programs has them escaped only on a terminal.

use std::io::{IsTerminal, Write, stderr, stdout};

use comfy_table::{Row as TableRow, Table, presets};
use indicatif::{ProgressBar, ProgressStyle};
use quorate::proto::client::{Row, Rows, Value, value};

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
    print(&escaped(&table.to_string()))
}

pub fn print(line: &str) -> std::io::Result<()> {
    write_line(stdout(), line)
}

/// Prints a message to standard error. Ignores errors, because the command must continue if
/// standard error is closed.
pub fn print_error(line: &str) {
    let _ = writeln!(stderr(), "{}", escaped(line));
}

fn write_line(mut stream: impl Write + IsTerminal, line: &str) -> std::io::Result<()> {
    match stream.is_terminal() {
        true => writeln!(stream, "{}", escaped(line)),
        false => writeln!(stream, "{line}"),
    }
}

/// Escapes the control characters of a text, except for tabs and the ends of its lines.
fn escaped(text: &str) -> String {
    let mut out = String::with_capacity(text.len());
    for character in text.chars() {
        match character {
            '\n' | '\t' => out.push(character),
            character if character.is_control() => out.extend(character.escape_default()),
            character => out.push(character),
        }
    }
    out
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

/// Returns JSON without the control characters that its strings may contain as they are. So a
/// terminal shows valid JSON.
pub fn inert_json(json: &str) -> String {
    let mut out = String::with_capacity(json.len());
    for character in json.chars() {
        match character {
            '\u{7f}'..='\u{9f}' => out += &format!("\\u{:04x}", u32::from(character)),
            character => out.push(character),
        }
    }
    out
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_terminal_gets_no_control_characters() {
        assert_eq!(escaped("a\x1b]0;title\x07b\r\u{9b}2Jc"), r"a\u{1b}]0;title\u{7}b\r\u{9b}2Jc");
        assert_eq!(escaped("| Größe |\n|\t東 |"), "| Größe |\n|\t東 |");
    }
}
