//! Finds out at once that the leader's process has ended: its stream ends, and its port is closed.
//!
//! The evidence only ends this frontend's own lease. A candidate still needs the pre-votes of a
//! majority, so one voter behind a rejecting firewall deposes nobody. A frozen process, a dead
//! machine and a cut link give no evidence, and are left to the timer.

use std::error::Error;
use std::io;
use std::time::Duration;

use tokio::time::{sleep, timeout};
use tonic::Status;

use super::{Probes, TIMEOUT};
use crate::proto::peer::ProbeRequest;
use crate::raft::leadership::Leader;

/// The pauses after calls that have failed in another way, in milliseconds. A process that ends
/// closes its connections and its port one after the other.
const PAUSES_MS: [u64; 9] = [1, 1, 2, 4, 8, 8, 16, 32, 64];

impl Probes {
    /// Tries the leader's port after each end of a stream of entries. Never returns.
    pub(super) async fn look_for_crash(&self, leader: &Leader, term: u64) {
        loop {
            self.lease.stream_ended.notified().await;
            if timeout(TIMEOUT, self.is_port_closed(leader)).await == Ok(true) {
                crate::logging::info!(leader = leader.address, "the leader has closed its port");
                self.lease.note_crash(term);
            }
        }
    }

    async fn is_port_closed(&self, leader: &Leader) -> bool {
        let Ok(remote) = self.peers.get(leader.id, &leader.address) else { return false };
        for pause_ms in PAUSES_MS {
            let request = remote.request(ProbeRequest::default());
            match remote.control_probes.clone().probe(request).await {
                Ok(_) => return false,
                Err(status) if is_refused(&status) => return true,
                Err(_) => sleep(Duration::from_millis(pause_ms)).await,
            }
        }
        false
    }
}

fn is_refused(status: &Status) -> bool {
    let causes = std::iter::successors(status.source(), |cause| (*cause).source());
    let mut of_sockets = causes.filter_map(|cause| cause.downcast_ref::<io::Error>());
    of_sockets.any(|error| error.kind() == io::ErrorKind::ConnectionRefused)
}
