//! An operator's decision to abort a committed command that no frontend can apply.
//!
//! The decision is logged twice. A leader appends it as an entry of its own, so that Raft orders
//! and commits it. Then each frontend *amends* the entry with the poisoned command: it adds the
//! same bytes after that entry's commands. So whoever reads the entry later, for a replica, a
//! backup or a replay, finds the decision before running the command.
//!
//! `docs/internals/aborts.md` says why this is safe.

use std::fmt;

use bytes::Bytes;
use quorate_wire::{Codec, codec, versioned};

use super::caller::Caller;
use super::command::HostCommand;
use super::consensus::{Entry, EntryPayload};
use super::entry::Batch;
use super::ids::Lsn;

/// The first byte of a packed [`Abort`]. It stands where a command has its version, so a release
/// without aborts stops applying, and a leader refuses one that a frontend forwards.
const ABORT_TAG: u8 = 0xab;

/// The place of a command in the log.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct CommandPosition {
    /// The entry that contains the command.
    pub lsn: Lsn,
    /// The number of the command in its entry, from 0. Scheduled activations have `u32::MAX`.
    pub index: u32,
}
codec!(struct CommandPosition { lsn, index });

impl fmt::Display for CommandPosition {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        if self.index == u32::MAX {
            return write!(f, "the scheduled activation at LSN {}", self.lsn);
        }
        write!(f, "command {} at LSN {}", self.index, self.lsn)
    }
}

/// The decision that a command does not run, and has the outcome "aborted".
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Abort {
    /// The command that must not run.
    pub command: CommandPosition,
    /// The number of earlier aborts for the same entry.
    pub earlier_aborts: u32,
    /// The user who has asked for the abort. The replacement runs as this user.
    pub operator: Caller,
    /// Runs in place of the command: the rollback or the deactivation of its module.
    pub replacement: Option<HostCommand>,
}
versioned!(struct Abort { 0xab = { command, earlier_aborts, operator, replacement } });

impl Abort {
    /// Reads one of the packed commands of an entry, if it is an abort.
    pub fn of_packed(packed: &Bytes) -> Option<Self> {
        if packed.first() != Some(&ABORT_TAG) {
            return None;
        }
        Self::unpack_shared(packed).ok()
    }

    /// Returns the abort that an entry decides, if it is such an entry.
    pub fn decided_by(entry: &Entry) -> Option<Self> {
        let EntryPayload::Normal(batch) = &entry.payload else { return None };
        let (_, commands) = batch.unpack().ok()?;
        Self::of_packed(commands.first()?)
    }

    /// Removes the aborts with which the entry at `lsn` was amended from its commands, and returns
    /// them, the oldest first.
    pub fn split_off(lsn: Lsn, commands: &mut Vec<Bytes>) -> Vec<Self> {
        let mut aborts = Vec::new();
        while let Some(abort) = commands.last().and_then(Self::of_packed)
            && abort.command.lsn == lsn
        {
            aborts.insert(0, abort);
            commands.pop();
        }
        aborts
    }

    /// Returns the aborts with which an entry was amended, the oldest first.
    pub fn amendments_of(entry: &Entry) -> Vec<Self> {
        let EntryPayload::Normal(batch) = &entry.payload else { return Vec::new() };
        let Ok((_, mut commands)) = batch.unpack() else { return Vec::new() };
        Self::split_off(Lsn(entry.log_id.index), &mut commands)
    }

    /// Returns the entry with this abort added. Returns `None` if it is another entry, or has the
    /// abort already.
    pub fn amend(&self, entry: &Entry) -> Option<Entry> {
        let EntryPayload::Normal(batch) = &entry.payload else { return None };
        let is_next = Self::amendments_of(entry).len() == self.earlier_aborts as usize;
        if entry.log_id.index != self.command.lsn.0 || !is_next {
            return None;
        }

        let (header, mut commands) = batch.unpack().ok()?;
        commands.push(self.pack().into());
        let payload = EntryPayload::Normal(Batch::pack(header, commands.iter()));
        Some(Entry { log_id: entry.log_id, payload })
    }
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used)]
    use quorate_wire::DecodeError;

    use super::*;
    use crate::types::{BatchHeader, Command, LeaderId, LogId, NodeId};

    fn abort(index: u32, earlier_aborts: u32) -> Abort {
        let command = CommandPosition { lsn: Lsn(7), index };
        Abort { command, earlier_aborts, operator: Caller::root(), replacement: None }
    }

    fn entry(index: u64, commands: &[Bytes]) -> Entry {
        let log_id = LogId { leader_id: LeaderId { term: 1, node_id: NodeId(1) }, index };
        let header = BatchHeader { time_us: 5, entropy: [9; 16] };
        Entry { log_id, payload: EntryPayload::Normal(Batch::pack(header, commands.iter())) }
    }

    /// A log can be read only as long as these bytes stay the same.
    #[test]
    fn the_bytes_of_an_abort_are_fixed_and_are_no_command() {
        let packed = abort(2, 1).pack();
        assert_eq!(packed, [&[ABORT_TAG, 7, 2, 1], &Caller::root().pack()[..], &[0]].concat());
        assert_eq!(Command::unpack(&packed), Err(DecodeError::Unknown(ABORT_TAG)));
    }

    #[test]
    fn an_entry_takes_each_of_its_aborts_once_and_in_order() {
        let original = entry(7, &["one".into(), "two".into()]);
        let (first, second) = (abort(0, 0), abort(1, 1));
        assert!(second.amend(&original).is_none());
        assert!(first.amend(&entry(8, &["one".into()])).is_none());

        let amended = first.amend(&original).unwrap();
        assert!(first.amend(&amended).is_none());
        let amended = second.amend(&amended).unwrap();
        assert_eq!(Abort::amendments_of(&amended), [first.clone(), second]);
        assert_eq!(Abort::decided_by(&amended), None);

        let decision = entry(9, &[first.pack().into()]);
        assert_eq!(Abort::amendments_of(&decision), []);
        assert_eq!(Abort::decided_by(&decision), Some(first));
    }
}
