//! Keeps the certificates of a frontend current.

use std::sync::Arc;
use std::time::Duration;

use tokio::time::sleep;
use tokio_util::task::AbortOnDropHandle;

use crate::cluster::Cluster;
use crate::config::Config;
use crate::security::{PeerList, Tls, TlsStatus};
use crate::server::StartError;
use crate::types::{Address, wall_clock_us};

/// Pause between two reports on the certificates.
const REPORT_INTERVAL: Duration = Duration::from_millis(500);

/// The task that reads the certificates again when they change. It ends when this is dropped.
pub(super) struct CertificateWatch {
    tls: Arc<Tls>,
    task: AbortOnDropHandle<()>,
}

/// Reads the certificates, and watches them from now on, also while this frontend waits to join.
pub(super) fn watched_tls(config: &Config) -> Result<(Arc<Tls>, CertificateWatch), StartError> {
    let tls = Tls::new(config)?;
    let task = AbortOnDropHandle::new(tokio::spawn(Arc::clone(&tls).watch()));
    Ok((Arc::clone(&tls), CertificateWatch { tls, task }))
}

impl CertificateWatch {
    /// Tries changed files with the other frontends of the cluster from now on, and reports files
    /// that would fail the next start. Never returns.
    pub async fn run_in(self, cluster: Cluster) {
        let Self { tls, task } = self;
        let reported = cluster.clone();
        let peers: Arc<PeerList> = Arc::new(move || {
            let (all, own) = (cluster.machine().view().frontends(), cluster.identity().node);
            let others = all.iter().filter(|(node, _)| *node != own);
            others.map(|(_, frontend)| Address::of(frontend)).collect()
        });
        tls.consult(&peers);

        let report = async {
            loop {
                reported.note_restart_obstacle("certificates", restart_obstacle(tls.status()));
                sleep(REPORT_INTERVAL).await;
            }
        };
        tokio::select! {
            ended = task => ended.expect("it never panics"),
            () = report => {}
        }
    }
}

/// Returns the fault that open connections hide: they keep the certificates of their handshake.
fn restart_obstacle(status: TlsStatus) -> Option<String> {
    if let Some(problem) = status.problem {
        return Some(format!("its changed certificates or secrets were refused: {problem}"));
    }
    let has_expired = status.expires.is_some_and(|seconds| seconds <= wall_clock_us() / 1_000_000);
    has_expired.then(|| "a certificate in tls_dir has expired; replace its files".to_owned())
}
