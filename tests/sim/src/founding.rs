//! Work on a single frontend before and after the faults: founds the cluster, activates the module,
//! and reads all keys.

use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use quorate::cluster::membership::bootstrap::founder;
use quorate::storage::Identity;
use quorate::types::{Caller, HostCommand, Lsn, MembershipChange, NodeId};
use quorate::wasm::Request;
use quorate_wire::Failure;
use tokio::time::{Instant, sleep};

use super::clients::ask;
use super::context::Context;
use super::frontend::{Running, registered};
use super::history::{Operation, Question};
use super::level::ReadLevel;
use super::network::Network;
use super::world::{FOUNDING_MS, World};

/// Time limit of the registration of a frontend.
const REGISTRATION_TIMEOUT: Duration = Duration::from_secs(10);

impl World {
    /// Founds the cluster. Returns false after a violation.
    pub(super) fn found(&mut self) -> bool {
        let first = founder(self.context.dice.next());
        self.start_cluster(first)
    }

    /// Starts the only frontend of a cluster on the first host, registers the others and waits
    /// until all vote. Returns false after a violation.
    pub(super) fn start_cluster(&mut self, first: Identity) -> bool {
        let hosts = self.plan.hosts;
        self.hosts[0].disk.stamp(first);
        {
            let mut oracle = self.oracle.lock();
            oracle.is(0, first.node);
            (0..hosts).for_each(|host| oracle.members.asked("ADD", &Network::home(host)));
        }
        self.start(0);
        if !self.until(FOUNDING_MS, "the founder serves", |world| world.serves(0)) {
            return false;
        }
        let ids = match self.run_on(0, |running| register(running, hosts)) {
            Some(Ok(ids)) => ids,
            failed => {
                self.context.violate(format!("founding failed: {failed:?}"));
                return false;
            }
        };
        let all: Vec<_> = [first.node].into_iter().chain(ids.iter().copied()).collect();
        let members = all.iter().zip(0..).map(|(node, at)| (*node, Network::home(at)));
        let members: Vec<_> = members.collect();
        for (at, node) in (1..).zip(ids) {
            self.hosts[at].disk.stamp(Identity { node, ..first });
            *self.hosts[at].disk.members.lock() = members.clone();
            self.oracle.lock().is(at, node);
            self.start(at);
        }
        let joined = |world: &Self| {
            (0..hosts).all(|at| world.serves(at))
                && world.running(0).is_some_and(|running| {
                    let status = running.cluster.node().status();
                    status.voters.len() == hosts && !status.is_joint
                })
        };
        self.until(FOUNDING_MS, "all frontends vote", joined)
    }
}

/// Waits until the first frontend leads and has activated the module, then registers the others.
/// Returns their ids.
async fn register(running: Running, hosts: usize) -> Result<Vec<NodeId>, Failure> {
    let cluster = &running.cluster;
    let leads = || cluster.node().watch().borrow().is_leader;
    while cluster.machine().view().active().is_none() || !leads() {
        sleep(Duration::from_millis(1)).await;
    }
    let mut ids = Vec::new();
    for host in 1..hosts {
        let add = MembershipChange::Add(vec![registered(&Network::home(host))]);
        let deadline = Instant::now() + REGISTRATION_TIMEOUT;
        let Lsn(lsn) = cluster.run(&Caller::HOST, HostCommand::Alter(add), deadline).await?;
        ids.push(NodeId(lsn));
    }
    Ok(ids)
}

/// Commits the announcement of the frontend's ports and version. The frontend has announced both
/// when it joined, so the entry changes nothing.
pub(super) async fn announce(running: Running, within_ms: u64) -> Result<(), Failure> {
    let cluster = &running.cluster;
    let (node, mine) = (cluster.identity().node, cluster.frontend());
    let (ports, version) = (mine.ports, mine.version.clone());
    let announce = HostCommand::AnnounceFrontend { node, ports, version };
    let deadline = Instant::now() + Duration::from_millis(within_ms);
    cluster.run(&Caller::HOST, announce, deadline).await.map(drop)
}

/// Reads keys with linearizable consistency.
pub(super) async fn read_all(
    running: Running,
    host: usize,
    keys: Vec<Bytes>,
    context: Arc<Context>,
) -> Vec<Operation> {
    let mut operations = Vec::new();
    let Some(connection) = running.connect() else { return operations };
    let level = ReadLevel::Linearizable;
    for sql in level.settings() {
        connection.ask(Request::Text(sql)).await;
    }
    for key in keys {
        let question = Question::Get { key, level };
        operations.push(ask(&context, (0, host), &connection, question, 0).await);
    }
    operations
}
