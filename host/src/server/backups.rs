//! Takes backups on a schedule while this frontend leads, and deletes the oldest ones.
//!
//! The simulation does not run this task, because it needs threads and real stores.

mod record;

use std::time::Duration;

use tokio::runtime::Handle;
use tokio::sync::oneshot;
use tokio::time::{Instant, sleep};
use tokio_util::sync::CancellationToken;

use super::services::begin_saving;
use super::tasks::Tasks;
use super::tuning;
use crate::cluster::Cluster;
use crate::config::Config;
use crate::documents::{Location, Stores};
use crate::maintenance::backup::{Backups, Name, Place, Saving, TransferError, Transfers};
use crate::types::{Caller, HostCommand};
use crate::wasm::lower_priority;

pub(super) use record::Record;

/// Pause between two looks at the schedule.
const LOOK_INTERVAL: Duration = Duration::from_millis(500);
/// Time limit for reading or writing the record.
const RECORD_TIMEOUT: Duration = Duration::from_secs(10);
/// Pause after the record could not be read or written.
const RECORD_PAUSE: Duration = Duration::from_secs(5);
/// Maximum number of backups that are deleted after one new backup.
const DELETIONS_MAX: usize = 1000;
/// The priority of the thread that makes a backup: 0 is the normal priority and 19 the lowest.
const NICENESS: i32 = 10;

/// Adds the task.
pub(super) fn schedule(tasks: &mut Tasks, cluster: &Cluster, backups: &Backups) {
    let stores = Stores::of_frontend(&cluster.config().get());
    let (cluster, backups) = (cluster.clone(), backups.clone());
    tasks.add("backups", |stop| Schedule { cluster, backups, stores, last: None }.run(stop));
}

/// Checks that this frontend can keep backups in a folder.
pub(super) async fn check_location(config: &Config, url: &str) -> Result<(), String> {
    let (stores, url) = (Stores::of_frontend(config), url.to_owned());
    let check = move |transfers: &Transfers| transfers.try_out(&transfers.prepare(&url)?);
    on_thread(&stores, &CancellationToken::new(), check).await
}

struct Schedule {
    cluster: Cluster,
    backups: Backups,
    stores: Stores,
    /// The folder and the beginning of the last backup of this process. Unlike the record, it does
    /// not depend on the wall clock, so a clock that jumps cannot replace all backups in a moment.
    last: Option<(String, Instant)>,
}

impl Schedule {
    async fn run(mut self, stop: CancellationToken) {
        let mut pause = LOOK_INTERVAL;
        while stop.run_until_cancelled(sleep(pause)).await.is_some() {
            pause = LOOK_INTERVAL;
            let mut leadership = self.cluster.node().watch();
            let is_leader = leadership.borrow().is_leader;
            if !is_leader || self.due().is_none() {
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
        self.cluster.clock_us() / 1_000_000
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
        tuning::overlay(self.cluster.config(), &self.cluster.machine().view());
        let Some((folder, mut record)) = self.due() else { return Ok(()) };
        if record.tag.is_none() {
            record.tag = Some(rand::random());
            self.write(&record, end).await?;
        }
        let (began, time) = (Instant::now(), self.now());
        let done = match self.save(&folder, &record, time, end).await {
            Ok((place, name, bytes)) => {
                tracing::info!("saved the backup {folder}/{name}");
                self.last = Some((folder.clone(), began));
                record.succeed(&folder, (time, name.lsn, bytes));
                self.write(&record, end).await?;
                let keep = self.cluster.config().get().backups.keep;
                let thin = move |transfers: &Transfers| thin(transfers, &place, name, bytes, keep);
                let kept = on_thread(&self.stores, end, thin).await;
                kept.map_err(|why| format!("the backup is saved, but older ones stay: {why}"))
            }
            Err(reason) => Err(reason),
        };
        match done {
            Ok(kept) if kept == record.saved => return Ok(()),
            Ok(kept) => record.saved = kept,
            Err(reason) => {
                tracing::warn!("the scheduled backup has failed: {reason}");
                record.fail(&folder, self.now(), &reason);
            }
        }
        self.write(&record, end).await
    }

    /// Writes the record, unless the attempt has ended: then it belongs to the next leader.
    async fn write(&self, record: &Record, end: &CancellationToken) -> Result<(), String> {
        let set = HostCommand::Set(vec![(record::SETTING.to_owned(), record.clone().pack())]);
        let (host, deadline) = (Caller::HOST, Instant::now() + RECORD_TIMEOUT);
        match end.run_until_cancelled(self.cluster.run(&host, set, deadline)).await {
            Some(written) => written.map(drop).map_err(|failure| failure.message),
            None => Err("this frontend no longer leads".to_owned()),
        }
    }

    /// Saves and checks a backup. Returns its folder, its name and its size in bytes.
    async fn save(
        &self,
        folder: &str,
        record: &Record,
        time: i64,
        end: &CancellationToken,
    ) -> Result<(Place, Name, u64), String> {
        // A warehouse may have been created around the folder since it was set.
        let url = folder.to_owned();
        let place = on_thread(&self.stores, end, move |transfers| transfers.prepare(&url)).await?;
        // This frontend has just applied everything that was acknowledged.
        let saving = begin_saving(&self.cluster, &self.backups, true).await;
        let saving = saving.map_err(|failure| failure.message)?;
        let name = record.name(time, saving.manifest().last.index);
        let rate = self.cluster.config().get().snapshots.bytes_per_second;
        let save = move |transfers: &Transfers| {
            let bytes = save_slowly(transfers, &place.join(&name.to_string())?, saving, rate)?;
            Ok((place, name, bytes))
        };
        on_thread(&self.stores, end, save).await
    }
}

/// Saves at most `rate` bytes per second, unless that is 0. Returns the size in bytes. Blocks.
fn save_slowly(
    transfers: &Transfers,
    file: &Place,
    mut saving: Saving,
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

/// Runs blocking work on a thread of its own, at a lower priority than consensus.
async fn on_thread<T: Send + 'static>(
    stores: &Stores,
    stop: &CancellationToken,
    work: impl FnOnce(&Transfers) -> Result<T, TransferError> + Send + 'static,
) -> Result<T, String> {
    let transfers =
        Transfers { stores: stores.clone(), runtime: Handle::current(), stop: stop.clone() };
    let (sender, result) = oneshot::channel();
    let thread = std::thread::Builder::new().name("backup".to_owned()).spawn(move || {
        lower_priority(NICENESS);
        // A send error means that nobody waits any more.
        let _ = sender.send(work(&transfers).map_err(|error| error.to_string()));
    });
    thread.map_err(|error| format!("cannot start a thread: {error}"))?;
    result.await.unwrap_or_else(|_| Err("a bug in this frontend ended the backup".to_owned()))
}
