//! The last contact with a leader that had a majority, from which a frontend's health follows.
//!
//! A leader notes when a majority last replied, and sends the age of that with each heartbeat.
//! Senders of feeds pass the age on to observers. So a leader that has lost its majority renews
//! nobody's contact, although some followers still hear it. Only durations cross machines. The time
//! is kept when leader, role or upstream change, so an election does not interrupt the contact.

use std::sync::Arc;
use std::time::Duration;

use openraft::Instant as _;
use openraft::async_runtime::watch::WatchReceiver;
use parking_lot::Mutex;
use tokio::time::Instant;

use super::Raft;
use super::config::WRITING_TIME;

/// The age in a message of a frontend that has had no contact since its start.
const NEVER_MS: u64 = u64::MAX;

/// The last time at which a leader is known to have had a majority. Clones share it.
#[derive(Clone, Default)]
pub(super) struct MajorityContact {
    at: Arc<Mutex<Option<Instant>>>,
}

impl MajorityContact {
    /// Records the age that another frontend has reported in a message, which arrived at `arrived`.
    pub fn hear(&self, arrived: Instant, age_ms: u64) {
        if age_ms != NEVER_MS {
            self.note(arrived.checked_sub(Duration::from_millis(age_ms)));
        }
    }

    /// Records the last reply of a majority, if this frontend leads.
    pub fn look(&self, raft: &Raft) {
        let metrics = raft.metrics();
        let metrics = metrics.borrow_watched();
        if !metrics.state.is_leader() || metrics.running_state.is_err() {
            return;
        }
        // A single voter is its own majority, and gets no replies.
        let is_alone = metrics.membership_config.voter_ids().all(|voter| voter == metrics.id);
        let acked = metrics.last_quorum_acked.as_ref().map(|at| at.elapsed());
        let age = if is_alone { Some(Duration::ZERO) } else { acked };
        self.note(age.and_then(|age| Instant::now().checked_sub(age)));
    }

    /// Returns whether this leader may log commands. Without a majority it refuses them, so that
    /// their clients know the outcome.
    pub fn allows_writes(&self, raft: &Raft) -> bool {
        self.look(raft);
        self.age().is_some_and(|age| age < WRITING_TIME)
    }

    fn note(&self, at: Option<Instant>) {
        let mut last = self.at.lock();
        *last = at.max(*last);
    }

    /// Returns the time since the last contact, or `None` before the first one.
    pub fn age(&self) -> Option<Duration> {
        self.at.lock().map(|at| at.elapsed())
    }

    /// Returns the age for a message to another frontend.
    pub fn age_ms(&self) -> u64 {
        self.age().and_then(|age| u64::try_from(age.as_millis()).ok()).unwrap_or(NEVER_MS)
    }
}

/// A frontend's contact with a leader that has a majority, at one moment.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Contact {
    /// True if there was a contact since the start of this frontend.
    pub has_begun: bool,
    /// The time since the last contact, or else since the start.
    pub silence: Duration,
    /// The silence after which the contact is lost. It is longer than an election.
    pub limit: Duration,
}

impl Contact {
    /// Returns whether the last contact is recent enough for clients to rely on this frontend.
    pub fn is_recent(&self) -> bool {
        self.has_begun && self.silence < self.limit
    }

    /// Describes the lack of contact. Returns `None` if the contact is recent.
    pub fn problem(&self) -> Option<String> {
        (!self.is_recent()).then(|| {
            let since = match self.has_begun {
                true => format!("the last was {} s ago", self.silence.as_secs()),
                false => "there was none since the start".to_owned(),
            };
            format!("no contact with a leader that has a majority: {since}")
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test(start_paused = true)]
    async fn a_leader_without_a_majority_renews_no_contact_along_a_chain() {
        let [follower, observer] = [(); 2].map(|()| MajorityContact::default());
        observer.hear(Instant::now(), follower.age_ms());
        assert_eq!(observer.age(), None);
        for seconds in 0..9 {
            follower.hear(Instant::now(), seconds * 1000);
            observer.hear(Instant::now(), follower.age_ms());
            assert_eq!(observer.age(), Some(Duration::from_secs(seconds)));
            tokio::time::advance(Duration::from_secs(1)).await;
        }
    }

    #[tokio::test(start_paused = true)]
    async fn a_new_leader_that_knows_less_does_not_end_the_contact() {
        let contact = MajorityContact::default();
        contact.hear(Instant::now(), 5);
        contact.hear(Instant::now(), NEVER_MS);
        contact.hear(Instant::now(), 9000);
        assert_eq!(contact.age(), Some(Duration::from_millis(5)));
    }
}
