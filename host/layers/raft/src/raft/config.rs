//! The settings of openraft, with the reason for each, and the election timing.

use std::time::Duration;

use openraft::{Config, ConfigError, SnapshotPolicy, StepDownPolicy};

use crate::faults::{Repair, lacks};
use crate::storage::log::DiskSpeed;

/// Longest election timeout that any frontend uses on a local network, in milliseconds.
const LONGEST_TIMEOUT_MS: u64 = 1200;
/// Time limit for the reply to a heartbeat, in milliseconds. It allows the longest round trip.
const HEARTBEAT_REPLY_MS: u64 = 1000;
/// Time limit for the reply to a pre-vote, which may need a new connection.
pub(super) const PRE_VOTE_TIMEOUT: Duration = Duration::from_millis(1500);
/// Time limit for the reply to a request for a vote. It allows three of the slowest fsyncs.
const VOTE_REPLY_MS: u64 = 3000 * DiskSpeed::SLOWEST.as_secs() + HEARTBEAT_REPLY_MS;
/// Age of a majority's last reply at which a leader refuses writes. A reply counts from the time of
/// its heartbeat, which may have waited for the previous reply: two round trips in all.
pub(super) const WRITING_TIME: Duration = Duration::from_millis(2 * HEARTBEAT_REPLY_MS);
/// Such a leader may still reach some followers, and its heartbeats would keep them from voting. So
/// it alternates: it sends no heartbeats for this time, then sends them for this time. The silence
/// is longer than the election timer of any frontend, or the only voter that can win might never
/// start an election.
pub(super) const SILENT_TIME: Duration = Duration::from_millis(5 * LONGEST_TIMEOUT_MS);
/// Part of a timeout that is left for the network and the processor after the fsyncs that the
/// timeout must cover, in milliseconds.
const SLACK_MS: u64 = 50;
/// Shortest time without a leader that has a majority after which a frontend is not ready, in
/// milliseconds.
const CONTACT_LIMIT_MS: u64 = 4000;
/// The same in leases. The slowest election begins after four, and its vote and first entry take
/// less than one each.
const CONTACT_LIMIT_LEASES: u64 = 6;

/// Maximum number of messages from openraft's core that wait for its state machine task. They are
/// not commands of clients. openraft stops answering while the queue is full. Normally the task
/// only records commit positions, but after a restart it first reads all entries that are not
/// applied yet, and each new commit position is one more message. The queue takes memory only for
/// the messages in it.
const STATE_MACHINE_COMMANDS_MAX: u64 = 1 << 20;

/// The election timing for a kind of network. [`Timing`] adapts it to the disk.
///
/// A follower starts an election when it received nothing from the leader for the longest election
/// timeout (the lease) plus a random timeout between the shortest and the longest one.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub enum Profile {
    /// For frontends on one machine, or with a fast and reliable network. Failover takes about
    /// 270 ms. A leader that pauses for less than 100 ms keeps its lease, and so stays leader.
    #[default]
    Fast,
    /// For a local network. Failover takes less than half a second.
    Lan,
    /// For several sites. Failover takes about two seconds.
    Wan,
}

impl Profile {
    /// Returns heartbeat interval, shortest and longest election timeout, in milliseconds.
    fn timers_ms(self) -> (u64, u64, u64) {
        match self {
            Self::Fast => (45, 100, 150),
            Self::Lan => (80, 150, 260),
            Self::Wan => (150, 600, LONGEST_TIMEOUT_MS),
        }
    }
}

/// The election timing of a frontend: the timeouts of its profile, or longer ones if the log's disk
/// is slow or the other frontends are far away.
///
/// The shortest timeout covers two fsyncs, and the longest one three. The longest timeout is the
/// lease of a leader, which stops its heartbeats when no majority has replied for this long.
///
/// The frontends of a cluster may have different timings, because their disks differ. Safety does
/// not depend on time, because a majority confirms each read and each entry. Three rules make sure
/// that such a cluster elects a leader:
///
/// - The interval between heartbeats depends on the profile only. Otherwise followers with short
///   timeouts would start elections while a leader with a slow disk works.
/// - A leader without a majority sends no heartbeats for longer than the election timeout of any
///   frontend (`SILENT_TIME`), so that the others can elect a new leader.
/// - A candidate waits for slow votes, and a voter with a slow disk gives that election time
///   (`service.rs`).
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Timing {
    heartbeat_ms: u64,
    shortest_ms: u64,
    longest_ms: u64,
    /// Time after which this frontend has usually stored and sent a vote.
    vote_ms: u64,
    follows_distance: bool,
}

impl Timing {
    /// Longest fsync with which the timeouts grow. Slower disks need no longer ones, because a
    /// heartbeat does not wait for them.
    pub const SYNC_TIME_MAX: Duration = Duration::from_millis((LONGEST_TIMEOUT_MS - SLACK_MS) / 3);

    /// Returns the timing for a log whose disk takes `sync_time` for a small write with an fsync.
    pub fn new(profile: Profile, sync_time: Duration) -> Self {
        let (heartbeat_ms, shortest_ms, longest_ms) = profile.timers_ms();
        let fast =
            Self { heartbeat_ms, shortest_ms, longest_ms, vote_ms: 0, follows_distance: false };
        fast.on_disk(sync_time)
    }

    /// Returns this timing, or a longer one if fsyncs of `sync_time` need that.
    pub(super) fn on_disk(self, sync_time: Duration) -> Self {
        let sync_us = sync_time.min(Self::SYNC_TIME_MAX).as_micros();
        let sync_ms = u64::try_from(sync_us.div_ceil(1000)).unwrap_or(LONGEST_TIMEOUT_MS);
        Self {
            shortest_ms: self.shortest_ms.max(2 * sync_ms + SLACK_MS),
            longest_ms: self.longest_ms.max(3 * sync_ms + SLACK_MS),
            vote_ms: self.vote_ms.max(sync_ms + SLACK_MS),
            ..self
        }
    }

    /// Returns this timing with timeouts that grow with the measured round trips.
    #[must_use]
    pub fn following_distance(self) -> Self {
        Self { follows_distance: true, ..self }
    }

    /// Returns the timing at a distance. The shortest timeout covers a request for a vote, and the
    /// lease a heartbeat that TCP has to send again.
    pub(super) fn at(self, round_trip: Duration) -> Self {
        let trip_ms = u64::try_from(round_trip.as_millis()).unwrap_or(LONGEST_TIMEOUT_MS);
        let trip_ms = if self.follows_distance { trip_ms } else { 0 };
        let (shortest_ms, longest_ms) = (self.shortest_ms + trip_ms, self.longest_ms + 2 * trip_ms);
        Self { shortest_ms, longest_ms, ..self }
    }

    /// Returns a random timeout between the shortest and the longest one.
    pub(super) fn election_timeout(&self) -> Duration {
        Duration::from_millis(rand::random_range(self.shortest_ms..self.longest_ms))
    }

    /// Returns the longest election timeout, which is also the duration of a leader's lease.
    pub fn lease(&self) -> Duration {
        Duration::from_millis(self.longest_ms)
    }

    /// Returns the time without a leader that has a majority after which a frontend is not ready.
    pub(super) fn contact_limit(&self) -> Duration {
        Duration::from_millis(CONTACT_LIMIT_MS.max(CONTACT_LIMIT_LEASES * self.longest_ms))
    }

    /// Returns the interval between heartbeats.
    pub(super) fn heartbeat(&self) -> Duration {
        Duration::from_millis(self.heartbeat_ms)
    }

    /// Returns the shortest election timeout. No election begins earlier after a heartbeat.
    pub(super) fn shortest(&self) -> Duration {
        Duration::from_millis(self.shortest_ms)
    }

    /// Returns the time that this frontend needs, after the last message of a leader, to start an
    /// election and to win it if it can.
    pub(super) fn own_election(&self) -> Duration {
        Duration::from_millis(2 * self.longest_ms + 2 * self.vote_ms)
    }
}

impl From<Profile> for Timing {
    /// Returns the timing for a fast disk.
    fn from(profile: Profile) -> Self {
        Self::new(profile, Duration::ZERO)
    }
}

/// Returns the settings for openraft. Fields that are not set here keep openraft's defaults.
pub(super) fn config(timing: &Timing) -> Result<Config, ConfigError> {
    let limits = match lacks(Repair::DistantReplies) {
        false => (HEARTBEAT_REPLY_MS, VOTE_REPLY_MS, VOTE_REPLY_MS + 1),
        true => (timing.heartbeat_ms, timing.shortest_ms, timing.longest_ms),
    };
    Config {
        cluster_name: "quorate".to_owned(),
        // `node/timers.rs` sends heartbeats and starts elections. openraft uses these three only as
        // time limits.
        enable_tick: false,
        // openraft's elections have their own timer, which would let a frontend stand although it
        // is stalled or not admitted.
        enable_elect: false,
        heartbeat_interval: limits.0,
        election_timeout_min: limits.1,
        election_timeout_max: limits.2,
        // Never skip a heartbeat: with at most seven voters heartbeats are cheap, and they renew
        // the lease while replication replies slowly under load.
        heartbeat_min_interval: Some(0),
        // A former leader would stand at its start, before it is admitted.
        enable_leader_restore: Some(false),
        // `lease.rs` silences a leader that has lost its majority.
        quorum_loss_probe_interval: None,
        // A follower whose log became shorter lost acknowledged entries. Never accept that (see
        // `fence`).
        allow_log_reversion: None,
        // A peer that returns is called within half a second; by default it may take a second.
        backoff: Some("10ms 20ms 50ms ...500ms".to_owned()),
        // The log reader bounds requests and appends in bytes, so the entry counts may be high.
        max_payload_entries: 4096,
        max_append_entries: Some(4096),
        state_machine_channel_size: Some(STATE_MACHINE_COMMANDS_MAX),
        // `server/snapshots.rs` decides by bytes and time when to take snapshots and to purge the
        // log. openraft counts entries instead, and by default would take ten snapshots a second.
        snapshot_policy: SnapshotPolicy::Never,
        max_in_snapshot_log_to_keep: u64::MAX,
        // openraft only passes this value on. A snapshot transfer is limited in idle time, not in
        // total time.
        install_snapshot_timeout: 60_000,
        // A leader that was removed from the membership leads for this time, and then transfers
        // leadership, so that the cluster need not wait for an election timeout.
        removed_leader_step_down: StepDownPolicy::After(timing.longest_ms),
        ..Config::default()
    }
    .validate()
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used)]
    use super::*;
    use crate::raft::round_trips::ROUND_TRIP_MAX;

    const PROFILES: [Profile; 3] = [Profile::Fast, Profile::Lan, Profile::Wan];

    #[test]
    fn the_settings_that_safety_rests_on_are_set() {
        for profile in PROFILES {
            let config = config(&profile.into()).unwrap();
            assert_eq!(config.enable_leader_restore, Some(false));
            assert!(!config.enable_elect && !config.enable_tick);
            assert_eq!(config.allow_log_reversion, None);
            assert_eq!(config.snapshot_policy, SnapshotPolicy::Never);
            assert_eq!(config.max_in_snapshot_log_to_keep, u64::MAX);
        }
    }

    #[test]
    fn the_timeouts_cover_the_fsyncs_of_any_disk() {
        for profile in PROFILES {
            let slowest = u64::try_from(Timing::SYNC_TIME_MAX.as_millis()).unwrap();
            for sync_ms in 0..=slowest {
                let timing = Timing::new(profile, Duration::from_millis(sync_ms));
                assert!(timing.shortest_ms >= 2 * sync_ms && timing.longest_ms >= 3 * sync_ms);
                // An election starts only after several heartbeats were missed.
                assert!(timing.longest_ms + timing.shortest_ms >= 5 * timing.heartbeat_ms);
                assert!(2 * timing.shortest_ms >= 3 * timing.heartbeat_ms);
                assert!(config(&timing).unwrap().election_timeout_min >= timing.shortest_ms);
            }
            let slower = Timing::new(profile, Duration::from_secs(9));
            assert_eq!(slower, Timing::new(profile, Timing::SYNC_TIME_MAX));
        }
    }

    #[test]
    fn a_leader_without_a_majority_is_silent_until_the_slowest_frontend_starts_an_election() {
        for profile in PROFILES {
            let slowest = Timing::new(profile, Timing::SYNC_TIME_MAX).following_distance();
            assert!(SILENT_TIME > 2 * slowest.at(ROUND_TRIP_MAX).lease());
        }
    }

    #[test]
    fn the_timeouts_follow_the_distance_unless_the_profile_is_fixed() {
        let (fixed, far) = (Timing::from(Profile::Lan), Duration::from_millis(400));
        assert_eq!(fixed.at(far), fixed);
        let lease_ms = |trip| fixed.following_distance().at(trip).lease().as_millis();
        assert_eq!([Duration::from_micros(900), far].map(lease_ms), [260, 1060]);
    }

    #[test]
    fn a_frontend_stays_ready_during_the_slowest_election_of_any_profile_and_disk() {
        for profile in PROFILES {
            for sync_ms in [0, 20, 200, 383] {
                let timing = Timing::new(profile, Duration::from_millis(sync_ms));
                let election = 4 * timing.lease() + Duration::from_millis(4 * timing.vote_ms);
                assert!(election < timing.contact_limit(), "{timing:?}");
                let is_usual = profile != Profile::Wan && sync_ms <= 200;
                assert_eq!(timing.contact_limit() == Duration::from_secs(4), is_usual);
            }
        }
    }

    #[test]
    fn a_normal_disk_does_not_delay_a_failover() {
        let timing = Timing::new(Profile::Fast, Duration::from_millis(20));
        assert_eq!(timing.lease(), Timing::from(Profile::Fast).lease());
        assert!(2 * timing.lease() <= Duration::from_millis(300));
    }

    #[test]
    fn with_fsyncs_of_200_ms_a_new_leader_is_elected_within_two_seconds() {
        let sync_time = Duration::from_millis(200);
        let timing = Timing::new(Profile::Lan, sync_time);
        // The lease and the longest timeout end; the candidate and one voter store their votes.
        assert!(2 * timing.lease() + 2 * sync_time <= Duration::from_millis(1800));
    }
}
