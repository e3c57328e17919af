//! The speed of each frontend's disk and link. Time limits follow it, and operators see it.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use parking_lot::Mutex;
use tokio::time::Instant;

use super::receipts::{Flow, Message};
use super::round_trips::RoundTrips;
use crate::proto::peer;
use crate::storage::Log;
use crate::storage::log::DiskSpeed;
use crate::types::{FrontendProblem, FrontendProblemKind, NodeId};

/// The time for which the report of another frontend counts.
const REPORT_AGE_MAX: Duration = Duration::from_secs(2);
/// The fsyncs until an entry is durable: those of earlier entries, of the fence file, and its own.
const ENTRY_SYNCS: u32 = 3;
/// The fsyncs of an election: the candidate stores its vote, and then a voter does.
const ELECTION_SYNCS: u32 = 2 * ENTRY_SYNCS;

/// The smallest message whose time says something about the link.
pub(super) const MEASURED_BYTES_MIN: usize = 128 << 10;
/// A link below this rate is slow, in bytes per second: 20 Mbit/s.
const SLOW_RATE: u64 = 2_500_000;
/// The time that messages in a row must have taken at such a rate.
const SLOW_TIME: Duration = Duration::from_secs(3);
/// The time without large messages after which a link is no longer known to be slow.
const LINK_MEMORY: Duration = Duration::from_secs(30);

/// The speed of one frontend.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct Pace {
    /// The speed of its log's disk.
    pub disk: DiskSpeed,
    /// The bytes per second at which entries and snapshots arrive, if that is slow.
    pub slow_link: Option<u64>,
    /// The bytes of commands per second that its disk has room for, if that is little.
    pub write_limit: Option<u64>,
}

impl Pace {
    /// Describes a slow disk and a slow link to an operator.
    pub fn problems(self) -> impl Iterator<Item = FrontendProblem> {
        let sync_time = if self.disk.hangs() { self.disk.writing } else { self.disk.usual };
        let disk = (self.disk.is_slow || self.disk.hangs()).then(|| {
            FrontendProblemKind::SlowDisk.of(format!(
                "slow disk: an fsync of the log takes {} ms. Look for other load on that disk, or \
                 move meta_dir to a faster one",
                sync_time.as_millis()
            ))
        });
        let link = self.slow_link.map(|bytes_per_second| {
            FrontendProblemKind::SlowLink.of(format!(
                "slow link: entries and snapshots arrive at {:.1} Mbit/s. The limit may be at \
                 their sender",
                bytes_per_second as f64 / 125_000.0
            ))
        });
        disk.into_iter().chain(link)
    }
}

impl From<Pace> for peer::Pace {
    fn from(pace: Pace) -> Self {
        let us = |time: Duration| u64::try_from(time.as_micros()).unwrap_or(u64::MAX);
        Self {
            usual_sync_us: us(pace.disk.usual),
            last_sync_us: us(pace.disk.last),
            writing_us: us(pace.disk.writing),
            is_disk_slow: pace.disk.is_slow,
            slow_link_bytes_per_second: pace.slow_link,
            write_limit_bytes_per_second: pace.write_limit,
        }
    }
}

impl From<peer::Pace> for Pace {
    fn from(message: peer::Pace) -> Self {
        let disk = DiskSpeed {
            usual: Duration::from_micros(message.usual_sync_us),
            last: Duration::from_micros(message.last_sync_us),
            writing: Duration::from_micros(message.writing_us),
            is_slow: message.is_disk_slow,
        };
        Self {
            disk,
            slow_link: message.slow_link_bytes_per_second,
            write_limit: message.write_limit_bytes_per_second,
        }
    }
}

/// The pace of this frontend, and the disks of the frontends that it probes.
pub(super) struct Paces {
    pub log: Log,
    /// The progress of large entries and snapshots on their way to this frontend.
    pub inflow: Flow,
    round_trips: Arc<RoundTrips>,
    slow_link: Mutex<Option<SlowLink>>,
    pub write_limit: Mutex<Option<u64>>,
    reports: Mutex<BTreeMap<NodeId, Report>>,
}

struct Report {
    pace: Pace,
    at: Instant,
}

/// Large messages that have all arrived slowly.
struct SlowLink {
    took: Duration,
    bytes_per_second: u64,
    at: Instant,
}

impl Paces {
    pub fn new(log: Log, round_trips: Arc<RoundTrips>) -> Self {
        Self {
            log,
            round_trips,
            inflow: Flow::default(),
            slow_link: Mutex::default(),
            write_limit: Mutex::default(),
            reports: Mutex::default(),
        }
    }

    pub fn own(&self) -> Pace {
        let disk = self.log.speed();
        let link = self.slow_link.lock();
        let link = link.as_ref().filter(|it| it.took >= SLOW_TIME && it.at.elapsed() < LINK_MEMORY);
        let write_limit = *self.write_limit.lock();
        Pace { disk, slow_link: link.map(|link| link.bytes_per_second), write_limit }
    }

    /// Measures the link by a message with entries or with a part of a snapshot.
    pub fn note_message(&self, message: Option<Message>) {
        let Some(message) = message.filter(|it| it.bytes >= MEASURED_BYTES_MIN) else { return };
        let took = message.began.elapsed();
        let rate = message.bytes as u128 * 1_000_000 / took.as_micros().max(1);
        let bytes_per_second = u64::try_from(rate).unwrap_or(u64::MAX);
        let mut link = self.slow_link.lock();
        let took = took + link.take().map_or(Duration::ZERO, |before| before.took);
        if bytes_per_second < SLOW_RATE && took >= SLOW_TIME {
            self.inflow.note();
            self.round_trips.note_slow_link();
        }
        *link = (bytes_per_second < SLOW_RATE).then(|| SlowLink {
            took,
            bytes_per_second,
            at: Instant::now(),
        });
    }

    /// Notes what another frontend says of its link.
    pub fn note_link(&self, pace: Pace) {
        if pace.slow_link.is_some() {
            self.round_trips.note_slow_link();
        }
    }

    pub fn note_report(&self, peer: NodeId, pace: Pace) {
        self.note_link(pace);
        self.reports.lock().insert(peer, Report { pace, at: Instant::now() });
    }

    pub fn has_reported_within(&self, peer: NodeId, limit: Duration) -> bool {
        self.reports.lock().get(&peer).is_some_and(|report| report.at.elapsed() < limit)
    }

    /// Returns the frontends that have just answered a probe, each with its disk.
    pub fn disks(&self) -> BTreeMap<NodeId, DiskSpeed> {
        let mut reports = self.reports.lock();
        reports.retain(|_, report| report.at.elapsed() < REPORT_AGE_MAX);
        reports.iter().map(|(peer, report)| (*peer, report.pace.disk)).collect()
    }

    /// Returns the lowest write limit of the frontends that have just answered a probe.
    pub fn others_write_limit(&self) -> Option<u64> {
        let reports = self.reports.lock();
        let recent = reports.values().filter(|report| report.at.elapsed() < REPORT_AGE_MAX);
        recent.filter_map(|report| report.pace.write_limit).min()
    }

    /// Returns the time that the slowest of these disks may need for an entry.
    pub fn entry_time(&self) -> Duration {
        ENTRY_SYNCS * self.slowest()
    }

    /// Returns the time that such disks may need for a transfer of leadership.
    pub fn transfer_time(&self) -> Duration {
        (ENTRY_SYNCS + ELECTION_SYNCS) * self.slowest()
    }

    /// Returns the time that disks like the own one usually need for an election.
    pub fn election_time(&self) -> Duration {
        ELECTION_SYNCS * self.log.speed().usual.min(DiskSpeed::SLOWEST)
    }

    fn slowest(&self) -> Duration {
        let disks = self.disks().into_values().chain([self.log.speed()]);
        let working = disks.filter(|disk| !disk.hangs());
        working.map(|disk| disk.worst()).max().unwrap_or_default().min(DiskSpeed::SLOWEST)
    }
}
