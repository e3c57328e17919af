//! The lifecycle of modules in a cluster: installation, activation, migration, jobs, and the
//! removal of their rows.

/// The task of release 0.1.0, which called levels engine epochs.
pub mod epochs {
    /// Keeps this program's levels registered, without recording a built-in module. Never returns.
    pub async fn announce_epochs(cluster: crate::cluster::Cluster) {
        crate::cluster::upgrade::announce_release(cluster, None).await;
    }
}
pub mod install;
pub mod jobs;
pub mod migration;
pub mod purge;
pub mod room;
pub mod schedule;
pub mod shares;
