//! Runs the jobs of active modules on the leader when they are due.

use crate::cluster::Cluster;
use crate::cluster::due::propose_in_places;
use crate::state_machine::Place;
use crate::types::PlaceCommand;

/// Proposes the jobs of active modules while this frontend leads. A job is work that a module
/// has scheduled for a later time. Never returns.
pub async fn run_jobs(cluster: Cluster) {
    propose_in_places(&cluster, first_job, |_| {}).await;
}

fn first_job(place: &Place) -> Option<(PlaceCommand, u64)> {
    let job = place.first_job.as_ref()?;
    Some((PlaceCommand::RunJob(job.clone()), job.due_us))
}
