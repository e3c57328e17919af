//! The interface to the SQL of a frontend.

use futures_util::future::BoxFuture;
pub use quorate_refusal::{failure_in, is_error, is_transient, refusal, retold};
use quorate_wire::{Rows, Value};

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
    /// rows. An error that a frontend has sent comes from [`refusal`].
    fn run<'a>(&'a self, sql: &'a str, reading: Reading) -> BoxFuture<'a, anyhow::Result<Rows>>;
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
