//! Matches the columns of CSV with the arguments of a command, and converts cells by their types.

use anyhow::{anyhow, bail, ensure};
use quorate_wire::api::{Field, NamedType, Shape, TypeKind, write_json_text};
use serde::de::IgnoredAny;

/// The booleans of databases, and of spreadsheets in several languages.
const TRUE_WORDS: [&str; 9] = ["true", "1", "yes", "t", "y", "wahr", "vrai", "verdadero", "vero"];
const FALSE_WORDS: [&str; 8] = ["false", "0", "no", "f", "n", "falsch", "faux", "falso"];
/// Maximum number of characters of a cell in an error.
const SHOWN_CHARS_MAX: usize = 40;

pub(super) fn names_of(arguments: &[Field]) -> Vec<String> {
    arguments.iter().map(|argument| argument.name.clone()).collect()
}

/// Returns the position of the name that a cell means. Letter case, blanks and underscores count
/// only if several names differ in nothing else.
pub(super) fn find_name(names: &[String], cell: &str) -> Option<usize> {
    if let Some(exact) = names.iter().position(|name| name == cell.trim()) {
        return Some(exact);
    }
    let plain =
        |text: &str| text.to_lowercase().replace(|it: char| it.is_whitespace() || it == '_', "");
    let cell = plain(cell);
    let mut found = (0..names.len()).filter(|at| plain(&names[*at]) == cell);
    match (found.next(), found.next()) {
        (Some(only), None) => Some(only),
        _ => None,
    }
}

enum CellType {
    Text,
    Bool,
    Integer { min: i64, max: u64 },
    Choice(Vec<String>),
    Json,
}

impl CellType {
    fn of(shape: &Shape, types: &[NamedType]) -> Self {
        match shape {
            Shape::Optional(inner) => Self::of(inner, types),
            Shape::Text => Self::Text,
            Shape::Bool => Self::Bool,
            Shape::Integer { min, max } => Self::Integer { min: *min, max: *max },
            Shape::Named(name) => match types.iter().find(|named| named.name == *name) {
                Some(NamedType { kind: TypeKind::Choice(names), .. }) => {
                    Self::Choice(names.clone())
                }
                _ => Self::Json,
            },
            Shape::Nothing | Shape::List(_) | Shape::Map(_) => Self::Json,
        }
    }

    /// Appends the JSON of a cell. An error continues a sentence whose subject is the cell.
    fn write(&self, cell: &str, json: &mut String) -> anyhow::Result<()> {
        let word = cell.trim();
        if matches!(self, Self::Text | Self::Integer { .. }) && is_rounded(word) {
            bail!("is a number that a spreadsheet has rounded; format the column as text");
        }
        match self {
            Self::Text => write_json_text(cell, json),
            Self::Bool => {
                let is_among =
                    |words: &[&str]| words.iter().any(|it| it.eq_ignore_ascii_case(word));
                ensure!(is_among(&TRUE_WORDS) || is_among(&FALSE_WORDS), "is not true or false");
                json.push_str(if is_among(&TRUE_WORDS) { "true" } else { "false" });
            }
            Self::Integer { min, max } => {
                // Pandas appends `.0`. Any longer fraction, as in `1.000`, may be thousands.
                match word.strip_suffix(".0").unwrap_or(word).parse::<i128>() {
                    Ok(number) if (i128::from(*min)..=i128::from(*max)).contains(&number) => {
                        json.push_str(&number.to_string());
                    }
                    _ => bail!(
                        "is no whole number from {min} to {max} in plain digits, without separators"
                    ),
                }
            }
            Self::Choice(names) => match find_name(names, word) {
                Some(at) => write_json_text(&names[at], json),
                None => bail!("is none of {}", names.join(", ")),
            },
            Self::Json => {
                serde_json::from_str::<IgnoredAny>(word)
                    .map_err(|why| anyhow!("is no JSON: {why}"))?;
                json.push_str(word);
            }
        }
        Ok(())
    }
}

/// Returns whether a cell has the form `1.23E+15`, in which spreadsheets save long numbers and ids.
fn is_rounded(cell: &str) -> bool {
    let Some((mantissa, exponent)) = cell.split_once("E+") else { return false };
    let is_number = |text: &str| {
        !text.is_empty() && text.bytes().all(|it| it.is_ascii_digit() || b"-.,".contains(&it))
    };
    is_number(mantissa) && is_number(exponent)
}

struct Column {
    argument: String,
    cell_type: CellType,
    is_optional: bool,
}

/// The header of a file, with the argument of each column that has a name.
pub(super) struct Columns {
    header: Vec<String>,
    columns: Vec<Option<Column>>,
}

impl Columns {
    pub fn new(
        header: Vec<String>,
        arguments: &[Field],
        types: &[NamedType],
    ) -> anyhow::Result<Self> {
        let names = names_of(arguments);
        let mut columns: Vec<Option<Column>> = Vec::new();
        let has = |columns: &[Option<Column>], name: &str| {
            columns.iter().flatten().any(|column| column.argument == name)
        };
        for cell in &header {
            if cell.trim().is_empty() {
                columns.push(None);
                continue;
            }
            let Some(at) = find_name(&names, cell) else {
                let (cell, names) = (shown(cell), names.join(", "));
                bail!("the column '{cell}' is no argument; remove it, or name it one of {names}");
            };
            let Field { name, shape, .. } = &arguments[at];
            ensure!(!has(&columns, name), "two columns are named '{name}'; remove one");
            let (cell_type, is_optional) = (CellType::of(shape, types), shape.is_optional());
            columns.push(Some(Column { argument: name.clone(), cell_type, is_optional }));
        }

        for Field { name, shape, .. } in arguments {
            ensure!(shape.is_optional() || has(&columns, name), "the column '{name}' is missing");
        }
        Ok(Self { header, columns })
    }

    /// Returns the JSON object for the cells of a row.
    pub fn arguments(&self, line: usize, cells: &[String]) -> anyhow::Result<String> {
        // Even a further empty cell is refused: a decimal comma may have moved all cells after it.
        ensure!(
            cells.len() == self.header.len(),
            "line {line} has {} cells, and the header has {}; a cell with the separator in it \
             needs quotes",
            cells.len(),
            self.header.len()
        );
        ensure!(cells != self.header, "line {line} repeats the header, as in joined files");

        let mut json = String::from("{");
        for (at, cell) in cells.iter().enumerate() {
            self.write_member(at, cell, &mut json).map_err(|problem| {
                let (number, name) = (at + 1, self.header[at].trim());
                anyhow!("line {line}, column {number} ({name}): '{}' {problem}", shown(cell))
            })?;
        }
        Ok(json + "}")
    }

    fn write_member(&self, at: usize, cell: &str, json: &mut String) -> anyhow::Result<()> {
        let Some(Column { argument, cell_type, is_optional }) = &self.columns[at] else {
            ensure!(cell.trim().is_empty(), "stands in a column without a name");
            return Ok(());
        };
        let is_text = matches!(cell_type, CellType::Text);
        let is_empty = if is_text { cell.is_empty() } else { cell.trim().is_empty() };
        if *is_optional && is_empty {
            return Ok(());
        }
        if is_text && cell.starts_with(' ') && self.header[at].starts_with(' ') {
            bail!("begins with a space, as the header does; remove the spaces after separators");
        }

        if json.len() > 1 {
            json.push(',');
        }
        write_json_text(argument, json);
        json.push(':');
        cell_type.write(cell, json)
    }
}

fn shown(cell: &str) -> String {
    match cell.char_indices().nth(SHOWN_CHARS_MAX) {
        Some((end, _)) => format!("{}..", &cell[..end]),
        None => cell.to_owned(),
    }
}
