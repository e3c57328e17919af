//! Statements in a cluster that requires TLS and logins, by a user with grants on the tables,
//! beside the same statements in a cluster where every client is `root` without a password and
//! without TLS. Then writes while many clients [log in](logins).

use std::path::Path;
use std::sync::Arc;
use std::time::Duration;

use anyhow::Result;
use futures_util::FutureExt;
use quorate::proto::client::client_client::ClientClient;
use quorate::proto::client::{ExecuteRequest, execute_request};
use quorate_cli::load::{Client, Plan};
use tokio::sync::Mutex;
use tonic::Request;
use tonic::metadata::{Ascii, MetadataValue};
use tonic::transport::Channel;

use super::compare::Rounds;
use super::load::measure;
use super::{Operation, Running, System, channels, report};
use crate::mysql::{Connection, Login};
use crate::prove::{self, Row, logins};
use crate::{Ca, Cluster, Frontend};

const FRONTENDS: usize = 3;
/// Number of tables, which the clients change and read in turn.
const TABLES: u64 = 100;
/// The password of `root` in the closed cluster.
const ROOT: &str = "Kran-8-Birke";
/// The user of the clients in the closed cluster, and its password.
const USER: &str = "shop";
const PASSWORD: &str = "Sieb-2-Otter";
/// The load on one cluster before it is the turn of the other. The clusters differ by a tenth, and
/// the speed of a shared machine changes by more than that within seconds.
const TURN: Plan =
    Plan { warm_up: Duration::from_millis(100), duration: Duration::from_millis(400), rate: None };

/// A protocol of clients.
#[derive(Debug, Clone, Copy)]
enum Protocol {
    Mysql,
    Grpc,
}

/// A running cluster with its tables, and the login of its clients.
struct Site {
    name: &'static str,
    cluster: Cluster,
    leader: usize,
    login: Login,
    /// The header `Authorization` of gRPC clients, which send a token instead of the password.
    authorization: Option<MetadataValue<Ascii>>,
}

/// The connections of clients to a cluster. They stay open for all turns, because the first
/// statements on a connection with TLS still pay for parts of the handshake.
struct Connected<'a> {
    site: &'a Site,
    connections: Connections,
}

/// One connection or channel for each client. Several channels of gRPC share a connection.
enum Connections {
    Mysql(Vec<Arc<Mutex<Connection>>>),
    Grpc(Vec<Channel>),
}

/// Measures both clusters and prints the results. Then measures logins and prints these. Divides
/// the time of all `rounds` into short turns.
///
/// # Errors
/// If a cluster does not answer, all statements of a run fail, a login fails, or a write
/// is lost.
///
/// # Panics
/// If a cluster does not form.
pub async fn run(dir: &Path, clients: &[usize], rounds: Rounds) -> Result<()> {
    eprintln!("starting three frontends that require TLS and logins, and three that do not");
    let folder = dir.to_owned();
    let start = move || {
        let closed = Site::closed(&folder.join("closed"))?;
        anyhow::Ok((closed, Site::open(&folder.join("open"))))
    };
    let (closed, open) = tokio::task::spawn_blocking(start).await??;
    println!("{}", report::header());
    let turns = rounds.plan.duration.div_duration_f64(TURN.duration) * rounds.count as f64;
    let rounds = Rounds { count: turns.ceil() as usize, plan: TURN };
    let mut rows = Vec::new();
    for protocol in [Protocol::Mysql, Protocol::Grpc] {
        for operation in [Operation::Put, Operation::Get] {
            let name = format!("{}/{}", protocol.name(), operation.name());
            let mut ratios = Vec::new();
            for clients in clients {
                let closed = closed.connect(protocol, *clients).await?;
                let open = open.connect(protocol, *clients).await?;
                let load = (operation, *clients);
                let figures = rounds.compare(&name, load, &[&closed], &[&open]).await?;
                let [closed, open] = [&figures[0], &figures[1]].map(|one| one.operations as f64);
                ratios.push((*clients, closed / open));
            }
            rows.push(ratio(&name, &ratios));
        }
    }
    prove::report::print(&rows)?;
    drop((closed, open));
    eprintln!("measuring logins, which takes a minute");
    let folder = dir.join("logins");
    let rows = tokio::task::spawn_blocking(move || logins::run(&folder)).await??;
    prove::report::print(&rows)
}

/// Returns the row for a kind of statements. `ratios` has the numbers of clients and, for each, the
/// rate in the closed cluster relative to the open one.
fn ratio(name: &str, ratios: &[(usize, f64)]) -> Row {
    let measured = ratios.iter().map(|(clients, ratio)| format!("{ratio:.2} ({clients} clients)"));
    Row::figure(
        format!("{name}: rate with TLS, login and grants, relative to that without"),
        measured.collect::<Vec<_>>().join(", "),
    )
}

/// Returns the statement for the request with this number.
fn statement(operation: Operation, number: u64) -> String {
    let table = table_name(number % TABLES);
    match operation {
        Operation::Put => format!("ALTER TABLE {table} COMMENT = '{number}'"),
        Operation::Get | Operation::StaleGet => format!("DESC {table}"),
    }
}

fn table_name(number: u64) -> String {
    format!("bench.t{number}")
}

impl Protocol {
    fn name(self) -> &'static str {
        match self {
            Self::Mysql => "mysql",
            Self::Grpc => "grpc",
        }
    }
}

impl Site {
    /// Starts a cluster where every client is `root`, and no connection has TLS.
    fn open(dir: &Path) -> Self {
        let cluster = Cluster::start_in(dir, FRONTENDS, None);
        let login = Login { user: "root".to_owned(), password: String::new(), tls: None };
        Self::new("open", cluster, (login, None))
    }

    /// Starts a cluster that requires TLS and logins.
    fn closed(dir: &Path) -> Result<Self> {
        let ca = Ca::new(dir);
        let mut cluster = Cluster::start_prepared(dir, FRONTENDS, None, |_, frontend| {
            ca.secure(frontend, "require");
        });
        cluster.close(ROOT);
        let root = cluster.frontends[0].mariadb();
        root.ok(&format!("CREATE USER {USER} IDENTIFIED BY '{PASSWORD}'"));
        let created = root.ok(&format!("CREATE TOKEN FOR {USER}"));
        let authorization = format!("Bearer {}", created.column("Token")[0]).parse()?;
        let (user, password) = (USER.to_owned(), PASSWORD.to_owned());
        let login = Login { user, password, tls: Some(Arc::new(ca.for_clients())) };
        let site = Self::new("closed", cluster, (login, Some(authorization)));
        let grant =
            |number| format!("GRANT SELECT, ALTER ON TABLE {} TO USER {USER}", table_name(number));
        root.ok(&(0..TABLES).map(grant).collect::<Vec<_>>().join("; "));
        Ok(site)
    }

    /// Creates the tables in a new cluster.
    fn new(
        name: &'static str,
        cluster: Cluster,
        (login, authorization): (Login, Option<MetadataValue<Ascii>>),
    ) -> Self {
        let create = |number| format!("CREATE TABLE {} (id BIGINT, day DATE)", table_name(number));
        let tables: Vec<_> = (0..TABLES).map(create).collect();
        let root = cluster.frontends[0].mariadb();
        root.ok(&format!("CREATE DATABASE bench; {}", tables.join("; ")));
        let leader = cluster.leader(0);
        Self { name, cluster, leader, login, authorization }
    }

    /// Connects clients to the frontends in turn, beginning with the leader.
    async fn connect(&self, protocol: Protocol, clients: usize) -> Result<Connected<'_>> {
        let mut frontends: Vec<_> = self.cluster.frontends.iter().collect();
        frontends.rotate_left(self.leader);
        let connections = match protocol {
            Protocol::Mysql => {
                let mut all = Vec::new();
                for frontend in frontends.into_iter().cycle().take(clients) {
                    let connection = Connection::open(frontend.query_port(), &self.login).await?;
                    all.push(Arc::new(Mutex::new(connection)));
                }
                Connections::Mysql(all)
            }
            Protocol::Grpc => {
                let addresses: Vec<_> = frontends.into_iter().map(Frontend::rpc).collect();
                Connections::Grpc(channels(&addresses, clients, self.login.tls.as_deref()).await?)
            }
        };
        Ok(Connected { site: self, connections })
    }
}

impl System for Connected<'_> {
    fn name(&self) -> &'static str {
        self.site.name
    }

    fn processes(&self) -> Vec<u32> {
        self.site.cluster.processes()
    }

    /// There are always as many clients as were connected.
    fn run(&self, operation: Operation, _: usize, plan: Plan) -> Running<'_> {
        async move {
            match &self.connections {
                Connections::Mysql(all) => {
                    let client = |connection| MysqlClient { connection, operation };
                    measure(self, plan, all.iter().cloned().map(client).collect()).await
                }
                Connections::Grpc(all) => {
                    let client = |channel| GrpcClient {
                        client: ClientClient::new(channel),
                        authorization: self.site.authorization.clone(),
                        operation,
                    };
                    measure(self, plan, all.iter().cloned().map(client).collect()).await
                }
            }
        }
        .boxed_local()
    }
}

/// A client with a connection of its own.
struct MysqlClient {
    connection: Arc<Mutex<Connection>>,
    operation: Operation,
}

impl Client for MysqlClient {
    async fn request(&mut self, n: u64) -> Result<()> {
        self.connection.lock().await.run(&statement(self.operation, n)).await
    }
}

struct GrpcClient {
    client: ClientClient<Channel>,
    authorization: Option<MetadataValue<Ascii>>,
    operation: Operation,
}

impl Client for GrpcClient {
    async fn request(&mut self, n: u64) -> Result<()> {
        let statement = execute_request::Request::Statement(statement(self.operation, n));
        let request = ExecuteRequest { request: Some(statement), ..ExecuteRequest::default() };
        let mut request = Request::new(request);
        if let Some(value) = &self.authorization {
            request.metadata_mut().insert("authorization", value.clone());
        }
        self.client.execute(request).await?;
        Ok(())
    }
}
