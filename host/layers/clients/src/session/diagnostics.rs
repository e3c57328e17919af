//! The warnings and the error of the last statement, for `SHOW WARNINGS` and `SHOW ERRORS`.

use quorate_sql::Limit;
use quorate_wire::{Column, ColumnType, Failure, Reply, Value, Warning, codec};

/// Maximum number of warnings that are kept and counted, as in MySQL's `max_error_count`.
const WARNINGS_MAX: usize = 1024;

/// Maximum number of warnings of a carried session, which must fit into a request.
const CARRIED_WARNINGS_MAX: usize = 128;

/// Maximum length of the message of an error or a warning, in bytes. Messages quote the text of the
/// client, and gRPC sends them in a header of limited size.
const MESSAGE_BYTES_MAX: usize = 4 << 10;

/// Shortens the message of an error if it is longer than 4 KiB.
pub fn shortened(mut failure: Failure) -> Failure {
    let end = failure.message.floor_char_boundary(MESSAGE_BYTES_MAX);
    if end < failure.message.len() {
        failure.message.truncate(end);
        failure.message.push_str("..");
    }
    failure
}

#[derive(Debug, Default)]
pub(super) struct Diagnostics {
    /// The warnings of the last statement, or its error if it failed.
    conditions: Vec<Warning>,
    failed: bool,
    /// True if a later statement has asked for the conditions, and so has kept them.
    are_kept: bool,
}
codec!(struct Diagnostics { conditions, failed, are_kept });

impl Diagnostics {
    /// Returns the part that a client carries to its next statement.
    pub fn carried(mut self) -> Self {
        self.conditions.truncate(CARRIED_WARNINGS_MAX);
        self
    }

    /// Stores the warnings or the error of a statement, in place of those of the previous one.
    pub fn record(&mut self, result: &Result<Reply, Failure>) {
        self.failed = result.is_err();
        self.are_kept = false;
        let condition = |code, message: &str| {
            let message = message[..message.floor_char_boundary(MESSAGE_BYTES_MAX)].to_owned();
            Warning { code, message }
        };
        self.conditions = match result {
            Ok(reply) => {
                let warnings = reply.warnings.iter().take(WARNINGS_MAX);
                warnings.map(|warning| condition(warning.code, &warning.message)).collect()
            }
            Err(failure) => vec![condition(failure.code, &failure.message)],
        };
    }

    /// Returns the number of warnings and errors.
    pub fn count(&self) -> usize {
        self.conditions.len()
    }

    /// Keeps the conditions beyond a statement that has asked for them.
    pub fn keep(&mut self) {
        self.are_kept = true;
    }

    /// Returns the number of warnings and errors that the last statement has caused itself.
    pub fn new_count(&self) -> usize {
        if self.are_kept { 0 } else { self.count() }
    }

    /// Returns the number of errors.
    pub fn error_count(&self) -> usize {
        usize::from(self.failed)
    }

    /// Answers `SHOW WARNINGS`, which also lists the error.
    pub fn warnings(&self, limit: Option<&Limit>) -> Reply {
        let level = if self.failed { "Error" } else { "Warning" };
        let bound = |number: u64| usize::try_from(number).unwrap_or(usize::MAX);
        let (skip, take) = limit.map_or((0, usize::MAX), |l| (bound(l.offset), bound(l.count)));
        let columns = vec![
            Column::text("Level"),
            Column::new("Code", ColumnType::Int),
            Column::text("Message"),
        ];
        let row = |condition: &Warning| {
            vec![level.into(), Value::Int(condition.code.into()), condition.message.clone().into()]
        };
        Reply::rows(columns, self.conditions.iter().skip(skip).take(take).map(row).collect())
    }

    /// Answers `SHOW ERRORS`.
    pub fn errors(&self, limit: Option<&Limit>) -> Reply {
        if self.failed { self.warnings(limit) } else { Self::default().warnings(limit) }
    }
}
