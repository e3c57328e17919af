//! Checks that a cluster without clients appends no log entries.

use std::path::Path;
use std::time::Duration;

use super::report::{Finding, Row};
use super::{Profile, cluster, join};
use crate::eventually;

const VOTERS: usize = 3;
const OBSERVERS: usize = 2;
/// Time during which no entry may be appended.
const QUIET: Duration = Duration::from_secs(10);

/// Checks that the log of an idle cluster does not grow.
///
/// # Panics
/// If the cluster does not form or does not settle.
pub fn run(dir: &Path) -> Vec<Row> {
    let mut cluster = cluster(dir, VOTERS, Profile::Fast);
    for _ in 0..OBSERVERS {
        join(&mut cluster, "OBSERVER", 1);
    }
    cluster.wait_whole();
    // The last entry of a new frontend says that it can run the module.
    eventually("all frontends have acknowledged the module", || {
        let shown = cluster.frontends[0].mariadb().run("SHOW MODULES").ok()?;
        let acknowledged = shown.column("AcknowledgedBy")[0].split(',').count();
        (acknowledged == VOTERS + OBSERVERS).then_some(())
    });
    let (before, _) = cluster.assert_agreement(0).position();
    std::thread::park_timeout(QUIET);
    let (after, _) = cluster.assert_agreement(0).position();
    let what = format!("idle for {} s: {VOTERS} followers, {OBSERVERS} observers", QUIET.as_secs());
    let lsns = format!("LSN {before} -> {after}");
    vec![Row::new(what, lsns, Finding::Violations(usize::from(before != after)))]
}
