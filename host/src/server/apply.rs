//! Applies entries. Stores their effects only after the entries are durable in this frontend's log,
//! so that the state is never ahead of the log.

use std::sync::Arc;

use futures_util::FutureExt;
use futures_util::future::BoxFuture;

use crate::raft::{Apply, ApplyError, LogBarrier};
use crate::state_machine::{Applier, Machine};
use crate::storage::{Log, LogError};
use crate::types::{BatchReply, Entry, LogId, Lsn, StoredMembership};
use crate::wasm::Fault;

/// Applies entries to the state machine, and waits for the log's fsync before their effects are
/// stored.
pub struct DurableApplier {
    /// The write side of the state machine.
    pub applier: Applier,
    /// The read side of the same state machine.
    pub machine: Machine,
    /// The log that the entries come from.
    pub log: Log,
}

impl Apply for DurableApplier {
    fn applied(&self) -> (Option<LogId>, StoredMembership) {
        let applied = self.machine.applied();
        (applied.log_id, applied.membership)
    }

    fn apply(&mut self, entries: &[Entry]) -> Result<Vec<BatchReply>, ApplyError> {
        let log = &self.log;
        let durable = |id: &LogId| log.wait_durable(id).map_err(|error| Fault(error.to_string()));
        let applied = self.applier.apply_run(entries, &durable);
        // A stopped log or a failed commit is permanent. Any other fault may be temporary.
        let retryable = log.check().is_ok() && !self.applier.is_broken();
        let message = |fault| with_way_out(&self.machine, entries, &fault);
        let replies = applied.map_err(|fault| ApplyError { retryable, message: message(fault) })?;
        self.machine.count_rejected(entries, &replies);
        if let Some(last) = entries[..replies.len()].last() {
            self.log.set_applied(Lsn(last.log_id.index));
        }
        Ok(replies)
    }

    fn prepare(&mut self) {
        self.applier.prepare();
    }

    fn gate(&self, last: LogId) -> BoxFuture<'static, Result<(), ApplyError>> {
        let log = self.log.clone();
        async move { log.until_durable(&last).await.map_err(permanent) }.boxed()
    }

    fn barrier(&self) -> LogBarrier {
        let log = self.log.clone();
        Arc::new(move || {
            let log = log.clone();
            async move { log.barrier().await.map_err(permanent) }.boxed()
        })
    }

    fn reload(&mut self) -> Result<(), ApplyError> {
        let reloaded = self.applier.reload();
        reloaded.map_err(|fault| ApplyError { retryable: true, message: fault.to_string() })?;
        self.log.set_applied(self.machine.applied().lsn);
        Ok(())
    }
}

/// Returns the words for a fault. If a command has caused it, they name that command and its
/// module, and say how to get past it.
fn with_way_out(machine: &Machine, entries: &[Entry], fault: &Fault) -> String {
    let command = machine.blocked().map(|blocked| blocked.command);
    let Some((command, entry)) = command.zip(entries.first()) else { return fault.to_string() };
    let culprit = machine.view().culprit(entry, command.index);
    format!("{fault}. It is blocked at {}. {}", culprit.description, culprit.way_out(command))
}

/// Converts an error of the log. It is permanent, because a log that failed once accepts no more
/// writes.
fn permanent(error: LogError) -> ApplyError {
    ApplyError { retryable: false, message: error.to_string() }
}
