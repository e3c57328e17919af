//! Commits to Iceberg tables and loads of them, beside [`Rustberg`] on PostgreSQL. Commits to a
//! catalog with history, beside one without.

use std::path::Path;
use std::sync::Arc;

use anyhow::{Context, Result, ensure};
use bytes::Bytes;
use futures_util::FutureExt;
use quorate_cli::Appends;
use quorate_cli::load::{self, Plan};
use tokio::sync::Mutex;

use super::compare::Rounds;
use super::load::measure;
use super::rustberg::Rustberg;
use super::{Operation, Running, System, report};
use crate::Cluster;
use crate::lake::appender::{create_namespace, create_table};
use crate::lake::http::{Client, Miss};
use crate::lake::{self, addresses};

const FRONTENDS: usize = 3;
const NAMESPACE: &str = "bench";
/// The catalog that keeps its history.
const REMEMBERING: &str = "remembering";
/// Number of snapshots with which the tables begin when the price of history is measured.
const FIRST_SNAPSHOTS: usize = 10;

/// Options of the measurement.
#[derive(Debug, Clone)]
pub struct Options {
    /// Number of clients. Each has a connection and tables of its own.
    pub clients: usize,
    /// Number of tables.
    pub tables: usize,
    /// Numbers of snapshots that the tables have. Each is measured on its own.
    pub snapshots: Vec<usize>,
    /// The rounds for each kind of request.
    pub rounds: Rounds,
}

/// A catalog that is measured.
struct Catalog<'a> {
    name: &'static str,
    /// Creates the client with this number.
    client: &'a dyn Fn(usize) -> Client,
    /// Returns the process ids of all its servers.
    processes: &'a dyn Fn() -> Vec<u32>,
    /// The clients, which keep their connections and tables from run to run.
    workers: Vec<Arc<Mutex<Worker>>>,
}

/// A table with its only writer.
struct Table {
    path: String,
    appends: Appends,
}

/// A client with its tables, which it uses in turn.
struct Worker {
    client: Client,
    tables: Vec<Table>,
    /// Position of the next table.
    next: usize,
    /// Number of snapshots that each table keeps.
    snapshots: usize,
}

/// A worker in one run.
struct Turn {
    worker: Arc<Mutex<Worker>>,
    operation: Operation,
}

/// Measures both systems and prints the results.
///
/// # Errors
/// If a system does not start, or all its requests fail.
///
/// # Panics
/// If the cluster does not form.
pub async fn run(dir: &Path, options: &Options) -> Result<()> {
    eprintln!("starting three frontends, and rustberg on PostgreSQL");
    let cluster = start(dir).await?;
    let rustberg = Rustberg::start(&dir.join("rustberg")).await?;
    let addresses = addresses(&cluster);
    let mut catalogs = [
        Catalog {
            name: "quorate",
            client: &|number| Client::new(addresses.clone(), number),
            processes: &|| cluster.processes(),
            workers: Vec::new(),
        },
        Catalog {
            name: "rustberg",
            client: &|_| rustberg.client(),
            processes: &|| rustberg.processes(),
            workers: Vec::new(),
        },
    ];
    println!("{}", report::header());
    for snapshots in &options.snapshots {
        for catalog in &mut catalogs {
            eprintln!("{}: {} tables with {snapshots} snapshots", catalog.name, options.tables);
            let filled = fill(catalog, options, *snapshots, *snapshots).await;
            catalog.workers = filled.with_context(|| format!("fill {}", catalog.name))?;
        }
        let [ours, theirs] = &catalogs;
        for (name, operation) in [("commit", Operation::Put), ("load", Operation::Get)] {
            let name = format!("{name}/{snapshots}");
            let load = (operation, options.clients);
            options.rounds.compare(&name, load, &[ours], &[theirs]).await?;
        }
    }
    Ok(())
}

/// Measures commits to two catalogs of one cluster, of which one keeps its history, and prints the
/// results.
///
/// These commits remove no snapshot. History would keep it, and the metadata files of the two
/// catalogs would no longer have the same size.
///
/// # Errors
/// If a request fails.
///
/// # Panics
/// If the cluster does not form.
pub async fn history(dir: &Path, options: &Options) -> Result<()> {
    eprintln!("starting three frontends");
    let cluster = start(&dir.join("history")).await?;
    let warehouse = dir.join(REMEMBERING);
    std::fs::create_dir_all(&warehouse)?;
    cluster.frontends[0].mariadb().ok(&format!(
        "CREATE EXTERNAL CATALOG {REMEMBERING} PROPERTIES ('type' = 'iceberg', \
         'iceberg.catalog.warehouse' = 'file://{}'); \
         ALTER CATALOG {REMEMBERING} SET ('history.retention' = '7d')",
        warehouse.display()
    ));
    let (addresses, prefix) = (addresses(&cluster), format!("/v1/{REMEMBERING}"));
    let mut catalogs = [
        Catalog {
            name: "history",
            client: &|number| Client::with_prefix(&prefix, addresses.clone(), number),
            processes: &|| cluster.processes(),
            workers: Vec::new(),
        },
        Catalog {
            name: "no history",
            client: &|number| Client::new(addresses.clone(), number),
            processes: &|| cluster.processes(),
            workers: Vec::new(),
        },
    ];
    for catalog in &mut catalogs {
        eprintln!("{}: {} tables", catalog.name, options.tables);
        let filled = fill(catalog, options, FIRST_SNAPSHOTS, usize::MAX).await;
        catalog.workers = filled.with_context(|| format!("fill {}", catalog.name))?;
    }
    println!("{}", report::header());
    let [with, without] = &catalogs;
    let load = (Operation::Put, options.clients);
    options.rounds.compare("append", load, &[with], &[without]).await?;
    Ok(())
}

/// Starts a cluster with the catalog `lake`.
async fn start(dir: &Path) -> Result<Cluster> {
    let folder = dir.to_owned();
    let cluster = tokio::task::spawn_blocking(move || {
        let cluster = Cluster::start_in(&folder.join("quorate"), FRONTENDS, None);
        lake::create(&cluster, &folder.join("warehouse"));
        cluster
    });
    Ok(cluster.await?)
}

impl System for Catalog<'_> {
    fn name(&self) -> &'static str {
        self.name
    }

    fn processes(&self) -> Vec<u32> {
        (self.processes)()
    }

    /// A put adds a snapshot to a table, and removes the oldest one if there are too many. A get
    /// reads the whole metadata of a table. There are always as many clients as workers.
    fn run(&self, operation: Operation, _: usize, plan: Plan) -> Running<'_> {
        async move {
            let turn = |worker: &Arc<_>| Turn { worker: Arc::clone(worker), operation };
            let measured = measure(self, plan, self.workers.iter().map(turn).collect()).await?;
            // After a failed commit, a worker does not know its table any more.
            let error = measured.report.first_error.as_deref().unwrap_or_default();
            ensure!(measured.report.failed == 0, "a request failed: {error}");
            Ok(measured)
        }
        .boxed_local()
    }
}

/// Creates the tables, and gives each client an equal part of them. They begin with `snapshots`, and
/// keep at most `kept`.
async fn fill(
    catalog: &Catalog<'_>,
    options: &Options,
    snapshots: usize,
    kept: usize,
) -> Result<Vec<Arc<Mutex<Worker>>>> {
    let mut client = (catalog.client)(0);
    create_namespace(&mut client, NAMESPACE).await?;
    let tasks = (0..options.clients).map(|number| {
        let mut client = (catalog.client)(number);
        let numbers = (number..options.tables).step_by(options.clients);
        tokio::spawn(async move {
            let mut tables = Vec::new();
            for table in numbers {
                let name = format!("s{snapshots}_t{table}");
                create_table(&mut client, NAMESPACE, &name).await?;
                tables.push(begin(&mut client, &name, snapshots).await?);
            }
            anyhow::Ok(Worker { client, tables, next: 0, snapshots: kept })
        })
    });
    let mut workers = Vec::new();
    for task in tasks.collect::<Vec<_>>() {
        workers.push(Arc::new(Mutex::new(task.await??)));
    }
    Ok(workers)
}

/// Gives a new table its first snapshots, in one commit.
async fn begin(client: &mut Client, name: &str, snapshots: usize) -> Result<Table> {
    let path = format!("/namespaces/{NAMESPACE}/tables/{name}");
    let loaded = client.send("GET", &path, Bytes::new()).await;
    let mut appends = Appends::after(&loaded.map_err(|miss| failed(&path, &miss))?)?;
    let commit = appends.commit(snapshots, snapshots).to_string();
    let committed = client.send("POST", &path, commit.into()).await;
    committed.map_err(|miss| failed(&path, &miss))?;
    Ok(Table { path, appends })
}

fn failed(path: &str, miss: &Miss) -> anyhow::Error {
    anyhow::anyhow!("{path}: {miss:?}")
}

impl load::Client for Turn {
    async fn request(&mut self, _: u64) -> Result<()> {
        let mut worker = self.worker.lock().await;
        let Worker { client, tables, next, snapshots } = &mut *worker;
        let at = *next % tables.len();
        *next = at + 1;
        let table = &mut tables[at];
        let (method, body) = match self.operation {
            Operation::Put => {
                ("POST", Bytes::from(table.appends.commit(1, *snapshots).to_string()))
            }
            Operation::Get | Operation::StaleGet => ("GET", Bytes::new()),
        };
        let answer = client.send(method, &table.path, body).await;
        answer.map(drop).map_err(|miss| failed(&table.path, &miss))
    }
}
