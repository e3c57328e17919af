//! Digest barriers. A digest barrier is an LSN. Answers to clients that depend on later entries
//! wait until a majority of the voters has the same state digest at that LSN.
//!
//! A barrier is set where another module becomes active and where a migration ends. There the
//! states of frontends are most likely to diverge, because of a defect in the module or because one
//! state was wrong before. An answer cannot be corrected after a client has received it.
//!
//! The thread that applies the log only stores the LSN and the digest here. `cluster` compares the
//! digests of the frontends and confirms the barrier. A statement reads one atomic number to decide
//! whether it must wait.

use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::time::Instant;

use tokio::sync::watch;

use crate::state_machine::Machine;
use crate::types::{Lsn, StateDigest};

/// The value of `after` if no answer has to wait.
const NONE: u64 = u64::MAX;

/// A digest barrier: an LSN. Answers to clients that depend on later entries wait until a majority
/// of the voters has the same state digest at that LSN as this frontend.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct DigestBarrier {
    /// The LSN of the barrier.
    pub lsn: Lsn,
    /// The state digest of this frontend after the entry at that LSN.
    pub digest: StateDigest,
}

/// The digest barriers at which no majority has confirmed the state digest yet.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Unconfirmed {
    /// Answers that depend on entries after this LSN wait.
    pub after: Lsn,
    /// The newest barrier. Its confirmation confirms all of them.
    pub newest: DigestBarrier,
}

/// The reason why an LSN was not confirmed.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum ConfirmError {
    /// No majority had confirmed the state digest by the deadline. Holds the LSN of the newest
    /// barrier that is not confirmed.
    #[error("no majority has confirmed the state digest at LSN {0} in time")]
    Late(Lsn),
    /// The state is in quarantine. Holds the reason.
    #[error("{0}")]
    Quarantined(String),
}

/// The unconfirmed digest barriers of one state machine. Answers to clients wait until a majority
/// confirms these.
#[derive(Default)]
pub struct DigestBarriers {
    /// False until [`Machine::keep_digest_barriers`] is called. Until then no barrier is set,
    /// because nothing would confirm it.
    is_kept: AtomicBool,
    /// Answers that depend on entries after this LSN wait. [`NONE`] if no answer waits.
    after: AtomicU64,
    unconfirmed: watch::Sender<Option<Unconfirmed>>,
}

impl DigestBarriers {
    pub(in crate::state_machine) fn new() -> Self {
        Self { after: AtomicU64::new(NONE), ..Self::default() }
    }

    /// Adds the barriers in a run of entries: `first` is the LSN of the first one, `newest` is the
    /// last one. Must be called before readers can see the entries.
    pub(in crate::state_machine) fn note(&self, first: Lsn, newest: DigestBarrier) {
        if !self.is_kept.load(Ordering::Relaxed) {
            return;
        }
        self.unconfirmed.send_modify(|unconfirmed| {
            let after = unconfirmed.map_or(first, |known| known.after.min(first));
            *unconfirmed = Some(Unconfirmed { after, newest });
            self.after.store(after.0, Ordering::Release);
        });
    }

    /// Removes all barriers, because another state has replaced the one that they belong to.
    pub(in crate::state_machine) fn clear(&self) {
        self.unconfirmed.send_modify(|unconfirmed| {
            *unconfirmed = None;
            self.after.store(NONE, Ordering::Release);
        });
    }

    fn confirm(&self, upto: Lsn) {
        self.unconfirmed.send_modify(|unconfirmed| {
            let Some(known) = unconfirmed else { return };
            if known.newest.lsn <= upto {
                *unconfirmed = None;
                self.after.store(NONE, Ordering::Release);
            } else {
                known.after = known.after.max(upto);
                self.after.store(known.after.0, Ordering::Release);
            }
        });
    }
}

impl Machine {
    /// Starts to keep digest barriers, which [`confirm`](Self::confirm) must then confirm. Also
    /// sets a barrier at the current LSN, because it is not stored whether earlier barriers were
    /// confirmed.
    pub fn keep_digest_barriers(&self) {
        self.shared.digest_barriers.is_kept.store(true, Ordering::Relaxed);
        let applied = self.applied();
        if applied.lsn > Lsn(0) {
            let newest = DigestBarrier { lsn: applied.lsn, digest: applied.digest };
            self.shared.digest_barriers.note(applied.lsn, newest);
        }
    }

    /// Subscribes to the unconfirmed barriers.
    pub fn unconfirmed(&self) -> watch::Receiver<Option<Unconfirmed>> {
        self.shared.digest_barriers.unconfirmed.subscribe()
    }

    /// Removes the barriers up to `upto`. The caller has found that a majority of the voters has
    /// the same state digest there as this frontend.
    pub fn confirm(&self, upto: Lsn) {
        self.shared.digest_barriers.confirm(upto);
    }

    /// Returns whether answers that depend on entry `lsn` may be sent. Reads one atomic number.
    pub fn is_confirmed(&self, lsn: Lsn) -> bool {
        lsn.0 <= self.shared.digest_barriers.after.load(Ordering::Acquire)
    }

    /// Waits until answers that depend on entry `lsn` may be sent.
    ///
    /// # Errors
    /// Fails if that is not possible by `deadline`, or if the state is in quarantine.
    pub async fn wait_confirmed(&self, lsn: Lsn, deadline: Instant) -> Result<(), ConfirmError> {
        if self.is_confirmed(lsn) {
            return Ok(());
        }
        let mut unconfirmed = self.unconfirmed();
        let mut aside = self.shared.quarantine.subscribe();
        let confirmed = unconfirmed.wait_for(|known| known.is_none_or(|known| lsn <= known.after));
        tokio::select! {
            biased;
            Ok(reason) = aside.wait_for(Option::is_some) => {
                return Err(ConfirmError::Quarantined(reason.clone().unwrap_or_default()));
            }
            confirmed = tokio::time::timeout_at(deadline.into(), confirmed) => {
                if let Ok(Ok(_)) = confirmed {
                    return Ok(());
                }
            }
        }
        let waited = self.shared.digest_barriers.unconfirmed.borrow().map(|known| known.newest.lsn);
        Err(ConfirmError::Late(waited.unwrap_or(lsn)))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn milestone(lsn: u64) -> DigestBarrier {
        DigestBarrier { lsn: Lsn(lsn), digest: StateDigest([1; 32]) }
    }

    fn waits_after(digest_barriers: &DigestBarriers) -> Option<u64> {
        let after = digest_barriers.after.load(Ordering::Acquire);
        let known = digest_barriers.unconfirmed.borrow().map(|known| known.after.0);
        assert_eq!(known, (after != NONE).then_some(after));
        known
    }

    #[test]
    fn what_comes_after_the_oldest_waits_until_the_newest_is_confirmed() {
        let digest_barriers = DigestBarriers::new();
        digest_barriers.note(Lsn(5), milestone(5));
        assert_eq!(waits_after(&digest_barriers), None, "nobody would confirm it");
        digest_barriers.is_kept.store(true, Ordering::Relaxed);
        digest_barriers.note(Lsn(5), milestone(7));
        digest_barriers.note(Lsn(9), milestone(9));
        assert_eq!(waits_after(&digest_barriers), Some(5));
        digest_barriers.confirm(Lsn(7));
        assert_eq!(waits_after(&digest_barriers), Some(7));
        digest_barriers.confirm(Lsn(6));
        assert_eq!(waits_after(&digest_barriers), Some(7));
        digest_barriers.confirm(Lsn(12));
        assert_eq!(waits_after(&digest_barriers), None);
        digest_barriers.note(Lsn(20), milestone(20));
        digest_barriers.clear();
        assert_eq!(waits_after(&digest_barriers), None);
    }
}
