//! Measures the drop of a database with very many partitions while clients change other databases.

use std::path::Path;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::{Duration, Instant};

use anyhow::{Context, Result};
use quorate::proto::client::ExecuteRequest;
use quorate::proto::client::client_client::ClientClient;
use quorate::proto::client::execute_request::Request;
use quorate::proto::client::execute_response::Body;
use tokio::runtime::Runtime;
use tokio::task::JoinSet;
use tonic::transport::Channel;

use super::answers::{Answers, ms};
use super::load::{WRITE_INTERVAL, pace};
use super::report::Row;
use super::{Profile, settle};
use crate::endurance::history::Ended;
use crate::{Cluster, Frontend, eventually_within};

const FRONTENDS: usize = 3;
/// Number of clients that create the tables.
const CREATORS: usize = 4;
/// Partitions per table: one for each day of eight years.
const PARTITIONS: u64 = 2922;
/// Number of clients per frontend that change other databases.
const CLIENTS: usize = 2;
/// Acknowledged statements per client before the drop, to measure the steady state.
const STEADY_WRITES: usize = 1000;
/// Time within which the rows must be removed.
const LIMIT: Duration = Duration::from_secs(600);

/// Measures the drop of a database with at least `partitions` partitions.
///
/// # Errors
/// If the measurement fails.
///
/// # Panics
/// If the cluster does not form or stops serving.
pub fn run(dir: &Path, partitions: u64) -> Result<Vec<Row>> {
    let prepare = |_, frontend: &mut Frontend| settle(frontend, Profile::Lan);
    let cluster = Cluster::start_prepared(dir, FRONTENDS, None, prepare);
    let leader = &cluster.frontends[cluster.leader(0)];
    let runtime = Runtime::new()?;
    let tables = partitions.div_ceil(PARTITIONS);
    runtime.block_on(create(leader, tables))?;
    let partitions = tables * PARTITIONS;
    eprintln!("{tables} tables with {partitions} partitions are created");

    let (answers, stop) = (Arc::<Answers>::default(), Arc::<AtomicBool>::default());
    let mut writers = JoinSet::new();
    let all: Vec<_> = (0..FRONTENDS).collect();
    for at in all.repeat(CLIENTS) {
        let (number, address) = (answers.add_client(at), cluster.frontends[at].rpc());
        let writing = write(address, number, Arc::clone(&answers), Arc::clone(&stop));
        writers.spawn_on(writing, runtime.handle());
    }
    let steady = answers.steady(&all, STEADY_WRITES);
    eprintln!("the steady state is measured");

    let mut client = runtime.block_on(connect(&leader.rpc()))?;
    let began = Instant::now();
    runtime.block_on(execute(&mut client, "DROP DATABASE large FORCE"))?;
    let dropped = ms(began.elapsed());
    eventually_within(LIMIT, "all rows are removed", || {
        // A new `mariadb` process for each check would take processor time from the frontends.
        let jobs = runtime.block_on(execute(&mut client, "SELECT 1 FROM quorate.jobs")).ok()?;
        matches!(jobs, Some(Body::Rows(left)) if left.rows.is_empty()).then_some(())
    });
    let ended = Instant::now();
    let meanwhile = answers.settled(&all, began, ended);
    stop.store(true, Ordering::Relaxed);
    runtime.block_on(join_all(writers))?;
    cluster.assert_agreement(0);
    let seconds = (ended - began).as_secs_f64();
    let took = format!("answered after {dropped:.1} ms, all rows removed after {seconds:.1} s");
    let rate = format!("{:.0}; steady {:.0}", meanwhile.rate(), steady.rate());
    let clients = format!("{} paced clients", FRONTENDS * CLIENTS);
    Ok(vec![
        Row::figure(format!("DROP DATABASE with {partitions} partitions"), took),
        Row::figure(format!("statements per second meanwhile, {clients}"), rate),
        Row::slowest(&meanwhile, &steady),
        Row::statements("drop: other statements", meanwhile.ok, meanwhile.failures),
    ])
}

/// Waits until all tasks have ended. If one fails, returns its error at once and aborts the others.
async fn join_all(mut tasks: JoinSet<Result<()>>) -> Result<()> {
    while let Some(ended) = tasks.join_next().await {
        ended??;
    }
    Ok(())
}

type Client = ClientClient<Channel>;

async fn connect(address: &str) -> Result<Client> {
    let channel = Channel::from_shared(format!("http://{address}"))?.tcp_nodelay(true);
    Ok(ClientClient::new(channel.connect().await?))
}

async fn execute(client: &mut Client, statement: &str) -> Result<Option<Body>> {
    let request = Some(Request::Statement(statement.to_owned()));
    let request = ExecuteRequest { request, ..ExecuteRequest::default() };
    let answer = client.execute(request).await.with_context(|| statement.to_owned())?;
    Ok(answer.into_inner().body)
}

/// Creates tables with [`PARTITIONS`] partitions each in the database `large`.
async fn create(frontend: &Frontend, tables: u64) -> Result<()> {
    execute(&mut connect(&frontend.rpc()).await?, "CREATE DATABASE large").await?;
    let mut creators = JoinSet::new();
    for creator in 0..CREATORS as u64 {
        let address = frontend.rpc();
        creators.spawn(async move {
            let mut client = connect(&address).await?;
            for table in (creator..tables).step_by(CREATORS) {
                let statement = format!(
                    "CREATE TABLE large.t{table} (d DATE, v INT) PARTITION BY RANGE(d) \
                     (START ('2000-01-01') END ('2008-01-01') EVERY (INTERVAL 1 DAY))"
                );
                execute(&mut client, &statement).await?;
            }
            anyhow::Ok(())
        });
    }
    join_all(creators).await
}

/// Changes a database at the pace of [`WRITE_INTERVAL`] until `stop` is set. No other client uses
/// this database.
async fn write(
    address: String,
    number: usize,
    answers: Arc<Answers>,
    stop: Arc<AtomicBool>,
) -> Result<()> {
    let mut client = connect(&address).await?;
    execute(&mut client, &format!("CREATE DATABASE w{number}")).await?;
    let mut pace = pace(WRITE_INTERVAL);
    for change in 0_u64.. {
        pace.tick().await;
        if stop.load(Ordering::Relaxed) {
            break;
        }
        let statement = format!("ALTER DATABASE w{number} SET ('n' = '{change}')");
        let sent = Instant::now();
        let answer = execute(&mut client, &statement).await;
        let ended = if answer.is_ok() { Ended::Ok } else { Ended::Failed };
        answers.note(number, ended, sent.elapsed());
    }
    Ok(())
}
