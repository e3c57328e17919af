//! Reads the limits that the machine and its cgroups set for a frontend.

mod cgroup;
mod memory;
mod metrics;

use std::fs;
use std::path::Path;
use std::sync::Arc;

use rustix::process::{Resource, getrlimit, getuid};

pub use self::memory::{child_exceeds_memory, release_memory};
pub(super) use self::metrics::metrics;
use super::tasks::Tasks;
use crate::cluster::Cluster;
use crate::config::{Budget, DynamicConfig, Limit, Settings, text};
use crate::query::Memory;
use crate::storage::space::{DiskUse, is_same_disk};

/// The mappings of memory that do not belong to threads: modules, their instances and large blocks.
const OTHER_MAPPINGS: u64 = 4096;
/// The mappings of a thread: two stacks, each with a guard.
const THREAD_MAPPINGS: u64 = 4;

/// Returns the budget of a frontend in this process. Blocks.
pub(super) fn measure(settings: &Settings) -> Budget {
    let groups = cgroup::Groups::of_process();
    let mappings = number("/proc/sys/vm/max_map_count");
    let threads = lowest([
        ("pids.max of the cgroup (TasksMax, or the container's limit)", groups.limit("pids.max")),
        (
            "ulimit -u (LimitNPROC)",
            getrlimit(Resource::Nproc).current.filter(|_| !getuid().is_root()),
        ),
        ("kernel.threads-max", number("/proc/sys/kernel/threads-max")),
        (
            "vm.max_map_count",
            mappings.map(|all| all.saturating_sub(OTHER_MAPPINGS) / THREAD_MAPPINGS),
        ),
    ]);

    let [meta_dir, log_dir] = ["meta_dir", "sys_log_dir"].map(|key| Path::new(text(settings, key)));
    let disk_bytes = DiskUse::measure(meta_dir, log_dir).map(DiskUse::budget_bytes);
    let to_console = text(settings, "sys_log_to_console").eq_ignore_ascii_case("true");
    let has_log_files = !to_console && is_same_disk(meta_dir, log_dir);
    Budget { disk_bytes, has_log_files, memory: memory_limit(&groups), threads }
}

fn memory_limit(groups: &cgroup::Groups) -> Option<Limit> {
    let files = ["memory.max", "memory.high", "memory.limit_in_bytes"];
    lowest([
        ("the memory of the machine", kibibyte_field("/proc/meminfo", "MemTotal")),
        (
            "the memory limit of the cgroup (MemoryMax, or that of the container)",
            files.iter().filter_map(|file| groups.limit(file)).min(),
        ),
    ])
}

/// Adds the tasks that watch the limits. `clients` is the account of all clients.
pub(super) fn watch(tasks: &mut Tasks, cluster: &Cluster, clients: &Arc<Memory>) {
    if let Some(limit) = cluster.config().get().budget.memory {
        tasks.add_loop("memory", memory::watch_memory(limit, Arc::clone(clients)));
    }
    tasks.add_loop("disk-budget", warn_of_changes(cluster.config().clone()));
}

/// Warns when a setting of the cluster does not fit the disk of this frontend.
async fn warn_of_changes(config: DynamicConfig) {
    let mut changes = config.subscribe();
    let mut told = None;
    changes.mark_changed();
    while changes.changed().await.is_ok() {
        let excess = config.get().disk_excess();
        if let Some(excess) = excess.as_ref().filter(|_| excess != told) {
            tracing::warn!("{excess}");
        }
        told = excess;
    }
}

fn lowest<const N: usize>(limits: [(&'static str, Option<u64>); N]) -> Option<Limit> {
    limits.into_iter().filter_map(|(name, value)| Some(Limit { value: value?, name })).min()
}

/// Reads a file with one number.
pub(super) fn number(file: impl AsRef<Path>) -> Option<u64> {
    fs::read_to_string(file).ok()?.trim().parse().ok()
}

/// Reads a line such as `MemTotal: 16 kB`, and returns the bytes.
fn kibibyte_field(file: &str, name: &str) -> Option<u64> {
    let text = fs::read_to_string(file).ok()?;
    let value = text.lines().find_map(|line| line.strip_prefix(name)?.strip_prefix(':'))?;
    value.split_whitespace().next()?.parse::<u64>().ok()?.checked_mul(1024)
}
