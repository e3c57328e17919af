//! The clocks by which `quorate lake clean` measures the age of files.

use std::time::Duration;

use anyhow::Context;
use quorate::faults::{clock_offset_us, clock_offsets};
use quorate::types::{format_time, wall_clock_us};
use quorate_lake::statements::{Reading, Statements};
use quorate_wire::Value;

use super::catalog::Catalog;
use crate::table;

/// The difference between two clocks above which the command tells of it.
const SKEW_MAX: Duration = Duration::from_secs(300);

/// Returns the time of this machine, and the earlier of the times of a frontend and, if the command
/// `deletes`, of the store. Both are in microseconds since 1970.
///
/// # Errors
/// Fails if the frontend does not tell its time.
pub async fn read_us(catalog: &Catalog, deletes: bool) -> anyhow::Result<[i64; 2]> {
    let own_us = wall_clock_us().saturating_add(clock_offsets()());
    let mut others = vec![("the frontend", frontend_us(catalog).await?)];
    // The store tells its time only by a new file, and keys for a clean may not allow to write one.
    if deletes {
        match catalog.files.time_us(&catalog.warehouse).await {
            Ok(time_us) => others.push(("the store", time_us)),
            Err(error) => {
                table::print_error(&format!("the store's clock is not checked: {error:#}"));
            }
        }
    }
    let (whose, other_us) = others.into_iter().min_by_key(|(_, us)| *us).expect("there is one");
    let other_us = other_us.saturating_add(clock_offset_us());
    if other_us < own_us && Duration::from_micros(own_us.abs_diff(other_us)) > SKEW_MAX {
        table::print_error(&format!(
            "this machine's clock is ahead of that of {whose}, which says {}. The age of files \
             counts from that time; set the wrong clock right",
            format_time(other_us)
        ));
    }
    Ok([own_us, other_us])
}

async fn frontend_us(catalog: &Catalog) -> anyhow::Result<i64> {
    let statements = catalog.statements();
    let answer = statements.run("SELECT UNIX_TIMESTAMP() LIMIT 1", Reading::Latest).await;
    let answer = answer.context("cannot ask the frontend's time")?;
    let seconds = match answer.rows.first().and_then(|row| row.first()) {
        Some(Value::Int(seconds)) => Some(*seconds),
        Some(Value::UInt(seconds)) => i64::try_from(*seconds).ok(),
        _ => None,
    };
    let seconds = seconds.context("the frontend does not tell its time")?;
    Ok(seconds.saturating_mul(1_000_000))
}
