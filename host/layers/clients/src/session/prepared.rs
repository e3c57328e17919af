//! Prepared statements: texts with `?` placeholders, stored by id.
//!
//! To execute a prepared statement, the session replaces the placeholders by literals and executes
//! the resulting text. This works for every module whose language has MySQL's quotes and comments.

use std::collections::BTreeMap;
use std::sync::Arc;

use quorate_sql::{bind, is_query, placeholders, quote_ident, quote_string};
use quorate_wire::{Column, Failure, Reply, Value, errors};

use crate::query::{Held, Memory, size, string};
use crate::session::Session;
use crate::session::diagnostics::shortened;
use crate::session::execute::{check_length, syntax};
use crate::session::running::Effect;

/// Maximum number of prepared statements of a session. Preparing more fails with error 1461.
pub(super) const STATEMENTS_MAX: usize = 1024;

/// Maximum size of all prepared texts of a session together. Preparing more fails with error 1461.
const TEXT_BYTES_MAX: usize = 16 << 20;

/// Maximum size of the values for one execution, in bytes. This is more than the 1 MiB of a
/// statement, because each value also counts with the size of its Rust type.
const PARAMETER_BYTES_MAX: usize = 4 << 20;

/// The description of a prepared statement, for the client.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Description {
    /// The id with which the client executes the statement.
    pub id: u32,
    /// The number of `?` placeholders in the statement. MySQL's protocol has 16 bits for it.
    pub parameters: u16,
    /// The columns of the statement's result. Empty unless it is a query.
    pub columns: Vec<Column>,
}

#[derive(Debug)]
pub(super) struct Prepared {
    texts: BTreeMap<u32, Arc<str>>,
    text_bytes: usize,
    held: Held,
    last_id: u32,
}

impl Prepared {
    pub fn new(memory: &Arc<Memory>) -> Self {
        Self { texts: BTreeMap::new(), text_bytes: 0, held: Held::none(memory), last_id: 0 }
    }

    fn check_room(&self, text: &str) -> Result<(), Failure> {
        let full = self.texts.len() >= STATEMENTS_MAX;
        if full || self.text_bytes.saturating_add(text.len()) > TEXT_BYTES_MAX {
            let reason = format!(
                "Can't create more than max_prepared_stmt_count statements \
                 (current value: {STATEMENTS_MAX}) of {TEXT_BYTES_MAX} bytes together"
            );
            return Err(Failure::of(errors::TOO_MANY_PREPARED_STATEMENTS, reason));
        }
        Ok(())
    }

    fn insert(&mut self, text: &str) -> Result<u32, Failure> {
        self.held.resize(self.text_bytes + text.len())?;
        self.last_id = self.last_id.wrapping_add(1);
        // Ids wrap around after four billion statements. Ids in use are skipped.
        while self.last_id == 0 || self.texts.contains_key(&self.last_id) {
            self.last_id = self.last_id.wrapping_add(1);
        }
        self.text_bytes += text.len();
        self.texts.insert(self.last_id, text.into());
        Ok(self.last_id)
    }
}

impl Session {
    /// Stores a statement, and returns its id, parameters and columns.
    ///
    /// # Errors
    /// 1064 for a text that cannot be parsed, 1390 for too many parameters, 1461 if too much is
    /// prepared already, 1037 without memory, and the backend's error for an invalid query.
    pub async fn prepare(&mut self, sql: &str) -> Result<Description, Failure> {
        let result = self.describe(sql).await.map_err(shortened);
        self.record(&result.as_ref().map(|_| Reply::done()).map_err(Clone::clone));
        let (parameters, columns) = result?;
        Ok(Description { id: self.prepared.insert(sql)?, parameters, columns })
    }

    /// Returns the columns of a table in the current database.
    ///
    /// # Errors
    /// The backend's error for a query on that table.
    pub async fn table_columns(&mut self, table: &str) -> Result<Vec<Column>, Failure> {
        let described = self.describe(&format!("SELECT * FROM {}", quote_ident(table))).await;
        described.map(|(_, columns)| columns).map_err(shortened)
    }

    async fn describe(&mut self, sql: &str) -> Result<(u16, Vec<Column>), Failure> {
        self.refresh_user()?;
        check_length(sql)?;
        self.prepared.check_room(sql)?;
        let count = placeholders(sql).map_err(syntax)?.len();
        let parameters = u16::try_from(count).map_err(|_| {
            let reason = "Prepared statement contains too many placeholders";
            let reason = format!("{reason}: {count}, at most {}", u16::MAX);
            Failure::of(errors::TOO_MANY_PARAMETERS, reason)
        })?;
        if !is_query(sql) {
            return Ok((parameters, Vec::new()));
        }
        let nulls = vec!["NULL".to_owned(); count];
        let text = bind(sql, &nulls).map_err(syntax)?;
        let running = self.begin(&self.shown(sql), true);
        let scope = self.own_scope();
        let backend = self.sessions.backend();
        let columns = backend.describe(self.context(&running), scope, text);
        Ok((parameters, running.wait(Effect::None, columns).await?))
    }

    /// Executes a prepared statement.
    ///
    /// # Errors
    /// 1243 for an unknown id, 1064 for a wrong number of values, 1153 for values that are too
    /// long, 1210 for a value that has no literal, and the errors of [`execute`](Self::execute).
    pub async fn execute_prepared(&mut self, id: u32, values: &[Value]) -> Result<Reply, Failure> {
        match self.bound(id, values) {
            Ok(sql) => self.execute(&sql).await,
            Err(failure) => {
                let result = Err(failure);
                self.record(&result);
                result
            }
        }
    }

    fn bound(&self, id: u32, values: &[Value]) -> Result<String, Failure> {
        let Some(text) = self.prepared.texts.get(&id) else {
            return Err(unknown(id, "EXECUTE"));
        };
        let bytes: usize = values.iter().map(size).sum();
        if bytes > PARAMETER_BYTES_MAX {
            let reason = format!("the parameters have more than {PARAMETER_BYTES_MAX} bytes");
            return Err(Failure::of(errors::TOO_LARGE, reason));
        }
        let literals = values.iter().map(literal).collect::<Result<Vec<_>, _>>()?;
        bind(text, &literals).map_err(syntax)
    }

    /// Drops a prepared statement. Ignores an unknown id.
    pub fn close_prepared(&mut self, id: u32) {
        if let Some(text) = self.prepared.texts.remove(&id) {
            self.prepared.text_bytes -= text.len();
            // A smaller charge is always accepted.
            let _ = self.prepared.held.resize(self.prepared.text_bytes);
        }
    }
}

/// Returns the error for an unknown prepared statement.
pub(crate) fn unknown(id: u32, by: &str) -> Failure {
    let reason = format!("Unknown prepared statement handler ({id}) given to {by}");
    Failure::of(errors::UNKNOWN_PREPARED_STATEMENT, reason)
}

/// Formats a value as an SQL literal.
fn literal(value: &Value) -> Result<String, Failure> {
    let text = match value {
        Value::Null => "NULL".to_owned(),
        Value::Double(value) if !value.is_finite() => {
            let reason = format!("{value} cannot be a parameter");
            return Err(Failure::of(errors::INVALID_ARGUMENT, reason));
        }
        Value::Double(value) => format!("{value:?}"),
        Value::Text(value) => quote_string(value),
        Value::Bytes(value) => format!("X'{}'", hex::encode_upper(value)),
        Value::Int(_) | Value::UInt(_) => string(value),
    };
    // If the placeholder follows a minus sign, a second one would begin a comment.
    Ok(if text.starts_with('-') { format!(" {text}") } else { text })
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used)]

    use super::*;

    #[test]
    fn values_without_a_literal_are_refused() {
        for value in [f64::NAN, f64::INFINITY, f64::NEG_INFINITY] {
            assert_eq!(literal(&Value::Double(value)).unwrap_err().code, 1210);
        }
    }

    #[test]
    fn values_become_literals_that_cannot_join_with_their_surroundings() {
        for (value, text) in [
            (Value::Null, "NULL"),
            (Value::Int(-1), " -1"),
            (Value::UInt(u64::MAX), "18446744073709551615"),
            (Value::Double(-1.5), " -1.5"),
            (Value::Double(2.0), "2.0"),
            (Value::from("it's\\"), "'it\\'s\\\\'"),
            (Value::Bytes(vec![0, 255]), "X'00FF'"),
        ] {
            assert_eq!(literal(&value).unwrap(), text);
        }
    }
}
