//! Tests of the apply loop, with committed entries announced as openraft does it.

use std::ops::Range;
use std::sync::Arc;

use futures_util::{StreamExt, stream};
use openraft::storage::RaftStateMachine;
use tokio::time::timeout;

use super::cluster::{PATIENCE, until};
use super::ledger::{Ledger, away};
use crate::raft::ExecutionMode;
use crate::raft::snapshot::{Snapshot, described};
use crate::raft::state_machine::{ApplyStatus, StateMachine};
use crate::storage::log::SimLogDevice;
use crate::storage::{Log, LogOptions};
use crate::types::{Entry, EntryPayload, LeaderId, LogId, Lsn, NodeId};

/// A log of blank entries, and the state machine that applies them.
struct Frontend {
    log: Log,
    ledger: Ledger,
    state_machine: StateMachine,
    status: ApplyStatus,
}

impl Frontend {
    fn start(entries: u64) -> Self {
        let log = Log::open(Arc::new(SimLogDevice::new()), LogOptions::default()).unwrap();
        let leader_id = LeaderId { term: 1, node_id: NodeId(1) };
        let entry =
            |index| Entry { log_id: LogId { leader_id, index }, payload: EntryPayload::Blank };
        log.append_durably((0..entries).map(entry).collect()).unwrap();
        let (ledger, mode) = (Ledger::default(), ExecutionMode::Thread);
        let (apply, snapshots) = (Box::new(ledger.clone()), ledger.snapshots());
        let (state_machine, status) =
            StateMachine::start(apply, mode, log.clone(), snapshots).unwrap();
        Self { log, ledger, state_machine, status }
    }

    /// Announces that the entries of a range are committed.
    async fn commit(&mut self, range: Range<u64>) {
        let entries = self.log.read(range, usize::MAX).unwrap().into_iter();
        let announced =
            self.state_machine.apply(stream::iter(entries.map(|entry| Ok((entry, None)))));
        timeout(PATIENCE, announced).await.expect("openraft does not wait").unwrap();
    }

    async fn reaches(&self, lsn: u64) {
        until("the entry is applied", || self.ledger.applied() == Lsn(lsn)).await;
        until("it is published", || {
            self.status.applied.borrow().is_some_and(|last| last.index == lsn)
        })
        .await;
    }

    async fn stalls(&self) {
        until("the reason is published", || self.status.stall.borrow().is_some()).await;
    }

    /// Stops as openraft does. The apply loop must end, also if it is stalled.
    async fn stop(self) {
        let Self { state_machine, mut status, .. } = self;
        drop(state_machine);
        let ended = async { while status.stall.changed().await.is_ok() {} };
        timeout(PATIENCE, ended).await.expect("the apply loop ends");
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn openraft_never_waits_for_an_entry_that_cannot_be_applied() {
    const ENTRIES: u64 = 5000;
    let mut frontend = Frontend::start(ENTRIES);
    frontend.ledger.fail(Some(away()));
    for index in 0..ENTRIES {
        frontend.commit(index..index + 1).await;
    }
    frontend.stalls().await;
    assert_eq!(*frontend.status.applied.borrow(), None);
    frontend.ledger.fail(None);
    frontend.reaches(ENTRIES - 1).await;
    until("the reason is gone", || frontend.status.stall.borrow().is_none()).await;
    frontend.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn entries_are_applied_while_openraft_reads_later_ones() {
    let mut frontend = Frontend::start(10);
    let entries = frontend.log.read(0..10, usize::MAX).unwrap().into_iter();
    let unfinished = stream::iter(entries.map(|entry| Ok((entry, None)))).chain(stream::pending());
    let ledger = frontend.ledger.clone();
    tokio::select! {
        ended = frontend.state_machine.apply(unfinished) => panic!("{ended:?}"),
        () = until("the entries are applied", || ledger.applied() == Lsn(9)) => {}
    }
    frontend.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn the_entries_before_one_that_fails_are_applied() {
    let mut frontend = Frontend::start(300);
    frontend.ledger.fail_from(Lsn(217), away());
    frontend.commit(0..300).await;
    frontend.reaches(216).await;
    frontend.stalls().await;
    frontend.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_snapshot_replaces_a_state_that_cannot_be_continued() {
    let (mut healthy, mut stalled) = (Frontend::start(50), Frontend::start(60));
    healthy.commit(0..50).await;
    healthy.reaches(49).await;
    let Snapshot { meta, snapshot } = described(healthy.ledger.snapshots().build(0).unwrap());
    stalled.ledger.fail(Some(away()));
    stalled.commit(0..10).await;
    stalled.stalls().await;
    let installed = stalled.state_machine.install_snapshot(&meta, snapshot);
    timeout(PATIENCE, installed).await.expect("the stall does not delay it").unwrap();
    stalled.reaches(49).await;
    stalled.commit(50..60).await;
    stalled.reaches(59).await;
    healthy.stop().await;
    stalled.stop().await;
}
