//! Refuses large requests while the process is close to its limit of memory, at which the kernel
//! would kill it. The accounts of clients do not see compilations, RocksDB or queues, and settings
//! may allow more than the machine has.

use std::sync::Arc;
use std::time::Duration;

use tokio::time::{Instant, sleep};

use super::cgroup::Groups;
use super::{kibibyte_field, memory_limit};
use crate::config::Limit;
use crate::query::Memory;

/// Pause between two checks.
const LOOK_INTERVAL: Duration = Duration::from_millis(250);
/// The part of the limit that stays free: for the program's code, sockets, and small requests.
const RESERVE_PART: u64 = 5;
/// The memory that clients always get, for commits and for the commands of operators.
const LEFT_BYTES_MIN: u64 = 32 << 20;
/// The shortest time between two reactions to refusals.
const SHORTAGE_INTERVAL: Duration = Duration::from_secs(5);
/// Pause between two checks of a child process, which asks nobody before it allocates.
const CHILD_LOOK_INTERVAL: Duration = Duration::from_millis(20);
/// The part of the limit that stays free beside a child process.
const CHILD_RESERVE_PART: u64 = 10;

/// Returns the memory of this process that the kernel cannot take back.
pub(super) fn used_bytes() -> Option<u64> {
    kibibyte_field("/proc/self/status", "RssAnon")
}

/// Lets the clients have only the memory that is really left. Never returns.
pub(super) async fn watch_memory(limit: Limit, clients: Arc<Memory>) {
    let allowed_bytes = limit.value - limit.value / RESERVE_PART;
    let mut reacted: Option<Instant> = None;
    loop {
        if reacted.is_none_or(|at| at.elapsed() >= SHORTAGE_INTERVAL) && clients.take_shortage() {
            reacted = Some(Instant::now());
            // Freed memory counts as used until the allocator returns it.
            drop(tokio::task::spawn_blocking(release_memory));
            tracing::warn!(
                "large requests are refused: the frontend uses {} MiB, and {} is {} MiB",
                used_bytes().unwrap_or(0) >> 20,
                limit.name,
                limit.value >> 20
            );
        }
        let charged_bytes = clients.used() as u64;
        let uncharged_bytes = used_bytes().unwrap_or(0).saturating_sub(charged_bytes);
        let left_bytes = allowed_bytes.saturating_sub(uncharged_bytes).max(LEFT_BYTES_MIN);
        clients.set_available(usize::try_from(left_bytes).unwrap_or(usize::MAX));
        sleep(LOOK_INTERVAL).await;
    }
}

/// Waits until this process and its child together come close to the limit, and describes that.
/// The caller then ends the child: at the limit, the kernel may kill a whole container.
pub async fn child_exceeds_memory(child: u32) -> String {
    let Some(Limit { value, name }) = memory_limit(&Groups::of_process()) else {
        return std::future::pending().await;
    };
    let status = format!("/proc/{child}/status");
    loop {
        let left_bytes =
            (value - value / CHILD_RESERVE_PART).saturating_sub(used_bytes().unwrap_or(0));
        if kibibyte_field(&status, "RssAnon") > Some(left_bytes) {
            return format!(
                "{name} is {} MiB, and leaves it {} MiB",
                value >> 20,
                left_bytes >> 20
            );
        }
        sleep(CHILD_LOOK_INTERVAL).await;
    }
}

/// Returns the free memory of the allocator to the system. Blocks for some milliseconds.
#[cfg(all(target_os = "linux", target_env = "gnu"))]
pub fn release_memory() {
    #[allow(unsafe_code, reason = "there is no safe binding; `malloc_trim` has no preconditions")]
    unsafe extern "C" {
        safe fn malloc_trim(kept_bytes: usize) -> std::ffi::c_int;
    }
    malloc_trim(0);
}

/// Does nothing: other C libraries have no such function.
#[cfg(not(all(target_os = "linux", target_env = "gnu")))]
pub fn release_memory() {}
