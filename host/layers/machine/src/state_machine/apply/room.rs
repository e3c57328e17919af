//! Decides when an entry is full.
//!
//! All that an entry writes and answers stays in memory until its commit, and the leader cannot
//! know that size when it packs the entry. So from level 10 on, a full entry begins no further code
//! of a module, and the proposers send those commands again. An entry then holds at most
//! [`FULL_ENTRY_BYTES`] and the effects of one command, and no command gets less than it would
//! have got alone.

use super::Run;
use super::calls::BATCH_FUEL_MAX;
use super::entry::Guest;
use crate::state_machine::culprit::at_place;
use crate::state_machine::words;
use crate::types::{Action, BatchedCall, Feature, Writes};

// These numbers change outcomes, so they belong to level 10.

/// The size of the writes, outcomes and events with which an entry is full, in bytes.
const FULL_ENTRY_BYTES: u64 = 16 << 20;
/// The number of bytes that a row counts in addition to its content, for its place in memory.
const ROW_BYTES: usize = 160;

/// Returns the memory that writes hold. The words of the host's refusals do not count, because
/// they may differ between releases.
pub(super) fn held_bytes(writes: &Writes) -> u64 {
    let sizes = writes.iter().map(|(key, row)| {
        let row = row.as_deref().unwrap_or_default();
        ROW_BYTES + key.len() + words::row_without(key, row).map_or(row.len(), |plain| plain.len())
    });
    sizes.sum::<usize>() as u64
}

impl Run<'_> {
    /// Returns whether a command has to wait for a later entry.
    pub(super) fn is_full_for(&self, action: &Action, guest: &Guest) -> bool {
        if !self.registry.level.has(Feature::BoundedEntries) {
            return false;
        }
        let is_full = self.entry_bytes >= FULL_ENTRY_BYTES;
        let Some(digest) = action.module() else {
            // Of the host's commands, only jobs, steps and activations run code of a module.
            let Action::Host(command) = action else { return false };
            // Unlike a stored job, an answer or a webhook is lost if its series passes over it.
            if let crate::types::HostCommand::Outbox(command) = command {
                return command.called_module().is_some() && (is_full || guest.jobs.is_spent());
            }
            return is_full && at_place(command.clone()).is_some();
        };

        // The calls of a module also share fuel, and limits that count what a batch has undone.
        let further_fuel = if matches!(action, Action::Batch(_)) { BATCH_FUEL_MAX } else { 0 };
        let run = guest.beside.get(&digest).or(guest.default.as_ref());
        let Some(run) = run else { return is_full };
        let fuel = further_fuel + run.call_fuel(largest_call_bytes(action));
        is_full || !run.has_room(fuel, FULL_ENTRY_BYTES)
    }
}

fn largest_call_bytes(action: &Action) -> usize {
    let bytes_of = |call: &BatchedCall| match call {
        BatchedCall::Command(payload) => payload.len(),
        BatchedCall::Refused(_) => 0,
    };
    match action {
        Action::Module { payload, .. } => payload.len(),
        Action::Keyed(command) => command.payload.len(),
        Action::Batch(command) => command.batch.calls.iter().map(bytes_of).max().unwrap_or(0),
        Action::Host(_) | Action::Clock(_) => 0,
    }
}
