//! Measures a migration of many rows in steps while clients write.

use std::path::Path;
use std::time::{Duration, Instant};

use anyhow::Result;

use super::answers::ms;
use super::load::Load;
use super::report::Row;
use super::{Profile, cluster};
use crate::endurance::fill::fill;
use crate::{eventually_within, modules};

const FRONTENDS: usize = 3;
/// Number of clients per frontend.
const CLIENTS: usize = 2;
/// Size of each value, in bytes.
const VALUE_BYTES: usize = 16;
/// Acknowledged writes per client before the migration, to measure the steady state.
const STEADY_WRITES: usize = 300;
/// Time limit of the migration.
const LIMIT: Duration = Duration::from_secs(1200);

/// Measures the latencies of writes during the migration.
///
/// # Errors
/// If the measurement fails.
///
/// # Panics
/// If the cluster does not form or stops serving.
pub fn run(dir: &Path, rows: u64) -> Result<Vec<Row>> {
    let cluster = cluster(dir, FRONTENDS, Profile::Lan);
    let leader = cluster.leader(0);
    let filling = fill(&cluster.frontends[leader], rows, VALUE_BYTES);
    tokio::runtime::Runtime::new()?.block_on(filling)?;
    eprintln!("{rows} rows are written");
    cluster.frontends[0].module(&["install", modules::KV_2]).expect(0, &[]);
    let all = [0, 1, 2];
    let load = Load::start(&cluster, &all, CLIENTS)?;
    let steady = load.steady(&all, STEADY_WRITES);

    let (client, began) = (cluster.frontends[0].mariadb(), Instant::now());
    client.ok("ACTIVATE MODULE 'kv@2.0.0'");
    let activated = began.elapsed();
    eventually_within(LIMIT, "the migration has ended", || {
        let shown = client.run("SHOW MODULES").ok()?;
        let progress = shown.cell(("Version", "2.0.0"), "Migration")?;
        eprintln!("migration after {} s: {progress}", began.elapsed().as_secs());
        (progress == "NULL").then_some(())
    });
    let ended = Instant::now();
    let meanwhile = load.settled(&all, began, ended);
    let verdict = load.judge()?;
    cluster.assert_agreement(0);
    let (seconds, activated) = ((ended - began).as_secs_f64(), ms(activated));
    let took = format!("{seconds:.1} s, the activation itself {activated:.0} ms");
    Ok(vec![
        Row::figure(format!("{rows} rows migrated under load"), took),
        Row::slowest(&meanwhile, &steady),
        Row::statements("migration: statements", meanwhile.ok, meanwhile.failures),
        Row::account("migration: writes", &verdict),
    ])
}
