//! The metrics of both budgets.

use quorate_base::prometheus::MetricsText;

use super::memory::used_bytes;
use crate::cluster::Health;
use crate::storage::space::DiskUse;

/// Returns the metrics as text. A value that the system does not report is left out.
pub(in crate::server) fn metrics(health: &Health) -> String {
    let config = health.cluster().config().get();
    let disk = health.disk_use();
    let mut text = MetricsText::default();
    for (name, help, value) in [
        (
            "quorate_disk_budget_bytes",
            "Size of meta_dir and of the log files on its disk, plus the free space.",
            disk.map(DiskUse::budget_bytes),
        ),
        (
            "quorate_disk_min_free_bytes",
            "Free space below which writes are refused.",
            Some(config.min_free_disk_bytes),
        ),
        (
            "quorate_memory_budget_bytes",
            "Memory of the machine or the cgroup.",
            config.budget.memory.map(|limit| limit.value),
        ),
        ("quorate_memory_used_bytes", "Memory that the kernel cannot take back.", used_bytes()),
    ] {
        if let Some(value) = value {
            text.gauge(name, help, value);
        }
    }
    let name = "quorate_disk_used_bytes";
    text.metric(name, "gauge", "Size of a part of meta_dir, or of the log files on its disk.");
    for (part, bytes) in disk.into_iter().flat_map(DiskUse::parts) {
        text.value(name, &[("part", part)], bytes);
    }
    text.finish()
}
