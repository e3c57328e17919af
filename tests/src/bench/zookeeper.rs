//! Three servers of ZooKeeper on loopback.

mod session;

use std::fmt::Write;
use std::path::Path;
use std::process::Command;
use std::time::Duration;

use anyhow::{Context, Result};
use futures_util::FutureExt;
use quorate_cli::load::{Client, Plan};
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::TcpStream;

use super::load::{FILLERS, fill, measure};
use super::{Operation, Running, System, key, value};
use crate::{Server, eventually_async, free_ports};
use session::Session;

/// The name in reports.
pub const ZOOKEEPER: &str = "zookeeper";

const START_LIMIT: Duration = Duration::from_secs(60);
/// The file that Debian's package `libzookeeper-java` installs. It names all other files.
const JAR: &str = "/usr/share/java/zookeeper.jar";
const MAIN_CLASS: &str = "org.apache.zookeeper.server.quorum.QuorumPeerMain";
/// Values that ZooKeeper's documentation uses, without the limit of connections from one address
/// and without the HTTP port. The first three have no default.
const SETTINGS: &str = "tickTime=2000\ninitLimit=10\nsyncLimit=5\nmaxClientCnxns=0\n\
                        admin.enableServer=false\n4lw.commands.whitelist=srvr\n";

/// A running ensemble.
pub struct Zookeeper {
    servers: Vec<Server>,
    /// Addresses for clients, beginning with the leader.
    addresses: Vec<String>,
    version: String,
}

impl Zookeeper {
    /// Starts three servers, and writes every key once.
    ///
    /// # Errors
    /// If a server cannot be started, or a write fails.
    ///
    /// # Panics
    /// If the servers have no leader within a minute.
    pub async fn start(dir: &Path) -> Result<Self> {
        anyhow::ensure!(Path::new(JAR).exists(), "{JAR} is missing: `make bench` installs it");
        let ports = [(); 3].map(|()| free_ports::<3>());
        let mut common = SETTINGS.to_owned();
        for (number, [_, peer, election]) in (1..).zip(ports) {
            writeln!(common, "server.{number}=127.0.0.1:{peer}:{election}")?;
        }
        let mut servers = Vec::new();
        for (number, [client, ..]) in (1_u8..).zip(ports) {
            let data = dir.join(format!("zookeeper{number}"));
            std::fs::create_dir_all(&data)?;
            std::fs::write(data.join("myid"), number.to_string())?;
            let own = format!(
                "dataDir={}\nclientPort={client}\nclientPortAddress=127.0.0.1\n",
                data.display()
            );
            let config = data.join("zoo.cfg");
            std::fs::write(&config, common.clone() + &own)?;
            let mut java = Command::new("java");
            java.args(["-cp", JAR, MAIN_CLASS]).arg(config);
            let started = Server::start(&mut java);
            servers.push(started.context("start java: `make bench` installs it")?);
        }
        let addresses = ports.map(|[client, ..]| format!("127.0.0.1:{client}")).into();
        let mut ensemble = Self { servers, addresses, version: String::new() };
        let find = async || ensemble.find_leader().await.ok();
        let (leader, version) = eventually_async(START_LIMIT, "ZooKeeper has a leader", find).await;
        ensemble.addresses.rotate_left(leader);
        ensemble.version = version;
        let mut creators = ensemble.clients(Operation::Put, FILLERS).await?;
        creators.iter_mut().for_each(|client| client.is_new = true);
        fill(creators).await?;
        Ok(ensemble)
    }

    /// Returns the version of the servers.
    pub fn version(&self) -> &str {
        &self.version
    }

    /// Returns the position of the leader, and the version of the servers. Fails until all of them
    /// serve clients.
    async fn find_leader(&self) -> Result<(usize, String)> {
        let mut leader = None;
        for (at, address) in self.addresses.iter().enumerate() {
            let mut stream = TcpStream::connect(address).await?;
            stream.write_all(b"srvr").await?;
            let mut shown = String::new();
            stream.read_to_string(&mut shown).await?;
            let of = |name: &str| shown.lines().find_map(|line| line.strip_prefix(name));
            if of("Mode: ").context("the server does not serve yet")? == "leader" {
                let version =
                    of("Zookeeper version: ").and_then(|text| text.split([',', '-']).next());
                leader = Some((at, version.unwrap_or_default().to_owned()));
            }
        }
        leader.context("no server leads")
    }

    async fn clients(&self, operation: Operation, count: usize) -> Result<Vec<ZookeeperClient>> {
        let mut clients = Vec::new();
        for address in self.addresses.iter().cycle().take(count) {
            let session = Session::open(address).await?;
            clients.push(ZookeeperClient { session, operation, value: value(), is_new: false });
        }
        Ok(clients)
    }
}

impl System for Zookeeper {
    fn name(&self) -> &'static str {
        ZOOKEEPER
    }

    fn processes(&self) -> Vec<u32> {
        self.servers.iter().map(Server::id).collect()
    }

    fn run(&self, operation: Operation, clients: usize, plan: Plan) -> Running<'_> {
        async move { measure(self, plan, self.clients(operation, clients).await?).await }
            .boxed_local()
    }
}

/// A client with a connection of its own, as ZooKeeper's clients have.
struct ZookeeperClient {
    session: Session,
    operation: Operation,
    value: Vec<u8>,
    /// True if the keys do not exist yet.
    is_new: bool,
}

impl Client for ZookeeperClient {
    async fn request(&mut self, n: u64) -> Result<()> {
        let path = format!("/{}", u64::from_be_bytes(key(n)));
        let Self { session, value, .. } = self;
        match self.operation {
            Operation::Put if self.is_new => session.create(&path, value).await,
            Operation::Put => session.set(&path, value).await,
            Operation::Get => session.sync_and_check(&path, value).await,
            Operation::StaleGet => session.check(&path, value).await,
        }
    }
}
