//! Work on one table, searches and a restore, in lakes of several sizes.
//!
//! Each table has eight columns and a snapshot with one row, in files of its own. The lakes need
//! some gigabytes in `--dir`. Processor time and memory are those of the frontend; the peak is its
//! `VmHWM`, which is set back before each round. The console's statements run without a browser.
//! `remove_orphan_files` must delete one orphan; the first one in a cluster reads each table, and
//! is printed apart. `RESTORE CATALOG` runs once, after commits have emptied every table.

pub(crate) mod content;

use std::path::Path;
use std::time::{Duration, Instant};

use anyhow::{Context, Result, ensure};
use bytes::Bytes;
use futures_util::future::try_join_all;
use serde_json::{Value, json};

use self::content::{Content, TABLES_PER_DATABASE, names, own_column, schema, snapshot_id};
use super::cost::{self, Cost, Meter};
use super::{Failures, NAMESPACE, failed, sql};
use crate::Cluster;
use crate::lake::appender::create_namespace;
use crate::lake::http::{Client, Miss};
use crate::lake::{self, addresses};

/// Number of clients that change all tables.
const CLIENTS: usize = 8;
/// Number of tables in a transaction that creates them. With more, the catalog does not list all
/// their folders, and takes the others for shared ones.
pub(crate) const CREATED_AT_ONCE: usize = 25;
/// Number of tables in a transaction that empties them.
const EMPTIED_AT_ONCE: usize = 50;
/// The progress is printed each time that this number of tables has been changed.
const PROGRESS_TABLES: usize = 10_000;
/// A round repeats its work for this time, because Linux counts processor time in steps of 10 ms.
const ROUND: Duration = Duration::from_millis(500);
const REPETITIONS_MAX: usize = 50;
/// The age from which orphan files are deleted.
const FILE_AGE: Duration = Duration::from_secs(5);
/// The time limit of a request, and of a statement that concerns all tables.
const TIMEOUT: Duration = Duration::from_secs(300);
const LONG_TIMEOUT: Duration = Duration::from_secs(3600);
/// Maximum time for which a request is repeated.
const BUSY_MAX: Duration = Duration::from_secs(20);
/// Number of tables that are loaded to check their metadata files.
const LOADED: usize = 200;

#[derive(Clone, Copy, PartialEq, Eq)]
enum Work {
    Create,
    Health,
    Column,
    Tree,
    Search,
    Clean,
}

const WORK: [(Work, &str); 6] = [
    (Work::Create, "create a table"),
    (Work::Health, "table_health of one table"),
    (Work::Column, "find a column by name"),
    (Work::Tree, "console: open a database"),
    (Work::Search, "console: search a table"),
    (Work::Clean, "the same with search-interval"),
];

/// Measures a lake with each of these numbers of tables, and prints the results.
pub async fn run(dir: &Path, sizes: &[usize], rounds: usize) -> Result<()> {
    // The last two are for the first cleans.
    let probes = rounds * REPETITIONS_MAX + 2;
    ensure!(sizes.iter().all(|size| *size >= probes), "each of --sizes must be {probes} or more");
    let (mut failures, mut lakes) = (Failures::default(), Vec::new());
    cost::print_header();
    for (at, size) in sizes.iter().enumerate() {
        let lake = Lake::build(&dir.join(at.to_string()), *size, probes).await;
        lakes.extend(failures.note(&format!("{size}: build the lake"), lake));
    }
    for (work, name) in WORK {
        if work == Work::Clean {
            for lake in &mut lakes {
                let outcome = lake.first_cleans(probes - 2).await;
                failures.note(&lake.label("the first clean"), outcome);
            }
        }
        let mut costs = vec![Vec::new(); lakes.len()];
        let mut order: Vec<_> = (0..lakes.len()).collect();
        for round in 0..rounds {
            for at in &order {
                // A lake in which the work has failed gets no further round of it.
                if costs[*at].len() == round {
                    let cost = lakes[*at].round(work, round).await;
                    costs[*at].extend(failures.note(&lakes[*at].label(name), cost));
                }
            }
            order.reverse();
        }
        for (lake, costs) in lakes.iter().zip(&costs) {
            cost::print(&lake.label(name), costs);
        }
    }
    for mut lake in lakes {
        failures.note(&lake.label("restore"), lake.restore().await);
    }
    failures.end()
}

/// Returns one frontend with so many tables.
pub async fn filled(dir: &Path, size: usize) -> Result<Cluster> {
    Ok(Lake::build(dir, size, 0).await?.cluster)
}

/// One frontend with its worker, and a warehouse in a folder.
struct Lake {
    cluster: Cluster,
    size: usize,
    engine: Client,
    console: Client,
    /// The time at which the orphan files were written.
    littered: Instant,
}

impl Lake {
    /// Creates the tables, and an orphan file in each of the `probes` that work will concern.
    async fn build(dir: &Path, size: usize, probes: usize) -> Result<Self> {
        eprintln!("building a lake of {size} tables in {}", dir.display());
        let (cluster, warehouse) = (Cluster::start_in(dir, 1, None), dir.join("warehouse"));
        let content = Content::prepare(&warehouse)?;
        lake::create(&cluster, &warehouse);
        let http = vec![format!("127.0.0.1:{}", cluster.frontends[0].http_port())];
        let console = Client::with_prefix("/api/v1/console", http, 0).with_timeout(TIMEOUT);
        let mut engine = client(&cluster);
        create_namespace(&mut engine, NAMESPACE).await?;
        for first in (0..size).step_by(TABLES_PER_DATABASE) {
            create_namespace(&mut engine, &names(first).0).await?;
        }
        let mut lake = Self { cluster, size, engine, console, littered: Instant::now() };
        let (creation, files) = (|table| content.creation(table), |table| content.write(table));
        lake.change_all("create all tables", CREATED_AT_ONCE, creation, files).await?;
        (0..probes).try_for_each(|number| content.write_orphan(lake.probe(number)))?;
        lake.littered = Instant::now();
        Ok(lake)
    }

    fn label(&self, work: &str) -> String {
        format!("{:>7}: {work}", self.size)
    }

    /// Returns the table for the piece of work with this number. The tables lie in the middle, so
    /// that a scan does not find them early.
    fn probe(&self, number: usize) -> usize {
        (self.size / 2 + number) % self.size
    }

    /// Sends a commit for each table, and calls `committed` after it. Prints the cost.
    async fn change_all(
        &self,
        work: &str,
        at_once: usize,
        commit: impl Fn(usize) -> Value,
        committed: impl Fn(usize) -> Result<()>,
    ) -> Result<()> {
        let (label, meter) = (self.label(work), Meter::start(&self.cluster.frontends[0])?);
        let share = async |number: usize| {
            let mut client = client(&self.cluster);
            for first in (number * at_once..self.size).step_by(CLIENTS * at_once) {
                let mut tables = first..self.size.min(first + at_once);
                let changes: Vec<_> = tables.clone().map(&commit).collect();
                let body = json!({ "table-changes": changes });
                post(&mut client, "/transactions/commit", &body).await?;
                tables.try_for_each(&committed)?;
                if first > 0 && first.is_multiple_of(PROGRESS_TABLES) {
                    eprintln!("{label}: {first} after {:.0?}", meter.began.elapsed());
                }
            }
            anyhow::Ok(())
        };
        try_join_all((0..CLIENTS).map(&share)).await?;
        cost::print(&label, &[meter.read(1)?]);
        cost::rest(&self.cluster.frontends[0]).await
    }

    /// Prints the cost of the first clean in the cluster, which reads each table once, and of the
    /// second, which lists the warehouse. Lets later cleans trust that listing.
    async fn first_cleans(&mut self, probe: usize) -> Result<()> {
        self.set_ages(&format!("{}s", FILE_AGE.as_secs())).await?;
        tokio::time::sleep_until((self.littered + 2 * FILE_AGE).into()).await;
        let works = ["the first remove_orphan_files", "remove_orphan_files of one table"];
        for (probe, work) in (probe..).zip(works) {
            let (database, table) = names(self.probe(probe));
            let statement =
                format!("ALTER TABLE lake.{database}.{table} EXECUTE remove_orphan_files()");
            self.run_long(work, &statement, ("Files", 1))?;
        }
        self.rows("ALTER CATALOG lake SET ('maintenance.search-interval' = '1d')").await?;
        cost::rest(&self.cluster.frontends[0]).await
    }

    /// Prints the cost of a long statement, whose answer must have this number in a column.
    fn run_long(&self, work: &str, statement: &str, (column, number): (&str, usize)) -> Result<()> {
        eprintln!("{} begins", self.label(work));
        let (frontend, seconds) = (&self.cluster.frontends[0], LONG_TIMEOUT.as_secs());
        let meter = Meter::start(frontend)?;
        let answer = sql(frontend, &format!("SET query_timeout = {seconds}; {statement}"))?;
        cost::print(&self.label(work), &[meter.read(1)?]);
        ensure!(answer.column(column) == [number.to_string()], "it answers {}", answer.text);
        Ok(())
    }

    async fn round(&mut self, work: Work, round: usize) -> Result<Cost> {
        let (meter, mut done) = (Meter::start(&self.cluster.frontends[0])?, 0);
        while done == 0 || done < REPETITIONS_MAX && meter.began.elapsed() < ROUND {
            self.work(work, self.probe(round * REPETITIONS_MAX + done)).await?;
            done += 1;
        }
        meter.read(done)
    }

    /// Does a piece of work for the table with this number, and checks its result.
    async fn work(&mut self, work: Work, number: usize) -> Result<()> {
        let (database, table) = names(number);
        let (statement, column, expected) = match work {
            Work::Create => {
                let body = json!({ "name": format!("new{number}"), "schema": schema("note") });
                let path = format!("/namespaces/{NAMESPACE}/tables");
                return post(&mut self.engine, &path, &body).await.map(drop);
            }
            Work::Health => {
                let statement = format!(
                    "SELECT * FROM quorate.table_health WHERE `Catalog` = 'lake' AND \
                     `Database` = '{database}' AND `Table` = '{table}'"
                );
                (statement, 2, &*table)
            }
            Work::Column => {
                let from = "lake.information_schema.columns";
                let name = own_column(number);
                (format!("SELECT TABLE_NAME FROM {from} WHERE COLUMN_NAME = '{name}'"), 0, &*table)
            }
            Work::Tree => {
                self.expect("SHOW CATALOGS", 0, "lake").await?;
                self.expect("SHOW DATABASES FROM lake", 0, &database).await?;
                (format!("SHOW FULL TABLES FROM lake.{database}"), 0, &*table)
            }
            // The console loads all names once, and searches them in the browser.
            Work::Search => (
                "SELECT `Catalog`, `Database`, `Table` FROM quorate.table_names".into(),
                2,
                &*table,
            ),
            // The third column has the number of deleted files.
            Work::Clean => (
                format!("ALTER TABLE lake.{database}.{table} EXECUTE remove_orphan_files()"),
                2,
                "1",
            ),
        };
        self.expect(&statement, column, expected).await
    }

    /// Empties every table, and restores the catalog. Prints the cost of both.
    async fn restore(&mut self) -> Result<()> {
        // A restore writes its files again if they are older than half of the longest write.
        self.set_ages("1d").await?;
        self.rows("CREATE TAG sound ON CATALOG lake").await?;
        self.change_all("empty all tables", EMPTIED_AT_ONCE, content::emptying, |_| Ok(())).await?;
        self.check_tables(false).await?;
        self.run_long(
            "RESTORE CATALOG",
            "RESTORE CATALOG lake TO 'sound'",
            ("Changed", self.size),
        )?;
        self.check_tables(true).await
    }

    /// Checks that all tables have their row or none: each by SQL, and some as an engine does.
    async fn check_tables(&mut self, have_rows: bool) -> Result<()> {
        let count = "SELECT COUNT(*) FROM lake.information_schema.tables WHERE TABLE_ROWS = 1";
        self.expect(count, 0, &if have_rows { self.size } else { 0 }.to_string()).await?;
        for number in (0..self.size).rev().step_by(self.size.div_ceil(LOADED)) {
            let (database, table) = names(number);
            let path = format!("/namespaces/{database}/tables/{table}");
            let loaded = self.engine.call("GET", &path, None).await;
            let loaded = loaded.map_err(|miss| failed(&path, &miss))?;
            let head = loaded["metadata"]["refs"]["main"]["snapshot-id"].as_i64();
            ensure!(head == have_rows.then(|| snapshot_id(number)), "{table} is at {head:?}");
        }
        Ok(())
    }

    async fn set_ages(&mut self, age: &str) -> Result<()> {
        let statement = format!(
            "ALTER CATALOG lake SET ('maintenance.longest-write' = '{age}', \
             'maintenance.min-file-age' = '{age}')"
        );
        self.rows(&statement).await.map(drop)
    }

    /// Runs a statement, of whose rows exactly one must have this value in a column.
    async fn expect(&mut self, statement: &str, column: usize, value: &str) -> Result<()> {
        let rows = self.rows(statement).await?;
        let found = rows.iter().filter(|row| row[column] == value).count();
        ensure!(found == 1, "{statement}: {found} rows have {value}; first: {:?}", rows.first());
        Ok(())
    }

    /// Runs a statement as the console does.
    async fn rows(&mut self, statement: &str) -> Result<Vec<Value>> {
        let body = json!({ "statement": statement, "settings": [] });
        let answer = post(&mut self.console, "/statement", &body).await?;
        let mut answer: Value = serde_json::from_slice(&answer)?;
        let rows = answer["rows"].as_array_mut().map(std::mem::take);
        rows.with_context(|| format!("{statement}: {answer}"))
    }
}

fn client(cluster: &Cluster) -> Client {
    Client::new(addresses(cluster), 0).with_timeout(TIMEOUT)
}

/// Sends a request, and again while the frontend is too busy to take it.
async fn post(client: &mut Client, path: &str, body: &Value) -> Result<Bytes> {
    let (body, began) = (Bytes::from(body.to_string()), Instant::now());
    loop {
        match client.send("POST", path, body.clone()).await {
            Err(Miss::Unavailable(_)) if began.elapsed() < BUSY_MAX => {}
            answer => return answer.map_err(|miss| failed(path, &miss)),
        }
    }
}
