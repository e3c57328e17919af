//! Answers a frontend that starts again with `--helper`: checks that its data directory still
//! belongs to this cluster.

use tonic::Status;

use crate::cluster::Cluster;
use crate::cluster::membership::standing::standing;
use crate::proto::cluster::{Membership, MembershipStatus};
use crate::types::{Lsn, NodeId};

/// Compares the identity in a data directory with this cluster. `host` and `port` are the current
/// address of its frontend.
///
/// # Errors
/// The difference and what to do: `PERMISSION_DENIED` if the frontend was dropped, otherwise
/// `FAILED_PRECONDITION`.
pub(in crate::cluster) fn compare(
    cluster: &Cluster,
    claimed: &Membership,
    host: &str,
    port: u16,
) -> Result<(), Status> {
    let own = cluster.identity();
    if claimed.cluster != own.cluster.0 {
        return Err(Status::failed_precondition(format!(
            "it belongs to cluster {}, the helper to another one; start without --helper to keep \
             this data, or with an empty meta_dir to join the helper's cluster",
            claimed.cluster
        )));
    }
    if claimed.generation != own.generation.0 {
        return Err(Status::failed_precondition(format!(
            "it is of epoch {} of the cluster, the helper of epoch {}: the cluster was recovered \
             or restored in between. The frontend with the older epoch must be added again with \
             ALTER SYSTEM ADD and start with an empty meta_dir",
            claimed.generation, own.generation
        )));
    }
    let view = cluster.machine().view();
    let node = NodeId(claimed.node);
    match view.frontend(node) {
        Some(_) => Ok(()),
        // The others may have no majority without it. It ends by itself once it has lost its vote.
        None if standing(&view, node) == MembershipStatus::Leaving => Ok(()),
        // An id is the LSN of its registration and is never reused. So an unknown id that is not
        // above the applied LSN was dropped.
        None if view.lsn() >= Lsn(node.0) => {
            let now = view.frontends().into_iter().find(|(_, frontend)| {
                frontend.host.eq_ignore_ascii_case(host) && frontend.edit_log_port == port
            });
            Err(Status::permission_denied(match now {
                Some((now, frontend)) => format!(
                    "frontend {node} was dropped from the cluster, and {host}:{port} added anew \
                     as {} {now}; start with an empty meta_dir and --helper",
                    frontend.kind.name()
                ),
                None => format!(
                    "frontend {node} was dropped from the cluster; to use it again, add it with \
                     ALTER SYSTEM ADD, and start with an empty meta_dir and --helper"
                ),
            }))
        }
        None => Ok(()),
    }
}
