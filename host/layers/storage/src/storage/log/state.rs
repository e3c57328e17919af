//! The log's data in memory. It includes all requested operations, durable or not.

use std::collections::VecDeque;
use std::ops::Range;
use std::time::Instant;

use super::device::{LoadedRecords, Slot};
use super::error::LogError;
use super::fence::{Acknowledged, Durable};
use super::group::{self, Completion, Operation, Queued};
use super::layout::{entry_size, unseal_entry, unseal_slot};
use super::sizes::Sizes;
use super::speed::Syncs;
use super::tail::{LogOptions, Tail};
use crate::types::{Entry, LatencyCounts, LogId, Vote};

/// The phase of the log. It decides which operations the log accepts.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Phase {
    /// The log accepts operations.
    Open,
    /// The log accepts no more operations. Queued ones are still written.
    Closing,
    /// The last user dropped the log without closing it. Nothing is written any more.
    Abandoned,
}

/// Counters of what was written since the log was opened, for monitoring.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct WriteCounters {
    /// Number of log entries that were written.
    pub entries: u64,
    /// Approximate size of the entries in bytes.
    pub bytes: u64,
    /// The time that each group of operations took to be written and synced. Groups without an
    /// fsync contain no entries and do not count.
    pub syncs: LatencyCounts,
    /// Number of operations that wait to be written now.
    pub queued: usize,
}

/// The log's data in memory. It is guarded by one lock, which is never held during disk access.
pub(super) struct State {
    location: String,
    pub phase: Phase,
    /// The first failed write or fsync, as [`LogError::Stopped`].
    pub stopped: Option<LogError>,
    /// The error of the first read that found damage or a failure of the device.
    pub unreadable: Option<LogError>,
    /// The time when the writer began to write its current group of operations.
    pub writing_since: Option<Instant>,
    pub written: WriteCounters,
    pub syncs: Syncs,
    pub queue: VecDeque<Queued>,
    /// Number of queued operations that the writer must write at once: see [`Operation::wakes`].
    pub waking: usize,
    /// True while the writer waits without looking at the queue, so that every operation must wake
    /// it.
    pub is_idle: bool,
    /// Number of the operation that was requested last. Operations are numbered from 1.
    asked: u64,
    /// Number of the last durable operation. All earlier ones are durable too.
    pub durable: u64,
    /// The last durable entry.
    pub durable_last: Option<LogId>,
    pub vote: Option<Vote>,
    pub committed: Option<LogId>,
    pub purged: Option<LogId>,
    pub last: Option<LogId>,
    /// The last committed entry that each member is known to have made durable.
    pub acknowledged: Acknowledged,
    /// Index of the first entry or, if the log is empty, of the next one.
    first: u64,
    pub tail: Tail,
    pub sizes: Sizes,
    /// Number of truncations and purges so far.
    pub removals: u64,
}

/// The entries of a range: those to read from the device, and those from memory.
pub(super) struct Plan {
    /// Indexes to read from the device.
    pub disk: Range<u64>,
    /// Entries from memory. They follow those from the device.
    pub cached: Vec<Entry>,
    /// [`State::removals`] when the plan was made. If that number changes before the device was
    /// read, the device may have returned both removed entries and their replacements.
    pub removals: u64,
}

impl State {
    /// Builds the data from the records of a device. Fails when a record is damaged, or entries
    /// after the last purged one are missing.
    pub fn load(
        location: String,
        kept: &LoadedRecords,
        options: LogOptions,
    ) -> Result<Self, LogError> {
        let (mut vote, mut committed) = (None, None);
        let mut purged: Option<LogId> = None;
        for (slot, record) in &kept.slots {
            match slot {
                Slot::Vote => unseal_slot(*slot, record).map(|found| vote = Some(found)),
                Slot::Committed => unseal_slot(*slot, record).map(|found| committed = found),
                Slot::Purged => unseal_slot(*slot, record).map(|found| purged = found),
            }
            .map_err(|damage| LogError::DamagedRecord {
                location: location.clone(),
                record: slot.name(),
                damage,
            })?;
        }
        let after_purged = purged.map_or(0, |id| id.index + 1);
        let damaged =
            |index, damage| LogError::Damaged { location: location.clone(), index, damage };
        let last = match &kept.last {
            Some((index, record)) if *index >= after_purged => {
                let entry = unseal_entry(*index, record).map_err(|d| damaged(*index, d))?;
                Some(entry.log_id)
            }
            _ => purged,
        };
        let first = after_purged;
        if kept.first.is_some_and(|found| found > first) {
            return Err(damaged(first, crate::storage::record::Damage::Missing));
        }
        let next = last.map_or(first, |id| id.index + 1);
        Ok(Self {
            location,
            phase: Phase::Open,
            stopped: None,
            unreadable: None,
            writing_since: None,
            syncs: Syncs::default(),
            written: WriteCounters::default(),
            queue: VecDeque::new(),
            waking: 0,
            is_idle: false,
            asked: 0,
            durable: 0,
            durable_last: last,
            vote,
            committed,
            purged,
            last,
            acknowledged: Acknowledged::new(),
            first,
            tail: Tail::new(next, options),
            sizes: Sizes::new(first, next, kept.bytes),
            removals: 0,
        })
    }

    /// Returns the last entry and the vote, which are both durable right after loading.
    pub fn loaded(&self) -> Durable {
        Durable { last: self.last, vote: self.vote }
    }

    /// Fails if the log accepts no more operations.
    pub fn check(&self) -> Result<(), LogError> {
        match (&self.stopped, self.phase) {
            (Some(error), _) => Err(error.clone()),
            (None, Phase::Open) => Ok(()),
            (None, _) => Err(LogError::Closed { location: self.location.clone() }),
        }
    }

    pub fn failure(&self) -> Option<LogError> {
        self.stopped.clone().or_else(|| self.unreadable.clone())
    }

    pub fn append(
        &mut self,
        entries: Vec<Entry>,
        bytes: usize,
        completion: Completion,
    ) -> Result<(), LogError> {
        self.check()?;
        let mut next = self.last.map(|id| id.index + 1);
        for entry in &entries {
            let found = entry.log_id.index;
            if let Some(expected) = next.filter(|expected| *expected != found) {
                return Err(LogError::Gap { expected, found });
            }
            next = Some(found + 1);
        }
        if let Some(first) = entries.first().filter(|_| self.is_empty()) {
            self.first = first.log_id.index;
        }
        self.last = entries.last().map(|entry| entry.log_id).or(self.last);
        for entry in &entries {
            self.tail.push(entry.clone(), self.asked + 1);
            self.sizes.push(entry.log_id.index, entry_size(entry) as u64);
        }
        self.ask(Operation::Append(entries), bytes, Some(completion));
        Ok(())
    }

    /// Replaces the payload of a committed entry, unless the entry is purged.
    pub fn amend(&mut self, entry: Entry, completion: Completion) -> Result<(), LogError> {
        self.check()?;
        let index = entry.log_id.index;
        if self.last.is_none_or(|last| last.index < index) {
            return Err(LogError::NoSuchEntry(entry.log_id));
        }
        if index < self.first {
            return self.barrier(completion);
        }

        self.tail.replace(&entry);
        self.ask(Operation::Amend(entry), 0, Some(completion));
        Ok(())
    }

    pub fn save_vote(&mut self, vote: Vote, completion: Completion) -> Result<(), LogError> {
        self.check()?;
        self.vote = Some(vote);
        self.ask(Operation::SaveVote(vote), 0, Some(completion));
        Ok(())
    }

    /// Returns whether `vote` can be stored without an fsync: it is for the same candidate and term
    /// as the stored vote, and only adds the mark `committed`, which says that a majority has
    /// granted the vote. A crash may lose this mark, because Raft is safe without it. All entries
    /// must be durable, because openraft takes a stored vote as proof that they are.
    pub fn confirms(&self, vote: &Vote) -> bool {
        let known = self.vote.is_some_and(|known| known.leader_id == vote.leader_id);
        known && vote.committed && self.last == self.durable_last
    }

    /// Stores a vote that only [confirms](Self::confirms) the last one.
    pub fn confirm_vote(&mut self, vote: Vote) -> Result<(), LogError> {
        self.check()?;
        self.vote = Some(vote);
        self.ask(Operation::ConfirmVote(vote), 0, None);
        Ok(())
    }

    pub fn save_committed(&mut self, committed: Option<LogId>) -> Result<(), LogError> {
        self.check()?;
        self.committed = committed;
        if let Some(Queued { operation: Operation::SaveCommitted(queued), .. }) =
            self.queue.back_mut()
        {
            *queued = committed;
        } else {
            self.ask(Operation::SaveCommitted(committed), 0, None);
        }
        Ok(())
    }

    pub fn truncate(&mut self, after: Option<LogId>) -> Result<(), LogError> {
        self.check()?;
        let kept = if after.is_some_and(|id| id.index >= self.first) { after } else { self.purged };
        let next = kept.map_or(self.first, |id| id.index + 1);
        if self.last.is_none_or(|last| last.index < next) {
            return Ok(());
        }
        self.last = kept;
        self.tail.truncate(next);
        self.sizes.truncate(next);
        self.removals += 1;
        self.ask(Operation::Truncate(kept), 0, None);
        Ok(())
    }

    pub fn purge(&mut self, upto: LogId) -> Result<(), LogError> {
        self.check()?;
        if self.purged.is_some_and(|purged| purged.index >= upto.index) {
            return Ok(());
        }
        self.purged = Some(upto);
        if self.last.is_none_or(|last| last.index <= upto.index) {
            self.last = Some(upto);
        }
        self.first = self.first.max(upto.index + 1);
        self.tail.purge(upto.index + 1);
        self.sizes.purge(upto.index + 1);
        self.removals += 1;
        self.ask(Operation::Purge(upto), 0, None);
        Ok(())
    }

    pub fn barrier(&mut self, completion: Completion) -> Result<(), LogError> {
        self.check()?;
        self.ask(Operation::Barrier, 0, Some(completion));
        Ok(())
    }

    /// Records that the operations up to number `through` are durable. `last` is the last durable
    /// entry.
    pub fn set_durable(&mut self, through: u64, last: Option<LogId>) {
        assert!(self.durable < through && through <= self.asked, "not the next durable operation");
        self.durable = through;
        self.durable_last = last;
    }

    fn ask(&mut self, operation: Operation, bytes: usize, completion: Option<Completion>) {
        let index = |id: Option<LogId>| id.map(|id| id.index);
        assert!(index(self.purged) <= index(self.last), "the log ends before its purge position");
        self.asked += 1;
        self.waking += usize::from(operation.wakes());
        self.queue.push_back(Queued { number: self.asked, operation, bytes, completion });
    }

    /// Removes the operations of the next group from the queue and returns them.
    pub fn take_group(&mut self) -> Vec<Queued> {
        let taken = group::take(&mut self.queue);
        self.waking -= taken.iter().filter(|queued| queued.operation.wakes()).count();
        taken
    }

    fn is_empty(&self) -> bool {
        self.last.is_none_or(|last| last.index < self.first)
    }

    /// Returns whether an entry is durable. Fails when the log ends before the entry, has another
    /// one at its index in memory, or has stopped before the entry was durable.
    pub fn is_durable(&self, id: &LogId) -> Result<bool, LogError> {
        let missing = Err(LogError::NoSuchEntry(*id));
        if self.last.is_none_or(|last| last.index < id.index) {
            return missing;
        }
        match self.tail.get(id.index) {
            Some(cached) if cached.entry.log_id != *id => missing,
            Some(cached) if cached.operation > self.durable => {
                self.stopped.clone().map_or(Ok(false), Err)
            }
            // The log's other entries are durable or purged: `evict` and `purge` remove only those.
            _ => Ok(true),
        }
    }

    /// Plans how to read a range. Leaves out indexes that the log does not hold.
    pub fn plan(&self, range: Range<u64>, bytes_max: usize) -> Plan {
        let next = self.last.map_or(self.first, |last| last.index + 1);
        let start = range.start.max(self.first);
        let end = range.end.min(next);
        if start >= end {
            return Plan { disk: 0..0, cached: Vec::new(), removals: self.removals };
        }
        let border = self.tail.start().clamp(start, end);
        // The size of the entries on disk is not known yet. A bounded read that begins there
        // therefore leaves out the entries in memory, and the caller reads them later.
        let cached = if border == start || bytes_max == usize::MAX {
            self.tail.range(border..end, bytes_max)
        } else {
            Vec::new()
        };
        Plan { disk: start..border, cached, removals: self.removals }
    }
}
