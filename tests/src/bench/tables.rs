//! Statements of the catalog in a cluster with few tables, and in the same cluster with many.

use std::path::Path;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::{Duration, Instant};

use anyhow::{Context, Result, ensure};
use quorate::proto::client::client_client::ClientClient;
use quorate::proto::client::execute_response::Body;
use quorate::proto::client::value::Value;
use quorate::proto::client::{ExecuteRequest, execute_request};
use tokio::time::{interval, timeout};
use tonic::transport::{Channel, Endpoint};

use crate::Cluster;

/// The number of tables at the first measurement.
pub const FEW: u64 = 1_000;

/// The number of databases. They have the same number of tables.
const DATABASES: u64 = 10;
/// The number of connections that fill the cluster, and of requests that wait on each of them. The
/// leader packs the commands of waiting requests into one log entry.
const CONNECTIONS: usize = 8;
const REQUESTS_PER_CONNECTION: usize = 64;
/// The progress is printed each time that this number of tables has been added.
const PROGRESS_TABLES: u64 = 100_000;
/// The time limit for the creation of a table while the cluster is filled, and the time between two
/// attempts.
const CREATE_TIMEOUT: Duration = Duration::from_secs(60);
const ATTEMPT_INTERVAL: Duration = Duration::from_secs(1);
/// The time limit of a statement, in milliseconds.
const TIMEOUT_MS: u32 = 3_600_000;
/// The maximum size of an answer, in bytes.
const ANSWER_BYTES_MAX: usize = 1 << 30;

const COLUMNS: &str = "(id BIGINT NOT NULL, day DATE NOT NULL, total DECIMAL(10, 2) COMMENT 'x') \
                       DUPLICATE KEY(id) DISTRIBUTED BY HASH(id) BUCKETS 4";

/// The measured statements: name in the report, text, and number of repetitions. `#` stands for the
/// number of the repetition, and `VERSION` for the version of the catalog.
const STATEMENTS: [(&str, &str, usize); 9] = [
    ("CREATE TABLE", "CREATE TABLE d0.new# (id BIGINT, day DATE)", 200),
    ("DROP TABLE", "DROP TABLE d0.new#", 200),
    ("SHOW TABLES", "SHOW TABLES FROM d0", 3),
    ("SHOW TABLES LIKE", "SHOW TABLES FROM d0 LIKE 't12%'", 3),
    ("SHOW TABLE STATUS", "SHOW TABLE STATUS FROM d0", 3),
    ("information_schema, one table", ONE_TABLE, 20),
    ("information_schema, one database", ONE_DATABASE, 3),
    ("information_schema, all tables", "SELECT COUNT(*) FROM information_schema.tables", 3),
    ("CHECK MODULE", "CHECK MODULE 'catalog@VERSION' LIMIT 100", 1),
];
const ONE_TABLE: &str = "SELECT * FROM information_schema.columns WHERE table_schema = 'd0' AND \
                         table_name = 't10'";
const ONE_DATABASE: &str =
    "SELECT COUNT(*) FROM information_schema.tables WHERE table_schema = 'd0'";

type Client = ClientClient<Channel>;

/// Measures the statements with [`FEW`] tables and with `many`, and prints the results.
///
/// # Errors
/// If the cluster does not answer, or a statement fails.
pub async fn run(dir: &Path, many: u64) -> Result<()> {
    eprintln!("starting three frontends");
    let dir = dir.to_owned();
    let started = tokio::task::spawn_blocking(move || {
        let cluster = Cluster::start_in(&dir, 3, None);
        let leader = cluster.frontends[cluster.leader(0)].rpc();
        (cluster, leader)
    });
    let (_cluster, leader) = started.await?;
    let mut clients = Vec::new();
    for _ in 0..CONNECTIONS {
        let endpoint = Endpoint::from_shared(format!("http://{leader}"))?.tcp_nodelay(true);
        let client = ClientClient::new(endpoint.connect().await?);
        clients.push(client.max_decoding_message_size(ANSWER_BYTES_MAX));
    }
    for database in 0..DATABASES {
        execute(&clients[0], format!("CREATE DATABASE d{database}")).await?;
    }
    fill(&clients, 0..FEW).await?;
    let few = measure(&clients[0]).await?;
    fill(&clients, FEW..many).await?;
    let measured = measure(&clients[0]).await?;
    let headings = [format!("{FEW} tables"), format!("{many} tables")];
    println!("{:<34} {:>15} {:>15} {:>7}", "median in ms", headings[0], headings[1], "ratio");
    for ((name, ..), (before, after)) in STATEMENTS.iter().zip(few.into_iter().zip(measured)) {
        let [before, after] = [before, after].map(|time: Duration| time.as_secs_f64() * 1e3);
        println!("{name:<34} {before:>15.2} {after:>15.2} {:>6.2}x", after / before);
    }
    Ok(())
}

/// Runs a statement and returns its answer.
async fn execute(client: &Client, statement: String) -> Result<Option<Body>> {
    let request = ExecuteRequest {
        request: Some(execute_request::Request::Statement(statement.clone())),
        timeout_ms: TIMEOUT_MS,
        ..ExecuteRequest::default()
    };
    let answer = client.clone().execute(request).await.with_context(|| statement)?;
    Ok(answer.into_inner().body)
}

/// Creates the tables with these numbers, and prints how long that took.
async fn fill(clients: &[Client], tables: std::ops::Range<u64>) -> Result<()> {
    let (started, count) = (Instant::now(), tables.end.saturating_sub(tables.start));
    let next = Arc::new(AtomicU64::new(tables.start));
    let end = tables.end;
    let requests = clients.iter().cycle().take(CONNECTIONS * REQUESTS_PER_CONNECTION);
    let tasks: Vec<_> = requests
        .map(|client| {
            let (client, next) = (client.clone(), Arc::clone(&next));
            tokio::spawn(async move {
                loop {
                    let number = next.fetch_add(1, Ordering::Relaxed);
                    if number >= end {
                        return anyhow::Ok(());
                    }
                    create(&client, number).await?;
                    if number > 0 && number.is_multiple_of(PROGRESS_TABLES) {
                        eprintln!("{number} tables after {:.0} s", started.elapsed().as_secs_f64());
                    }
                }
            })
        })
        .collect();
    for task in tasks {
        task.await??;
    }
    let seconds = started.elapsed().as_secs_f64();
    println!("created {count} tables in {seconds:.1} s, {:.0} per second", count as f64 / seconds);
    Ok(())
}

/// Creates the table with this number. Tries again after an error, because the leader may change
/// under the load.
async fn create(client: &Client, number: u64) -> Result<()> {
    let name = format!("d{}.t{number}", number % DATABASES);
    let statement = format!("CREATE TABLE IF NOT EXISTS {name} {COLUMNS}");
    let creating = async {
        let mut attempts = interval(ATTEMPT_INTERVAL);
        loop {
            attempts.tick().await;
            if execute(client, statement.clone()).await.is_ok() {
                return;
            }
        }
    };
    timeout(CREATE_TIMEOUT, creating).await.with_context(|| format!("no success: {statement}"))
}

/// Returns the median time of each statement.
async fn measure(client: &Client) -> Result<Vec<Duration>> {
    // CHECK MODULE loads the newest snapshot and applies all later log entries. A new snapshot
    // keeps these out of the measured time.
    execute(client, "ALTER SYSTEM CREATE IMAGE".to_owned()).await?;
    let mut medians = Vec::new();
    for (name, statement, repetitions) in STATEMENTS {
        let statement = statement.replace("VERSION", &xtask::CATALOG.version());
        let mut times = Vec::new();
        for number in 0..repetitions {
            let statement = statement.replace('#', &number.to_string());
            let started = Instant::now();
            let answer = execute(client, statement).await?;
            times.push(started.elapsed());
            ensure!(!has_finding(answer.as_ref()), "{name} has found an error: {answer:?}");
        }
        times.sort_unstable();
        medians.push(times[times.len() / 2]);
    }
    Ok(medians)
}

/// Returns whether the report of `CHECK MODULE` contains an error.
fn has_finding(answer: Option<&Body>) -> bool {
    let Some(Body::Rows(rows)) = answer else { return false };
    let mut values = rows.rows.iter().flat_map(|row| &row.values);
    values.any(|value| matches!(&value.value, Some(Value::Text(text)) if text == "ERROR"))
}
