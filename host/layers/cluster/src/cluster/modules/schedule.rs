//! Activates a module on the leader at its scheduled time. An activation that is scheduled for an
//! LSN needs no background task: it takes effect when the entry at that LSN is applied.

use crate::cluster::Cluster;
use crate::cluster::due::propose_in_places;
use crate::state_machine::Place;
use crate::types::PlaceCommand;

/// Proposes scheduled activations when they are due, while this frontend leads. Never returns.
pub async fn run_schedule(cluster: Cluster) {
    propose_in_places(&cluster, |place: &Place| scheduled(&cluster, place), |_| {}).await;
}

fn scheduled(cluster: &Cluster, place: &Place) -> Option<(PlaceCommand, u64)> {
    let scheduled = place.scheduled.as_ref()?;
    let view = cluster.machine().view();
    if scheduled.waits_after_leap(view.level(), view.timekeeping()) {
        return None;
    }
    Some((PlaceCommand::RunScheduled { since: scheduled.since }, scheduled.time_us?))
}
