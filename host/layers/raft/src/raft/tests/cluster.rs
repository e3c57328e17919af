//! Runs frontends in one process, each behind a relay.

use std::collections::BTreeMap;
use std::io::ErrorKind;
use std::net::SocketAddr;
use std::sync::Arc;
use std::time::Duration;

use openraft::EntryPayload::Blank;
use openraft::storage::{RaftLogStorage, RaftLogStorageExt};
use parking_lot::Mutex;
use tokio::net::{TcpListener, TcpSocket};
use tokio::task::JoinHandle;
use tokio::time::{Instant, interval, timeout};
use tonic::transport::server::TcpIncoming;

use super::calls::Calls;
use super::ledger::{Ledger, note};
use super::proxy::Proxy;
use crate::raft::{Node, NodeOptions, Profile, Timing, server};
use crate::storage::log::SimLogDevice;
use crate::storage::{Log, LogOptions};
use crate::types::{
    Caller, ClusterId, Entry, Generation, LeaderId, LogId, Lsn, NodeId, Outcome, Vote,
};

/// Longest wait for an expected event.
pub(super) const PATIENCE: Duration = Duration::from_secs(30);

/// Slow enough for a test to act while a snapshot of a few megabytes is sent.
const SNAPSHOT_RATE: u64 = 4 << 20;

pub(super) fn soon() -> Instant {
    Instant::now() + PATIENCE
}

/// Waits until a condition holds.
pub(super) async fn until(what: &str, condition: impl Fn() -> bool) {
    let mut tick = interval(Duration::from_millis(2));
    let holds = async {
        while !condition() {
            tick.tick().await;
        }
    };
    timeout(PATIENCE, holds).await.unwrap_or_else(|_| panic!("not in time: {what}"));
}

type Observers = Arc<Mutex<BTreeMap<NodeId, String>>>;

/// A port that stays bound while nothing listens on it. The system would otherwise give the port of
/// a killed member to another test.
struct Port(TcpSocket);

impl Port {
    fn reserve() -> Self {
        let socket = TcpSocket::new_v4().unwrap();
        socket.set_reuseaddr(true).unwrap();
        socket.bind(([127, 0, 0, 1], 0).into()).unwrap();
        Self(socket)
    }

    fn address(&self) -> SocketAddr {
        self.0.local_addr().unwrap()
    }
}

pub(super) struct Member {
    pub node: Node,
    pub ledger: Ledger,
    pub proxy: Proxy,
    /// The calls of this member to others.
    pub calls: Calls,
    /// The registered addresses of observers, as this member knows them.
    pub observers: Observers,
    options: NodeOptions,
    disk: Arc<SimLogDevice>,
    port: Port,
    running: Option<Running>,
}

type Running = (Log, JoinHandle<()>);

impl Member {
    pub async fn start(id: u64, profile: Profile) -> Self {
        Self::start_with(id, profile.into()).await
    }

    pub async fn start_with(id: u64, timing: Timing) -> Self {
        let observers = Observers::default();
        let known = observers.clone();
        let mut options = NodeOptions::new(NodeId(id), ClusterId(1), Generation(1), timing);
        options.snapshot_rate = SNAPSHOT_RATE;
        options.address_of = Arc::new(move |node| known.lock().get(&node).cloned());
        let calls = Calls::default();
        options.dial = Arc::new(calls.clone());
        let (disk, ledger) = (Arc::default(), Ledger::default());
        let port = Port::reserve();
        let proxy = Proxy::start(port.address().to_string()).await;
        let (node, running) = run(&options, &disk, &ledger, &port).await;
        let running = Some(running);
        Self { node, ledger, proxy, calls, observers, options, disk, port, running }
    }

    /// Stops without a transfer of leadership, and starts again with the same log and state.
    pub async fn restart(&mut self) {
        self.kill().await;
        self.run().await;
    }

    /// Restarts at another address. Nothing listens at the old address any more.
    pub async fn move_away(&mut self) {
        self.kill().await;
        self.proxy.open(false);
        self.port = Port::reserve();
        self.proxy = Proxy::start(self.port.address().to_string()).await;
        self.run().await;
    }

    async fn run(&mut self) {
        self.options.client = rand::random();
        let (node, running) = run(&self.options, &self.disk, &self.ledger, &self.port).await;
        (self.node, self.running) = (node, Some(running));
    }

    /// Stops without a transfer of leadership, if it runs.
    pub async fn kill(&mut self) {
        let Some((log, server)) = self.running.take() else { return };
        server.abort();
        let _ = server.await;
        self.proxy.cut();
        self.node.halt().await;
        log.close().unwrap();
    }

    /// Returns the last entry in the log of this running member.
    pub fn last_entry(&self) -> Option<LogId> {
        self.running.as_ref().unwrap().0.positions().last
    }

    /// Changes the log of this killed member: it gets `count` more entries of `leader_id`.
    pub async fn append_uncommitted(&self, leader_id: LeaderId, count: u64) {
        let mut log = Log::open(self.disk.clone(), LogOptions::default()).unwrap();
        let first = log.positions().last.map_or(0, |last| last.index + 1);
        let blank = |index| Entry { log_id: LogId { leader_id, index }, payload: Blank };
        log.save_vote(&Vote { leader_id, committed: true }).await.unwrap();
        log.blocking_append((first..first + count).map(blank)).await.unwrap();
        log.close().unwrap();
    }

    /// Gives this killed member an empty log.
    pub fn replace_log(&mut self) {
        self.disk = Arc::default();
    }

    /// Makes each fsync of the member's log take this time.
    pub fn slow_down(&self, sync_time: Duration) {
        self.disk.slow_down(sync_time);
    }

    pub fn is_leader(&self) -> bool {
        self.node.watch().borrow().is_leader
    }

    /// Returns the member's id, and the address of its relay.
    pub fn address(&self) -> (NodeId, String) {
        (self.node.id(), self.proxy.address.clone())
    }

    /// Runs a command that records `text`. Returns the LSN at which it ran.
    pub async fn write(&self, text: impl Into<String>) -> Lsn {
        let (text, proposer) = (text.into(), self.node.proposer());
        let proposed = proposer.propose(&Caller::HOST, note(&text), soon()).await;
        let (lsn, outcome) =
            proposed.unwrap_or_else(|error| panic!("{text}: {error}: {:?}", self.node.status()));
        assert_eq!(outcome, Outcome::Applied(text.into()));
        lsn
    }
}

async fn run(
    options: &NodeOptions,
    disk: &Arc<SimLogDevice>,
    ledger: &Ledger,
    port: &Port,
) -> (Node, Running) {
    let listener = TcpListener::bind(port.address()).await.unwrap();
    let log = Log::open(disk.clone(), LogOptions::default()).unwrap();
    let (apply, snapshots) = (Box::new(ledger.clone()), ledger.snapshots());
    let clock = Arc::new(crate::raft::AgreedClock::unkept());
    let node = Node::start(options.clone(), log.clone(), apply, snapshots, clock).await.unwrap();
    node.admit();
    let incoming = TcpIncoming::from(listener).with_nodelay(Some(true));
    let serving = server()
        .add_service(crate::raft::Metered(node.service()))
        .add_service(node.probe_service());
    let serving = serving.add_service(node.vote_service()).serve_with_incoming(incoming);
    (node, (log, tokio::spawn(async move { serving.await.unwrap() })))
}

pub(super) struct Cluster {
    pub members: Vec<Member>,
}

impl Cluster {
    /// Founds a cluster of voters with ids from 1. The first one leads.
    pub async fn start(size: u64, profile: Profile) -> Self {
        let mut members = Vec::new();
        for id in 1..=size {
            members.push(Member::start(id, profile).await);
        }
        Self::found(members).await
    }

    /// Founds a cluster of these members, all of which vote. The first one leads.
    pub async fn found(members: Vec<Member>) -> Self {
        let founder = &members[0];
        founder.node.initialize(&founder.proxy.address).await.unwrap();
        until("the founder leads", || founder.is_leader()).await;
        // openraft refuses a membership change until the first membership is committed.
        until("it can change who belongs", || founder.node.status().committed_lsn.is_some()).await;
        for member in &members[1..] {
            let (id, address) = member.address();
            founder.node.add_learner(id, &address).await.unwrap();
            founder.node.promote(id).await.unwrap();
        }
        let cluster = Self { members };
        cluster.settled().await;
        cluster
    }

    /// Returns the index of the leader.
    pub fn leader(&self) -> usize {
        self.members.iter().position(Member::is_leader).unwrap()
    }

    /// Returns the members that do not lead.
    pub fn followers(&self) -> Vec<&Member> {
        self.members.iter().filter(|member| !member.is_leader()).collect()
    }

    /// Waits until the members agree on a leader and have applied the whole log.
    pub async fn settled(&self) {
        until("the members agree", || {
            let Some(leader) = self.members.iter().find(|member| member.is_leader()) else {
                return false;
            };
            let (id, status) = (leader.node.id(), leader.node.status());
            status.last_lsn == status.applied_lsn
                && self.members.iter().all(|member| {
                    let known = member.node.watch().borrow().clone();
                    known.leader.is_some_and(|leader| leader.id == id)
                        && known.voters.len() == self.members.len()
                        && Some(member.ledger.applied()) == status.last_lsn
                })
        })
        .await;
    }

    /// Waits until all members have applied the whole log, and checks that they ran the same
    /// commands in the same order. Returns the number of commands.
    pub async fn agreed(&self) -> usize {
        self.settled().await;
        let run = self.members[0].ledger.read(|pages| pages.run.clone());
        for member in &self.members[1..] {
            assert!(member.ledger.read(|pages| pages.run == run), "the members ran other commands");
        }
        run.len()
    }

    pub async fn shutdown(self) {
        for member in &self.members {
            member.node.shutdown().await;
            if let Some((_, server)) = &member.running {
                server.abort();
            }
        }
    }
}

#[tokio::test]
async fn a_killed_member_keeps_its_port_and_refuses_connections() {
    let mut member = Member::start(1, Profile::Fast).await;
    member.kill().await;
    let address = member.port.address();
    let other = || TcpSocket::new_v4().unwrap();
    assert_eq!(other().bind(address).unwrap_err().kind(), ErrorKind::AddrInUse);
    assert_eq!(other().connect(address).await.unwrap_err().kind(), ErrorKind::ConnectionRefused);
}
