//! Leaves the words of the host's refusals out of what frontends compare.
//!
//! From the second level on, two releases may word a refusal differently. The words still reach
//! clients and are stored, in outcomes, the history of activations, stopped migrations and failed
//! jobs. State digests and comparisons of states see these values without them.

use bytes::Bytes;
use quorate_wire::{Codec, Failure};

use super::jobs::Job;
use super::keys;
use super::registry::{Activation, Migration};
use super::requests::RequestsRow;
use crate::types::Outcome;

/// Returns an outcome that has the code of a refusal, but no message.
pub fn outcome_without(outcome: &Outcome) -> Outcome {
    match outcome {
        Outcome::Refused(failure) => {
            Outcome::Refused(Failure { message: String::new(), ..failure.clone() })
        }
        other => other.clone(),
    }
}

/// Returns a row without the words in it. Returns `None` if rows of its kind have no words, or if
/// it is damaged.
pub fn row_without(key: &[u8], row: &[u8]) -> Option<Bytes> {
    let packed = if keys::is_in_a_place(key, keys::HISTORY) {
        let activation = Activation::unpack(row).ok()?;
        Activation { outcome: outcome_without(&activation.outcome), ..activation }.pack()
    } else if keys::is_in_a_place(key, &keys::MIGRATION) {
        let mut migration = Migration::unpack(row).ok()?;
        migration.stopped = migration.stopped.map(|_| String::new());
        migration.pack()
    } else if key.starts_with(keys::JOBS) {
        let job = Job::unpack(row).ok().filter(|job| job.error.is_some())?;
        Job { error: Some(String::new()), ..job }.pack()
    } else if key.starts_with(keys::REQUESTS) {
        let mut requests = RequestsRow::unpack(row).ok()?;
        requests.outcomes.iter_mut().for_each(|(_, outcome)| *outcome = outcome_without(outcome));
        requests.pack()
    } else {
        return None;
    };
    Some(packed.into())
}
