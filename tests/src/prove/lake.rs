//! Measures appends to Iceberg tables while the leader is killed and the catalog is replaced again
//! and again. Afterwards two engines count the rows.

use std::path::Path;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicUsize, Ordering};
use std::sync::mpsc::{RecvTimeoutError, channel};
use std::thread;
use std::time::{Duration, Instant};

use anyhow::{Context, Result, ensure};
use tokio::runtime::Runtime;
use tokio::task::JoinHandle;
use tokio::time::{MissedTickBehavior, interval, interval_at};

use super::answers::Answers;
use super::report::{Finding, Row, Times};
use super::{Profile, settle};
use crate::endurance::history::Ended;
use crate::lake::appender::{self, Appender, Events};
use crate::lake::http::Client;
use crate::lake::{self, Python, Rows};
use crate::{Cluster, Mariadb, modules};

const FRONTENDS: usize = 3;
/// Number of writers of each table. Their commits conflict now and then.
const WRITERS: usize = 2;
const NAMESPACE: &str = "proof";
const KILL_INTERVAL: Duration = Duration::from_secs(5);
const SWAP_INTERVAL: Duration = Duration::from_secs(2);

/// Options of the measurement.
#[derive(Debug, Clone, clap::Args)]
pub struct Options {
    /// Number of times that the leader is killed, one every five seconds
    #[arg(long, default_value_t = 12)]
    pub kills: u32,
    /// Number of tables
    #[arg(long, default_value_t = 20)]
    pub tables: usize,
    /// Appends per second, over all tables
    #[arg(long, default_value_t = 40)]
    pub rate: u32,
}

/// Measures appends during kills and swaps, and counts the rows.
///
/// # Errors
/// If the measurement fails.
///
/// # Panics
/// If the cluster does not form or stops serving.
pub fn run(dir: &Path, options: &Options) -> Result<Vec<Row>> {
    let mut cluster =
        Cluster::start_prepared(dir, FRONTENDS, None, |_, next| settle(next, Profile::Fast));
    lake::create(&cluster, &dir.join("warehouse"));
    cluster.frontends[0].module(&["install", modules::CATALOG_2]).expect(0, &[]);
    let python = Python::of(&cluster);
    let load = Load::start(&cluster, &python, dir, options)?;
    load.answers.wait(&[0], Instant::now(), 1);

    let (stop, stopped) = channel::<()>();
    let clients: Vec<_> = cluster.frontends.iter().map(crate::Frontend::mariadb).collect();
    let swapping = thread::spawn(move || {
        let mut swaps = 0;
        while stopped.recv_timeout(SWAP_INTERVAL) == Err(RecvTimeoutError::Timeout) {
            swaps += u32::from(swap(&clients, swaps));
        }
        swaps
    });
    let mut gaps = Times::default();
    let mut pace = load.runtime.block_on(async { interval(KILL_INTERVAL) });
    for kill in 1..=options.kills {
        pace.reset();
        let killed = Instant::now();
        let leader = cluster.leader(0);
        cluster.frontends[leader].kill();
        cluster.frontends[leader].start();
        cluster.wait_whole();
        load.runtime.block_on(pace.tick());
        let seen = load.answers.seen(&[0], killed, Instant::now());
        gaps.push(seen.gap);
        let (gap, ok) = (seen.gap.as_millis(), seen.ok);
        eprintln!("kill {kill}: {gap} ms without a commit, {ok} commits until the next kill");
    }
    drop(stop);
    let swaps = swapping.join().expect("the swapping thread does not panic");
    let finished = load.finish()?;
    cluster.wait_whole();
    let shown = cluster.assert_agreement(0);
    let counted = count(&python, &finished.rows)?;

    let Events { conflicts, unknown, found } = finished.events;
    let appends: usize = finished.rows.iter().sum();
    let what = format!("{appends} appends, {} kills, {swaps} swaps: rows", options.kills);
    let answers = format!(
        "{unknown} commits without an outcome, of which {found} had taken effect; {conflicts} \
         conflicts"
    );
    let snapshots = format!("{} for {appends} appends", finished.snapshots);
    Ok(vec![
        Row::new(what, counted.text, Finding::Violations(counted.wrong_tables)),
        Row::new("snapshots", snapshots, Finding::Violations(finished.snapshots.abs_diff(appends))),
        Row::figure("no commits after a kill", gaps.to_string()),
        Row::figure("lost answers", answers),
        Row::agreement(&shown),
    ])
}

/// Activates the version of the catalog that is not active. Returns whether a frontend has
/// confirmed it.
fn swap(clients: &[Mariadb], swaps: u32) -> bool {
    // Version 1 lacks a relation, so that only a rollback returns to it without a token.
    let change = match swaps.is_multiple_of(2) {
        true => "ACTIVATE MODULE 'catalog@2.0.0'",
        false => "ROLLBACK MODULE",
    };
    let activate = format!("SET query_timeout = 2; {change}");
    // One frontend may have been killed just now.
    clients.iter().any(|client| match client.run(&activate) {
        Ok(_) => true,
        // The answer to an earlier attempt was lost.
        Err(error) => error.contains("is active already"),
    })
}

/// The running writers.
struct Load {
    runtime: Runtime,
    answers: Arc<Answers>,
    stop: Arc<AtomicBool>,
    /// For each table, the number of the next row.
    next: Vec<Arc<AtomicUsize>>,
    writers: Vec<JoinHandle<Result<(Events, Appender)>>>,
}

/// The results of the writers.
struct Finished {
    /// For each table, the number of acknowledged appends.
    rows: Vec<usize>,
    /// The number of snapshots of all tables.
    snapshots: usize,
    events: Events,
}

impl Load {
    fn start(cluster: &Cluster, python: &Python, dir: &Path, options: &Options) -> Result<Self> {
        let Options { kills, tables, rate } = options;
        // Half of them stay unused, unless the cluster needs longer to recover.
        let seconds = 2 * KILL_INTERVAL * (kills + 2);
        let count = usize::try_from(seconds.as_secs() * u64::from(*rate))? / tables + WRITERS;
        let rows = Arc::new(Rows::prepare(python, &dir.join("rows"), count));
        let mut threads = tokio::runtime::Builder::new_multi_thread();
        let runtime = threads.worker_threads(1).enable_all().build()?;
        let addresses = lake::addresses(cluster);
        let mut client = Client::new(addresses.clone(), 0);
        runtime.block_on(appender::create_namespace(&mut client, NAMESPACE))?;

        let all = u32::try_from(tables * WRITERS)?;
        let every = Duration::from_secs(1) * all / *rate;
        let began = tokio::time::Instant::now();
        let (answers, stop) = (Arc::<Answers>::default(), Arc::<AtomicBool>::default());
        let (mut next, mut writers) = (Vec::new(), Vec::new());
        for table in 0..*tables {
            let name = format!("t{table:02}");
            runtime.block_on(appender::create_table(&mut client, NAMESPACE, &name))?;
            let row = Arc::new(AtomicUsize::new(0));
            for writer in 0..WRITERS {
                let client = Client::new(addresses.clone(), table + writer);
                let appender = Appender::new(client, NAMESPACE, &name, Arc::clone(&rows));
                let number = answers.add_client(0);
                let (row, stop) = (Arc::clone(&row), Arc::clone(&stop));
                // The writers take turns. If all wrote at once, a pause of the cluster between two
                // of these times would not be seen, and one during them would look longer.
                let pace = (began + every * u32::try_from(number)? / all, every);
                let writing = write(appender, row, number, Arc::clone(&answers), stop, pace);
                writers.push(runtime.spawn(writing));
            }
            next.push(row);
        }
        Ok(Self { runtime, answers, stop, next, writers })
    }

    /// Stops the writers after their current appends.
    fn finish(self) -> Result<Finished> {
        self.stop.store(true, Ordering::Relaxed);
        let (mut events, mut snapshots) = (Events::default(), 0);
        for (number, writer) in self.writers.into_iter().enumerate() {
            let (own, mut appender) =
                self.runtime.block_on(writer).context("a writer panicked")??;
            events.conflicts += own.conflicts;
            events.unknown += own.unknown;
            events.found += own.found;
            // The last writer of a table has seen all appends.
            if number % WRITERS == WRITERS - 1 {
                snapshots += self.runtime.block_on(appender.snapshots())?.len();
            }
        }
        let rows = self.next.iter().map(|next| next.load(Ordering::Relaxed)).collect();
        Ok(Finished { rows, snapshots, events })
    }
}

/// Appends the next row of a table again and again. Each append that was begun is also finished, so
/// in the end all rows below `next` are acknowledged. `pace` is the time of the first append and
/// the interval from one to the next.
async fn write(
    mut appender: Appender,
    next: Arc<AtomicUsize>,
    number: usize,
    answers: Arc<Answers>,
    stop: Arc<AtomicBool>,
    (first, every): (tokio::time::Instant, Duration),
) -> Result<(Events, Appender)> {
    let mut events = Events::default();
    let mut pace = interval_at(first, every);
    pace.set_missed_tick_behavior(MissedTickBehavior::Skip);
    while !stop.load(Ordering::Relaxed) {
        pace.tick().await;
        let (row, sent) = (next.fetch_add(1, Ordering::Relaxed), Instant::now());
        let own = appender.append(row).await?;
        answers.note(number, Ended::Ok, sent.elapsed());
        events.conflicts += own.conflicts;
        events.unknown += own.unknown;
        events.found += own.found;
    }
    Ok((events, appender))
}

/// The rows that the engines have counted.
struct Counted {
    text: String,
    /// Number of tables that do not have exactly one row for each acknowledged append.
    wrong_tables: usize,
}

/// Lets PyIceberg and DuckDB count the rows of each table, and compares the numbers with the
/// acknowledged appends.
fn count(python: &Python, rows: &[usize]) -> Result<Counted> {
    let printed = python.run("count.py", &[NAMESPACE]);
    let (mut sums, mut wrong_tables) = ([0; 4], 0);
    ensure!(printed.lines().count() == rows.len(), "not all tables are listed: {printed}");
    for (line, wanted) in printed.lines().zip(rows) {
        let numbers = line.split(' ').skip(1).map(str::parse::<usize>);
        let numbers: Vec<_> = numbers.collect::<Result<_, _>>().context("a count is a number")?;
        ensure!(numbers.len() == sums.len(), "no counts: {line}");
        if numbers.iter().any(|number| number != wanted) {
            eprintln!("{line}, but {wanted} appends were acknowledged");
            wrong_tables += 1;
        }
        sums.iter_mut().zip(numbers).for_each(|(sum, number)| *sum += number);
    }
    let [rows, ids, duck_rows, duck_ids] = sums;
    let text = format!("PyIceberg {rows} ({ids} ids), DuckDB {duck_rows} ({duck_ids} ids)");
    Ok(Counted { text, wrong_tables })
}
