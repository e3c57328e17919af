//! Three members of etcd on loopback.

use std::path::{Path, PathBuf};
use std::process::Command;
use std::time::Duration;

use anyhow::{Context, Result, ensure};
use futures_util::FutureExt;
use quorate_cli::load::{Client, Plan};
use tonic::transport::Channel;

use super::load::{FILLERS, fill, measure};
use super::{Operation, Running, System, channels, endpoint, key, value};
use crate::{Ended, Server, eventually_async, free_ports};

mod proto {
    #![allow(clippy::all, missing_docs, reason = "generated")]
    tonic::include_proto!("etcdserverpb");
}
use proto::kv_client::KvClient;
use proto::maintenance_client::MaintenanceClient;

/// The name in reports.
pub const ETCD: &str = "etcd";

const START_LIMIT: Duration = Duration::from_secs(30);

/// Builds the newest etcd if it is missing, and returns the path of the program.
fn program() -> PathBuf {
    let mut setup = Command::new(xtask::workspace().join("xtask/setup.sh"));
    Ended::of(setup.arg("newest-etcd")).expect(0, &[]).trim().into()
}

/// A running etcd cluster.
pub struct Etcd {
    members: Vec<Server>,
    /// Addresses for clients, beginning with the leader.
    addresses: Vec<String>,
}

impl Etcd {
    /// Starts three members with etcd's default settings, and writes every key once.
    ///
    /// # Errors
    /// If the program `etcd` cannot be started, or a write fails.
    ///
    /// # Panics
    /// If the program cannot be built, or the members have no leader within 30 seconds.
    pub async fn start(dir: &Path) -> Result<Self> {
        let addresses = [(); 3].map(|()| free_ports().map(|port| format!("127.0.0.1:{port}")));
        let peer = |(number, [_, peer]): (usize, &[String; 2])| format!("m{number}=http://{peer}");
        let peers = addresses.iter().enumerate().map(peer).collect::<Vec<_>>().join(",");
        let (program, mut members) = (program(), Vec::new());
        for (number, [client, peer]) in addresses.iter().enumerate() {
            let (client, peer) = (format!("http://{client}"), format!("http://{peer}"));
            let mut member = Command::new(&program);
            member
                .args(["--name", &format!("m{number}"), "--data-dir"])
                .arg(dir.join(format!("etcd{number}")))
                .args(["--listen-client-urls", &client, "--advertise-client-urls", &client])
                .args(["--listen-peer-urls", &peer, "--initial-advertise-peer-urls", &peer])
                .args(["--initial-cluster", &peers, "--initial-cluster-state", "new"])
                .args(["--log-level", "error"]);
            let started = Server::start(&mut member);
            members.push(started.context("cannot start etcd")?);
        }
        let mut cluster = Self { members, addresses: addresses.map(|[client, _]| client).into() };
        let find = async || cluster.find_leader().await.ok();
        let leader = eventually_async(START_LIMIT, "etcd has a leader", find).await;
        cluster.addresses.rotate_left(leader);
        fill(cluster.clients(Operation::Put, FILLERS).await?).await?;
        Ok(cluster)
    }

    /// Returns the version of the program.
    ///
    /// # Panics
    /// If the program cannot be started.
    pub fn version() -> String {
        let shown = Ended::of(Command::new(program()).arg("--version")).expect(0, &[]);
        let version = shown.lines().find_map(|line| line.strip_prefix("etcd Version: "));
        version.unwrap_or_default().to_owned()
    }

    async fn clients(&self, operation: Operation, count: usize) -> Result<Vec<EtcdClient>> {
        let channels = channels(&self.addresses, count).await?;
        let client =
            |channel| EtcdClient { client: KvClient::new(channel), operation, value: value() };
        Ok(channels.into_iter().map(client).collect())
    }

    async fn find_leader(&self) -> Result<usize> {
        for (at, address) in self.addresses.iter().enumerate() {
            let channel = endpoint(address)?.connect().await?;
            let request = proto::StatusRequest {};
            let status = MaintenanceClient::new(channel).status(request).await?.into_inner();
            let own = status.header.context("a status has a header")?.member_id;
            if own == status.leader {
                return Ok(at);
            }
        }
        anyhow::bail!("no member leads")
    }
}

impl System for Etcd {
    fn name(&self) -> &'static str {
        ETCD
    }

    fn processes(&self) -> Vec<u32> {
        self.members.iter().map(Server::id).collect()
    }

    fn run(&self, operation: Operation, clients: usize, plan: Plan) -> Running<'_> {
        async move { measure(self, plan, self.clients(operation, clients).await?).await }
            .boxed_local()
    }
}

/// A client that repeats one operation.
struct EtcdClient {
    client: KvClient<Channel>,
    operation: Operation,
    value: Vec<u8>,
}

impl Client for EtcdClient {
    async fn request(&mut self, n: u64) -> Result<()> {
        let key = key(n).to_vec();
        if self.operation == Operation::Put {
            let value = self.value.clone();
            self.client.put(proto::PutRequest { key, value }).await?;
            return Ok(());
        }
        let serializable = self.operation == Operation::StaleGet;
        let found = self.client.range(proto::RangeRequest { key, serializable }).await?;
        let found = found.into_inner().kvs;
        ensure!(found.len() == 1 && found[0].value == self.value, "wrong value");
        Ok(())
    }
}
