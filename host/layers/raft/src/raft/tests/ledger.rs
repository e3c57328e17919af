//! A minimal state machine. It records every command that it runs, each request once.
//!
//! It also keeps the entries in a state store, from which snapshots are taken.

use std::collections::BTreeMap;
use std::sync::Arc;

use bytes::Bytes;
use futures_util::FutureExt;
use parking_lot::Mutex;
use quorate_wire::Codec;
use tokio::sync::{Mutex as AsyncMutex, OwnedMutexGuard};

use crate::raft::{Apply, ApplyError, LogBarrier};
use crate::storage::snapshots::MemorySnapshots;
use crate::storage::state::{MemoryState, StateStore};
use crate::storage::{Snapshots, StateMark};
use crate::types::{
    Action, Batch, BatchReply, Command, Entry, EntryPayload, LogId, Lsn, ModuleDigest, Outcome,
    Range, Rejection, RequestId, StateDigest, StoredMembership, View, ViewError, decode_entry,
    encode_entry,
};

/// The state machine. The test shares it, and a restarted frontend uses it again.
#[derive(Clone)]
pub(super) struct Ledger {
    pages: Arc<Mutex<Pages>>,
    state: Arc<MemoryState>,
    snapshots: Arc<MemorySnapshots>,
    /// Locked while a snapshot may not be installed.
    installing: Arc<AsyncMutex<()>>,
}

#[derive(Default)]
pub(super) struct Pages {
    pub applied: Option<LogId>,
    pub membership: StoredMembership,
    /// The commands that ran, in order.
    pub run: Vec<(Lsn, Bytes)>,
    answered: BTreeMap<RequestId, (Lsn, Outcome)>,
    floors: BTreeMap<u64, u64>,
    /// If set, entries from this index on cannot be applied, with this error.
    fault: Option<(u64, ApplyError)>,
    /// Shorter replies are filled up to this length.
    reply_bytes: usize,
}

impl Default for Ledger {
    fn default() -> Self {
        let state = Arc::new(MemoryState::new());
        let snapshots = Arc::new(MemorySnapshots::new(Arc::clone(&state), mark));
        Self { pages: Arc::default(), state, snapshots, installing: Arc::default() }
    }
}

impl Ledger {
    pub fn read<T>(&self, read: impl FnOnce(&Pages) -> T) -> T {
        read(&self.pages.lock())
    }

    pub fn applied(&self) -> Lsn {
        self.read(|pages| pages.applied.map_or(Lsn(0), |id| Lsn(id.index)))
    }

    /// Makes every entry fail, or none.
    pub fn fail(&self, fault: Option<ApplyError>) {
        self.pages.lock().fault = fault.map(|fault| (0, fault));
    }

    /// Makes the entry at `lsn` and all later ones fail.
    pub fn fail_from(&self, lsn: Lsn, fault: ApplyError) {
        self.pages.lock().fault = Some((lsn.0, fault));
    }

    /// Makes each reply at least so long.
    pub fn enlarge_replies(&self, bytes: usize) {
        self.pages.lock().reply_bytes = bytes;
    }

    /// Adds bytes to the state that no entry has, as a small command that makes many rows does.
    pub fn enlarge_state(&self, bytes: usize) {
        let row = (Bytes::from_static(&[0xff]), Some(Bytes::from(vec![0; bytes])));
        self.state.commit(BTreeMap::from([row])).unwrap();
    }

    /// Delays the installation of snapshots until the guard is dropped.
    pub async fn delay_installation(&self) -> OwnedMutexGuard<()> {
        Arc::clone(&self.installing).lock_owned().await
    }

    pub fn snapshots(&self) -> Arc<dyn Snapshots> {
        self.snapshots.clone()
    }
}

fn mark(view: &dyn View) -> Result<StateMark, ViewError> {
    let Pages { applied, membership, .. } = Pages::load(view);
    Ok(StateMark { cluster: None, last: applied, membership, digest: StateDigest::default() })
}

/// Returns a fault that may pass.
pub(super) fn away() -> ApplyError {
    ApplyError { retryable: true, message: "disk is away".to_owned() }
}

/// Creates a command that records this text.
pub(super) fn note(text: impl Into<String>) -> Action {
    Action::Module { digest: ModuleDigest::default(), payload: Bytes::from(text.into()) }
}

impl Apply for Ledger {
    fn applied(&self) -> (Option<LogId>, StoredMembership) {
        self.read(|pages| (pages.applied, pages.membership.clone()))
    }

    fn apply(&mut self, entries: &[Entry]) -> Result<Vec<BatchReply>, ApplyError> {
        let mut pages = self.pages.lock();
        if let Some((from, fault)) = &pages.fault
            && entries.iter().any(|entry| entry.log_id.index >= *from)
        {
            return Err(fault.clone());
        }
        let row = |entry: &Entry| {
            let key = Bytes::copy_from_slice(&entry.log_id.index.to_be_bytes());
            (key, Some(encode_entry(entry).into()))
        };
        self.state.commit(entries.iter().map(row).collect()).unwrap();
        Ok(entries.iter().map(|entry| pages.apply(entry)).collect())
    }

    fn barrier(&self) -> LogBarrier {
        let installing = Arc::clone(&self.installing);
        Arc::new(move || {
            let installing = Arc::clone(&installing);
            async move {
                drop(installing.lock().await);
                Ok(())
            }
            .boxed()
        })
    }

    fn reload(&mut self) -> Result<(), ApplyError> {
        *self.pages.lock() = Pages::load(&*self.state.view());
        Ok(())
    }
}

impl Pages {
    /// Applies all entries in the state store.
    fn load(view: &dyn View) -> Self {
        let mut pages = Self::default();
        let range = Range { low: &[], high: &[0xff], reverse: false };
        for (_, entry) in view.scan(range, usize::MAX, usize::MAX).unwrap().pairs {
            pages.apply(&decode_entry(&entry).unwrap());
        }
        pages
    }

    fn apply(&mut self, entry: &Entry) -> BatchReply {
        assert_eq!(entry.log_id.index, self.applied.map_or(0, |id| id.index + 1));
        self.applied = Some(entry.log_id);
        match &entry.payload {
            EntryPayload::Blank => BatchReply::default(),
            EntryPayload::Membership(membership) => {
                self.membership = StoredMembership::new(Some(entry.log_id), membership.clone());
                BatchReply::default()
            }
            EntryPayload::Normal(batch) => self.batch(Lsn(entry.log_id.index), batch),
        }
    }

    fn batch(&mut self, lsn: Lsn, batch: &Batch) -> BatchReply {
        let (_, commands) = batch.unpack().unwrap();
        let outcomes = commands.iter().map(|command| {
            let command = Command::unpack(command).unwrap();
            let request = command.request;
            let floor = self.floors.entry(request.client).or_default();
            *floor = (*floor).max(command.floor);
            if request.sequence < *floor {
                return (lsn, Outcome::Rejected(Rejection::Stale));
            }
            if let Some(answer) = self.answered.get(&request) {
                return answer.clone();
            }
            let Action::Module { payload, .. } = command.action else { panic!() };
            self.run.push((lsn, payload.clone()));
            let mut reply = payload.to_vec();
            reply.resize(reply.len().max(self.reply_bytes), 0);
            let answer = (lsn, Outcome::Applied(reply.into()));
            self.answered.insert(request, answer.clone());
            answer
        });
        BatchReply { outcomes: outcomes.collect() }
    }
}
