//! Stops a founder that another cluster calls as its member.
//!
//! Such a frontend has lost its data, and has founded a cluster while the others could not reach
//! it. A call proves little, so it stops only a cluster that has never had a second frontend and
//! was not restored or recovered. A caller without the secret or a certificate stops it only in its
//! first minutes.

use std::time::Duration;

use parking_lot::Mutex;
use tokio::sync::watch;
use tokio::time::Instant;

use crate::cluster::Cluster;
use crate::cluster::membership::bootstrap::FOUNDER;
use crate::storage::Note;
use crate::types::ClusterId;

/// Age of a cluster up to which a caller without a proof is believed.
const YOUNG: Duration = Duration::from_secs(600);
/// Time for which the calls of one cluster must go on. A cluster does not stop calling a member.
const CALLING_MIN: Duration = Duration::from_secs(1);
/// A pause between two calls after which that time begins again.
const PAUSE_MAX: Duration = Duration::from_secs(10);

/// The calls of another cluster to this frontend.
#[derive(Default)]
pub(in crate::cluster) struct Dispute {
    /// The cluster, and the times of its first and its last call.
    calls: Mutex<Option<(ClusterId, Instant, Instant)>>,
    rival: watch::Sender<Option<ClusterId>>,
}

/// Returns the cluster in the route of a call of Raft, if the call is for a certain frontend.
pub(super) fn called_cluster(route: &str) -> Option<ClusterId> {
    let numbers: Option<Vec<u64>> = route.split('.').map(|number| number.parse().ok()).collect();
    match numbers?[..] {
        [cluster, _, _, target] if target != 0 => Some(ClusterId(cluster)),
        _ => None,
    }
}

/// Records a call of Raft that was not meant for this frontend. `is_proven` is true if the caller
/// has the secret or the certificate of a frontend.
pub(super) fn note_call(cluster: &Cluster, route: &str, is_proven: bool) {
    let own = cluster.identity();
    let Some(other) = called_cluster(route).filter(|other| *other != own.cluster) else { return };
    let view = cluster.machine().view();
    let now_us = cluster.environment().now_us();
    let founded_us = view.frontend(FOUNDER).map_or(now_us, |founder| founder.registered_us);
    let is_young = Duration::from_micros(now_us.abs_diff(founded_us)) < YOUNG;
    let is_alone = own.node == FOUNDER && own.generation.0 == 1 && view.newest_node() <= FOUNDER;
    if !is_alone || !(is_proven || is_young) {
        return;
    }
    let (dispute, now) = (cluster.dispute(), Instant::now());
    let mut calls = dispute.calls.lock();
    let first = match *calls {
        Some((known, first, last)) if known == other && now - last < PAUSE_MAX => first,
        _ => now,
    };
    *calls = Some((other, first, now));
    if now - first >= CALLING_MIN {
        dispute.rival.send_replace(Some(other));
    }
}

/// Waits until another cluster claims this frontend, and leaves a note that stops later starts.
/// Returns that cluster.
pub(super) async fn until_disputed(cluster: &Cluster) -> ClusterId {
    let mut rival = cluster.dispute().rival.subscribe();
    let other = rival.wait_for(Option::is_some).await.ok().and_then(|other| *other);
    let other = other.expect("the cluster holds the sender");
    cluster.note(Note::Disputed, Some(other.to_string())).await;
    other
}
