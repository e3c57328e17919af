//! Takes snapshots and purges the log. Limits on bytes, entries and time decide when.
//!
//! Each frontend does this independently. If a frontend needs entries that the leader has purged,
//! the leader sends it a snapshot. Building a snapshot does not stop the application of entries. If
//! a snapshot fails, the log grows until the next attempt. While the disk is nearly full, snapshots
//! are taken more often, and fewer log entries are kept. Within the limit in bytes, the log after a
//! snapshot that is being sent stays until its receiver has caught up. The log that a backup or a
//! check has pinned stays while the disk has room.

use std::time::Duration;

use tokio::sync::watch;
use tokio::time::{Instant, sleep};
use tokio_util::sync::CancellationToken;

use super::reclaim::Reclaimer;
use crate::cluster::Cluster;
use crate::config::SnapshotConfig;
use crate::storage::Log;
use crate::storage::snapshots::OUTDATED_BYTES_MIN;
use crate::types::Lsn;

/// Pause between two checks.
const LOOK_INTERVAL: Duration = Duration::from_secs(1);
/// Pause after a failed snapshot.
const FAILURE_PAUSE: Duration = Duration::from_secs(30);
/// Each purge costs an fsync. So at least this number of entries is purged at once, or a tenth of
/// the number of kept entries if that is less. A log that exceeds its limit in bytes is purged at
/// once.
const PURGE_ENTRIES_MIN: u64 = 1000;
/// Minimum time between two snapshots while the disk is nearly full.
const LOW_INTERVAL: Duration = Duration::from_secs(10);
/// Number of applied log entries that are kept while the disk is nearly full.
const LOW_KEEP_ENTRIES: u64 = 1000;
/// The same in bytes.
const LOW_KEEP_BYTES: u64 = 8 << 20;
/// The size of the log that is kept on a tight disk: the files of two large modules.
const TIGHT_LOG_BYTES: u64 = 32 << 20;
/// The size of the log beyond which a pin does not count: its reader may hang.
const PINNED_BYTES_MAX: u64 = 1 << 30;
/// A snapshot is taken for a frontend that is about to join, if it saves at least so many entries.
const JOIN_ENTRIES_MIN: u64 = 10_000;
/// After so many snapshots in a row that have freed no room, none is taken for that alone.
const FUTILE_SNAPSHOTS_MAX: u32 = 3;

/// Takes the snapshots of one frontend.
pub(super) struct SnapshotKeeper {
    pub cluster: Cluster,
    pub log: Log,
    /// True while the disk is close to being nearly full.
    pub is_tight: watch::Receiver<bool>,
}

impl SnapshotKeeper {
    /// Runs until `stop` is cancelled. Finishes the snapshot that is being taken at that time.
    pub async fn run(self, mut reclaimer: Reclaimer, stop: CancellationToken) {
        let (mut last_taken, mut age) = (Instant::now(), self.age());
        let mut settled = Lsn::default();
        let mut futile_snapshots = 0;
        while !stop.is_cancelled() {
            let mut pause = LOOK_INTERVAL;
            if !reclaimer.is_disk_writable() {
                stop.run_until_cancelled(sleep(pause)).await;
                continue;
            }
            if self.is_due(age + last_taken.elapsed(), &mut settled)
                || self.replaces_damaged()
                || (futile_snapshots < FUTILE_SNAPSHOTS_MAX && self.frees_room().await)
            {
                match self.cluster.node().take_snapshot().await {
                    Ok(lsn) => {
                        tracing::info!(%lsn, "took a snapshot");
                        (last_taken, age) = (Instant::now(), Duration::ZERO);
                        futile_snapshots = self.count_futile(futile_snapshots, lsn).await;
                    }
                    Err(error) => {
                        tracing::error!("cannot take a snapshot: {error}");
                        pause = FAILURE_PAUSE;
                    }
                }
            }
            if let Some(upto) = self.dispensable() {
                // A log at its limit in bytes loses a few entries each second.
                if self.is_whole_batch(upto) {
                    tracing::info!(%upto, "purging the log");
                }
                if let Err(error) = self.cluster.node().purge(upto).await {
                    tracing::warn!("cannot purge the log: {error}");
                }
                reclaimer.forget_changes(upto).await;
            }
            let has_more = reclaimer.step(self.is_tight(), self.rules().keep_bytes).await;
            if has_more && pause != FAILURE_PAUSE {
                pause = Duration::ZERO;
            }
            stop.run_until_cancelled(sleep(pause)).await;
        }
    }

    fn rules(&self) -> SnapshotConfig {
        let mut rules = self.cluster.config().get().snapshots;
        if self.is_tight() {
            rules.log_bytes = rules.log_bytes.min(TIGHT_LOG_BYTES);
            rules.keep_bytes = rules.keep_bytes.min(TIGHT_LOG_BYTES);
        }
        if self.is_low() {
            rules.keep_bytes = rules.keep_bytes.min(LOW_KEEP_BYTES);
            rules.keep_entries = rules.keep_entries.min(LOW_KEEP_ENTRIES);
        }
        rules
    }

    fn is_tight(&self) -> bool {
        *self.is_tight.borrow()
    }

    /// Returns whether a snapshot is due because the newest one is damaged. That needs no new
    /// entry. If the state has the same damage, the attempt reports it.
    fn replaces_damaged(&self) -> bool {
        let newest = self.cluster.node().snapshots().newest();
        newest.is_some_and(|newest| newest.damage().is_some())
            && self.may_keep(self.cluster.machine().lsn())
    }

    /// Returns whether a snapshot is due because the newest one keeps files that the state has
    /// merged. That needs no new entry.
    async fn frees_room(&self) -> bool {
        let node = self.cluster.node();
        let allowed_bytes = if self.is_tight() { 0 } else { self.rules().keep_bytes };
        node.outdated_snapshot_bytes().await >= allowed_bytes.max(OUTDATED_BYTES_MIN)
            && self.may_keep(self.cluster.machine().lsn())
            && !self.is_being_sent(node.status().snapshot_lsn.unwrap_or_default())
    }

    /// Counts the snapshot at `lsn` if it shares no files with a state that has not changed since.
    /// So it is on a file system without hard links, where each snapshot is a copy.
    async fn count_futile(&self, before: u32, lsn: Lsn) -> u32 {
        if !self.frees_room().await {
            return 0;
        }
        if self.cluster.machine().lsn() != lsn {
            return before;
        }
        if before + 1 == FUTILE_SNAPSHOTS_MAX {
            tracing::warn!(
                "new snapshots free no room; check that the file system of meta_dir has hard links"
            );
        }
        before.saturating_add(1)
    }

    /// A state that a majority may still outvote must not be kept or sent to others.
    fn may_keep(&self, applied: Lsn) -> bool {
        let machine = self.cluster.machine();
        machine.usable().is_ok() && machine.is_confirmed(applied)
    }

    /// Returns whether a replay from the newest snapshot would compile a large module again, for
    /// example in each `CHECK MODULE`. `settled` is the last activation for which it would not.
    fn has_dear_replay(&self, newest: Lsn, settled: &mut Lsn) -> bool {
        let view = self.cluster.machine().view();
        let latest = view.active_modules().map(|active| active.since).max().unwrap_or_default();
        let is_dear = latest > *settled && view.must_compile_to_replay(newest).unwrap_or(false);
        if !is_dear {
            *settled = latest;
        }
        is_dear
    }

    /// Returns the time since the newest snapshot or, if there is none, since this frontend was
    /// registered. Without it, a frontend that often restarts would never take a snapshot, and new
    /// frontends would have to apply the whole log.
    fn age(&self) -> Duration {
        let taken_us = self.cluster.node().status().snapshot_time_us.or_else(|| {
            let view = self.cluster.machine().view();
            let own = view.frontend(self.cluster.identity().node);
            own.map(|own| own.registered_us).filter(|registered| *registered > 0)
        });
        let now_us = u64::try_from(self.cluster.clock_us()).unwrap_or(0);
        Duration::from_micros(now_us.saturating_sub(taken_us.unwrap_or(now_us)))
    }

    fn is_due(&self, since_last: Duration, settled: &mut Lsn) -> bool {
        let applied = self.cluster.machine().lsn();
        if !self.may_keep(applied) {
            return false;
        }
        let (rules, node) = (self.rules(), self.cluster.identity().node);
        let status = self.cluster.node().status();
        let newest = status.snapshot_lsn.unwrap_or_default();
        let entries = applied.0.saturating_sub(newest.0);
        // If a frontend dies while it installs a snapshot, only an older one may be left. The log
        // does not continue that one, so no other frontend could use it.
        let has_gap = status.purged_lsn > Some(newest);
        entries > 0
            && (has_gap || !self.is_being_sent(newest))
            && (has_gap
                || (self.is_low() && since_last >= LOW_INTERVAL)
                || entries >= node.stagger(rules.log_entries)
                || self.log.bytes_after(newest) >= node.stagger(rules.log_bytes)
                || (entries >= JOIN_ENTRIES_MIN && self.awaits_frontend(status.snapshot_time_us))
                || self.has_dear_replay(newest, settled)
                || since_last >= rules.interval)
    }

    /// Returns whether the next snapshot should wait. An interrupted transfer goes on with the
    /// newest one, and would have to send its new files.
    fn is_being_sent(&self, newest: Lsn) -> bool {
        self.cluster.node().needs_of_others().snapshot == Some(newest)
            && self.log.bytes_after(newest) < self.rules().keep_bytes
            && !self.is_low()
    }

    /// Returns whether a frontend was registered after this time, and has not joined yet.
    fn awaits_frontend(&self, since_us: Option<u64>) -> bool {
        let frontends = self.cluster.machine().view().frontends();
        frontends.iter().any(|(_, one)| !one.has_joined() && Some(one.registered_us) > since_us)
    }

    /// Returns whether the disk is nearly full.
    fn is_low(&self) -> bool {
        self.cluster.node().proposer().is_full()
    }

    /// Returns the LSN up to which the log can be purged, if that is worth an fsync.
    fn dispensable(&self) -> Option<Lsn> {
        let rules = self.rules();
        let status = self.cluster.node().status();
        let (newest, applied) = (status.snapshot_lsn?.0, self.cluster.machine().lsn().0);
        let purged = status.purged_lsn.unwrap_or_default().0;
        let needed = self.cluster.node().needs_of_others().after.filter(|_| !self.is_low());
        let by_entries =
            applied.saturating_sub(rules.keep_entries).min(needed.map_or(u64::MAX, |it| it.0));
        let by_bytes = self.log.start_of_tail(rules.keep_bytes).0.saturating_sub(1);
        let pins = self.log.pins().into_iter().filter(|after| {
            after.0 >= purged && !self.is_tight() && self.log.bytes_after(*after) < PINNED_BYTES_MAX
        });
        let upto = pins.map(|after| after.0).fold(by_entries.max(by_bytes).min(newest), u64::min);
        let is_over = by_bytes > purged;
        (upto > purged && (is_over || self.is_whole_batch(Lsn(upto)))).then_some(Lsn(upto))
    }

    fn is_whole_batch(&self, upto: Lsn) -> bool {
        let purged = self.cluster.node().status().purged_lsn.unwrap_or_default();
        upto.0 >= purged.0 + PURGE_ENTRIES_MIN.min(self.rules().keep_entries / 10 + 1)
    }
}
