//! The forms in which `quorate sql` prints results.

use std::collections::BTreeSet;
use std::io::{IsTerminal, Write, stdout};

use clap::ValueEnum;
use quorate::proto::client::execute_response::Body;
use quorate::proto::client::value::Value as Cell;
use quorate::proto::client::{Column, ExecuteResponse, Row, Rows, Value};
use quorate::types::escape_controls;
use serde_json::{Number, json};

use crate::table;

/// The type of a column with binary values.
const BYTES: &str = "BYTES";

#[derive(Clone, Copy, PartialEq, Eq, ValueEnum)]
pub enum Format {
    Table,
    Vertical,
    Json,
    Csv,
}

impl Format {
    /// Prints an answer. With JSON and CSV, standard output gets nothing but results.
    pub fn print(self, response: &ExecuteResponse) -> std::io::Result<()> {
        let is_for_people = matches!(self, Self::Table | Self::Vertical);
        let done = format!("OK at LSN {}", response.lsn);
        match &response.body {
            Some(Body::Rows(rows)) => self.print_rows(rows),
            Some(Body::Payload(bytes)) if is_for_people => {
                table::print(&String::from_utf8_lossy(bytes))
            }
            Some(Body::Payload(bytes)) => self.print_rows(&Rows {
                columns: vec![Column { name: "payload".to_owned(), r#type: BYTES.to_owned() }],
                rows: vec![Row { values: vec![Value { value: Some(Cell::Bytes(bytes.clone())) }] }],
            }),
            Some(Body::Affected(_)) | None if is_for_people => table::print(&done),
            Some(Body::Affected(_)) | None => {
                table::print_error(&done);
                Ok(())
            }
        }
    }

    fn print_rows(self, rows: &Rows) -> std::io::Result<()> {
        match self {
            Self::Table => table::print_rows(rows),
            Self::Vertical => table::print(&vertical(rows)),
            Self::Json | Self::Csv => Printer::new(self).print(rows, true),
        }
    }
}

/// Prints one result as JSON or CSV, with one write for each part of its rows.
pub struct Printer {
    format: Format,
    is_terminal: bool,
    has_begun: bool,
    has_rows: bool,
}

impl Printer {
    pub fn new(format: Format) -> Self {
        Self { format, is_terminal: stdout().is_terminal(), has_begun: false, has_rows: false }
    }

    pub fn print(&mut self, part: &Rows, is_last: bool) -> std::io::Result<()> {
        let text = self.text(part, is_last);
        // CSV has no escapes, so a program must get the values as they are.
        if self.format == Format::Csv && !self.is_terminal {
            return stdout().write_all(text.as_bytes());
        }
        stdout().write_all(escape_controls(&text).as_bytes())
    }

    fn text(&mut self, part: &Rows, is_last: bool) -> String {
        let mut text = String::new();
        if self.format == Format::Csv {
            self.push_csv(&mut text, part);
        } else {
            self.push_json(&mut text, part, is_last);
        }
        self.has_begun = true;
        text
    }

    /// Adds a part of an array with one object for each row, in one line. The keys keep their
    /// order.
    fn push_json(&mut self, text: &mut String, part: &Rows, is_last: bool) {
        let keys = Vec::from_iter(keys(&part.columns).iter().map(|key| format!("{}:", json!(key))));
        if !self.has_begun {
            text.push('[');
        }
        for row in &part.rows {
            text.push_str(if self.has_rows { ",{" } else { "{" });
            self.has_rows = true;
            for (at, (column, value)) in part.columns.iter().zip(&row.values).enumerate() {
                text.extend([separator(at), keys[at].as_str(), json_value(column, value).as_str()]);
            }
            text.push('}');
        }
        if is_last {
            text.push_str("]\n");
        }
    }

    /// Adds records by RFC 4180, after a header. As in PostgreSQL, NULL is an empty field, the
    /// empty text is `""`, and a binary value is `\x` and hexadecimal digits.
    fn push_csv(&self, text: &mut String, part: &Rows) {
        let line_end = if self.is_terminal { "\n" } else { "\r\n" };
        if !self.has_begun {
            for (at, column) in part.columns.iter().enumerate() {
                text.push_str(separator(at));
                push_quoted(text, &column.name);
            }
            text.push_str(line_end);
        }
        for row in &part.rows {
            for (at, (column, value)) in part.columns.iter().zip(&row.values).enumerate() {
                text.push_str(separator(at));
                match (&value.value, binary(column, value)) {
                    (None, _) => {}
                    (_, Some(digits)) => text.extend(["\\x", digits.as_str()]),
                    (Some(Cell::Text(field)), _) => push_quoted(text, field),
                    _ => push_quoted(text, &table::text(value)),
                }
            }
            text.push_str(line_end);
        }
    }
}

/// Returns the text before the column at this position.
fn separator(at: usize) -> &'static str {
    if at == 0 { "" } else { "," }
}

/// Adds a field of CSV, in quotes if it needs them.
fn push_quoted(text: &mut String, field: &str) {
    if field.is_empty() || field.contains([',', '"', '\r', '\n']) {
        text.extend(["\"", field.replace('"', "\"\"").as_str(), "\""]);
    } else {
        text.push_str(field);
    }
}

/// Returns one line for each column, as MySQL's client does for `\G`.
fn vertical(rows: &Rows) -> String {
    let width = rows.columns.iter().map(|column| column.name.chars().count()).max().unwrap_or(0);
    let (stars, mut lines) = ("*".repeat(27), Vec::new());
    for (number, row) in (1_u64..).zip(&rows.rows) {
        lines.push(format!("{stars} {number}. row {stars}"));
        for (Column { name, .. }, value) in rows.columns.iter().zip(&row.values) {
            let indent = " ".repeat(width - name.chars().count());
            lines.push(format!("{indent}{name}: {}", table::text(value)));
        }
    }
    if lines.is_empty() { "Empty set".to_owned() } else { lines.join("\n") }
}

/// Returns the hexadecimal digits of a value that is no text.
fn binary(column: &Column, value: &Value) -> Option<String> {
    let Some(Cell::Bytes(bytes)) = &value.value else { return None };
    (column.r#type == BYTES || std::str::from_utf8(bytes).is_err()).then(|| hex::encode(bytes))
}

/// Returns a different key for each column. A repeated name gets `_2`, `_3` and so on.
fn keys(columns: &[Column]) -> Vec<String> {
    let names: BTreeSet<&str> = columns.iter().map(|column| column.name.as_str()).collect();
    let (mut keys, mut used) = (Vec::new(), BTreeSet::new());
    for Column { name, .. } in columns {
        let (mut key, mut number) = (name.clone(), 1);
        while used.contains(&key) || (number > 1 && names.contains(key.as_str())) {
            number += 1;
            key = format!("{name}_{number}");
        }
        used.insert(key.clone());
        keys.push(key);
    }
    keys
}

fn json_value(column: &Column, value: &Value) -> String {
    if let Some(digits) = binary(column, value) {
        return json!({ "hex": digits }).to_string();
    }
    let text = table::text(value);
    match &value.value {
        None => "null".to_owned(),
        Some(Cell::Int(_) | Cell::Uint(_)) => text,
        Some(Cell::Double(number)) if number.is_finite() => json!(number).to_string(),
        // The text has all digits, which a double would lose.
        Some(_) if column.r#type == "DECIMAL" && text.parse::<Number>().is_ok() => text,
        Some(_) => json!(text).to_string(),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn row(cells: Vec<(&str, &str, Option<Cell>)>) -> Rows {
        let (mut columns, mut values) = (Vec::new(), Vec::new());
        for (name, kind, value) in cells {
            columns.push(Column { name: name.to_owned(), r#type: kind.to_owned() });
            values.push(Value { value });
        }
        Rows { columns, rows: vec![Row { values }] }
    }

    fn text(text: &str) -> Option<Cell> {
        Some(Cell::Text(text.to_owned()))
    }

    fn mixed() -> Rows {
        row(vec![
            ("a", "TEXT", None),
            ("a", "TEXT", text("")),
            ("a_2", "UINT", Some(Cell::Uint(u64::MAX))),
            ("d", "DECIMAL", text("12345678901234567890.10")),
            ("b", BYTES, Some(Cell::Bytes(vec![0xff, 0].into()))),
            ("t,", "TEXT", text("\"1\"\n\u{9b}")),
            ("n", "DOUBLE", Some(Cell::Double(f64::NAN))),
        ])
    }

    /// Returns the text for a pipe of a result that arrives in these parts.
    fn printed(format: Format, parts: &[Rows]) -> String {
        let mut printer = Printer { is_terminal: false, ..Printer::new(format) };
        (1..).zip(parts).map(|(number, part)| printer.text(part, number == parts.len())).collect()
    }

    #[test]
    fn parts_are_printed_as_one_result_also_if_some_are_empty() {
        let part = |value| row(vec![("a", "TEXT", text(value))]);
        let empty = || Rows { rows: Vec::new(), ..part("") };
        let parts = [empty(), part("x"), part("y"), empty()];
        assert_eq!(printed(Format::Csv, &parts), "a\r\nx\r\ny\r\n");
        assert_eq!(printed(Format::Json, &parts), "[{\"a\":\"x\"},{\"a\":\"y\"}]\n");
    }

    #[test]
    fn json_loses_no_column_digit_or_byte() {
        let wanted = concat!(
            r#"[{"a":null,"a_3":"","a_2":18446744073709551615,"d":12345678901234567890.10,"#,
            r#""b":{"hex":"ff00"},"t,":"\"1\"\n\u009b","n":"NaN"}]"#
        );
        assert_eq!(escape_controls(printed(Format::Json, &[mixed()]).trim_end()), wanted);
        assert_eq!(printed(Format::Json, &[Rows::default()]), "[]\n");
    }

    #[test]
    fn csv_tells_null_from_the_empty_text_and_quotes_separators() {
        let record = ",\"\",18446744073709551615,12345678901234567890.10,\\xff00,\
                      \"\"\"1\"\"\n\u{9b}\",NaN";
        assert_eq!(
            printed(Format::Csv, &[mixed()]),
            format!("a,a,a_2,d,b,\"t,\",n\r\n{record}\r\n")
        );
    }

    #[test]
    fn the_vertical_form_aligns_the_names() {
        let shown = vertical(&row(vec![("Größe", "TEXT", None), ("b", "TEXT", text("x"))]));
        assert!(shown.ends_with("***\nGröße: NULL\n    b: x"), "{shown}");
        assert_eq!(vertical(&Rows::default()), "Empty set");
    }
}
