//! Creates many tables, each with eight columns and a snapshot, and reports what they take.

use std::collections::BTreeSet;
use std::path::Path;
use std::thread::sleep;
use std::time::{Duration, Instant};

use anyhow::{Context, Result};
use serde_json::json;

use super::content::{Content, TABLES_PER_DATABASE, names};
use super::fleet::{FRONTENDS, Fleet, WAREHOUSE};
use super::levels;
use super::pulse::Pulse;
use super::samples::Sampler;
use crate::prove::{Finding, Row};

/// Number of tables in a transaction that creates them. With more, the catalog does not list all
/// their folders, and takes the others for shared ones.
const CREATED_AT_ONCE: usize = 25;
/// Minimum time between the beginnings of two transactions.
const INTERVAL: Duration = Duration::from_millis(250);
/// The time without requests before the last sample.
const REST: Duration = Duration::from_secs(60);

pub(super) fn run(dir: &Path, out: &Path, count: usize) -> Result<Vec<Row>> {
    let content = Content::prepare(&dir.join(WAREHOUSE))?;
    let mut fleet = Fleet::start(dir, out)?;
    let pulse = Pulse::new("tables");
    let sampler = Sampler::start(&fleet, vec![pulse.clone()], out)?;
    let all = Vec::from_iter(0..count);
    for (database, at) in all.chunks(TABLES_PER_DATABASE).zip((0..FRONTENDS).cycle()) {
        fleet.sql(&format!("CREATE DATABASE lake.{}", names(database[0]).0))?;
        for tables in database.chunks(CREATED_AT_ONCE) {
            let began = Instant::now();
            let changes = Vec::from_iter(tables.iter().map(|table| content.creation(*table)));
            let body = json!({ "table-changes": changes });
            let created = fleet.client.persist(at, "/v1/lake/transactions/commit", &body);
            fleet
                .check()
                .and(created)
                .with_context(|| format!("after {} tables", pulse.count()))?;
            for table in tables {
                content.write(*table)?;
                pulse.note();
            }
            sleep(INTERVAL.saturating_sub(began.elapsed()));
        }
    }
    eprintln!("listing all tables, and resting for {REST:?}");
    let mut lost = 0;
    for database in all.chunks(TABLES_PER_DATABASE) {
        let shown = fleet.sql(&format!("SHOW TABLES FROM lake.{}", names(database[0]).0))?;
        let listed = BTreeSet::from_iter(shown.rows().into_iter().map(|row| row[0].to_owned()));
        lost += database.iter().filter(|table| !listed.contains(&names(**table).1)).count();
    }
    sleep(REST);
    let samples = sampler.finish()?;
    eprintln!("comparing the digests, and removing the files, which can take many minutes");
    let listed = Row::new("tables", format!("{lost} LOST"), Finding::Violations(lost));
    Ok([vec![pulse.row(), listed], fleet.judge()?, levels::figures(&samples)].concat())
}
