//! The metrics of both budgets.

use super::memory::used_bytes;
use crate::cluster::Health;
use crate::storage::space::DiskUse;

/// Returns the metrics as text. A value that the system does not report is left out.
pub(in crate::server) fn metrics(health: &Health) -> String {
    let config = health.cluster().config().get();
    let disk = health.disk_use();
    let head = |name, help| format!("# HELP {name} {help}\n# TYPE {name} gauge\n");
    let mut text = String::new();
    for (name, help, value) in [
        (
            "quorate_disk_budget_bytes",
            "Size of meta_dir plus the free space.",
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
        text.extend(value.map(|value| format!("{}{name} {value}\n", head(name, help))));
    }
    let name = "quorate_disk_used_bytes";
    text += &head(name, "Size of a part of meta_dir.");
    let parts = disk.into_iter().flat_map(DiskUse::parts);
    text.extend(parts.map(|(part, bytes)| format!("{name}{{part=\"{part}\"}} {bytes}\n")));
    text
}
