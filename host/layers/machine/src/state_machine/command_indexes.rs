//! The places of the latest commands in their entries. An outcome names only its entry, but the
//! position in the answer of a service must tell the later commands of that entry apart.
//!
//! The record is local to this frontend, and no outcome depends on it.

use std::collections::BTreeMap;
use std::sync::Arc;

use parking_lot::Mutex;

use super::Machine;
use crate::types::Lsn;

/// The number of commands that are remembered: some seconds at the highest rate.
const COMMANDS_MAX: usize = 1 << 16;

/// An applied command, as far as its client can tell it from others.
#[derive(PartialEq, Eq, PartialOrd, Ord)]
pub struct AnsweredCommand {
    lsn: Lsn,
    hash: [u8; 16],
}

impl AnsweredCommand {
    /// Identifies a command by its entry and a hash of the user's id, the payload and the reply.
    pub fn new(lsn: Lsn, user: u64, payload: &[u8], reply: &[u8]) -> Self {
        let mut hasher = blake3::Hasher::new();
        hasher.update(&user.to_le_bytes()).update(payload).update(reply);
        let mut hash = [0; 16];
        hasher.finalize_xof().fill(&mut hash);
        Self { lsn, hash }
    }
}

/// Clones share the record.
#[derive(Clone, Default)]
pub struct CommandIndexes(Arc<Mutex<BTreeMap<AnsweredCommand, u32>>>);

impl CommandIndexes {
    /// Equal commands with equal replies share the first place, so no client misses an event.
    pub fn note(&self, command: AnsweredCommand, index: u32) {
        let mut all = self.0.lock();
        all.entry(command).or_insert(index);
        if all.len() > COMMANDS_MAX {
            all.pop_first();
        }
    }
}

impl Machine {
    /// Returns the place of a recent command of a service in its entry.
    pub fn command_index(&self, command: &AnsweredCommand) -> Option<u32> {
        self.shared.modules.command_indexes.0.lock().get(command).copied()
    }
}
