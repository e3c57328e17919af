//! The calls of Raft with which a frontend gets past entries that it cannot apply.

use std::collections::BTreeSet;
use std::future::pending;
use std::sync::atomic::Ordering;

use bytes::Bytes;
use openraft::async_runtime::watch::WatchReceiver;

use super::Node;
use crate::raft::snapshot::send;
use crate::types::{Batch, BatchHeader, LeaderId, NodeId};

impl Node {
    /// Sets whether this frontend stands for election although it is stalled. If all voters are
    /// stalled, one of them must lead, so that an abort can be logged.
    pub fn set_may_lead_stalled(&self, may_lead: bool) {
        self.may_lead_stalled.send_if_modified(|may| std::mem::replace(may, may_lead) != may_lead);
    }

    /// Returns the voters: one set, or two while the membership changes.
    pub fn voter_sets(&self) -> Vec<BTreeSet<NodeId>> {
        let membership = self.raft.server_metrics().borrow_watched().membership_config.clone();
        membership.membership().get_joint_config().clone()
    }

    /// Appends a packed command as an entry of its own, if this frontend leads in `term`. The entry
    /// does not wait behind those that are not applied, and nothing reports its outcome.
    pub async fn append_in_term(&self, term: u64, command: Bytes) {
        // The entry calls no module, so it needs neither the time nor entropy.
        let header = BatchHeader { time_us: 0, entropy: [0; 16] };
        let write = self.raft.write(Batch::pack(header, [command].iter()));

        // If consensus has stopped, the entry is not committed, which the caller sees.
        let _ = write.with_leader(LeaderId { term, node_id: self.id }).await;
    }

    /// Sets whether this frontend takes a snapshot in place of committed entries that it has.
    pub fn set_wants_to_skip(&self, wants_to_skip: bool) {
        self.service.receiver.wants_to_skip.store(wants_to_skip, Ordering::Relaxed);
    }

    /// Takes a snapshot and sends it to another frontend. Returns when that has installed it.
    ///
    /// # Errors
    /// The reason, for people.
    pub async fn send_new_snapshot(&self, to: NodeId, address: &str) -> Result<(), String> {
        self.take_snapshot().await.map_err(|error| error.to_string())?;
        let newest = self.snapshots.newest().ok_or("there is no snapshot here")?;
        let (remote, vote) =
            (self.peers.get(to, address)?, self.raft.metrics().borrow_watched().vote);

        let sent = send(&remote, &self.transfer, vote, newest, pending()).await;
        if sent.map_err(|error| error.to_string())?.vote > vote {
            return Err("the receiver knows of a newer leader".to_owned());
        }
        Ok(())
    }
}
