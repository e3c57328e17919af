//! Checks that reads on observers are not stale, and that writes through observers are neither lost
//! nor repeated when leaders are killed.

use std::path::Path;
use std::time::Instant;

use anyhow::{Result, bail};
use quorate::proto::client::Consistency;
use tokio::runtime::Runtime;

use super::load::Load;
use super::observers::put;
use super::report::{Finding, Row};
use super::{Options, Profile, cluster, join};
use crate::Cluster;
use crate::endurance::client::Client;

const VOTERS: usize = 3;
/// Positions of the observers.
const OBSERVERS: [usize; 2] = [3, 4];
/// Number of writes that are read back immediately: once with linearizable reads, and once with the
/// LSN of the write as token.
const READS: usize = 300;
/// Number of writes by SQL statements that are read back. Each needs two runs of the `mariadb`
/// client, so there are fewer.
const STATEMENTS: usize = 20;
/// Number of clients per observer that write while leaders are killed.
const CLIENTS: usize = 3;
/// Maximum number of leaders that are killed.
const KILLS_MAX: usize = 5;
/// Acknowledged writes of each client before and after a kill.
const WRITES_AROUND: usize = 10;

/// Measures reads and writes through observers.
///
/// # Errors
/// If the measurement fails.
///
/// # Panics
/// If the cluster does not form or stops serving.
pub fn run(dir: &Path, options: &Options) -> Result<Vec<Row>> {
    let mut cluster = cluster(dir, VOTERS, Profile::Fast);
    for at in OBSERVERS {
        join(&mut cluster, "OBSERVER", at % VOTERS);
    }
    cluster.wait_whole();
    let runtime = Runtime::new()?;
    let linearizable = runtime.block_on(read_back(&cluster, true))?;
    let by_token = runtime.block_on(read_back(&cluster, false))?;
    let by_set = read_by_statements(&cluster);
    let row = |what, stale: usize, of: usize| {
        Row::new(what, format!("{stale} of {of} stale"), Finding::Violations(stale))
    };
    Ok(vec![
        row("linearizable read on an observer, after a write anywhere", linearizable, READS),
        row("read on an observer, with the writer's LSN as token", by_token, READS),
        row("the same in SQL: SET wait_lsn", by_set, STATEMENTS),
        write_through(&mut cluster, options)?,
    ])
}

fn clients(cluster: &Cluster, positions: &[usize]) -> Vec<Client> {
    let of = |at: &usize| Client::new(vec![cluster.frontends[*at].rpc()], 0);
    positions.iter().map(of).collect()
}

/// Writes through each voter in turn and reads each write on an observer immediately. Counts the
/// reads that miss the write.
async fn read_back(cluster: &Cluster, is_linearizable: bool) -> Result<usize> {
    let mut writers = clients(cluster, &[0, 1, 2]);
    let mut readers = clients(cluster, &OBSERVERS);
    let mut stale = 0;
    for number in 0..READS {
        let value = format!("{is_linearizable} {number}").into_bytes();
        let writer = number % writers.len();
        let lsn = put(&mut writers[writer], b"read back", &value).await?;
        let (consistency, token) = match is_linearizable {
            true => (Consistency::Linearizable, 0),
            false => (Consistency::Session, lsn),
        };
        let reader = number % readers.len();
        let read = kv::Request::Get { key: b"read back" };
        let answer = readers[reader].call_after(&read, consistency, token).await;
        let answer = answer.map_err(|miss| anyhow::anyhow!("a read on an observer: {miss:?}"))?;
        match kv::Response::unpack(&answer)? {
            kv::Response::Get(found) => {
                stale += usize::from(found.is_none_or(|(found, _)| found != value));
            }
            other => bail!("a get was answered by {other:?}"),
        }
    }
    Ok(stale)
}

/// Works like [`read_back`], with SQL statements and the writer's LSN as token.
fn read_by_statements(cluster: &Cluster) -> usize {
    let mut stale = 0;
    for number in 0..STATEMENTS {
        let writer = cluster.frontends[number % VOTERS].mariadb();
        let written = writer.ok(&format!("PUT statement v{number}; SELECT @@last_lsn AS lsn"));
        let lsn = written.column("lsn")[0].to_owned();
        let reader = cluster.frontends[OBSERVERS[number % OBSERVERS.len()]].mariadb();
        let shown = reader.ok(&format!("SET wait_lsn = '{lsn}'; GET statement"));
        stale += usize::from(shown.column("value") != [format!("v{number}")]);
    }
    stale
}

/// Runs clients that write through the observers while leaders are killed.
fn write_through(cluster: &mut Cluster, options: &Options) -> Result<Row> {
    let load = Load::start(cluster, &OBSERVERS, CLIENTS)?;
    for kill in 1..=options.runs.min(KILLS_MAX) {
        load.wait(&OBSERVERS, Instant::now(), WRITES_AROUND);
        let leader = cluster.leader(OBSERVERS[0]);
        let event = Instant::now();
        cluster.frontends[leader].kill();
        let ended = load.wait(&OBSERVERS, event, WRITES_AROUND);
        let gap = load.seen(&OBSERVERS, event, ended).gap;
        eprintln!("writes through observers, kill {kill}: {} ms without a write", gap.as_millis());
        cluster.frontends[leader].start();
        cluster.wait_whole();
    }
    let verdict = load.judge()?;
    cluster.assert_agreement(0);
    Ok(Row::account("writes through observers, leaders killed", &verdict))
}
