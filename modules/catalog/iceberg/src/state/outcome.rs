//! The answers to requests with an `Idempotency-Key`.
//!
//! A client that got no answer repeats its request with the same key. It then gets the recorded
//! answer, and nothing is done twice. Answers are kept for [`LIFETIME_US`] by the time of the log.
//! Each command with a key removes a few older ones.

use quorate_guest::{WriteStore, clock};

use super::keys::{OUTCOME_TIMES, OUTCOMES};
pub use crate::state::model::outcome::Outcome;

/// The time for which answers are kept, in microseconds: 30 minutes.
pub const LIFETIME_US: u64 = 30 * 60 * 1_000_000;
/// The same time as an ISO 8601 duration, for `/v1/config`.
pub const LIFETIME: &str = "PT30M";
/// The number of old answers that a command with a key removes. It exceeds the number that it adds,
/// so old answers do not accumulate.
const REMOVED_MAX: usize = 8;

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
