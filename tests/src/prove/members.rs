//! Adds, replaces and drops frontends while clients write.

use std::path::Path;
use std::time::Instant;

use anyhow::{Context, Result};

use super::load::{Load, WRITE_INTERVAL};
use super::report::Row;
use super::{Profile, cluster, join};
use crate::{Cluster, Frontend, eventually};

/// Number of clients per frontend that stays in the cluster.
const CLIENTS: usize = 2;
/// Positions of the frontends that stay. Their clients must not notice the changes.
const STAYING: [usize; 3] = [0, 1, 2];
/// Acknowledged writes per client between two steps.
const WRITES_BETWEEN: usize = 20;

/// Grows the cluster to five frontends, replaces a dead one, and shrinks it to three.
///
/// # Errors
/// If the measurement fails.
///
/// # Panics
/// If the cluster does not form or stops serving.
pub fn run(dir: &Path) -> Result<Vec<Row>> {
    let mut cluster = cluster(dir, 1, Profile::Fast);
    let mut load = Load::new(WRITE_INTERVAL)?;
    load.add(0, &cluster.frontends[0], CLIENTS);
    let began = Instant::now();
    let mut staying = vec![0];
    for size in 2..=5 {
        let at = join(&mut cluster, "FOLLOWER", 0);
        cluster.wait_whole();
        if STAYING.contains(&at) {
            load.add(at, &cluster.frontends[at], CLIENTS);
            staying.push(at);
        }
        step(&load, &staying, &format!("{size} frontends"));
    }
    // Kills one of the last two frontends and replaces it.
    let leader = cluster.leader(0);
    let victim = [4, 3].into_iter().find(|at| *at != leader).context("one of two does not lead")?;
    cluster.frontends[victim].kill();
    step(&load, &staying, "a frontend was killed");
    drop_one(&mut cluster, victim);
    join(&mut cluster, "FOLLOWER", 0);
    cluster.wait_whole();
    step(&load, &staying, "the killed frontend was replaced");
    // Drops the last two frontends. The others have clients.
    for _ in 0..2 {
        let last = cluster.frontends.len() - 1;
        let leader = cluster.leader(0);
        if leader == last {
            let to = cluster.frontends[0].address();
            let order = format!("ALTER SYSTEM TRANSFER LEADER TO \"{to}\"");
            cluster.frontends[leader].mariadb().ok(&order);
        }
        let mut dropped = drop_one(&mut cluster, last);
        dropped.wait_end();
        step(&load, &staying, "a frontend was dropped and has ended");
    }
    cluster.wait_whole();
    let seen = load.seen(&staying, began, Instant::now());
    let verdict = load.judge()?;
    cluster.assert_agreement(0);
    let what = "1 -> 3 -> 5, one replaced, -> 3";
    let gap = format!("max {} ms", seen.gap.as_millis());
    Ok(vec![
        Row::statements(format!("{what}: statements"), seen.ok, seen.failures),
        Row::figure("the same: no writes", gap),
        Row::account("the same: writes", &verdict),
    ])
}

/// Waits for more writes after a change of the membership, and prints the longest gap.
fn step(load: &Load, staying: &[usize], what: &str) {
    let began = Instant::now();
    let ended = load.wait(staying, began, WRITES_BETWEEN);
    let gap = load.seen(staying, began, ended).gap;
    eprintln!("members: {what}; longest gap since then {} ms", gap.as_millis());
}

/// Drops the follower at position `at` and waits until the first frontend does not show it any
/// more. Returns the dropped frontend, whose process may still run.
fn drop_one(cluster: &mut Cluster, at: usize) -> Frontend {
    let address = cluster.frontends[at].address();
    let client = cluster.frontends[0].mariadb();
    client.ok(&format!("ALTER SYSTEM DROP FOLLOWER \"{address}\""));
    eventually("a dropped frontend is not shown", || {
        let shown = client.run("SHOW FRONTENDS").ok()?;
        shown.of_frontend(&cluster.frontends[at], "Name").is_none().then_some(())
    });
    cluster.frontends.remove(at)
}
