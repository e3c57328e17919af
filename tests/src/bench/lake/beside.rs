//! Commits of the catalog alone, and while clients keep a module beside it busy.

pub mod users;

use std::cell::RefCell;
use std::path::Path;
use std::sync::Arc;

use anyhow::{Result, bail, ensure};
use bytes::Bytes;
use futures_util::FutureExt;
use futures_util::future::{join, try_join_all};
use quorate::proto::client::client_client::ClientClient;
use quorate::proto::client::{ExecuteRequest, execute_request};
use quorate_cli::load::{self, Plan};
use serde_json::{Value, json};
use tokio::sync::Mutex;
use tonic::transport::Channel;

use super::site::Files;
use super::table::Table;
use super::{FRONTENDS, NAMESPACE, failed};
use crate::bench::compare::Rounds;
use crate::bench::load::measure;
use crate::bench::report::{self, Spread};
use crate::bench::{Operation, Running, System, channels};
use crate::lake::appender::create_namespace;
use crate::lake::http::Client;
use crate::lake::{self, Python, Rows, addresses};
use crate::{Cluster, Frontend, modules};

/// Number of clients of the catalog, each with a table, and of the module beside it.
const CLIENTS: usize = 64;
/// Number of snapshots that each table keeps.
const SNAPSHOTS: usize = 10;
/// The share of its commits that the catalog should keep beside a module that loops, or a user
/// with costly statements.
const AIM: f64 = 0.7;

/// A module that has clients beside those of the catalog.
#[derive(Clone, Copy)]
enum Other {
    Faulty,
    Lease,
}

/// The catalog with one kind of company.
struct Catalog<'a> {
    cluster: &'a Cluster,
    writers: &'a [Writer],
    other: Option<Other>,
    /// The commands per second of the other module in each round.
    rates: RefCell<Vec<f64>>,
}

/// A client of the catalog, which keeps its connection and its table from run to run.
#[derive(Clone)]
struct Writer(Arc<Mutex<(Client, Table)>>);

/// A client of `faulty`. Its request succeeds if the command uses up its fuel.
struct Looper(ClientClient<Channel>);

/// A client of `lease`. Its request is two commands, which acquire and release its own lease.
struct Holder {
    client: Client,
    path: String,
}

/// Measures the commits in alternating rounds on one cluster, and prints the results.
///
/// # Errors
/// If a request to the catalog or to `lease` fails, or no command of `faulty` uses up its fuel.
///
/// # Panics
/// If the cluster does not form, or refuses a module.
pub async fn run(dir: &Path, rounds: Rounds) -> Result<()> {
    let rows = Arc::new(Rows::prepare(&Python::new(), &dir.join("rows"), 1));
    let cluster = tokio::task::block_in_place(|| start(dir));
    create_namespace(&mut Client::new(addresses(&cluster), 0), NAMESPACE).await?;
    let writers = (0..CLIENTS).map(|number| Writer::create(&cluster, &rows, number));
    let writers = try_join_all(writers).await?;
    let [alone, faulty, lease] = [None, Some(Other::Faulty), Some(Other::Lease)].map(|other| {
        Catalog { cluster: &cluster, writers: &writers, other, rates: RefCell::default() }
    });
    println!("{}", report::header());
    let load = (Operation::Put, CLIENTS);
    let figures = rounds.compare("commit", load, &[&faulty, &lease], &[&alone]).await?;
    ensure!(figures[2].operations > 0, "the catalog has failed in every round without company");
    let ratio = figures[0].per_second.median / figures[2].per_second.median;
    println!("beside faulty, the catalog keeps {ratio:.2} of its commits; the aim is {AIM}");
    for (name, catalog) in [("faulty", faulty), ("lease", lease)] {
        let Spread { median, min, max } = Spread::of(catalog.rates.into_inner());
        println!("{name} beside the catalog: {median:.0} commands a second ({min:.0} to {max:.0})");
    }
    Ok(())
}

fn start(dir: &Path) -> Cluster {
    let cluster = Cluster::start_in(&dir.join("quorate"), FRONTENDS, None);
    lake::create(&cluster, &dir.join("warehouse"));
    for (file, name) in [(modules::FAULTY, "faulty@1.0.0"), (modules::LEASE, "lease@0.1.0")] {
        cluster.frontends[0].module(&["install", file]).expect(0, &[]);
        cluster.frontends[0].mariadb().ok(&format!("ACTIVATE MODULE '{name}' BESIDE"));
    }
    cluster
}

impl Catalog<'_> {
    /// Runs the clients of the other module, and notes its commands per second.
    async fn accompany(&self, plan: Plan) -> Result<()> {
        let (report, commands) = match self.other {
            None => return Ok(()),
            Some(Other::Faulty) => {
                let addresses: Vec<_> = self.cluster.frontends.iter().map(Frontend::rpc).collect();
                let channels = channels(&addresses, CLIENTS, None).await?;
                let clients = channels.into_iter().map(|it| Looper(ClientClient::new(it)));
                (load::run(&plan, clients.collect(), || (), |_| ()).await, 1.0)
            }
            Some(Other::Lease) => {
                let clients = (0..CLIENTS).map(|number| Holder {
                    client: Client::with_prefix("/modules/lease", addresses(self.cluster), number),
                    path: format!("/leases/n{number}"),
                });
                (load::run(&plan, clients.collect(), || (), |_| ()).await, 2.0)
            }
        };
        // The frontends may refuse commands of `faulty` that are beyond its share.
        let may_fail = matches!(self.other, Some(Other::Faulty));
        let error = report.first_error.as_deref().unwrap_or("no request was answered");
        ensure!(report.done > 0 && (may_fail || report.failed == 0), "the other module: {error}");
        self.rates.borrow_mut().push(commands * report.done as f64 / report.seconds);
        Ok(())
    }
}

impl System for Catalog<'_> {
    fn name(&self) -> &'static str {
        match self.other {
            None => "alone",
            Some(Other::Faulty) => "beside faulty",
            Some(Other::Lease) => "beside lease",
        }
    }

    fn processes(&self) -> Vec<u32> {
        self.cluster.processes()
    }

    fn run(&self, _: Operation, _: usize, plan: Plan) -> Running<'_> {
        async move {
            let commits = measure(self, plan, self.writers.to_vec());
            let (measured, accompanied) = join(commits, self.accompany(plan)).await;
            let measured = accompanied.and(measured)?;
            // After a failed commit, a writer does not know its table any more.
            let error = measured.report.first_error.as_deref().unwrap_or_default();
            ensure!(measured.report.failed == 0, "a commit failed: {error}");
            Ok(measured)
        }
        .boxed_local()
    }
}

impl Writer {
    async fn create(cluster: &Cluster, rows: &Arc<Rows>, number: usize) -> Result<Self> {
        let (mut client, mut files) = (Client::new(addresses(cluster), number), Files::in_folder());
        let (name, properties) = (format!("t{number}"), json!({}));
        let (connections, table) = ((&mut client, &mut files), (name.as_str(), &properties));
        let table = Table::create(connections, rows, table, SNAPSHOTS).await?;
        Ok(Self(Arc::new(Mutex::new((client, table)))))
    }
}

impl load::Client for Writer {
    async fn request(&mut self, _: u64) -> Result<()> {
        let mut own = self.0.lock().await;
        let (client, table) = &mut *own;
        let commit = table.prepare(&mut Files::in_folder(), 1, SNAPSHOTS).await?;
        table.send(client, "POST", commit).await.map(drop)
    }
}

impl load::Client for Looper {
    async fn request(&mut self, _: u64) -> Result<()> {
        let request = ExecuteRequest {
            request: Some(execute_request::Request::Statement("LOOP".to_owned())),
            module: "faulty".to_owned(),
            ..ExecuteRequest::default()
        };
        match self.0.execute(request).await {
            Err(status) if status.message().contains("fuel") => Ok(()),
            Err(status) => Err(status.into()),
            Ok(_) => bail!("an endless command has ended"),
        }
    }
}

impl Holder {
    async fn send(&mut self, method: &str, query: &str) -> Result<Bytes> {
        let path = format!("{}?{query}", self.path);
        self.client.send(method, &path, Bytes::new()).await.map_err(|miss| failed(&path, &miss))
    }
}

impl load::Client for Holder {
    async fn request(&mut self, _: u64) -> Result<()> {
        let lease = self.send("POST", "holder=bench&seconds=600").await?;
        let lease: Value = serde_json::from_slice(&lease)?;
        let query = format!("token={}", lease["token"]);
        self.send("DELETE", &query).await.map(drop)
    }
}
