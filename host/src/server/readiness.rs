//! Decides whether clients should use this frontend. Probes, metrics and systemd all ask here.

use tokio_util::sync::CancellationToken;

use crate::cluster::Health;

/// A frontend is not ready while it has more committed entries than this to apply.
const LAG_ENTRIES_MAX: u64 = 10_000;

/// The parts of a running frontend on which its readiness depends.
#[derive(Clone)]
pub(super) struct Readiness {
    health: Health,
    /// Cancelled when the servers for statements let clients in.
    protected: CancellationToken,
}

impl Readiness {
    pub fn new(health: &Health, protected: &CancellationToken) -> Self {
        Self { health: health.clone(), protected: protected.clone() }
    }

    /// Makes the frontend not ready for good.
    pub fn leave(&self) {
        self.health.leave();
    }

    /// Returns whether the frontend has begun to stop.
    pub fn is_leaving(&self) -> bool {
        self.health.status().is_leaving
    }

    /// Returns the reason why the frontend is not ready, if there is one. Details follow a colon.
    pub fn problem(&self) -> Option<String> {
        let status = self.health.status();
        if status.is_leaving {
            return Some("shutting down".to_owned());
        }
        if !status.stalled.is_empty() {
            return Some(format!("does not apply entries: {}", status.stalled));
        }
        if status.snapshot_bytes_total > 0 {
            return Some(format!(
                "catching up: {} of the {} bytes of a snapshot have arrived",
                status.snapshot_bytes_held, status.snapshot_bytes_total
            ));
        }
        if !status.contact_problem.is_empty() {
            return Some(status.contact_problem);
        }
        if status.module.is_empty() {
            return Some("no module is active".to_owned());
        }
        if !self.protected.is_cancelled() {
            let reason = "starting: clients wait until the password of root is set or known to be \
                          missing; see fe.log if this lasts";
            return Some(reason.to_owned());
        }
        let lag = status.committed_lsn.saturating_sub(status.applied_lsn);
        (lag > LAG_ENTRIES_MAX)
            .then(|| format!("catching up: {lag} committed entries are not applied yet"))
    }
}
