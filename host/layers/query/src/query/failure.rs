//! Errors for clients, with MySQL's codes, and the translation of SQLite's errors into them.

use quorate_wire::{ErrorCode, Failure, RelationName, errors};

use super::function::is_missing;
pub(super) use crate::types::cancel::cancelled;

pub(super) fn syntax(detail: &str) -> Failure {
    Failure::of(errors::SYNTAX, format!("syntax error: {detail}"))
}

pub(super) fn unsupported(what: &str) -> Failure {
    Failure::of(errors::UNSUPPORTED, format!("{what} is not supported"))
}

/// Returns the error with the text that StarRocks' own clients search for.
pub(super) fn unknown_table(schema: &str, name: &str) -> Failure {
    Failure::of(errors::UNKNOWN_TABLE, format!("Unknown table '{schema}.{name}'"))
}

pub(super) fn unknown_catalog(name: &str) -> Failure {
    Failure::of(errors::SYNTAX, format!("Unknown catalog '{name}'"))
}

pub(super) fn no_database() -> Failure {
    Failure::of(errors::NO_DATABASE, "No database selected")
}

pub(super) fn unknown_function(name: &str) -> Failure {
    if is_missing(name) {
        return unsupported(&format!("the function {name}"));
    }
    Failure::of(errors::UNKNOWN_FUNCTION, format!("FUNCTION {name} does not exist"))
}

pub(super) fn argument_count(name: &str) -> Failure {
    let message = format!("Incorrect parameter count in the call to native function '{name}'");
    Failure::of(errors::WRONG_ARGUMENT_COUNT, message)
}

pub(super) fn bad_argument(function: &str, why: &str) -> Failure {
    Failure::of(errors::INVALID_ARGUMENT, format!("Incorrect arguments to {function}: {why}"))
}

pub(super) fn long_value(bytes_max: usize) -> Failure {
    Failure::of(errors::MEMORY_LIMIT, format!("a value of the query exceeds {bytes_max} bytes"))
}

pub(super) fn rows(max: usize) -> Failure {
    let message = format!("the answer has more than {max} rows; add a condition or a LIMIT");
    Failure::of(errors::TOO_MANY_ROWS, message)
}

pub(super) fn tables(tables_max: usize) -> Failure {
    Failure::of(
        errors::TOO_MANY_TABLES,
        format!("Too many tables; a query can name at most {tables_max}"),
    )
}

pub(super) fn ragged(name: &RelationName) -> Failure {
    let message = format!("system table '{name}' returned a row that does not have its columns");
    Failure::of(errors::OTHER, message)
}

pub(super) fn defect() -> Failure {
    Failure::of(errors::OTHER, "a bug in this frontend ended the statement")
}

/// Prefixes of SQLite's messages, each with MySQL's error code and text. `{}` stands for the rest
/// of SQLite's message.
const TRANSLATIONS: [(&str, ErrorCode, &str); 10] = [
    ("too many columns in ", errors::SYNTAX, "too many columns in {}: the limit is 2000"),
    ("no such column: ", errors::UNKNOWN_COLUMN, "Unknown column '{}' in 'field list'"),
    ("ambiguous column name: ", errors::AMBIGUOUS_COLUMN, "Column '{}' in field list is ambiguous"),
    ("no such table: ", errors::UNKNOWN_TABLE, "Unknown table '{}'"),
    (
        "wrong number of arguments to function ",
        errors::WRONG_ARGUMENT_COUNT,
        "Incorrect parameter count in the call to native function '{}'",
    ),
    ("misuse of aggregate", errors::INVALID_AGGREGATE, "Invalid use of group function"),
    (
        "SELECTs to the left and right",
        errors::DIFFERENT_COLUMN_COUNTS,
        "The used SELECT statements have a different number of columns",
    ),
    ("sub-select returns", errors::SINGLE_COLUMN_EXPECTED, "Operand should contain 1 column(s)"),
    ("row value misused", errors::SINGLE_COLUMN_EXPECTED, "Operand should contain 1 column(s)"),
    ("string or blob too big", errors::MEMORY_LIMIT, "a value of the query is too large"),
];

const _: () = assert!(super::COLUMNS_MAX == 2000, "a translation names this limit");

/// Translates an error of SQLite. Errors without a translation become syntax errors with SQLite's
/// message.
pub(super) fn from_sqlite(error: &rusqlite::Error) -> Failure {
    let message = match error {
        rusqlite::Error::SqlInputError { msg, .. } => msg.clone(),
        rusqlite::Error::SqliteFailure(_, Some(message)) => message.clone(),
        other => other.to_string(),
    };
    for (prefix, code, text) in TRANSLATIONS {
        if let Some(rest) = message.strip_prefix(prefix) {
            let name = rest.trim_end_matches("()").replace('`', "");
            return Failure::of(code, text.replace("{}", &name));
        }
    }
    use rusqlite::ErrorCode as Code;
    match error.sqlite_error_code() {
        Some(Code::OutOfMemory) => Failure::of(errors::OUT_OF_MEMORY, "out of memory"),
        Some(Code::OperationInterrupted) => cancelled(),
        _ => Failure::of(errors::SYNTAX, message),
    }
}
