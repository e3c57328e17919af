//! Collects the status of all frontends on the leader, every few seconds.
//!
//! Monitoring reads the latest report without calls to other frontends. The answers also tell the
//! leader when each frontend last answered, which `SHOW FRONTENDS` prints for a dead one. Only the
//! leader asks, so the number of calls grows linearly with the number of frontends. Reports are not
//! written to the replicated log.
//!
//! The leader also tells its address to observers that receive the log from nobody.

use std::sync::Arc;
use std::time::Duration;

use futures_util::future::join_all;
use tokio::sync::watch;
use tokio::time::sleep;

use crate::cluster::Health;
use crate::cluster::health::status::Asked;
use crate::cluster::membership::announce::tell_observer;
use crate::types::FrontendKind;

/// Pause between two reports, as in StarRocks.
const REPORT_INTERVAL: Duration = Duration::from_secs(5);

/// A summary of the status of all frontends.
#[derive(Debug, Clone, Default, PartialEq)]
pub struct HealthReport {
    /// Frontends that answered, including the leader.
    pub alive: usize,
    /// Registered frontends that did not answer.
    pub dead: usize,
    /// Number of committed entries that the slowest live frontend, except the leader, has not
    /// applied.
    pub lag_lsn_max: u64,
    /// The address of each live frontend, and how far its clock is ahead of the leader's, in
    /// microseconds.
    pub clock_offsets_us: Vec<(String, i64)>,
}

/// The latest report; none on a frontend that does not lead.
pub type LatestReport = watch::Receiver<Option<Arc<HealthReport>>>;

/// Makes reports while this frontend leads, and puts them into `latest`. Never returns while the
/// Raft node runs.
pub async fn report_health(health: Health, latest: watch::Sender<Option<Arc<HealthReport>>>) {
    let mut leadership = health.cluster().node().watch();
    while leadership.wait_for(|known| known.is_leader).await.is_ok() {
        let reports = async {
            loop {
                latest.send_replace(Some(Arc::new(report(&health).await)));
                sleep(REPORT_INTERVAL).await;
            }
        };
        tokio::select! {
            () = reports => {}
            _ = leadership.wait_for(|known| !known.is_leader) => {}
        }
        latest.send_replace(None);
    }
}

async fn report(health: &Health) -> HealthReport {
    let asked = health.ask_all().await;
    let cluster = health.cluster();
    let committed = cluster.node().status().committed_lsn.unwrap_or_default();
    let own = cluster.identity().node;
    let alive = || asked.iter().filter(|one| one.status.is_ok());
    join_all(alive().filter(|one| is_lone_observer(one)).map(|one| async {
        if let Err(reason) = tell_observer(cluster, one.node, &one.frontend).await {
            crate::logging::debug!("observer {} has no upstream: {reason}", one.name());
        }
    }))
    .await;
    let lag = |one: &Asked| {
        let applied = one.status.as_ref().map_or(0, |status| status.applied_lsn);
        committed.0.saturating_sub(applied)
    };
    HealthReport {
        alive: alive().count(),
        dead: asked.len() - alive().count(),
        lag_lsn_max: alive().filter(|one| one.node != own).map(lag).max().unwrap_or_default(),
        clock_offsets_us: alive().filter_map(|one| Some((one.name(), one.offset?.us))).collect(),
    }
}

/// Returns whether a frontend is an observer that receives the log from no other frontend.
fn is_lone_observer(one: &Asked) -> bool {
    one.frontend.kind == FrontendKind::Observer
        && one.status.as_ref().is_ok_and(|status| status.upstream.is_empty())
}
