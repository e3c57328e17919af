//! Takes backups on a schedule while this frontend leads, and deletes the oldest ones.
//!
//! The simulation does not run this task, because it needs threads and real stores.

mod holds;

use std::time::Duration;

pub(super) use holds::Holds;
use tokio::time::{Instant, sleep};
use tokio_util::sync::CancellationToken;

use super::services::begin_saving;
use super::tasks::Tasks;
use crate::backend::backups::{Record, SETTING, on_thread, waiting_reason};
use crate::backend::has_folders;
use crate::backend::overlay_settings;
use crate::cluster::Cluster;
use crate::documents::{Location, Stores};
use crate::maintenance::backup::{Name, Place, Saving, TransferError, Transfers};
use crate::session::BackupHold;
use crate::types::{Caller, HostCommand};

/// Pause between two looks at the schedule.
const LOOK_INTERVAL: Duration = Duration::from_millis(500);
/// Time limit for reading or writing the record.
const RECORD_TIMEOUT: Duration = Duration::from_secs(10);
/// Pause after the record could not be read or written.
const RECORD_PAUSE: Duration = Duration::from_secs(5);
/// Maximum number of backups that are deleted after one new backup.
const DELETIONS_MAX: usize = 1000;

/// Adds the task.
pub(super) fn schedule(tasks: &mut Tasks, holds: &Holds) {
    let (cluster, holds) = (holds.cluster.clone(), holds.clone());
    let stores = Stores::of_frontend(&cluster.config().get());
    tasks.add("backups", |stop| Schedule { cluster, holds, stores, last: None }.run(stop));
}

struct Schedule {
    cluster: Cluster,
    holds: Holds,
    stores: Stores,
    /// The folder and the beginning of the last backup of this process. Unlike the record, it does
    /// not depend on the wall clock, so a clock that jumps cannot replace all backups in a moment.
    last: Option<(String, Instant)>,
}

/// A backup that was written and checked.
struct Saved {
    folder: Place,
    name: Name,
    bytes: u64,
    hold: BackupHold,
}

impl Schedule {
    async fn run(mut self, stop: CancellationToken) {
        let (mut pause, mut has_warned) = (LOOK_INTERVAL, false);
        while stop.run_until_cancelled(sleep(pause)).await.is_some() {
            pause = LOOK_INTERVAL;
            let mut leadership = self.cluster.node().watch();
            let is_leader = leadership.borrow().is_leader;
            let Some((_, record)) = is_leader.then(|| self.due()).flatten() else { continue };
            if record.waits {
                if !std::mem::replace(&mut has_warned, true) {
                    let reason = waiting_reason(has_folders(&self.cluster).await);
                    tracing::warn!("{reason}");
                }
                continue;
            }
            // The attempt is not dropped, so that it can abort its upload.
            let end = stop.child_token();
            let deposed = async {
                let _ = leadership.wait_for(|known| !known.is_leader).await;
                end.cancel();
                std::future::pending::<Result<(), String>>().await
            };
            let done = tokio::select! {
                done = self.attempt(&end) => done,
                never = deposed => never,
            };
            if let Err(reason) = done {
                tracing::warn!("cannot keep the record of scheduled backups: {reason}");
                pause = RECORD_PAUSE;
            }
        }
    }

    fn now(&self) -> i64 {
        (self.cluster.now_us() / 1_000_000).cast_signed()
    }

    /// Returns the folder and the record if a backup is due.
    fn due(&self) -> Option<(String, Record)> {
        let config = self.cluster.config().get();
        let (url, interval) = (config.backups.folder()?, config.backups.interval);
        let folder = Location::parse(url).map_or_else(|_| url.to_owned(), |url| url.to_string());
        let is_recent =
            |(last, at): &(String, Instant)| *last == folder && at.elapsed() < interval / 2;
        let view = self.cluster.machine().view();
        // A new cluster has nothing to save before it has its module.
        if view.active().is_none() || self.last.as_ref().is_some_and(is_recent) {
            return None;
        }
        let record = Record::of(&view);
        record.is_due(&folder, interval, self.now()).then_some((folder, record))
    }

    /// Takes a backup and records the result. Fails only if the record cannot be used.
    async fn attempt(&mut self, end: &CancellationToken) -> Result<(), String> {
        // A new leader may not have applied the last record and the last settings yet.
        let current = self.cluster.catch_up_until(Instant::now() + RECORD_TIMEOUT);
        let Some(current) = end.run_until_cancelled(current).await else { return Ok(()) };
        current.map_err(|failure| failure.message)?;
        overlay_settings(self.cluster.config(), &self.cluster.machine().view());
        let Some((folder, mut record)) = self.due() else { return Ok(()) };
        if record.tag.is_none() {
            record.tag = Some(rand::random());
            self.write(&record, end).await?;
        }
        let (began, time) = (Instant::now(), self.now());
        let saved = match self.save(&folder, &record, time, end).await {
            Ok(saved) => saved,
            Err(reason) => return self.fail(record, &folder, &reason, end).await,
        };
        let name = saved.name;
        tracing::info!("saved the backup {folder}/{name}");
        self.last = Some((folder.clone(), began));
        record.succeed(&folder, (time, name.lsn, saved.bytes));
        record.note_hold(name.lsn, &saved.hold);
        if let Some(warning) = record.warning(name.lsn, true) {
            tracing::warn!("{name}: {warning}");
        }
        self.write(&record, end).await?;
        let before = record.saved.clone();
        match self.retire(saved, &mut record, end).await {
            Ok(()) if record.saved == before => Ok(()),
            Ok(()) => self.write(&record, end).await,
            Err(reason) => self.fail(record, &folder, &reason, end).await,
        }
    }

    /// Deletes the oldest backups after a new one, and then ends their holds.
    async fn retire(
        &self,
        Saved { folder, name, bytes, hold }: Saved,
        record: &mut Record,
        end: &CancellationToken,
    ) -> Result<(), String> {
        let keep = self.cluster.config().get().backups.keep;
        let thin = move |transfers: &Transfers| thin(transfers, &folder, name, bytes, keep);
        let kept = on_thread(&self.stores, end, thin).await;
        record.saved =
            kept.map_err(|why| format!("the backup is saved, but older ones stay: {why}"))?;
        // Until the series is full, people still need those of an earlier folder or generation.
        if keep == 0 || record.saved.len() < keep || hold == BackupHold::Needless {
            return Ok(());
        }
        let oldest = record.saved.last().map_or(0, |(_, lsn, _)| *lsn);
        let released = end.run_until_cancelled(self.holds.release_before(oldest)).await;
        let stay = |why: String| format!("the backup is saved, but older pins stay: {why}");
        released.unwrap_or(Ok(())).map_err(stay)
    }

    async fn fail(
        &self,
        mut record: Record,
        folder: &str,
        reason: &str,
        end: &CancellationToken,
    ) -> Result<(), String> {
        tracing::warn!("the scheduled backup has failed: {reason}");
        record.fail(folder, self.now(), reason);
        self.write(&record, end).await
    }

    /// Writes the record, unless the attempt has ended: then it belongs to the next leader.
    async fn write(&self, record: &Record, end: &CancellationToken) -> Result<(), String> {
        let set = HostCommand::Set(vec![(SETTING.to_owned(), record.clone().pack())]);
        let (host, deadline) = (Caller::HOST, Instant::now() + RECORD_TIMEOUT);
        match end.run_until_cancelled(self.cluster.run(&host, set, deadline)).await {
            Some(written) => written.map(drop).map_err(|failure| failure.message),
            None => Err("this frontend no longer leads".to_owned()),
        }
    }

    /// Holds, saves and checks a backup.
    async fn save(
        &self,
        folder: &str,
        record: &Record,
        time: i64,
        end: &CancellationToken,
    ) -> Result<Saved, String> {
        let (url, has_failed) = (folder.to_owned(), record.failure.is_some());
        let prepare = move |transfers: &Transfers| {
            // A warehouse may have been created around the folder since it was set.
            let folder = transfers.prepare(&url)?;
            // Each failed upload may leave a hold, so a store that fails for days gets none.
            if has_failed && matches!(folder, Place::Bucket(_)) {
                transfers.try_out(&folder)?;
            }
            Ok(folder)
        };
        let folder = on_thread(&self.stores, end, prepare).await?;
        // This frontend has just applied everything that was acknowledged.
        let saving = begin_saving(&self.cluster, &self.holds.backups, true).await;
        let mut saving = saving.map_err(|failure| failure.message)?;
        let hold = end.run_until_cancelled(self.holds.hold(&mut saving, None)).await;
        let hold = hold.ok_or("this frontend no longer leads")?;
        let name = record.name(time, saving.manifest().last.index);
        let rate = self.cluster.config().get().snapshots.bytes_per_second;
        let file = folder.join(&name.to_string());
        let save = move |transfers: &Transfers| {
            let is_absent = |file: &Place| match file {
                Place::Disk(path) => matches!(path.try_exists(), Ok(false)),
                // An upload without an answer may still take effect.
                Place::Bucket(_) => false,
            };
            let place = file.as_ref().ok().cloned();
            let saved = file.and_then(|file| save_slowly(transfers, &file, &mut saving, rate));
            Ok((saved, !saving.is_complete() || place.as_ref().is_some_and(is_absent)))
        };
        let (saved, has_no_file) = on_thread(&self.stores, end, save).await?;
        if saved.is_err() && has_no_file && hold == BackupHold::Kept(name.lsn) {
            end.run_until_cancelled(self.holds.release(name.lsn)).await;
        }
        Ok(Saved { folder, name, bytes: saved.map_err(|error| error.to_string())?, hold })
    }
}

/// Saves at most `rate` bytes per second, unless that is 0. Returns the size in bytes. Blocks.
fn save_slowly(
    transfers: &Transfers,
    file: &Place,
    saving: &mut Saving,
    rate: u64,
) -> Result<u64, TransferError> {
    let (began, mut bytes) = (Instant::now(), 0_u64);
    let next = || {
        let due = began + Duration::from_millis((bytes * 1000).checked_div(rate).unwrap_or(0));
        let pause = async { tokio::time::sleep_until(due).await };
        transfers.runtime.block_on(transfers.stop.run_until_cancelled(pause));
        let part = saving.next_part().map_err(|error| TransferError::Failed(error.to_string()))?;
        bytes += part.as_ref().map_or(0, |part| part.len() as u64);
        Ok(part)
    };
    Ok(transfers.save(file, next)?.bytes)
}

/// Deletes the backups of the series of `newest` beyond `keep`, the oldest first. Returns time, LSN
/// and bytes of the others. Blocks.
fn thin(
    transfers: &Transfers,
    folder: &Place,
    newest: Name,
    bytes: u64,
    keep: usize,
) -> Result<Vec<(i64, u64, u64)>, TransferError> {
    let files = transfers.list(folder)?;
    let doubt = || TransferError::Failed(format!("{folder} does not list {newest} as its newest"));
    let mut own = newest.series_in(bytes, &files).ok_or_else(doubt)?;
    if keep > 0 {
        let kept = keep.max(own.len().saturating_sub(DELETIONS_MAX)).min(own.len());
        for (name, _) in own.drain(kept..).rev() {
            transfers.delete(&folder.join(&name.to_string())?)?;
            tracing::info!("deleted the backup {name}");
        }
    }
    for file in files.iter().filter(|file| newest.supersedes(&file.name)) {
        transfers.delete(&folder.join(&file.name)?)?;
    }
    Ok(own.into_iter().map(|(name, bytes)| (name.time, name.lsn, bytes)).collect())
}
