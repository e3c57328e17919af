//! Subscribes an observer to the committed log feed of another frontend: a stream of the log
//! entries that are committed. An observer does not belong to Raft's membership, so the leader
//! sends it no entries.
//!
//! The sender is called the upstream. Followers are preferred, then other observers, and the leader
//! comes last, so that the leader's work does not grow with the number of observers. If the
//! upstream is lost, the observer continues with the next one. A frontend that becomes a follower
//! gets the log from the leader and ends its subscription.

use std::time::Duration;

use futures_util::future::join_all;
use rand::SeedableRng;
use rand::rngs::StdRng;
use rand::seq::SliceRandom;
use tokio::time::{Instant, sleep};

use crate::cluster::Cluster;
use crate::cluster::health::status::STATUS_TIMEOUT;
use crate::cluster::membership::start_check;
use crate::raft::FeedEnd;
use crate::types::{Backoff, FrontendKind, NodeId};

/// First and maximum pause between two rounds in which no upstream accepted this observer.
const PAUSE: Backoff = Backoff::new(Duration::from_millis(20), Duration::from_millis(500));
/// A subscription that lasted this long counts as successful and resets the pause. It is longer
/// than the wait for a silent upstream, after which the round must go on with the next one.
const LASTED: Duration = Duration::from_secs(2);
/// First and maximum time with the leader as upstream before the other frontends are tried again.
const LEADER_UPSTREAM_TIME: Backoff =
    Backoff::new(Duration::from_millis(500), Duration::from_secs(30));
/// The longest time for which the sender of an interrupted snapshot is asked again.
const RESUME_TIME_MAX: Duration = Duration::from_secs(30);
const RESUME_PAUSE: Duration = Duration::from_millis(500);
/// The number of attempts in a row. A damaged snapshot would arrive again and again.
const RESUMES_MAX: usize = 100;
/// Minimum pause between two readings of the state. Under load every entry changes it, and
/// examining each change would cost more than applying the entry.
const LOOK_INTERVAL: Duration = Duration::from_millis(100);

/// The background task that receives the committed log from other frontends while this frontend is
/// an observer.
pub struct Subscription {
    /// The frontend's handle to the cluster.
    pub cluster: Cluster,
    /// Addresses at which other frontends may run, used if no registered frontend accepts this one.
    pub helpers: Vec<String>,
}

impl Subscription {
    /// Subscribes to one upstream after the other while this frontend is an observer. Returns if
    /// the Raft node has stopped and cannot append an entry.
    pub async fn run(self) {
        let node = self.cluster.node();
        let (mut backoff, mut leader_time) = (PAUSE, LEADER_UPSTREAM_TIME);
        let mut none_accepted = false;
        // A frontend that is restarted during a snapshot begins with the same sender again.
        let mut order = StdRng::seed_from_u64(self.cluster.identity().node.0);
        loop {
            self.until_subscribing(true).await;
            none_accepted = 'round: {
                for (id, address) in self.upstreams(none_accepted, &mut order).await {
                    let began = Instant::now();
                    let end = tokio::select! {
                        () = self.until_subscribing(false) => break 'round false,
                        () = self.until_leader_burdened(leader_time.pause()) => {
                            // If no other frontend accepts this observer, it returns to the leader
                            // and stays longer.
                            leader_time.advance();
                            break 'round false;
                        }
                        () = node.until_upstream_lags() => {
                            crate::logging::info!("looking for another upstream: {address} lags");
                            continue;
                        }
                        end = self.follow(id, &address) => end,
                    };
                    let applied = self.cluster.machine().lsn();
                    self.cluster.causes().note_feed(id, format!("{end} (at {address})"), applied);
                    match end {
                        FeedEnd::Stopped(_) => return,
                        FeedEnd::Diverged { .. } => crate::logging::error!("{end}"),
                        FeedEnd::Lost { .. } => crate::logging::debug!("{end}"),
                    }
                    if began.elapsed() >= LASTED {
                        crate::logging::info!("looking for another upstream: {end}");
                        backoff.reset();
                        break 'round false;
                    }
                }
                true
            };
            // The random share spreads observers that lost the same upstream at the same time.
            let share = rand::random_range(0.5..1.0);
            sleep(backoff.advance().mul_f64(share)).await;
        }
    }

    /// Follows an upstream. Only the sender of an interrupted snapshot has the rest of its files,
    /// so that one is asked again, for as long as another sender would need to get as far.
    async fn follow(&self, id: NodeId, address: &str) -> FeedEnd {
        let node = self.cluster.node();
        let mut invested = Duration::ZERO;
        let mut limit = Instant::now();
        for _ in 1..RESUMES_MAX {
            let before = node.status();
            let began = Instant::now();
            let end = node.follow(id, address).await;
            let now = node.status();
            if now.snapshot_bytes_received > before.snapshot_bytes_received {
                invested += began.elapsed();
                limit = Instant::now() + invested.min(RESUME_TIME_MAX);
            }
            let is_installed = now.snapshot_lsn > before.last_lsn;
            if is_installed || Instant::now() >= limit || !matches!(end, FeedEnd::Lost { .. }) {
                return end;
            }
            sleep(RESUME_PAUSE).await;
        }
        node.follow(id, address).await
    }

    /// Waits until this frontend has to subscribe if `wanted`, otherwise until it no longer has to.
    async fn until_subscribing(&self, wanted: bool) {
        let mut applied = self.cluster.machine().subscribe();
        let mut leadership = self.cluster.node().watch();
        let mut demoted = self.cluster.node().demoted();
        while self.subscribes() != wanted {
            tokio::select! {
                Ok(()) = applied.changed() => {}
                Ok(()) = leadership.changed() => {}
                Ok(()) = demoted.changed() => {}
                else => std::future::pending().await,
            }
            sleep(LOOK_INTERVAL).await;
        }
    }

    /// Waits until the leader has been the upstream for `patience` although there are other
    /// frontends.
    async fn until_leader_burdened(&self, patience: Duration) {
        let mut since = None;
        loop {
            sleep(LOOK_INTERVAL).await;
            let leads = self.cluster.node().upstream().is_some_and(|upstream| upstream.hops == 0);
            // Two frontends are this one and the leader, so there is no other upstream.
            if !leads || self.cluster.machine().view().frontends().len() <= 2 {
                since = None;
            } else if since.get_or_insert_with(Instant::now).elapsed() >= patience
                && !self.cluster.node().is_receiving()
            {
                return;
            }
        }
    }

    /// Returns whether this frontend is an observer and does not vote. The registry decides, or the
    /// identity in the data directory while the registry is empty.
    fn subscribes(&self) -> bool {
        // The registry of other frontends lists this one as an observer, and its own does not yet.
        if *self.cluster.node().demoted().borrow() {
            return true;
        }
        let own = self.cluster.identity().node;
        let registered = self.cluster.machine().view().frontend(own).map(|frontend| frontend.kind);
        registered.unwrap_or(self.cluster.identity().kind) == FrontendKind::Observer
            && !self.cluster.node().watch().borrow().voters.contains(&own)
    }

    /// Returns the frontends to subscribe to, in order of preference. The registry of this frontend
    /// may be so old that all frontends in it are gone. After a round in which `none_accepted`
    /// this one, the list continues with the members that the log names, and with the helpers.
    async fn upstreams(&self, none_accepted: bool, order: &mut StdRng) -> Vec<(NodeId, String)> {
        let own = self.cluster.identity().node;
        let leader = self.cluster.node().watch().borrow().leader.as_ref().map(|leader| leader.id);
        let registered = self.cluster.machine().view().frontends().into_iter();
        let registered = registered.map(|(node, frontend)| {
            let rank = match frontend.kind {
                _ if leader == Some(node) => 2,
                FrontendKind::Follower => 0,
                FrontendKind::Observer => 1,
            };
            (rank, node, frontend.address())
        });
        let mut ranked: Vec<_> = registered.collect();
        if ranked.is_empty() || none_accepted {
            let members = self.cluster.node().status().addresses;
            for (node, address) in members.into_iter().chain(self.helpers().await) {
                if !ranked.iter().any(|(_, known, at)| (*known, at) == (node, &address)) {
                    ranked.push((3, node, address));
                }
            }
        }
        ranked.retain(|(_, node, _)| *node != own);
        ranked.shuffle(order);
        ranked.sort_by_key(|(rank, ..)| *rank);
        ranked.into_iter().map(|(_, node, address)| (node, address)).collect()
    }

    /// Returns the frontends that answer at the addresses of the helpers.
    async fn helpers(&self) -> Vec<(NodeId, String)> {
        let asked = self.helpers.iter().map(|address| async {
            let client = self.cluster.client_at(address).ok()?;
            let answer = start_check::ask(&self.cluster, client, STATUS_TIMEOUT).await.ok()?;
            Some((NodeId(answer.node), address.clone()))
        });
        join_all(asked).await.into_iter().flatten().collect()
    }
}
