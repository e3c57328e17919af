//! The time, processor time and memory that some work costs one frontend.

use std::fs;
use std::time::{Duration, Instant};

use anyhow::{Context, Result};

use crate::Frontend;
use crate::bench::report::Spread;
use crate::bench::usage::{Usage, resident_bytes};

/// A frontend is at rest if it uses at most `REST_CPU_MAX` of processor time during `REST`.
const REST: Duration = Duration::from_millis(500);
const REST_CPU_MAX: Duration = Duration::from_millis(30);
/// Maximum time to wait for that.
const REST_TIMEOUT: Duration = Duration::from_secs(60);

/// The cost of one piece of work.
#[derive(Debug, Clone, Copy)]
pub struct Cost {
    ms: f64,
    cpu_ms: f64,
    /// The resident memory before the work, and its peak during the work.
    before_mib: u64,
    peak_mib: u64,
}

/// A measurement that has begun.
pub struct Meter {
    process: u32,
    began: Instant,
    usage: Usage,
    resident_bytes: u64,
}

impl Meter {
    pub fn start(frontend: &Frontend) -> Result<Self> {
        let process = frontend.process().context("the frontend does not run")?;
        // This value sets the peak back to the present size: see proc(5).
        fs::write(format!("/proc/{process}/clear_refs"), "5").context("cannot reset the peak")?;
        let (usage, resident_bytes) = (Usage::of(&[process])?, resident_bytes(process)?);
        Ok(Self { process, began: Instant::now(), usage, resident_bytes })
    }

    /// Returns the mean cost of the pieces of work since the start.
    pub fn read(&self, pieces: usize) -> Result<Cost> {
        let mean = |time: Duration| time.as_secs_f64() * 1e3 / pieces as f64;
        let (time, usage) = (self.began.elapsed(), Usage::of(&[self.process])?);
        let status = fs::read_to_string(format!("/proc/{}/status", self.process))?;
        let peak = status.lines().find_map(|line| line.strip_prefix("VmHWM:")?.strip_suffix("kB"));
        let peak_kib: u64 = peak.context("the frontend has ended")?.trim().parse()?;
        Ok(Cost {
            ms: mean(time),
            cpu_ms: mean(usage.since(self.usage).cpu),
            before_mib: self.resident_bytes >> 20,
            peak_mib: peak_kib >> 10,
        })
    }
}

/// Waits until a frontend has ended its work in the background.
pub async fn rest(frontend: &Frontend) -> Result<()> {
    let process = [frontend.process().context("the frontend does not run")?];
    let began = Instant::now();
    while began.elapsed() < REST_TIMEOUT {
        let before = Usage::of(&process)?;
        tokio::time::sleep(REST).await;
        if Usage::of(&process)?.since(before).cpu <= REST_CPU_MAX {
            return Ok(());
        }
    }
    println!("the frontend does not come to rest; the next figures include other work");
    Ok(())
}

pub fn print_header() {
    println!(
        "{:<46} {:>10} {:>10} {:>21} {:>10} {:>8}",
        "work", "ms", "cpu ms", "min..max", "before MiB", "peak MiB"
    );
}

/// Prints the median times of some rounds, and the memory of the one with the highest peak.
pub fn print(work: &str, rounds: &[Cost]) {
    let Some(highest) = rounds.iter().max_by_key(|cost| cost.peak_mib) else { return };
    let Cost { before_mib, peak_mib, .. } = highest;
    let ms = Spread::of(rounds.iter().map(|cost| cost.ms)).median;
    let Spread { median, min, max } = Spread::of(rounds.iter().map(|cost| cost.cpu_ms));
    let range = format!("{min:.1}..{max:.1}");
    println!("{work:<46} {ms:>10.1} {median:>10.1} {range:>21} {before_mib:>10} {peak_mib:>8}");
}
