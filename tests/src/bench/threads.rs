//! The processor time of the frontends, by the work that it was spent on. Each thread of a frontend
//! does one kind of work, and its name tells which.

use std::fs;
use std::path::Path;

use serde::Serialize;

use super::load::Counters;
use super::usage;

/// The beginning of the names of the counters. The rest is the work.
const PREFIX: &str = "processor seconds: ";
/// The names of threads or their beginnings, and the work.
const WORK: [(&str, &str); 5] = [
    ("clients", "calls of clients, evaluate"),
    ("tokio-rt-worker", "consensus, network of frontends"),
    ("log-writer", "write and sync the log"),
    ("apply", "apply"),
    ("rocksdb", "flushes, compactions"),
];
const OTHER: &str = "other";

/// The processor time that one kind of work took.
#[derive(Debug, Clone, PartialEq, Serialize)]
pub struct Work {
    /// The work.
    pub name: String,
    /// Processor time of all frontends per operation, in microseconds.
    pub cpu_us: f64,
}

/// Adds a counter for each kind of work. Threads that end meanwhile are missing in it.
pub fn count(processes: &[u32], counters: &mut Counters) {
    for Thread { name, seconds } in of(processes) {
        let known = WORK.iter().find(|(start, _)| name.starts_with(start));
        let work = known.map_or(OTHER, |(_, work)| work);
        *counters.entry(format!("{PREFIX}{work}")).or_default() += seconds;
    }
}

/// A thread that runs.
pub(super) struct Thread {
    /// The first 15 bytes of its name.
    pub name: String,
    /// Its processor time so far.
    pub seconds: f64,
}

/// Returns the threads of these processes.
pub(super) fn of(processes: &[u32]) -> impl Iterator<Item = Thread> {
    let folders = processes.iter().flat_map(|id| fs::read_dir(format!("/proc/{id}/task")));
    folders.flatten().flatten().filter_map(|thread| read(&thread.path()))
}

fn read(thread: &Path) -> Option<Thread> {
    let name = fs::read_to_string(thread.join("comm")).ok()?;
    let cpu = usage::processor_time(&thread.join("stat")).ok()?;
    Some(Thread { name: name.trim_end().to_owned(), seconds: cpu.as_secs_f64() })
}

/// Returns the work that took time during `operations`, the longest first.
pub fn work(counters: &Counters, operations: u64) -> Vec<Work> {
    let counted = counters.iter().filter_map(|(name, seconds)| {
        let name = name.strip_prefix(PREFIX)?.to_owned();
        Some(Work { name, cpu_us: seconds * 1e6 / operations as f64 })
    });
    let mut work: Vec<_> = counted.filter(|work| work.cpu_us > 0.0).collect();
    work.sort_by(|one, other| other.cpu_us.total_cmp(&one.cpu_us));
    work
}

#[cfg(test)]
mod tests {
    use std::time::{Duration, Instant};

    use super::*;

    #[test]
    fn the_time_of_a_thread_counts_for_its_work() {
        let busy = || {
            let began = Instant::now();
            let (mut before, mut after) = (Counters::new(), Counters::new());
            count(&[std::process::id()], &mut before);
            while after.get("processor seconds: apply") <= before.get("processor seconds: apply") {
                assert!(began.elapsed() < Duration::from_secs(60), "{after:?}");
                after.clear();
                count(&[std::process::id()], &mut after);
            }
            after
        };
        let thread = std::thread::Builder::new().name("apply".to_owned()).spawn(busy);
        let counters = thread.expect("a new thread").join().expect("time passes");
        let work = work(&counters, 1000);
        assert!(work.iter().any(|work| work.name == "apply" && work.cpu_us >= 10.0), "{work:?}");
    }
}
