//! The status of a frontend, for users and monitoring.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use openraft::{Instant, RaftMetrics};

use crate::raft::leadership::Leadership;
use crate::raft::turns::TurnCounts;
use crate::types::{LogId, Lsn, NodeId, TypeConfig};

/// The status of a frontend at one moment.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct NodeStatus {
    /// The frontend's id.
    pub id: NodeId,
    /// The term of the vote that the frontend stored last.
    pub term: u64,
    /// The leader, if known.
    pub leader: Option<NodeId>,
    /// True if this frontend is the leader.
    pub is_leader: bool,
    /// The last log entry. `None` if the log is empty.
    pub last_lsn: Option<Lsn>,
    /// The last entry that this frontend knows to be committed.
    pub committed_lsn: Option<Lsn>,
    /// The last applied entry.
    pub applied_lsn: Option<Lsn>,
    /// The voters.
    pub voters: BTreeSet<NodeId>,
    /// The learners: members that receive the log and do not vote.
    pub learners: BTreeSet<NodeId>,
    /// The address of each member.
    pub addresses: BTreeMap<NodeId, String>,
    /// The log entry with the current membership. It may not be committed yet.
    pub membership_lsn: Option<Lsn>,
    /// On a leader: the last entry that each member is known to have in its log.
    pub matched: BTreeMap<NodeId, Option<Lsn>>,
    /// On a leader: the time since each member last replied.
    pub heard: BTreeMap<NodeId, Duration>,
    /// True if a change of voters is in progress (joint consensus).
    pub is_joint: bool,
    /// The reason why this frontend cannot apply entries at the moment, if there is one.
    pub stalled: Option<String>,
    /// The reason why consensus has stopped for good, if it has.
    pub stopped: Option<String>,
    /// The last entry in the newest snapshot.
    pub snapshot_lsn: Option<Lsn>,
    /// The time at which the newest snapshot was taken, in microseconds since 1970.
    pub snapshot_time_us: Option<u64>,
    /// The last entry that was purged from the log.
    pub purged_lsn: Option<Lsn>,
    /// Bytes of snapshots received since start.
    pub snapshot_bytes_received: u64,
    /// Progress of the snapshot that is being received: bytes held and total bytes.
    pub snapshot_incoming: Option<(u64, u64)>,
    /// Snapshots taken since start.
    pub snapshots_made: u64,
    /// Snapshots sent since start.
    pub snapshots_sent: u64,
    /// Calls of other frontends refused since start: from unknown callers, or meant for another
    /// cluster, generation or frontend.
    pub refused_calls: u64,
    /// Counters of turns since start.
    pub turns: TurnCounts,
}

impl NodeStatus {
    /// Creates the status from openraft's metrics. Leaves out the applied entry, the refused
    /// calls and the values about snapshots.
    pub(super) fn of(metrics: &RaftMetrics<TypeConfig>, known: Leadership) -> Self {
        let lsn = |id: LogId| Lsn(id.index);
        let matched = metrics.replication.iter().flatten();
        let heard = metrics.heartbeat.iter().flatten();
        let members = metrics.membership_config.membership().nodes();
        let configs = metrics.membership_config.membership().get_joint_config();
        Self {
            id: metrics.id,
            term: metrics.current_term,
            leader: metrics.current_leader,
            is_leader: known.is_leader,
            last_lsn: metrics.last_log_index.map(Lsn),
            committed_lsn: metrics.local_committed.map(lsn),
            voters: known.voters,
            learners: known.learners,
            addresses: members.map(|(node, peer)| (*node, peer.address.clone())).collect(),
            membership_lsn: metrics.membership_config.log_id().map(lsn),
            matched: matched.map(|(node, id)| (*node, id.map(lsn))).collect(),
            heard: heard.filter_map(|(id, at)| Some((*id, at.as_ref()?.elapsed()))).collect(),
            is_joint: configs.len() > 1,
            stalled: known.stalled,
            stopped: known.stopped,
            purged_lsn: metrics.purged.map(lsn),
            ..Self::default()
        }
    }
}
