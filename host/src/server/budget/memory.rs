//! Refuses large requests while the process is close to its limit of memory, at which the kernel
//! would kill it. The accounts of clients do not see compilations, RocksDB or queues, and settings
//! may allow more than the machine has.

use std::sync::Arc;
use std::time::Duration;

use tokio::time::sleep;

use super::kibibyte_field;
use crate::config::Limit;
use crate::query::Memory;

/// Pause between two checks.
const LOOK_INTERVAL: Duration = Duration::from_millis(250);
/// The part of the limit that stays free: for the program's code, sockets, and small requests.
const RESERVE_PART: u64 = 5;

/// Returns the memory of this process that the kernel cannot take back.
pub(super) fn used_bytes() -> Option<u64> {
    kibibyte_field("/proc/self/status", "RssAnon")
}

/// Lets the clients have only the memory that is really left. Never returns.
pub(super) async fn watch_memory(limit: Limit, clients: Arc<Memory>) {
    let allowed_bytes = limit.value - limit.value / RESERVE_PART;
    loop {
        if clients.take_shortage() {
            tracing::warn!(
                "large requests are refused: the frontend uses {} MiB, and {} is {} MiB",
                used_bytes().unwrap_or(0) >> 20,
                limit.name,
                limit.value >> 20
            );
        }
        let charged_bytes = clients.used() as u64;
        let uncharged_bytes = used_bytes().unwrap_or(0).saturating_sub(charged_bytes);
        let left_bytes = allowed_bytes.saturating_sub(uncharged_bytes);
        clients.set_available(usize::try_from(left_bytes).unwrap_or(usize::MAX));
        sleep(LOOK_INTERVAL).await;
    }
}
