//! The recorded answer to a request with an `Idempotency-Key`.
//!
//! A client that has lost an answer sends the request again with the same key. It then gets this
//! record, and the change is not made twice.

use quorate_guest::{HttpAnswer, versioned};

/// The answer to a request with an `Idempotency-Key`.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Outcome {
    /// The time of the log entry, in microseconds since 1970.
    pub time_us: u64,
    /// The number of the user who sent the request. Nobody else gets the answer.
    pub caller: u64,
    /// The answer.
    pub answer: HttpAnswer,
    /// The table or view in the answer. A repeated request gets its current metadata, because the
    /// document of the first answer may be deleted by then.
    pub object: Option<u64>,
}
versioned!(struct Outcome { 1 = { time_us, caller, answer, object } });
