//! Tells clients and other frontends what takes the room on a disk that is nearly full.

use std::collections::BTreeMap;

use parking_lot::Mutex;
use quorate_wire::Failure;

use super::Health;
use crate::raft::ProposeError;
use crate::storage::scrub::ScrubCounts;
use crate::storage::space::DiskUse;
use crate::types::NodeId;

#[derive(Default)]
pub(super) struct Disks {
    own: Mutex<Option<DiskUse>>,
    scrub: ScrubCounts,
    /// The descriptions in the last answers of the frontends whose disks are nearly full.
    pub others: Mutex<BTreeMap<NodeId, String>>,
}

impl Health {
    /// Returns the counters of the scrub of this frontend's disk.
    pub fn scrub_counts(&self) -> &ScrubCounts {
        &self.disks().scrub
    }

    /// Returns the last measurement of this frontend's disk.
    pub fn disk_use(&self) -> Option<DiskUse> {
        *self.disks().own.lock()
    }

    /// Notes a measurement of this frontend's disk.
    pub fn note_disk_use(&self, used: Option<DiskUse>) {
        *self.disks().own.lock() = used;
    }

    /// Returns the error for a command that was not logged. It describes a disk that is the cause.
    pub fn refusal(&self, error: &ProposeError) -> Failure {
        let node = match error {
            ProposeError::NoSpace => Some(self.cluster().identity().node),
            ProposeError::LeaderNoSpace => {
                self.cluster().node().watch().borrow().leader.as_ref().map(|leader| leader.id)
            }
            _ => None,
        };
        let mut failure = error.failure();
        let lacks_room_to_compact =
            self.disk_use().is_some_and(|used| used.lacking_backlog_bytes.is_some());
        if *error == ProposeError::NoSpace && lacks_room_to_compact {
            failure.message = "the disk of this frontend has too little room to compact the \
                               state; nothing was changed. Run the statement again later, or make \
                               room"
                .to_owned();
        }
        failure.message.extend(node.and_then(|node| self.disk_remark(node)));
        failure
    }

    /// Returns the end of a sentence about the nearly full disk of a frontend.
    pub(super) fn disk_remark(&self, node: NodeId) -> Option<String> {
        let described = match node == self.cluster().identity().node {
            true => self.disk_use()?.to_string(),
            false => self.disks().others.lock().get(&node)?.clone(),
        };
        Some(format!(" ({described})"))
    }

    /// Keeps the description in the status of another frontend, which is empty if it has room.
    pub(super) fn note_other_disk(&self, node: NodeId, disk_use: &str) {
        let mut others = self.disks().others.lock();
        if disk_use.is_empty() {
            others.remove(&node);
        } else {
            others.insert(node, disk_use.to_owned());
        }
    }
}
