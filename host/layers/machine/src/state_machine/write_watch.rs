//! Tells live queries which keys of a module each commit has written.
//!
//! The keys come from the commit itself and stay in memory. So they are there while the change feed
//! is off, and they include the writes of jobs, migrations and indexes. The applier only copies
//! references to the keys, and never waits for a query.

use std::collections::BTreeMap;
use std::sync::Arc;

use bytes::Bytes;
use parking_lot::Mutex;

use super::{Machine, MachineView, Published, keys};
use crate::types::timekeeping::Timekeeping;
use crate::types::{ReadRecorder, RecordingView, Writes};

/// Maximum number of written keys that wait for a reader. Beyond it, all keys count as written.
pub const WATCHED_KEYS_MAX: usize = 50_000;

/// The watches of one machine.
#[derive(Default)]
pub(super) struct WriteWatches(Mutex<Inboxes>);

#[derive(Default)]
struct Inboxes {
    by_id: BTreeMap<u64, Inbox>,
    last_id: u64,
}

struct Inbox {
    prefix: Bytes,
    /// The keys that were written since the last look, or `None` if any key may be.
    keys: Option<Vec<Bytes>>,
}

/// The keys of one commit, by the id of the watch that wants them.
pub(super) struct WatchedWrites(BTreeMap<u64, Vec<Bytes>>);

impl WatchedWrites {
    /// Stands for a change that can affect any result, such as the installation of a snapshot.
    pub fn unknown() -> Self {
        Self(BTreeMap::new())
    }
}

impl WriteWatches {
    /// Picks the watched keys from the writes of a commit.
    pub fn select(&self, writes: &Writes) -> WatchedWrites {
        // After a leap or a reset of the cluster's time, any result that knows the time is wrong.
        if writes.contains_key(&Timekeeping::KEY) {
            return WatchedWrites::unknown();
        }
        let inboxes = self.0.lock();
        let selected = inboxes.by_id.iter().map(|(id, Inbox { prefix, .. })| {
            let own = writes.range(prefix.clone()..).take_while(|(key, _)| key.starts_with(prefix));
            (*id, own.take(WATCHED_KEYS_MAX + 1).map(|(key, _)| key.clone()).collect())
        });
        WatchedWrites(selected.collect())
    }

    /// Adds the keys of a commit, and runs `store`, which publishes its view. A reader gets both or
    /// neither. A watch that has begun after [`select`](Self::select) takes all keys for written.
    pub fn publish(&self, mut written: WatchedWrites, store: impl FnOnce()) {
        let mut inboxes = self.0.lock();
        for (id, inbox) in &mut inboxes.by_id {
            match (&mut inbox.keys, written.0.remove(id)) {
                (Some(keys), Some(new)) if keys.len() + new.len() <= WATCHED_KEYS_MAX => {
                    keys.extend(new);
                }
                (keys, _) => *keys = None,
            }
        }
        store();
    }
}

/// Collects the written keys of one module until it is dropped.
pub struct WriteWatch {
    machine: Machine,
    id: u64,
}

impl WriteWatch {
    /// Begins with the state that the first [`take`](Self::take) returns.
    pub fn begin(machine: &Machine, module: &str) -> Self {
        let mut inboxes = machine.shared.write_watches.0.lock();
        inboxes.last_id += 1;
        let id = inboxes.last_id;
        inboxes.by_id.insert(id, Inbox { prefix: keys::space(module), keys: Some(Vec::new()) });
        Self { machine: machine.clone(), id }
    }

    /// Returns the newest view, and the keys in which that view may differ from the view of the
    /// last call. `None` stands for all keys.
    pub fn take(&self) -> (MachineView, Option<Vec<Bytes>>) {
        let mut inboxes = self.machine.shared.write_watches.0.lock();
        let keys = inboxes.by_id.get_mut(&self.id).and_then(|inbox| inbox.keys.replace(Vec::new()));
        (self.machine.view(), keys)
    }
}

impl Drop for WriteWatch {
    fn drop(&mut self) {
        self.machine.shared.write_watches.0.lock().by_id.remove(&self.id);
    }
}

impl Published {
    /// Returns the same state, with a view that tells `recorder` of each read.
    pub(super) fn recording(&self, recorder: Arc<ReadRecorder>) -> Self {
        let view = Arc::new(RecordingView { view: Arc::clone(&self.view), recorder });
        Self { view, ..self.clone() }
    }
}
