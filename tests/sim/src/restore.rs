//! Replaces the cluster by one that is restored from an earlier point of its history.
//!
//! The backup is the committed log up to that point. The program's own code applies it and begins
//! the new generation. Only the steps on files are replaced by those on a simulated disk.

use std::path::Path;
use std::sync::Arc;

use anyhow::Context as _;
use quorate::maintenance::recovery::{NewGeneration, StartedGeneration, append_generation};
use quorate::storage::Identity;
use quorate::storage::log::{Log, LogOptions};
use quorate::storage::snapshots::Snapshots;
use quorate::types::{BatchHeader, Entry, LeaderId, StateDigest, Vote};

use super::frontend::registered;
use super::network::Network;
use super::world::World;

pub(super) const RESTORES: &str = "backups restored";

impl World {
    /// Ends all frontends for good, restores the entries up to `kept` after a time, and adds empty
    /// frontends. `kept` must be of the present generation. Returns false after a violation.
    pub(super) fn restore(&mut self, kept: u64, downtime_ms: u64) -> bool {
        self.context.count(RESTORES);
        self.context.say(&format!("LSN {kept} is restored {downtime_ms} ms later"));
        let old = self.hosts[0].disk.identity().expect("the first host is a member");
        let (lost, next) = (Arc::clone(&self.oracle), self.successor());
        *self = next;
        self.context.skip(downtime_ms);

        let (entries, digest) = lost.lock().backup(kept);
        match self.write_first_disk(old, entries, digest) {
            Ok(begun) => {
                self.oracle.lock().inherit(&lost.lock(), kept, begun.lsn.0);
                self.start_cluster(begun.identity)
            }
            Err(error) => {
                self.context.violate(format!("the restore of LSN {kept} fails: {error:#}"));
                false
            }
        }
    }

    fn write_first_disk(
        &self,
        old: Identity,
        entries: Vec<Entry>,
        digest: Option<StateDigest>,
    ) -> anyhow::Result<StartedGeneration> {
        let (host, time_us) = (&self.hosts[0], self.context.wall_ms() * 1000);
        let kept = entries.last().context("the backup is empty")?.log_id;

        // Each call waits for the thread of this log, so the thread changes no history.
        let device = Arc::clone(&host.disk.log);
        let log = Log::open(device, LogOptions::default())?;
        log.append_durably(entries)?;
        log.commit_durably(kept)?;

        let beginning = NewGeneration {
            frontend: registered(&Network::home(0)),
            term: kept.leader_id.term,
            cut: None,
            digest,
            note: String::new(),
            holds_jobs: false,
            header: BatchHeader { time_us, entropy: [0; 16] },
        };
        let (state, runtime) = (Arc::clone(&host.disk.state), host.installed.begin());
        let (path, from) = (Path::new("simulated"), (old.cluster, old.generation));
        let begun = append_generation(&log, state, runtime, path, from, beginning)?;

        // As after a real restore, the log does not reach back, so new frontends get the snapshot.
        host.disk.snapshots.build(time_us)?;
        log.begin_durably(kept)?;
        let last = log.positions().last.context("the log is empty")?.leader_id;
        let leader_id = LeaderId { term: last.term + 1, node_id: last.node_id };
        log.vote_durably(Vote { leader_id, committed: false })?;
        log.close()?;
        Ok(begun)
    }
}
