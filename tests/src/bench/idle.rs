//! The resources that servers use while they have no clients.

use std::time::Duration;

use anyhow::Result;
use serde::Serialize;
use tokio::time::{Instant, sleep};

use super::usage::{Usage, resident_bytes};
use crate::prove::Row;

/// The resources of the server that uses most.
#[derive(Debug, Clone, Serialize)]
pub struct Idle {
    /// The name of the system.
    pub system: &'static str,
    /// Resident memory in MiB.
    pub memory_mib: f64,
    /// Processor time in per cent of one core.
    pub core_percent: f64,
}

/// Waits for `settle`, and measures the servers for `duration`. They must have no clients.
/// `systems` has the name of each system and the process ids of its servers.
///
/// # Errors
/// If a server has ended.
pub async fn measure(
    systems: Vec<(&'static str, Vec<u32>)>,
    settle: Duration,
    duration: Duration,
) -> Result<Vec<Idle>> {
    let used = || -> Result<Vec<Vec<Usage>>> {
        let of = |(_, servers): &(&'static str, Vec<u32>)| {
            servers.iter().map(|one| Usage::of(&[*one])).collect::<Result<Vec<_>>>()
        };
        systems.iter().map(of).collect()
    };
    sleep(settle).await;
    let (started, before) = (Instant::now(), used()?);
    sleep(duration).await;
    let (elapsed, after) = (started.elapsed().as_secs_f64(), used()?);
    let mut all = Vec::new();
    for ((system, processes), (before, after)) in systems.into_iter().zip(before.iter().zip(&after))
    {
        let mut idle = Idle { system, memory_mib: 0.0, core_percent: 0.0 };
        for (process, (before, after)) in processes.iter().zip(before.iter().zip(after)) {
            let cpu = after.since(*before).cpu.as_secs_f64();
            idle.core_percent = idle.core_percent.max(cpu / elapsed * 100.0);
            let memory = resident_bytes(*process)? as f64 / f64::from(1 << 20);
            idle.memory_mib = idle.memory_mib.max(memory);
        }
        all.push(idle);
    }
    Ok(all)
}

impl Idle {
    /// Returns the row for a report.
    pub fn row(&self) -> Row {
        let Self { system, memory_mib, core_percent } = self;
        let measured = format!("{memory_mib:.0} MiB, {core_percent:.2} % of a core");
        Row::figure(format!("idle server of {system}"), measured)
    }
}
