//! Remembers the frontends that get a snapshot from this one, until they have caught up.
//!
//! On a slow link a transfer takes minutes. If the log after the snapshot were purged meanwhile,
//! the receiver would need the next snapshot, and never catch up. `server/snapshots.rs` honours
//! these holds within its limit in bytes.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use parking_lot::Mutex;
use tokio::time::Instant;

use super::IDLE_TIMEOUT;
use crate::types::{LogId, Lsn, NodeId};

/// The time without progress after which a receiver that has its snapshot loses its hold.
const CATCH_UP_IDLE: Duration = Duration::from_secs(15);

/// Clones share their state.
#[derive(Clone, Default)]
pub(in crate::raft) struct Holds(Arc<Mutex<State>>);

#[derive(Default)]
struct State {
    holds: BTreeMap<NodeId, Hold>,
    /// The last entry whose purge was asked for.
    purge: Lsn,
}

struct Hold {
    /// The receiver needs the entries after this one.
    after: Lsn,
    stage: Stage,
    progressed: Instant,
}

#[derive(Clone, Copy, PartialEq, Eq)]
enum Stage {
    Receiving,
    /// The receiver has refused this snapshot. Perhaps it takes the next one.
    Refused,
    CatchingUp,
}

/// The needs of the frontends that get a snapshot, or catch up after one.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Needs {
    /// They need the entries after this one.
    pub after: Option<Lsn>,
    /// The newest snapshot whose transfer is not complete.
    pub snapshot: Option<Lsn>,
}

impl Holds {
    /// Notes progress in the transfer of the snapshot that ends at `after`.
    pub fn note_sending(&self, receiver: NodeId, after: Lsn) {
        let holds = &mut self.0.lock().holds;
        let known = holds.get(&receiver).filter(|hold| hold.after == after);
        let stage = known.map_or(Stage::Receiving, |hold| hold.stage);
        holds.insert(receiver, Hold { after, stage, progressed: Instant::now() });
    }

    pub fn note_end(&self, receiver: NodeId, is_installed: bool) {
        if let Some(hold) = self.0.lock().holds.get_mut(&receiver) {
            hold.stage = if is_installed { Stage::CatchingUp } else { Stage::Refused };
            hold.progressed = if is_installed { Instant::now() } else { hold.progressed };
        }
    }

    /// Notes progress with the log. The receiver has the entries up to `position`.
    pub fn advance(&self, receiver: NodeId, position: Option<LogId>) {
        if let Some(hold) = self.0.lock().holds.get_mut(&receiver) {
            let reached = Lsn(position.map_or(0, |last| last.index));
            if reached >= hold.after || hold.stage == Stage::CatchingUp {
                let after = hold.after.max(reached);
                *hold = Hold { after, stage: Stage::CatchingUp, progressed: Instant::now() };
            }
        }
    }

    /// Ends the holds of receivers that are silent or have reached `applied`.
    pub fn needs(&self, applied: Lsn) -> Needs {
        let holds = &mut self.0.lock().holds;
        holds.retain(|_, hold| match hold.stage {
            Stage::Receiving | Stage::Refused => hold.progressed.elapsed() < IDLE_TIMEOUT,
            Stage::CatchingUp => hold.progressed.elapsed() < CATCH_UP_IDLE && hold.after < applied,
        });
        let receiving = holds.values().filter(|hold| hold.stage == Stage::Receiving);
        Needs {
            after: holds.values().map(|hold| hold.after).min(),
            snapshot: receiving.map(|hold| hold.after).max(),
        }
    }

    /// Returns the last entry of a frontend that has got a snapshot, and now gets the log.
    pub fn catches_up_after(&self, receiver: NodeId) -> Option<Lsn> {
        let state = self.0.lock();
        let hold = state.holds.get(&receiver).filter(|hold| hold.stage == Stage::CatchingUp);
        hold.map(|hold| hold.after)
    }

    pub fn note_purge(&self, upto: Lsn) {
        self.0.lock().purge = upto;
    }

    /// Returns whether entries after `position` should be purged by now.
    pub fn delays_purge(&self, position: Option<LogId>) -> bool {
        position.map_or(0, |last| last.index) < self.0.lock().purge.0
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::types::LeaderId;

    const RECEIVER: NodeId = NodeId(2);
    const APPLIED: Lsn = Lsn(100);

    fn needs(after: Option<u64>, snapshot: Option<u64>) -> Needs {
        Needs { after: after.map(Lsn), snapshot: snapshot.map(Lsn) }
    }

    #[tokio::test(start_paused = true)]
    async fn the_log_is_held_until_the_receiver_has_caught_up() {
        let at = |index| Some(LogId { leader_id: LeaderId { term: 1, node_id: NodeId(1) }, index });
        let holds = Holds::default();
        holds.note_sending(RECEIVER, Lsn(10));
        assert_eq!(holds.needs(APPLIED), needs(Some(10), Some(10)));
        holds.note_end(RECEIVER, true);
        holds.advance(RECEIVER, at(50));
        assert_eq!(holds.needs(APPLIED), needs(Some(50), None));
        holds.advance(RECEIVER, at(100));
        assert_eq!(holds.needs(APPLIED), needs(None, None));
    }

    #[tokio::test(start_paused = true)]
    async fn a_refused_snapshot_may_be_replaced_and_a_silent_receiver_holds_nothing() {
        let holds = Holds::default();
        holds.note_sending(RECEIVER, Lsn(10));
        holds.note_end(RECEIVER, false);
        holds.note_sending(RECEIVER, Lsn(10));
        assert_eq!(holds.needs(APPLIED), needs(Some(10), None));
        tokio::time::advance(IDLE_TIMEOUT).await;
        assert_eq!(holds.needs(APPLIED), needs(None, None));
    }
}
