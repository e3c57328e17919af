//! Kills a frontend at every step of an activation and of a migration. Afterwards all frontends
//! must have the same active module, the old or the new one, and a repeated activation must
//! succeed.

use std::path::Path;

use anyhow::Result;

use super::report::{Finding, Row};
use super::{Profile, cluster};
use crate::endurance::fill::fill;
use crate::{Cluster, crash_points, eventually, modules};

const FRONTENDS: usize = 3;
/// Number of rows to migrate, which takes several steps.
const ROWS: u64 = 3_000;
/// Size of each value, in bytes.
const VALUE_BYTES: usize = 16;
/// Operations whose crash points the program reaches when it installs and activates a module.
const ACTIVATION: [&str; 4] = ["chunk", "module", "acknowledge", "activate"];

/// The frontend to kill, by its role.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Victim {
    Leader,
    Follower,
}

/// Kills the leader and a follower at each crash point, and checks the cluster after each kill.
///
/// # Errors
/// If the measurement fails.
///
/// # Panics
/// If the cluster does not form, has no common active module, or stops serving.
pub fn run(dir: &Path) -> Result<Vec<Row>> {
    // For each kill, whether the new module was active afterwards.
    let mut ends = Vec::new();
    let mut note = |victim: Victim, point: &str, is_new: bool| {
        let active = if is_new { "new" } else { "old" };
        eprintln!("{victim:?} killed at {point}: the {active} module is active");
        ends.push(is_new);
    };
    let mut frontends = cluster(&dir.join("activation"), FRONTENDS, Profile::Fast);
    for victim in [Victim::Leader, Victim::Follower] {
        for point in crash_points(&ACTIVATION) {
            note(victim, point, activation(&mut frontends, victim, point)?);
        }
    }
    drop(frontends);
    // A migration takes several steps, so the process can also be killed at the third one.
    let third = crash_points(&["migrate"]).map(|point| format!("{point}:3"));
    let points = crash_points(&["activate", "migrate"]).map(str::to_owned).chain(third);
    for point in points {
        for victim in [Victim::Leader, Victim::Follower] {
            let dir = dir.join(format!("{victim:?}-{}", point.replace(':', "-")));
            note(victim, &point, migration(&dir, victim, &point)?);
        }
    }
    let (kills, new) = (ends.len(), ends.iter().filter(|is_new| **is_new).count());
    Ok(vec![Row::new(
        "kill -9 at each step of install, activate and migrate",
        format!("{kills} kills: {} ended old, {new} ended new", kills - new),
        // With any other result, the run would have ended with an error before.
        Finding::Violations(0),
    )])
}

/// Kills a frontend while a module is installed and activated. Returns whether the new module is
/// active after the restart.
fn activation(cluster: &mut Cluster, victim: Victim, point: &str) -> Result<bool> {
    // Installs the version that is not active. It is retired first if it is installed.
    let active = versions(cluster, 0).0;
    let (file, new) =
        if active == "1.0.0" { (modules::KV_TWIN, "1.0.1") } else { (modules::KV, "1.0.0") };
    if versions(cluster, 0).1.iter().any(|version| version == new) {
        cluster.frontends[0].mariadb().ok(&format!("RETIRE MODULE 'kv@{new}'"));
    }
    let (at, asked) = arm(cluster, victim, point);
    swap(cluster, at, asked, file, new)
}

/// Kills a frontend during an activation that migrates rows. Returns whether the new module is
/// active after the restart.
fn migration(dir: &Path, victim: Victim, point: &str) -> Result<bool> {
    let mut cluster = cluster(dir, FRONTENDS, Profile::Fast);
    let leader = cluster.leader(0);
    let filling = fill(&cluster.frontends[leader], ROWS, VALUE_BYTES);
    tokio::runtime::Runtime::new()?.block_on(filling)?;
    let (at, asked) = arm(&mut cluster, victim, point);
    let is_new = swap(&mut cluster, at, asked, modules::KV_2, "2.0.0")?;
    cluster.assert_agreement(0);
    Ok(is_new)
}

/// Restarts a frontend with the role `victim`, so that it kills itself when it reaches the crash
/// point. Makes it the leader again if it was. Returns its position and that of a frontend to send
/// statements to.
fn arm(cluster: &mut Cluster, victim: Victim, point: &str) -> (usize, usize) {
    let at = match victim {
        Victim::Leader => cluster.leader(0),
        Victim::Follower => cluster.follower(),
    };
    let asked = (at + 1) % FRONTENDS;
    // After a kill, the frontend would apply the previous activation again, and end at the crash
    // point of that one.
    cluster.frontends[at].stop();
    cluster.frontends[at].start_to_crash(point);
    cluster.frontends[at].wait_ready();
    if victim == Victim::Leader {
        let transfer =
            format!("ALTER SYSTEM TRANSFER LEADER TO \"{}\"", cluster.frontends[at].address());
        eventually("the frontend leads again", || {
            (cluster.leader(asked) == at
                || cluster.frontends[asked].mariadb().run(&transfer).is_ok())
            .then_some(())
        });
    }
    (at, asked)
}

/// Installs and activates a module until the frontend at `at` has ended at its crash point, and
/// restarts it. Returns whether the new module is active then. If it is not, activates it.
fn swap(cluster: &mut Cluster, at: usize, asked: usize, file: &str, new: &str) -> Result<bool> {
    let activate = format!("ACTIVATE MODULE 'kv@{new}'");
    // An error is allowed, because the frontend may have lost its leader.
    let installed = cluster.frontends[asked].module(&["install", file]);
    if installed.code == Some(0) && cluster.frontends[at].runs() {
        let _ = cluster.frontends[asked].mariadb().run(&activate);
    }
    cluster.frontends[at].wait_end();
    cluster.frontends[at].start();
    cluster.wait_whole();
    let shown = agreed(cluster);
    let is_new = shown.0 == new;
    anyhow::ensure!(is_new || shown.1.contains(&shown.0), "no module is active: {shown:?}");
    if !is_new {
        eventually("the module is installed", || {
            let installed = cluster.frontends[asked].module(&["install", file]);
            (installed.code == Some(0)).then_some(())
        });
        eventually("the module is active", || {
            let _ = cluster.frontends[asked].mariadb().run(&activate);
            (versions(cluster, asked).0 == new).then_some(())
        });
    }
    eventually("no migration is running", || {
        let shown = cluster.frontends[asked].mariadb().run("SHOW MODULES").ok()?;
        shown.column("Migration").iter().all(|cell| *cell == "NULL").then_some(())
    });
    agreed(cluster);
    cluster.assert_agreement(asked);
    Ok(is_new)
}

/// Returns the active version and all installed versions that a frontend shows.
fn versions(cluster: &Cluster, at: usize) -> (String, Vec<String>) {
    let shown = cluster.frontends[at].mariadb().ok("SHOW MODULES");
    let (states, all) = (shown.column("State"), shown.column("Version"));
    let running = |state: &&str| matches!(*state, "ACTIVE" | "MIGRATING");
    let active = states.iter().position(running).map(|at| all[at].to_owned());
    let installed = states.iter().zip(&all).filter(|(state, _)| **state != "RETIRED");
    (active.unwrap_or_default(), installed.map(|(_, version)| (*version).to_owned()).collect())
}

/// Waits until all frontends show the same versions, and returns these.
fn agreed(cluster: &Cluster) -> (String, Vec<String>) {
    eventually("all frontends show the same modules", || {
        let shown: Vec<_> = (0..FRONTENDS).map(|at| versions(cluster, at)).collect();
        shown.iter().all(|one| *one == shown[0]).then(|| shown[0].clone())
    })
}
