//! Commits to a lake with open branches, beside lakes with one tag and with neither. The times to
//! create a branch and to merge all tables.

use std::time::Instant;

use anyhow::{Result, ensure};
use futures_util::future::try_join_all;
use serde_json::json;

use super::{Catalog, FIRST_SNAPSHOTS, Worker, client_of, create};
use crate::bench::lake::site::{Server, Site};
use crate::bench::lake::{Options, sql};
use crate::bench::report::{self, Spread};
use crate::bench::{Operation, System};

/// Number of open branches.
const BRANCHES: usize = 100;

/// Measures three catalogs of one cluster, and prints the results.
pub async fn run(site: &Site, options: &Options) -> Result<()> {
    let branches = filled(site, options, "branches").await?;
    let tagged = filled(site, options, "tagged").await?;
    let plain = filled(site, options, "plain").await?;
    let frontend = &site.cluster.frontends[0];
    sql(frontend, "CREATE TAG one ON CATALOG tagged")?;
    // The times do not include the start of a client.
    let mut connection = frontend.mariadb().open();
    connection.run("SELECT 1");
    let mut timed = |statement: &str| {
        let began = Instant::now();
        let answer = connection.run(statement);
        ensure!(!answer.contains("ERROR "), "{statement}: {answer}");
        anyhow::Ok((began.elapsed().as_secs_f64() * 1e3, answer))
    };

    eprintln!("{BRANCHES} branches, each with {} written tables", options.clients);
    let mut creations = Vec::new();
    for number in 0..BRANCHES {
        creations.push(timed(&format!("CREATE BRANCH b{number} ON CATALOG branches"))?.0);
        write_branch(&branches, &format!("b{number}"), 1).await?;
        // Each branch begins at another moment, and so holds other snapshots.
        for catalog in [&branches, &tagged, &plain] {
            advance(catalog).await?;
        }
    }
    println!("{}", report::header());
    let ours: [&dyn System; 2] = [&branches, &tagged];
    options.rounds.compare("commit", (Operation::Put, options.clients), &ours, &[&plain]).await?;
    println!("{:<32} {:>10} {:>21}", "work", "ms", "min..max");
    print("create a branch", creations);

    timed("CREATE BRANCH daily ON CATALOG branches")?;
    let mut merges = Vec::new();
    for _ in 0..options.rounds.count {
        write_branch(&branches, "daily", options.tables).await?;
        let (ms, answer) = timed("MERGE BRANCH daily INTO branches")?;
        let is_whole = answer.contains(&format!("\n{}\t", options.tables));
        ensure!(is_whole, "the merge has not changed all tables: {answer}");
        merges.push(ms);
    }
    print(&format!("merge {} changed tables", options.tables), merges);
    Ok(())
}

/// Creates a catalog with tables whose commits each add a snapshot and expire one.
async fn filled<'a>(site: &'a Site, options: &Options, name: &'static str) -> Result<Catalog<'a>> {
    create(site, name).await?;
    let mut catalog = Catalog { name, site, server: Server::Quorate, workers: Vec::new() };
    let client = |number| client_of(site, name, number);
    catalog.fill(client, options, &json!({}), (FIRST_SNAPSHOTS, FIRST_SNAPSHOTS)).await?;
    Ok(catalog)
}

/// Lets each worker commit to its next table in the lake.
async fn advance(catalog: &Catalog<'_>) -> Result<()> {
    let workers = catalog.workers.iter();
    let commits =
        workers.map(|worker| async move { worker.lock().await.send(Operation::Put).await });
    try_join_all(commits).await.map(drop)
}

/// Lets each worker append to at most `count` of its tables on a branch.
async fn write_branch(catalog: &Catalog<'_>, branch: &str, count: usize) -> Result<()> {
    let prefix = format!("{}-branch-{branch}", catalog.name);
    let appends = catalog.workers.iter().enumerate().map(|(number, worker)| {
        let mut client = client_of(catalog.site, &prefix, number);
        async move {
            let mut worker = worker.lock().await;
            let Worker { files, tables, next, .. } = &mut *worker;
            for table in tables.iter().cycle().skip(*next).take(count.min(tables.len())) {
                let mut fork = table.load(&mut client, files).await?;
                let commit = fork.prepare(files, 1, usize::MAX).await?;
                fork.send(&mut client, "POST", commit).await?;
            }
            anyhow::Ok(())
        }
    });
    try_join_all(appends).await.map(drop)
}

fn print(work: &str, times_ms: Vec<f64>) {
    let Spread { median, min, max } = Spread::of(times_ms);
    let range = format!("{min:.1}..{max:.1}");
    println!("{work:<32} {median:>10.1} {range:>21}");
}
