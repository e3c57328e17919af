//! Keeps the certificates of a frontend current.

use std::sync::Arc;

use tokio_util::task::AbortOnDropHandle;

use crate::cluster::Cluster;
use crate::config::Config;
use crate::security::{PeerList, Tls};
use crate::server::StartError;
use crate::types::Address;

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
    /// Tries changed files with the other frontends of the cluster from now on. Never returns.
    pub async fn run_in(self, cluster: Cluster) {
        let peers: Arc<PeerList> = Arc::new(move || {
            let (all, own) = (cluster.machine().view().frontends(), cluster.identity().node);
            let others = all.iter().filter(|(node, _)| *node != own);
            others.map(|(_, frontend)| Address::of(frontend)).collect()
        });
        self.tls.consult(&peers);
        self.task.await.expect("it never panics");
    }
}
