//! Asks the module to keep the documents and files that a backup names.
//!
//! The host knows no tables. It sends the statements of "Backups and take-overs" in
//! `docs/internals/host-services.md` to a default module whose description lists them.

use std::time::Duration;

use quorate_wire::Reply;
use tokio::time::Instant;

use crate::backend::{has_folders, offers};
use crate::cluster::Cluster;
use crate::contract::{ContractStatement, pinned_lsn};
use crate::maintenance::backup::{Backups, Saving};
use crate::server::local::Local;
use crate::session::{BackupHold, Consistency};
use crate::types::Lsn;

/// Time limit for one statement, and for applying its entry here.
const TIMEOUT: Duration = Duration::from_secs(20);

/// The backups of a frontend, with the means to hold their files. Cheap to clone.
#[derive(Clone)]
pub(in crate::server) struct Holds {
    pub cluster: Cluster,
    pub backups: Backups,
    pub local: Local,
}

impl Holds {
    /// Holds the present moment, for a time or until it is released, and lets a backup that has
    /// just begun end exactly there. Without a hold, the backup stays as it is.
    pub async fn hold(&self, saving: &mut Saving, time: Option<Duration>) -> BackupHold {
        let pin = ContractStatement::PinBackup(time);
        if !offers(&self.cluster, pin) {
            let reason = format!("the module has no {}; run `quorate upgrade`", pin.words());
            return self.lacking(&reason).await;
        }
        let lsn = match self.run(pin).await.and_then(|reply| pinned_lsn(&reply)) {
            Ok(Some(lsn)) => lsn,
            Ok(None) => return BackupHold::Needless,
            Err(reason) => return BackupHold::Missing(reason),
        };
        if let Err(reason) = self.extend(saving, Lsn(lsn)).await {
            self.release(lsn).await;
            return BackupHold::Missing(format!("it cannot end at its pin, LSN {lsn}: {reason}"));
        }
        BackupHold::Kept(lsn)
    }

    /// Returns the state of a backup that gets no hold for this reason.
    pub async fn lacking(&self, reason: &str) -> BackupHold {
        match has_folders(&self.cluster).await {
            true => BackupHold::Missing(reason.to_owned()),
            false => BackupHold::Needless,
        }
    }

    /// Ends the hold of a backup that surely has no file. If that fails, a later
    /// [`release_before`](Self::release_before) or the end of its time does it.
    pub async fn release(&self, lsn: u64) {
        if let Err(reason) = self.send(ContractStatement::ReleaseBackup(lsn)).await {
            tracing::warn!("the pin of a backup that does not exist stays: {reason}");
        }
    }

    /// Ends the holds of all scheduled backups before an LSN.
    pub async fn release_before(&self, lsn: u64) -> Result<(), String> {
        self.send(ContractStatement::ReleaseBackupsBefore(lsn)).await
    }

    async fn extend(&self, saving: &mut Saving, lsn: Lsn) -> Result<(), String> {
        let applied = self.cluster.wait_applied(lsn, Instant::now() + TIMEOUT).await;
        applied.map_err(|failure| failure.message)?;
        let (backups, manifest) = (self.backups.clone(), saving.manifest().clone());
        let extended = self.cluster.blocking(move || backups.extended(manifest, lsn)).await;
        saving.set_manifest(extended.map_err(|error| error.to_string())??);
        Ok(())
    }

    async fn send(&self, statement: ContractStatement<'_>) -> Result<(), String> {
        if offers(&self.cluster, statement) {
            self.run(statement).await?;
        }
        Ok(())
    }

    async fn run(&self, statement: ContractStatement<'_>) -> Result<Reply, String> {
        let sql = statement.to_string();
        let answer = self.local.execute("backup", &sql, Consistency::Linearizable, TIMEOUT).await;
        answer.map_err(|failure| format!("{sql} has failed: {}", failure.message))
    }
}
