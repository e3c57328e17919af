//! Measures activations: two versions of a module are activated in turn while clients write through
//! every frontend.

use std::path::Path;
use std::time::{Duration, Instant};

use anyhow::Result;

use super::answers::ms;
use super::load::Load;
use super::report::Row;
use super::{Profile, cluster};
use crate::modules;

const FRONTENDS: usize = 3;
/// Number of clients per frontend.
const CLIENTS: [usize; FRONTENDS] = [6, 5, 5];
/// Minimum time between the beginnings of two writes of a client. Sixteen clients send up to 480
/// writes per second.
const WRITE_INTERVAL: Duration = Duration::from_millis(33);
/// Acknowledged writes per client before the activations, to measure the steady state.
const STEADY_WRITES: usize = 300;
/// Number of activations per connection.
const BATCH: usize = 10;
/// Time between two activations. A thousand take less than a minute.
const INTERVAL: Duration = Duration::from_millis(50);

/// Measures activations and the gaps that they cause.
///
/// # Errors
/// If the measurement fails.
///
/// # Panics
/// If the cluster does not form or stops serving.
pub fn run(dir: &Path, activations: usize) -> Result<Vec<Row>> {
    let cluster = cluster(dir, FRONTENDS, Profile::Lan);
    cluster.frontends[0].module(&["install", modules::KV_TWIN]).expect(0, &[]);
    let mut load = Load::new(WRITE_INTERVAL)?;
    for (at, (frontend, count)) in cluster.frontends.iter().zip(CLIENTS).enumerate() {
        load.add(at, frontend, count);
    }
    let all = [0, 1, 2];
    let steady = load.steady(&all, STEADY_WRITES);
    eprintln!("the steady state is measured");

    let began = Instant::now();
    let (mut done, mut activated) = (0, 0);
    while done < activations {
        let count = BATCH.min(activations - done);
        let statement = |number: usize| {
            let version = if number.is_multiple_of(2) { "1.0.1" } else { "1.0.0" };
            format!("ACTIVATE MODULE 'kv@{version}';")
        };
        let pause = format!("SELECT SLEEP({});", INTERVAL.as_secs_f64());
        let statements: String =
            (done..done + count).map(|number| statement(number) + &pause).collect();
        let client = cluster.frontends[(done / BATCH) % FRONTENDS].mariadb();
        client.ok(&statements);
        // The history has only the latest attempts.
        let history = client.ok("SHOW MODULE HISTORY");
        let latest = history.column("Outcome").into_iter().rev().take(count);
        activated += latest.filter(|outcome| *outcome == "activated").count();
        done += count;
        eprintln!("{done} activations, {} ms", began.elapsed().as_millis());
    }
    let swaps = load.settled(&all, began, Instant::now());
    let verdict = load.judge()?;
    let shown = cluster.assert_agreement(0);
    let gap = format!("{:.1} ms; steady {:.1} ms", ms(swaps.gap), ms(steady.gap));
    Ok(vec![
        Row::statements("activations under load", activated, activations - activated),
        Row::statements("activations: other statements", swaps.ok, swaps.failures),
        Row::slowest(&swaps, &steady),
        Row::figure("longest time without an acknowledged write", gap),
        Row::agreement(&shown),
        Row::account("activations: writes", &verdict),
    ])
}
