//! The answer to a statement.

use crate::http::HttpAnswer;
use crate::pack::{DecodeError, Reader, Writer};
use crate::value::{Column, Value};
use crate::{Codec, codec, versioned};

/// The answer to one statement or command.
#[derive(Debug, Clone, PartialEq)]
pub struct Reply {
    /// The content of the answer.
    pub body: Body,
    /// Changes to the client's session, which the host makes after the reply.
    pub session: Vec<SessionChange>,
    /// The warnings that `SHOW WARNINGS` will list.
    pub warnings: Vec<Warning>,
}
versioned!(struct Reply { 1 = { body, session, warnings } });

/// The forms of an answer.
#[derive(Debug, Clone, PartialEq)]
pub enum Body {
    /// Success without rows.
    Done {
        /// The number of changed rows, if the statement has one.
        affected: u64,
    },
    /// A result set.
    Rows(Rows),
    /// Bytes whose format only client and module know.
    Bytes(Vec<u8>),
    /// The answer to an HTTP request.
    Http(HttpAnswer),
}
codec!(enum Body { 0 = Done { affected }, 1 = Rows(rows), 2 = Bytes(bytes), 3 = Http(answer) });

/// A result set.
#[derive(Debug, Clone, PartialEq, Default)]
pub struct Rows {
    /// The columns.
    pub columns: Vec<Column>,
    /// The rows. Each has a value for each column.
    pub rows: Vec<Vec<Value>>,
}

/// A change to the client's session.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum SessionChange {
    /// Sets the current catalog and database: the text of a [`Place`](crate::Place).
    Database(String),
}
codec!(enum SessionChange { 0 = Database(name) });

/// A line of `SHOW WARNINGS`.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Warning {
    /// The MySQL error number.
    pub code: u16,
    /// The text.
    pub message: String,
}
codec!(struct Warning { code, message });

impl Reply {
    /// Creates a reply without rows.
    pub fn done() -> Self {
        Self::affected(0)
    }

    /// Creates a reply with a number of changed rows.
    pub fn affected(affected: u64) -> Self {
        Self::from(Body::Done { affected })
    }

    /// Creates a reply with a result set.
    pub fn rows(columns: Vec<Column>, rows: Vec<Vec<Value>>) -> Self {
        Self::from(Body::Rows(Rows { columns, rows }))
    }

    /// Creates a reply with bytes for the client.
    pub fn bytes(bytes: Vec<u8>) -> Self {
        Self::from(Body::Bytes(bytes))
    }

    /// Creates the answer to an HTTP request.
    pub fn http(answer: HttpAnswer) -> Self {
        Self::from(Body::Http(answer))
    }

    /// Adds a session change.
    pub fn with_session(mut self, change: SessionChange) -> Self {
        self.session.push(change);
        self
    }

    /// Adds a warning.
    pub fn with_warning(mut self, code: u16, message: impl Into<String>) -> Self {
        self.warnings.push(Warning { code, message: message.into() });
        self
    }
}

impl From<Body> for Reply {
    fn from(body: Body) -> Self {
        Self { body, session: Vec::new(), warnings: Vec::new() }
    }
}

/// A row has no count: it has a value for each column.
impl Codec for Rows {
    fn encode(&self, out: &mut Writer) {
        self.columns.encode(out);
        out.count(self.rows.len());
        for row in &self.rows {
            assert_eq!(row.len(), self.columns.len(), "a row must fill its columns");
            row.iter().for_each(|value| value.encode(out));
        }
    }

    fn decode(input: &mut Reader<'_>) -> Result<Self, DecodeError> {
        let columns = Vec::<Column>::decode(input)?;
        let count = input.count()?;
        if columns.is_empty() && count > 0 {
            return Err(DecodeError::Range);
        }
        let mut rows = Vec::new();
        for _ in 0..count {
            let mut row = Vec::with_capacity(columns.len());
            for _ in &columns {
                row.push(Value::decode(input)?);
            }
            rows.push(row);
        }
        Ok(Self { columns, rows })
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::value::ColumnType;

    fn reply() -> Reply {
        Reply::rows(
            vec![Column::text("name"), Column::new("n", ColumnType::Int)],
            vec![vec!["a".into(), Value::Int(-7)], vec![Value::Null, Value::Double(1.5)]],
        )
        .with_session(SessionChange::Database("d1".into()))
        .with_warning(1064, "odd")
    }

    #[test]
    fn a_cut_or_padded_reply_is_refused() {
        let packed = reply().pack();
        for length in 0..packed.len() {
            assert!(Reply::unpack(&packed[..length]).is_err());
        }
        let mut padded = packed;
        padded.push(0);
        assert_eq!(Reply::unpack(&padded), Err(DecodeError::Trailing));
    }

    #[test]
    fn rows_without_columns_are_refused() {
        assert_eq!(Rows::unpack(&[0, 1, 0]), Err(DecodeError::Range));
    }

    #[test]
    fn packing_and_unpacking_give_the_same_reply() {
        assert_eq!(Reply::unpack(&reply().pack()), Ok(reply()));
    }

    #[test]
    fn the_packed_bytes_never_change() {
        let packed = Reply::affected(300).with_warning(1, "w").pack();
        assert_eq!(packed, [1, 0, 0xac, 2, 0, 1, 1, 1, b'w']);
    }
}
