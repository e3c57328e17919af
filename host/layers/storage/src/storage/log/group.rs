//! Groups: operations on the log that are written and fsynced together.

use std::collections::VecDeque;

use quorate_wire::Codec;

use super::device::{Change, Slot};
use super::error::LogError;
use super::fence::Durable;
use super::layout::{seal_entry, seal_slot};
use crate::types::{Entry, LogId, RaftType, Vote};

/// Maximum number of bytes of a group. A single larger operation forms a group of its own.
pub const GROUP_BYTES_MAX: usize = 4 << 20;
/// Maximum number of entries of a group. A single operation with more entries forms a group of its
/// own.
pub const GROUP_ENTRIES_MAX: usize = 8192;

/// Called when an operation is durable or has failed.
pub(super) type Completion = Box<dyn FnOnce(Result<(), LogError>) + Send>;

/// An operation on the log.
pub(super) enum Operation {
    /// Appends entries after the last one.
    Append(Vec<Entry>),
    /// Stores an entry again, with another payload.
    Amend(Entry),
    /// Replaces the vote.
    SaveVote(Vote),
    /// Marks the vote as granted by a majority. See `State::confirms`.
    ConfirmVote(Vote),
    /// Stores the commit position.
    SaveCommitted(Option<LogId>),
    /// Removes the entries after this one; with `None`, all entries.
    Truncate(Option<LogId>),
    /// Removes the entries up to and including this one, and stores it as the purge position.
    Purge(LogId),
    /// Changes nothing. It is durable when all earlier operations are.
    Barrier,
}

impl Operation {
    /// Returns whether a caller waits until the operation is durable.
    fn syncs(&self) -> bool {
        matches!(self, Self::Append(_) | Self::Amend(_) | Self::SaveVote(_) | Self::Barrier)
    }

    /// Returns whether the writer must write the operation at once. A commit position, a
    /// confirmation of the vote and a truncation may wait for a moment, so that one write serves
    /// them and the next append: Raft is safe without the first two, and an append follows each
    /// truncation.
    pub fn wakes(&self) -> bool {
        self.syncs() || matches!(self, Self::Purge(_))
    }

    fn entries(&self) -> usize {
        if let Self::Append(entries) = self { entries.len() } else { 0 }
    }
}

/// An operation in the queue. Operations are numbered from 1 in the order of the requests, since
/// the log was opened.
pub(super) struct Queued {
    pub number: u64,
    pub operation: Operation,
    /// Number of bytes that count towards the queue's limit,
    /// [`QUEUE_BYTES_MAX`](super::QUEUE_BYTES_MAX).
    pub bytes: usize,
    pub completion: Option<Completion>,
}

/// Removes the operations of the next group from the queue and returns them.
pub(super) fn take(queue: &mut VecDeque<Queued>) -> Vec<Queued> {
    let (mut bytes, mut entries, mut taken) = (0, 0, 0);
    for queued in &*queue {
        bytes += queued.bytes;
        entries += queued.operation.entries();
        if taken > 0 && (bytes > GROUP_BYTES_MAX || entries > GROUP_ENTRIES_MAX) {
            break;
        }
        taken += 1;
    }
    queue.drain(..taken).collect()
}

/// Operations on the log that are written in one batch, with at most one fsync.
#[derive(Default)]
pub(super) struct Group {
    pub changes: Vec<Change>,
    /// True if a caller waits until the group is durable, so that the write needs an fsync.
    pub sync: bool,
    /// Number of the last operation in the group.
    pub through: u64,
    /// Sum of [`Queued::bytes`].
    pub bytes: usize,
    /// Number of log entries that the operations of this group append.
    pub entries: usize,
    /// Set if an operation of this group replaces the log's last entry: a truncation, or a purge of
    /// all entries. Contains the id of the last entry after that operation; after several such
    /// operations, the lowest of these ids. `Some(None)` if one of them leaves no entry and no
    /// purge position. The fence is lowered to this id before the group is written.
    pub lowest: Option<Option<LogId>>,
    /// The log's last entry and vote after this group.
    pub durable: Durable,
    /// Completions in the order of the operations.
    pub completions: Vec<Completion>,
}

impl Group {
    /// Forms a group. `durable` contains the log's last entry and vote before this group. They are
    /// written, but may not be synced yet.
    pub fn form(operations: Vec<Queued>, durable: Durable) -> Self {
        let mut group = Self { durable, ..Self::default() };
        for queued in operations {
            group.sync |= queued.operation.syncs();
            group.through = queued.number;
            group.bytes += queued.bytes;
            group.entries += queued.operation.entries();
            group.completions.extend(queued.completion);
            group.add(queued.operation);
        }
        group
    }

    fn add(&mut self, operation: Operation) {
        match operation {
            Operation::Append(entries) => {
                self.durable.last = entries.last().map(|e| e.log_id).or(self.durable.last);
                self.changes.extend(entries.iter().map(|entry| Change::Put {
                    index: entry.log_id.index,
                    record: seal_entry(entry),
                }));
            }
            Operation::Amend(entry) => {
                let (index, record) = (entry.log_id.index, seal_entry(&entry));
                self.changes.push(Change::Put { index, record });
            }
            Operation::SaveVote(vote) | Operation::ConfirmVote(vote) => {
                self.durable.vote = Some(vote);
                self.set(Slot::Vote, vote);
            }
            Operation::SaveCommitted(id) => {
                self.set(Slot::Committed, id);
            }
            Operation::Truncate(last) => {
                self.replace_last(last);
                let next = last.map_or(0, |id| id.index + 1);
                self.changes.push(Change::Remove(next..=u64::MAX));
            }
            Operation::Purge(id) => {
                if self.durable.last.is_none_or(|last| last.index <= id.index) {
                    // The log's last entry may have a higher term than `id`: it was not committed
                    // and a snapshot replaces it. Then the fence must be lowered to `id`.
                    self.replace_last(Some(id));
                }
                self.set(Slot::Purged, Some(id));
                self.changes.push(Change::Remove(0..=id.index));
            }
            Operation::Barrier => {}
        }
    }

    /// Records that the log ends with `last` now.
    fn replace_last(&mut self, last: Option<LogId>) {
        self.durable.last = last;
        self.lowest = Some(self.lowest.map_or(last, |lowest| lowest.min(last)));
    }

    fn set<T>(&mut self, slot: Slot, value: T)
    where
        RaftType<T>: Codec,
    {
        self.changes.push(Change::Set { slot, record: seal_slot(slot, value) });
    }
}
