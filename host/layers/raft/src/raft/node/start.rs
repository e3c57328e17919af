//! Starts the Raft node: connects its parts, and runs their tasks.

use std::sync::Arc;
use std::sync::atomic::AtomicU64;

use futures_util::FutureExt;
use futures_util::future::BoxFuture;
use openraft::StorageError;
use openraft::errors::{Fatal, RaftError};
use openraft::storage::RaftLogStorage;
use openraft::type_config::TypeConfigExt;
use parking_lot::Mutex;
use tokio::sync::watch::channel;
use tokio::time::Instant;
use tokio_util::sync::CancellationToken;
use tokio_util::task::TaskTracker;

use super::timers::Timers;
use super::watch::Watch;
use super::{Node, NodeOptions, StartError};
use crate::raft::Raft;
use crate::raft::apply::Apply;
use crate::raft::clock::AgreedClock;
use crate::raft::config::config;
use crate::raft::feed::{Distance, Feeds, Follower};
use crate::raft::fence::Fence;
use crate::raft::leadership::Leadership;
use crate::raft::network::{Network, Peers};
use crate::raft::probe::{Findings, Probes};
use crate::raft::proposer::{Batcher, Proposer, Queue};
use crate::raft::read_index::{Quorum, Reads};
use crate::raft::round_trips::RoundTrips;
use crate::raft::route::RouteCheck;
use crate::raft::service::Service;
use crate::raft::snapshot::{Receiver, Transfer};
use crate::raft::state_machine::{ApplyStatus, StateMachine};
use crate::raft::turns::Turns;
use crate::storage::{Log, Snapshots};
use crate::types::{LogId, TypeConfig};

impl Node {
    /// Starts with the existing log and state. Does not wait until committed entries are applied,
    /// because this frontend may be unable to apply them. A frontend without a membership waits
    /// until [`initialize`](Self::initialize) founds a cluster or a leader adds this frontend. The
    /// frontend neither votes nor leads until [`admit`](Self::admit). As the leader, it logs no
    /// commands until `clock` is set.
    ///
    /// # Errors
    /// See [`StartError`].
    pub async fn start(
        options: NodeOptions,
        log: Log,
        apply: Box<dyn Apply>,
        snapshots: Arc<dyn Snapshots>,
        clock: Arc<AgreedClock>,
    ) -> Result<Self, StartError> {
        let NodeOptions { id, cluster, generation, timing, stamp, dial, .. } = options;
        let route = Arc::new(RouteCheck::new(cluster, generation, id));
        let round_trips = Arc::new(RoundTrips::new(timing));
        let peers = Arc::new(Peers::new(dial.clone(), route.clone(), round_trips));
        finish_installation(log.clone(), apply.applied().0).await?;
        let (state_machine, applying) =
            StateMachine::start(apply, options.execution_mode, log.clone(), snapshots.clone())?;
        let transfer = Transfer::new(snapshots.clone(), options.snapshot_rate);
        let transfer = Arc::new(transfer.with_overhead(options.snapshot_overhead));
        let fence = Fence::new(id, log.clone());
        let network = Network::new(id, &peers, &transfer, &fence, &log);
        let (majority, lease) = (network.majority.clone(), network.lease.clone());
        let config = Arc::new(config(&timing)?);
        let raft = Raft::new(id, config, network.clone(), log.clone(), state_machine).await;
        let raft = raft.map_err(|error| match error {
            RaftError::APIError(invalid) => StartError::Config(invalid),
            RaftError::Fatal(fatal) => StartError::Raft(fatal),
        })?;
        let quorum = Quorum::new(&raft, &peers, &fence, &lease, &majority);

        let (publish, leadership) = channel(Leadership::default());
        let queue = Arc::new(Queue::awaiting(clock.awaited()));
        let proposer = Proposer::new(options.client, queue.clone(), leadership.clone());
        let (reads, asking) = Reads::new(quorum.clone(), leadership.clone());
        let receiver =
            Receiver::new(raft.clone(), applying.clone(), snapshots.clone(), (cluster, generation));
        let follower =
            Follower::new(raft.clone(), peers.clone(), majority.clone(), lease.paces.clone());
        let distance = Distance::new(&follower);
        let feeds = Feeds::new(
            raft.clone(),
            log,
            peers.clone(),
            options.address_of,
            transfer.clone(),
            distance.clone(),
            applying.clone(),
        );
        let service = Service {
            raft: raft.clone(),
            route,
            queue,
            leadership: leadership.clone(),
            confirmed: options.confirmed,
            receiver: Arc::new(receiver),
            feeds: Arc::new(feeds),
            votes_from: Instant::now() + lease.timing().lease(),
            lease,
            heard: distance.heard.clone(),
            majority,
            fence: fence.clone(),
            quorum,
            turns: Arc::default(),
        };
        let stop = CancellationToken::new();
        let node = Self {
            id,
            raft,
            leadership,
            proposer,
            reads,
            turns: Turns::new((id, options.client), peers.clone(), &service, stop.clone()),
            probes: probes(&service, &peers, &applying, &transfer, clock),
            applying,
            service,
            peers,
            distance,
            started: Instant::now(),
            snapshots,
            follower,
            fence,
            snapshots_made: AtomicU64::new(0),
            transfer,
            stamp,
            dial,
            stop,
            tasks: TaskTracker::new(),
            may_lead_stalled: tokio::sync::watch::Sender::new(false),
        };
        node.run_tasks(publish, network, options.active, asking.run().boxed());
        Ok(node)
    }

    fn run_tasks(
        &self,
        publish: tokio::sync::watch::Sender<Leadership>,
        network: Network,
        active: Option<crate::raft::Active>,
        reads: BoxFuture<'static, ()>,
    ) {
        let Service { raft, lease, majority, queue, leadership, fence, .. } = self.service.clone();
        let (is_eligible, eligibility) = channel(false);
        let watch = Watch {
            raft: raft.clone(),
            stall: self.applying.stall.clone(),
            peers: self.peers.clone(),
            publish,
            fence,
            lease: lease.clone(),
            is_eligible,
            may_lead_stalled: self.may_lead_stalled.subscribe(),
            probes: self.probes.clone(),
        };
        let timers = Timers {
            raft: raft.clone(),
            lease,
            majority: majority.clone(),
            peers: self.peers.clone(),
            network,
            is_eligible: eligibility,
        };
        let batcher = Batcher {
            own: self.id,
            raft,
            queue,
            peers: self.peers.clone(),
            leadership,
            stamp: self.stamp.clone(),
            active,
            majority,
            unanswered: self.probes.unanswered.clone(),
        };
        let probes = self.probes.clone().run().boxed();
        for task in
            [watch.run().boxed(), timers.run().boxed(), batcher.run().boxed(), reads, probes]
        {
            self.tasks.spawn(self.stop.clone().run_until_cancelled_owned(task));
        }
        self.tasks.close();
    }
}

fn probes(
    service: &Service,
    peers: &Arc<Peers>,
    applying: &ApplyStatus,
    transfer: &Arc<Transfer>,
    clock: Arc<AgreedClock>,
) -> Arc<Probes> {
    Arc::new(Probes {
        own: *service.raft.node_id(),
        raft: service.raft.clone(),
        route: service.route.clone(),
        peers: peers.clone(),
        leadership: service.leadership.clone(),
        lease: service.lease.clone(),
        clock,
        applying: applying.clone(),
        snapshots: (transfer.clone(), service.receiver.clone()),
        unanswered: Arc::default(),
        findings: Mutex::new(Findings::new()),
    })
}

/// Purges the entries that a snapshot has replaced, if a crash has come between the installation
/// and the purge. openraft compares terms first. So it would keep a shorter log that ends with an
/// uncommitted entry of a later term, and could then append nothing.
async fn finish_installation(mut log: Log, applied: Option<LogId>) -> Result<(), StartError> {
    let (Some(last), Some(applied)) = (log.positions().last, applied) else { return Ok(()) };
    if last.index < applied.index {
        let failed = |error| StorageError::write_logs(TypeConfig::err_from_error(&error));
        log.purge(applied).await.map_err(failed).map_err(Fatal::from)?;
    }
    Ok(())
}
