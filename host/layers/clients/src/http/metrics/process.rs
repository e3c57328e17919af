//! The metrics about this process, under Prometheus' standard names, and about its disk.
//!
//! A value that the system does not report is left out.

use std::fs;
use std::path::Path;

use rustix::fs::statvfs;
use rustix::param::{clock_ticks_per_second, page_size};
use rustix::process::{Resource, getrlimit};

use super::Text;

/// Returns the metrics as text. Reads files of the system, so it may block.
pub(super) fn measure(meta_dir: &Path) -> String {
    let mut text = Text::default();
    let stat = fs::read_to_string("/proc/self/stat").ok();
    if let Some(usage) = stat.as_deref().and_then(Usage::parse) {
        let seconds = usage.ticks as f64 / clock_ticks_per_second() as f64;
        text.counter("process_cpu_seconds_total", "Processor time since the start, in s.", seconds);
        let resident = usage.resident_pages * page_size() as u64;
        text.gauge("process_resident_memory_bytes", "Memory in use.", resident);
        text.gauge("process_virtual_memory_bytes", "Address space in use.", usage.virtual_bytes);
        text.gauge("process_threads", "Threads.", usage.threads);
    }
    if let Ok(open) = fs::read_dir("/proc/self/fd") {
        text.gauge("process_open_fds", "Open file descriptors.", open.count());
    }
    if let Some(limit) = getrlimit(Resource::Nofile).current {
        text.gauge("process_max_fds", "Maximum number of open file descriptors.", limit);
    }
    if let Ok(disk) = statvfs(meta_dir) {
        let bytes = |blocks: u64| blocks.saturating_mul(disk.f_frsize);
        let help = "Free space on the disk of meta_dir.";
        text.gauge("quorate_disk_free_bytes", help, bytes(disk.f_bavail));
        text.gauge(
            "quorate_disk_size_bytes",
            "Size of the disk of meta_dir.",
            bytes(disk.f_blocks),
        );
    }
    text.finish()
}

/// Values from the file `stat` of a process.
#[derive(Debug, PartialEq, Eq)]
struct Usage {
    ticks: u64,
    threads: u64,
    virtual_bytes: u64,
    resident_pages: u64,
}

impl Usage {
    fn parse(stat: &str) -> Option<Self> {
        // The second field is the name of the program, which may contain spaces and brackets.
        let fields: Vec<_> = stat.rsplit_once(") ")?.1.split(' ').collect();
        // The numbers are those of proc_pid_stat(5).
        let field = |number: usize| fields.get(number - 3)?.parse::<u64>().ok();
        Some(Self {
            ticks: field(14)? + field(15)?,
            threads: field(20)?,
            virtual_bytes: field(23)?,
            resident_pages: field(24)?,
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_name_of_the_program_does_not_shift_the_fields() {
        let stat = "7 (a) b) S 4 5 6 7 -1 9 10 11 12 13 14 15 16 17 18 19 20 21 22 23 24 25";
        let usage = Usage { ticks: 29, threads: 20, virtual_bytes: 23, resident_pages: 24 };
        assert_eq!(Usage::parse(stat), Some(usage));
        assert_eq!(Usage::parse("7 (a) S 4"), None);
    }
}
