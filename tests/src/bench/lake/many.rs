//! Commits to many tables and loads of them. Commits to a catalog with history or rules, beside one
//! without.

pub mod rivals;

use std::sync::Arc;

use anyhow::{Result, ensure};
use bytes::Bytes;
use futures_util::FutureExt;
use quorate_cli::load::{self, Plan};
use tokio::sync::Mutex;

use super::site::{Files, Server, Site};
use super::table::Table;
use super::{NAMESPACE, Options};
use crate::bench::load::measure;
use crate::bench::{Operation, Running, System, report};
use crate::lake::addresses;
use crate::lake::appender::create_namespace;
use crate::lake::http::Client;

/// Expressions that the commits fulfil. Together they read each large part of a change.
const EXPRESSIONS: [&str; 5] = [
    "size(dropped_columns) == 0 && size(renamed_columns) == 0",
    "after == null || after.fields.all(f, !f.name.endsWith('email') || f.doc.contains('[pii]'))",
    "refs.all(r, !r.name.startsWith('release-') || r.action == 'create')",
    "snapshots.all(s, int(s.summary[?'added-data-files'].orValue('0')) <= 500)",
    "lost_rows <= 1000",
];
/// Number of snapshots with which the tables begin when the price of a feature is measured.
const FIRST_SNAPSHOTS: usize = 10;

/// A catalog that is measured.
struct Catalog<'a> {
    name: &'static str,
    site: &'a Site,
    server: Server,
    /// The clients, which keep their connections and tables from run to run.
    workers: Vec<Arc<Mutex<Worker>>>,
}

/// A client with its tables, which it uses in turn.
struct Worker {
    client: Client,
    files: Files,
    tables: Vec<Table>,
    /// Position of the next table.
    next: usize,
    /// Number of snapshots that each table keeps.
    kept: usize,
}

/// A worker in one run.
struct Turn {
    worker: Arc<Mutex<Worker>>,
    operation: Operation,
}

/// Measures commits to two catalogs of one cluster, of which one keeps its history, and prints the
/// results.
///
/// These commits remove no snapshot. History would keep it, and the metadata files of the two
/// catalogs would no longer have the same size.
pub async fn history(site: &Site, options: &Options) -> Result<()> {
    let switch = "ALTER CATALOG history SET ('history.retention' = '7d')";
    price(site, options, ["history", "no history"], switch, usize::MAX).await
}

/// Measures commits to two catalogs of one cluster, of which one has five expressions as rules, and
/// prints the results. The `guarded` rules read the fields only if the schema changes.
pub async fn rules(site: &Site, options: &Options) -> Result<()> {
    let guarded = (["guarded", "plain"], "!('schema' in changed)");
    for (names @ [name, _], guard) in [(["rules", "no rules"], "after == null"), guarded] {
        let bind = |(at, text): (usize, &&str)| {
            let text = text.replace("after == null", guard);
            format!("CREATE COMMIT RULE {name}{at} ON CATALOG {name} CHECK ({text})")
        };
        let switch = EXPRESSIONS.iter().enumerate().map(bind).collect::<Vec<_>>().join("; ");
        price(site, options, names, &switch, FIRST_SNAPSHOTS).await?;
    }
    Ok(())
}

/// Compares the catalog `featured` after the statements `switch` with a plain one. Tables keep
/// `kept` snapshots.
async fn price(
    site: &Site,
    options: &Options,
    names @ [featured, _]: [&'static str; 2],
    switch: &str,
    kept: usize,
) -> Result<()> {
    create(site, featured).await?;
    site.cluster.frontends[0].mariadb().ok(switch);
    let client = |number| client_of(site, featured, number);
    let [mut with, mut without] =
        names.map(|name| Catalog { name, site, server: Server::Quorate, workers: Vec::new() });
    let sizes = (FIRST_SNAPSHOTS, kept);
    with.fill(client, options, sizes).await?;
    without.fill(|number| site.client(Server::Quorate, number), options, sizes).await?;
    println!("{}", report::header());
    let load = (Operation::Put, options.clients);
    options.rounds.compare("append", load, &[&with], &[&without]).await?;
    Ok(())
}

/// Creates another catalog with the namespace.
async fn create(site: &Site, name: &str) -> Result<()> {
    let warehouse = site.dir.join(name);
    std::fs::create_dir_all(&warehouse)?;
    site.cluster.frontends[0].mariadb().ok(&format!(
        "CREATE EXTERNAL CATALOG {name} PROPERTIES ('type' = 'iceberg', \
         'iceberg.catalog.warehouse' = 'file://{}')",
        warehouse.display()
    ));
    create_namespace(&mut client_of(site, name, 0), NAMESPACE).await?;
    Ok(())
}

/// Creates the client with this number for the catalog with this REST prefix.
fn client_of(site: &Site, prefix: &str, number: usize) -> Client {
    Client::with_prefix(&format!("/v1/{prefix}"), addresses(&site.cluster), number)
}

impl Catalog<'_> {
    /// Creates the tables, and gives each client an equal part of them. They begin with `snapshots`,
    /// and keep at most `kept`.
    async fn fill(
        &mut self,
        client: impl Fn(usize) -> Client,
        options: &Options,
        (snapshots, kept): (usize, usize),
    ) -> Result<()> {
        eprintln!("{}: {} tables with {snapshots} snapshots", self.name, options.tables);
        let prefix = format!("{}_{snapshots}", self.name.replace(' ', "_"));
        let tasks = (0..options.clients).map(|number| {
            let (mut client, mut files) = (client(number), self.site.files());
            let rows = Arc::clone(&self.site.rows);
            let numbers = (number..options.tables).step_by(options.clients);
            let names: Vec<_> = numbers.map(|table| format!("{prefix}_t{table}")).collect();
            tokio::spawn(async move {
                let mut tables = Vec::new();
                for name in &names {
                    let connections = (&mut client, &mut files);
                    tables.push(Table::create(connections, &rows, name, snapshots).await?);
                }
                anyhow::Ok(Worker { client, files, tables, next: 0, kept })
            })
        });
        for task in tasks.collect::<Vec<_>>() {
            self.workers.push(Arc::new(Mutex::new(task.await??)));
        }
        Ok(())
    }
}

impl System for Catalog<'_> {
    fn name(&self) -> &'static str {
        self.name
    }

    fn processes(&self) -> Vec<u32> {
        self.site.processes(self.server)
    }

    /// A put adds a snapshot to a table, and removes the oldest one if there are too many. A get
    /// reads the whole metadata of a table. The clients are the first workers.
    fn run(&self, operation: Operation, clients: usize, plan: Plan) -> Running<'_> {
        async move {
            let turn = |worker: &Arc<_>| Turn { worker: Arc::clone(worker), operation };
            let turns = self.workers.iter().take(clients).map(turn).collect();
            let measured = measure(self, plan, turns).await?;
            // After a failed commit, a worker does not know its table any more.
            let error = measured.report.first_error.as_deref().unwrap_or_default();
            ensure!(measured.report.failed == 0, "a request failed: {error}");
            Ok(measured)
        }
        .boxed_local()
    }
}

impl load::Client for Turn {
    async fn request(&mut self, _: u64) -> Result<()> {
        self.worker.lock().await.send(self.operation).await
    }
}

impl Worker {
    /// Sends a request for the next table.
    async fn send(&mut self, operation: Operation) -> Result<()> {
        let Self { client, files, tables, next, kept } = self;
        let at = *next % tables.len();
        *next = at + 1;
        let table = &mut tables[at];
        let (method, body) = match operation {
            Operation::Put => ("POST", table.prepare(files, 1, *kept).await?),
            Operation::Get | Operation::StaleGet => ("GET", Bytes::new()),
        };
        table.send(client, method, body).await.map(drop)
    }
}
