//! The runs of one module whose results a new query would give too.

use std::collections::BTreeMap;
use std::sync::{Arc, Weak};

use bytes::Bytes;
use tokio::sync::{SetOnce, watch};

use super::readers::ReaderIndex;
use super::round::Round;
use super::run::{Run, RunKey};
use crate::state_machine::{Accounts, Machine, MachineView, WriteWatch};
use crate::types::{Lsn, ModuleDigest};

pub(super) struct RunCache {
    module: String,
    writes: WriteWatch,
    /// The code and the accounts in the last view. Neither is a key that a query reads.
    activation: Option<(ModuleDigest, Lsn, u32)>,
    accounts: Arc<Accounts>,
    alarm: watch::Sender<()>,
    current: BTreeMap<RunKey, Arc<Run>>,
    readers: ReaderIndex,
    /// The rounds that a stream or a run still holds, the newest last.
    rounds: Vec<Weak<Round>>,
    /// The runs for which streams wait in the queue of a turn.
    awaited: BTreeMap<RunKey, Weak<Announcement>>,
}

/// Tells the streams that need a run in which round another stream has begun it.
pub(super) type Announcement = SetOnce<Arc<Round>>;

impl RunCache {
    /// The cache raises `alarm` when the rights of a caller may have changed.
    pub fn new(machine: &Machine, module: &str, alarm: watch::Sender<()>) -> Self {
        let writes = WriteWatch::begin(machine, module);
        let (view, _) = writes.take();
        Self {
            module: module.to_owned(),
            writes,
            activation: activation(&view, module),
            accounts: Arc::clone(view.accounts()),
            alarm,
            current: BTreeMap::new(),
            readers: ReaderIndex::default(),
            rounds: Vec::new(),
            awaited: BTreeMap::new(),
        }
    }

    /// Outdates the runs that the commits since the last call may have changed. Returns the view in
    /// which all other runs are current.
    pub fn catch_up(&mut self) -> MachineView {
        let (view, written) = self.writes.take();
        let new_activation = activation(&view, &self.module);
        let is_swapped = std::mem::replace(&mut self.activation, new_activation) != new_activation;
        let has_new_accounts = !Arc::ptr_eq(&self.accounts, view.accounts());
        // New code can change any result without a write.
        let written = if is_swapped { None } else { written.map(Arc::<[Bytes]>::from) };

        match &written {
            Some(keys) => {
                for key in keys.iter() {
                    self.readers.readers(key).into_iter().for_each(|run| self.remove(run));
                }
            }
            None => self.remove_if(|_| true),
        }
        if has_new_accounts {
            self.accounts = Arc::clone(view.accounts());
            self.remove_if(|run| run.reads.has_accounts);
        }
        if has_new_accounts || is_swapped {
            self.alarm.send_replace(());
        }

        if has_new_accounts || written.as_ref().is_none_or(|keys| !keys.is_empty()) {
            for round in self.rounds.iter().filter_map(Weak::upgrade) {
                round.note_written(written.as_ref());
                if has_new_accounts {
                    round.note_new_accounts();
                }
            }
        }
        view
    }

    /// Returns a run that is current in the view of the last [`catch_up`](Self::catch_up).
    pub fn current(&self, key: RunKey) -> Option<&Arc<Run>> {
        self.current.get(&key)
    }

    /// Returns the rounds that a stream may join, the newest first.
    pub fn rounds(&self) -> impl Iterator<Item = Arc<Round>> {
        self.rounds.iter().rev().filter_map(Weak::upgrade).filter(|round| round.is_open())
    }

    /// Returns the round for the view of the last [`catch_up`](Self::catch_up).
    pub fn round_of(&mut self, view: MachineView) -> Arc<Round> {
        let newest = self.rounds().next().filter(|round| round.view.lsn() == view.lsn());
        newest.unwrap_or_else(|| {
            let round = Arc::new(Round::new(view));
            self.rounds.retain(|round| round.strong_count() > 0);
            self.rounds.push(Arc::downgrade(&round));
            round
        })
    }

    /// Returns the announcement of the next run with this key.
    pub fn await_run(&mut self, key: RunKey) -> Arc<Announcement> {
        let entry = self.awaited.entry(key).or_default();
        entry.upgrade().unwrap_or_else(|| {
            let announcement = Arc::default();
            *entry = Arc::downgrade(&announcement);
            announcement
        })
    }

    pub fn announce_run(&mut self, key: RunKey, round: &Arc<Round>) {
        if let Some(announcement) = self.awaited.remove(&key).and_then(|it| it.upgrade()) {
            assert!(announcement.set(Arc::clone(round)).is_ok(), "it was removed from the map");
        }
    }

    /// Takes in a run that has ended, and returns the run that its streams should hold.
    pub fn insert(&mut self, run: Run, round: &Round) -> Arc<Run> {
        // Streams that hold another run of this query must stay where a write finds them.
        let is_usable = |known: &&Arc<Run>| !known.has_expired() && known.is_exact_at(run.began);
        let known = self.current.get(&run.key).filter(is_usable);
        if let Some(known) = known.filter(|known| known.lsn <= run.lsn) {
            return Arc::clone(known);
        }
        let (run, has_newer) = (Arc::new(run), known.is_some());
        if has_newer || round.has_missed(&run.reads) {
            run.outdated.cancel();
        } else {
            self.remove(run.key);
            self.readers.insert(run.key, run.reads.keys.ranges());
            self.current.insert(run.key, Arc::clone(&run));
        }
        run
    }

    /// Drops the runs that no stream holds.
    pub fn drop_unused(&mut self) {
        self.remove_if(|run| Arc::strong_count(run) == 1);
        self.awaited.retain(|_, announcement| announcement.strong_count() > 0);
    }

    fn remove_if(&mut self, is_chosen: impl Fn(&Arc<Run>) -> bool) {
        let chosen = self.current.values().filter(|run| is_chosen(run));
        let keys: Vec<_> = chosen.map(|run| run.key).collect();
        keys.into_iter().for_each(|key| self.remove(key));
    }

    /// Removes a run, and wakes its streams.
    fn remove(&mut self, key: RunKey) {
        if let Some(run) = self.current.remove(&key) {
            self.readers.remove(key, run.reads.keys.ranges());
            run.outdated.cancel();
        }
    }
}

fn activation(view: &MachineView, module: &str) -> Option<(ModuleDigest, Lsn, u32)> {
    view.module(Some(module)).map(|active| (active.digest, active.since, active.schema))
}
