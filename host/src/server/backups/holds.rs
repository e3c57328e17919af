//! Asks the module to keep the documents and files that a backup names.
//!
//! The host knows no tables. It sends the statements of "Backups and take-overs" in
//! `docs/internals/host-services.md` to a default module whose description lists them.

use std::time::Duration;

use quorate_wire::{Body, Reply, Value};
use tokio::time::Instant;

use crate::backend::{has_folders, offers};
use crate::cluster::Cluster;
use crate::maintenance::backup::{Backups, Saving};
use crate::server::local::Local;
use crate::session::{BackupHold, Consistency};
use crate::types::Lsn;

const HOLD: &str = "HOLD BACKUP";
const RELEASE: &str = "RELEASE BACKUP";
const RELEASE_BEFORE: &str = "RELEASE BACKUPS BEFORE";
/// The column in which the module answers with the LSN of a hold.
const COLUMN: &str = "Lsn";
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
        if !offers(&self.cluster, HOLD) {
            return self.lacking("the module has no HOLD BACKUP; run `quorate upgrade`").await;
        }
        let time = time.map_or_else(String::new, |time| format!(" FOR '{}s'", time.as_secs()));
        let answer = self.run(&format!("{HOLD}{time}")).await;
        let lsn = match answer.and_then(|reply| lsn_of(&reply)) {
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
        if let Err(reason) = self.send(RELEASE, lsn).await {
            tracing::warn!("the pin of a backup that does not exist stays: {reason}");
        }
    }

    /// Ends the holds of all scheduled backups before an LSN.
    pub async fn release_before(&self, lsn: u64) -> Result<(), String> {
        self.send(RELEASE_BEFORE, lsn).await
    }

    async fn extend(&self, saving: &mut Saving, lsn: Lsn) -> Result<(), String> {
        let applied = self.cluster.wait_applied(lsn, Instant::now() + TIMEOUT).await;
        applied.map_err(|failure| failure.message)?;
        let (backups, manifest) = (self.backups.clone(), saving.manifest().clone());
        let extended = self.cluster.blocking(move || backups.extended(manifest, lsn)).await;
        saving.set_manifest(extended.map_err(|error| error.to_string())??);
        Ok(())
    }

    async fn send(&self, words: &str, lsn: u64) -> Result<(), String> {
        if offers(&self.cluster, words) {
            self.run(&format!("{words} {lsn}")).await?;
        }
        Ok(())
    }

    async fn run(&self, sql: &str) -> Result<Reply, String> {
        let answer = self.local.execute("backup", sql, Consistency::Linearizable, TIMEOUT).await;
        answer.map_err(|failure| format!("{sql} has failed: {}", failure.message))
    }
}

/// Returns the LSN of a hold, or `None` if the module has nothing to keep.
fn lsn_of(reply: &Reply) -> Result<Option<u64>, String> {
    let wrong = || format!("the answer to {HOLD} has no number in a column {COLUMN}");
    let Body::Rows(rows) = &reply.body else { return Err(wrong()) };
    let Some(row) = rows.rows.first() else { return Ok(None) };
    let column = rows.columns.iter().position(|column| column.name == COLUMN);
    let lsn = match column.and_then(|column| row.get(column)) {
        Some(Value::UInt(lsn)) => Some(*lsn),
        Some(Value::Int(lsn)) => u64::try_from(*lsn).ok(),
        _ => None,
    };
    lsn.map(Some).ok_or_else(wrong)
}
