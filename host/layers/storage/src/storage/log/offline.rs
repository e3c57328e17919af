//! Log operations for tools and for the start of a frontend. Those that change the log must not be
//! called while a Raft node uses it. Each change is durable on return.
//!
//! Calls block, so they must not come from an async thread.

use std::sync::mpsc::sync_channel;
use std::time::{Duration, Instant};

use super::group::Completion;
use super::state::State;
use super::{Log, LogError, READ_BYTES_MAX};
use crate::types::{Entry, LogId, Vote};

/// Maximum number of writes that [`Log::measure_sync_time`] times. It returns the median.
const MEASURED_WRITES: usize = 5;
/// After this time, [`Log::measure_sync_time`] begins no further write.
const MEASURE_TIME: Duration = Duration::from_secs(1);

/// The vote and the positions of a log.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Positions {
    /// The vote.
    pub vote: Option<Vote>,
    /// The last entry that is known to be committed. May lag behind.
    pub committed: Option<LogId>,
    /// The last purged entry.
    pub purged: Option<LogId>,
    /// The last entry, or the last purged one if the log is empty.
    pub last: Option<LogId>,
}

impl Log {
    /// Returns the vote and the positions.
    pub fn positions(&self) -> Positions {
        let State { vote, committed, purged, last, .. } = &*self.state();
        Positions { vote: *vote, committed: *committed, purged: *purged, last: *last }
    }

    /// Returns the last entry that is known to be committed, if the log has it. All entries before
    /// it are committed too.
    ///
    /// # Errors
    /// As [`id_at`](Self::id_at).
    pub fn last_committed(&self) -> Result<Option<LogId>, LogError> {
        let Some(committed) = self.positions().committed else { return Ok(None) };
        // The log has another entry there if the process ended while a snapshot replaced entries.
        Ok(self.id_at(committed.index)?.filter(|found| *found == committed))
    }

    /// Calls `each` with all entries from index `from` on, in order and in portions. Fails at a
    /// damaged record, so this also verifies the log.
    ///
    /// # Errors
    /// When a record is damaged or missing, or the device or `each` fails.
    pub fn each_portion<E: From<LogError>>(
        &self,
        from: u64,
        mut each: impl FnMut(&[Entry]) -> Result<(), E>,
    ) -> Result<(), E> {
        let end = self.positions().last.map_or(0, |last| last.index + 1);
        let mut next = from;
        while next < end {
            let portion = self.read(next..end, READ_BYTES_MAX)?;
            let Some(last) = portion.last() else { break };
            next = last.log_id.index + 1;
            each(&portion)?;
        }
        Ok(())
    }

    /// Returns the id of the entry at an index. Returns `None` if the log does not hold that entry,
    /// unless it is the last purged one, whose id is still known.
    ///
    /// # Errors
    /// When the entry's record is damaged or missing, or the device fails.
    pub fn id_at(&self, index: u64) -> Result<Option<LogId>, LogError> {
        let Positions { purged, last, .. } = self.positions();
        if let Some(end) = [purged, last].into_iter().flatten().find(|id| id.index == index) {
            return Ok(Some(end));
        }
        let (first, end) = (purged.map_or(0, |id| id.index + 1), last.map_or(0, |id| id.index));
        if !(first..end).contains(&index) {
            return Ok(None);
        }
        Ok(self.read(index..index + 1, READ_BYTES_MAX)?.first().map(|entry| entry.log_id))
    }

    /// Appends entries. After a crash, either all of them or none are there.
    ///
    /// # Errors
    /// When the entries do not follow the last one, or the log stops.
    pub fn append_durably(&self, entries: Vec<Entry>) -> Result<(), LogError> {
        // The entries count as 0 bytes of the queue's limit. The caller waits until they are
        // written, so the queue cannot grow.
        self.do_durably(|state, completion| state.append(entries, 0, completion))
    }

    /// Removes the entries after `last`.
    ///
    /// # Errors
    /// When the log stops.
    pub fn truncate_durably(&self, last: LogId) -> Result<(), LogError> {
        self.ask(|state| state.truncate(Some(last)))?;
        self.do_durably(State::barrier)
    }

    /// Purges the log up to and including `upto`. If `upto` is after the last entry, the log is
    /// empty then, and the next appended entry must follow `upto`.
    ///
    /// # Errors
    /// When the log stops.
    pub fn begin_durably(&self, upto: LogId) -> Result<(), LogError> {
        self.ask(|state| state.purge(upto))?;
        self.do_durably(State::barrier)
    }

    /// Stores the commit position.
    ///
    /// # Errors
    /// When the log stops.
    pub fn commit_durably(&self, committed: LogId) -> Result<(), LogError> {
        self.ask(|state| state.save_committed(Some(committed)))?;
        self.do_durably(State::barrier)
    }

    /// Measures how long a small write with an fsync takes: the median of a few writes, which store
    /// the commit position again. Begins no further write after a second.
    ///
    /// # Errors
    /// When the log stops.
    pub fn measure_sync_time(&self) -> Result<Duration, LogError> {
        let began = Instant::now();
        // RocksDB also fsyncs the directory at the first write after the log was opened.
        self.time_small_write()?;
        let mut times = vec![self.time_small_write()?];
        while times.len() < MEASURED_WRITES && began.elapsed() < MEASURE_TIME {
            times.push(self.time_small_write()?);
        }
        times.sort();
        Ok(times[(times.len() - 1) / 2])
    }

    fn time_small_write(&self) -> Result<Duration, LogError> {
        let (began, committed) = (Instant::now(), self.positions().committed);
        self.ask(|state| state.save_committed(committed))?;
        self.do_durably(State::barrier)?;
        Ok(began.elapsed())
    }

    /// Replaces the vote.
    ///
    /// # Errors
    /// When the log stops.
    pub fn vote_durably(&self, vote: Vote) -> Result<(), LogError> {
        self.do_durably(|state, completion| state.save_vote(vote, completion))
    }

    /// Requests an operation and blocks until it is durable.
    fn do_durably(
        &self,
        operation: impl FnOnce(&mut State, Completion) -> Result<(), LogError>,
    ) -> Result<(), LogError> {
        let (sender, receiver) = sync_channel(1);
        let completion: Completion = Box::new(move |result| drop(sender.send(result)));
        self.ask(|state| operation(state, completion))?;
        receiver.recv().unwrap_or_else(|_| Err(self.closed()))
    }
}
