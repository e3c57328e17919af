//! The answers to requests with an `Idempotency-Key`.
//!
//! A client that got no answer repeats its request with the same key. It then gets the recorded
//! answer, and nothing is done twice. Answers are kept for [`LIFETIME_US`] by the time of the log.
//! Each command with a key removes a few older ones.

use quorate_guest::{HttpAnswer, WriteStore, clock, versioned};

use super::keys::{OUTCOME_TIMES, OUTCOMES};

/// The time for which answers are kept, in microseconds: 30 minutes.
pub const LIFETIME_US: u64 = 30 * 60 * 1_000_000;
/// The same time as an ISO 8601 duration, for `/v1/config`.
pub const LIFETIME: &str = "PT30M";
/// The number of old answers that a command with a key removes. It exceeds the number that it adds,
/// so old answers do not accumulate.
const REMOVED_MAX: usize = 8;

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

/// Records an answer and removes a few old ones.
pub fn record(store: &mut dyn WriteStore, key: (u64, u64), outcome: &Outcome) {
    let oldest = clock::age_us(store, outcome.time_us).saturating_sub(LIFETIME_US);
    let expired: Vec<_> = OUTCOME_TIMES.all(store).take(REMOVED_MAX).collect();
    for key in expired {
        if OUTCOMES.get(store, &key).is_some_and(|outcome| outcome.time_us < oldest) {
            OUTCOMES.delete(store, &key);
        }
    }
    OUTCOMES.put(store, &key, outcome);
}
