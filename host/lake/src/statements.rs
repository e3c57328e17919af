//! The interface to the SQL of a frontend.

use anyhow::anyhow;
use futures_util::future::BoxFuture;
use quorate_wire::{ErrorCode, Failure, Rows, Value, errors};

/// The state from which a statement is answered.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Reading {
    /// The state that the frontend has. It needs no leader.
    Local,
    /// A state with everything that was acknowledged before: linearizable.
    Latest,
}

/// A frontend that runs statements, also several at once.
pub trait Statements: Send + Sync {
    /// Runs a statement within a time limit. An answer without a result set has no columns and
    /// rows. An error that a frontend has sent has the text that [`refusal`] gives it.
    fn run<'a>(&'a self, sql: &'a str, reading: Reading) -> BoxFuture<'a, anyhow::Result<Rows>>;
}

/// Returns the error for a failure that a frontend has sent.
pub fn refusal(failure: &Failure) -> anyhow::Error {
    anyhow!("ERROR {} ({}): {}", failure.code, failure.sqlstate, failure.message)
}

/// Returns whether a frontend has sent this error.
pub(crate) fn is_error(error: &anyhow::Error, code: ErrorCode) -> bool {
    error.to_string().starts_with(&format!("ERROR {} ({})", code.number, code.sqlstate))
}

/// Returns whether an error tells only that the cluster did not answer.
pub fn is_transient(error: &anyhow::Error) -> bool {
    let mut codes = errors::TRANSIENT.iter();
    !error.to_string().starts_with("ERROR ") || codes.any(|code| is_error(error, *code))
}

/// Returns a value as text, or `None` if it is NULL or the column is missing.
pub(crate) fn cell(rows: &Rows, row: &[Value], column: &str) -> Option<String> {
    let at = rows.columns.iter().position(|known| known.name == column)?;
    match row.get(at)? {
        Value::Null => None,
        Value::Int(number) => Some(number.to_string()),
        Value::UInt(number) => Some(number.to_string()),
        Value::Double(number) => Some(number.to_string()),
        Value::Text(text) => Some(text.clone()),
        Value::Bytes(bytes) => String::from_utf8(bytes.clone()).ok(),
    }
}
