//! Wraps the parts of a frontend that apply entries and answer statements. The wrappers report to
//! the oracle and to the clients, and inject some defects. Every simulated frontend has them, not
//! only the observers of the cluster.

use std::collections::BTreeMap;
use std::sync::Arc;

use futures_util::FutureExt;
use futures_util::future::BoxFuture;
use parking_lot::Mutex;
use quorate::faults::poison_entry;
use quorate::raft::{Apply, ApplyError, LogBarrier};
use quorate::server::assemble::Decorator;
use quorate::server::{DurableApplier, Services};
use quorate::session::Backend;
use quorate::state_machine::Machine;
use quorate::types::{BatchReply, Entry, LogId, StoredMembership};

use super::context::Context;
use super::disk::WatchedSnapshots;
use super::fault_injection;
use super::level::Watching;
use super::mutation::Mutation;
use super::oracle::Oracle;

/// Wraps the parts of one frontend.
pub(super) struct Observer {
    pub host: usize,
    pub snapshots: Arc<WatchedSnapshots>,
    pub oracle: Arc<Mutex<Oracle>>,
    pub context: Arc<Context>,
    /// By session id, the LSN that the newest answer was read from.
    pub answered: Arc<Mutex<BTreeMap<u64, u64>>>,
}

impl Decorator for Observer {
    fn applier(&self, inner: DurableApplier) -> Box<dyn Apply> {
        let machine = inner.machine.clone();
        self.oracle.lock().started(self.host, &machine, self.snapshots.last());
        Box::new(WatchedApply {
            inner,
            host: self.host,
            machine,
            snapshots: Arc::clone(&self.snapshots),
            oracle: Arc::clone(&self.oracle),
            context: Arc::clone(&self.context),
        })
    }

    fn backend(&self, inner: Services) -> Arc<dyn Backend> {
        let (context, answered) = (Arc::clone(&self.context), Arc::clone(&self.answered));
        Arc::new(Watching { inner, context, answered })
    }
}

/// Applies entries and reports them to the oracle.
struct WatchedApply {
    inner: DurableApplier,
    host: usize,
    machine: Machine,
    snapshots: Arc<WatchedSnapshots>,
    oracle: Arc<Mutex<Oracle>>,
    context: Arc<Context>,
}

impl Apply for WatchedApply {
    fn applied(&self) -> (Option<LogId>, StoredMembership) {
        self.inner.applied()
    }

    fn apply(&mut self, entries: &[Entry]) -> Result<Vec<BatchReply>, ApplyError> {
        poison_entry(self.context.poison.lock().lsn_for(self.host));
        let replies = if self.context.has(Mutation::ApplyBeforeDurable) {
            let applied = self.inner.applier.apply(entries, &|_| Ok(()));
            applied.map_err(|fault| ApplyError { retryable: false, message: fault.to_string() })?
        } else {
            match self.inner.apply(entries) {
                Err(_) if self.context.has(Mutation::SkippedActivation) => {
                    self.inner.apply(&fault_injection::without_activations(entries))?
                }
                applied => applied?,
            }
        };
        if !self.context.poison.lock().strays(self.host, &entries[..replies.len()]) {
            self.oracle.lock().applied(self.host, entries, &replies, &self.machine);
        }
        Ok(replies)
    }

    fn prepare(&mut self) {
        self.inner.prepare();
    }

    fn gate(&self, last: LogId) -> BoxFuture<'static, Result<(), ApplyError>> {
        if self.context.has(Mutation::ApplyBeforeDurable) {
            return std::future::ready(Ok(())).boxed();
        }
        self.inner.gate(last)
    }

    fn barrier(&self) -> LogBarrier {
        self.inner.barrier()
    }

    fn reload(&mut self) -> Result<(), ApplyError> {
        self.inner.reload()?;
        self.context.poison.lock().note_snapshot(self.host);
        self.oracle.lock().started(self.host, &self.machine, self.snapshots.last());
        Ok(())
    }
}
