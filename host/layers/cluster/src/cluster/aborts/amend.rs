//! The task that gets a blocked frontend going again.

use std::time::Duration;

use tokio::time::{Instant, sleep};
use tonic::Status;

use super::Aborts;
use crate::cluster::Cluster;
use crate::proto::cluster::SendSnapshotRequest;
use crate::types::abort::Abort;
use crate::types::{Lsn, NodeId};

/// Pause between two looks at the log of a blocked frontend.
const LOOK_INTERVAL: Duration = Duration::from_millis(100);
/// Time without a leader after which a blocked frontend stands for election. Any voter that can
/// apply entries has had several chances by then.
const LEADERLESS_TIME: Duration = Duration::from_secs(3);
/// Time for which a frontend waits for an abort before it looks for a snapshot, and the pause
/// between two such attempts.
const SNAPSHOT_PAUSE: Duration = Duration::from_secs(3);
/// Time without arriving bytes after which a request for a snapshot is given up. The sender first
/// takes the snapshot.
const SNAPSHOT_TIMEOUT: Duration = Duration::from_secs(20);

/// Reads ahead in the committed log while applying is blocked, and amends entries by the aborts
/// that it finds. Fetches a snapshot if this frontend has run an aborted command, or waits before
/// an entry that the others have applied.
pub struct Amender {
    aborts: Aborts,
    /// The next entry to search for an abort.
    unsearched: u64,
    /// The term of the last entry that was searched.
    settled_term: u64,
    /// The entry with an abort that came too late for this frontend's state.
    missed_decision: Option<Lsn>,
}

impl Amender {
    /// Creates an amender that does nothing until [`run`](Self::run) is awaited.
    pub fn new(aborts: Aborts) -> Self {
        Self { aborts, unsearched: 0, settled_term: 0, missed_decision: None }
    }

    /// Runs until it is dropped.
    pub async fn run(mut self) {
        let cluster = self.aborts.cluster().clone();
        let mut leadership = cluster.node().watch();
        loop {
            // A healthy frontend has no timer for this.
            if cluster.machine().hold_term().is_none()
                && leadership.wait_for(|known| known.stalled.is_some()).await.is_err()
            {
                return;
            }

            self.unsearched = cluster.machine().lsn().0 + 1;
            tokio::select! {
                biased;
                () = self.tend() => {}
                () = stand_if_leaderless(cluster.clone()) => {}
            }
            cluster.node().set_may_lead_stalled(false);
            sleep(LOOK_INTERVAL).await;
        }
    }

    /// Returns when this frontend applies entries, and holds none.
    async fn tend(&mut self) {
        let machine = self.aborts.cluster().machine().clone();
        let mut snapshot_due = Instant::now() + SNAPSHOT_PAUSE;
        while machine.blocked().is_some()
            || machine.quarantine().is_some()
            || machine.hold_term().is_some()
        {
            if let Err(error) = self.search().await {
                crate::logging::warn!("cannot search the log for an abort: {error}");
                sleep(SNAPSHOT_PAUSE).await;
            }

            let waits_before = machine.blocked().filter(|it| it.waits).map(|it| it.command.lsn);
            if let Some(needed) = self.missed_decision.or(waits_before)
                && Instant::now() >= snapshot_due
            {
                self.fetch_snapshot(needed).await;
                snapshot_due = Instant::now() + SNAPSHOT_PAUSE;

                // The snapshot may contain an abort, which this log must have too.
                let _ = self.search().await;
            }
            sleep(LOOK_INTERVAL).await;
        }
    }

    /// Amends the log by all aborts that are committed, and ends a hold that has become needless.
    async fn search(&mut self) -> Result<(), String> {
        let cluster = self.aborts.cluster().clone();
        let end = *cluster.node().committed().borrow();
        while self.unsearched < end {
            let entries = self.aborts.read(self.unsearched..end).await?;
            for entry in &entries {
                if let Some(abort) = Abort::decided_by(entry) {
                    self.amend(&abort, Lsn(entry.log_id.index)).await?;
                }
                self.settled_term = entry.log_id.leader_id.term;
            }
            self.unsearched = entries.last().map_or(end, |last| last.log_id.index + 1);
        }

        let (machine, settled_term) = (cluster.machine().clone(), self.settled_term);
        self.missed_decision.take_if(|decision| *decision <= machine.lsn());
        if machine.hold_term().is_some() {
            let released = cluster.blocking(move || machine.release_hold(settled_term)).await;
            released.map_err(|error| error.to_string())?.map_err(|error| error.to_string())?;
        }
        Ok(())
    }

    async fn amend(&mut self, abort: &Abort, decision: Lsn) -> Result<(), String> {
        let entry = self.aborts.entry(abort.command.lsn).await?;
        if let Some(amended) = entry.and_then(|entry| abort.amend(&entry)) {
            self.aborts.log.amend(amended).await.map_err(|error| error.to_string())?;
            crate::logging::warn!("{} has aborted {}", abort.operator.name, abort.command);
        }

        let view = self.aborts.cluster().machine().view();
        if view.lsn() >= abort.command.lsn && view.has_abort(abort) == Ok(false) {
            self.missed_decision = Some(decision);
        }
        Ok(())
    }

    /// Replaces the state by that of a frontend that has applied the entry at `needed`, if one has.
    async fn fetch_snapshot(&self, needed: Lsn) {
        let node = self.aborts.cluster().node();
        let asked = self.aborts.health.ask_all().await.into_iter();
        let donors = asked.filter_map(|asked| {
            let status = asked.status.ok()?;
            let is_able = status.stalled.is_empty() && status.applied_lsn >= needed.0;
            is_able.then_some((status.leader == asked.node.0, status.applied_lsn, asked.node))
        });
        let Some((.., donor)) = donors.max() else { return };

        crate::logging::warn!(%donor, "fetching a snapshot in place of the entries up to {needed}");
        node.set_wants_to_skip(true);
        let fetched = tokio::select! {
            biased;
            fetched = self.ask_for_snapshot(donor) => fetched,
            () = self.until_nothing_arrives() => Err(Status::unavailable("no bytes arrive")),
        };
        node.set_wants_to_skip(false);
        if let Err(status) = fetched {
            crate::logging::warn!(%donor, "cannot fetch a snapshot yet: {}", status.message());
        }
    }

    async fn ask_for_snapshot(&self, donor: NodeId) -> Result<(), Status> {
        let (cluster, generation) = self.aborts.route();
        let sender = self.aborts.cluster().identity().node.0;
        let request = SendSnapshotRequest { cluster, generation, target: donor.0, sender };
        self.aborts.client(donor)?.send_snapshot(request).await.map(drop)
    }

    async fn until_nothing_arrives(&self) {
        let received = || self.aborts.cluster().node().status().snapshot_bytes_received;
        loop {
            let before = received();
            sleep(SNAPSHOT_TIMEOUT).await;
            if received() == before {
                return;
            }
        }
    }
}

/// Lets a blocked frontend stand for election while no other frontend leads. Never returns.
async fn stand_if_leaderless(cluster: Cluster) {
    let mut led = Instant::now();
    loop {
        if cluster.hears_leader() {
            led = Instant::now();
        }
        let is_needed =
            led.elapsed() >= LEADERLESS_TIME && cluster.machine().quarantine().is_none();
        cluster.node().set_may_lead_stalled(is_needed && cluster.machine().blocked().is_some());
        sleep(LOOK_INTERVAL).await;
    }
}
