//! Makes the applied state durable soon after it has changed, and applies entries again after a
//! crash.
//!
//! The state has no WAL, because the log contains everything that leads to it. If the process ends
//! without an orderly stop, the next start applies the entries again that came after the last
//! flush. Frequent flushes keep that time short. They also let offline tools see a recent state. A
//! frontend that applies nothing flushes nothing.

use std::sync::Arc;
use std::time::Duration;

use tokio::time::sleep;

use super::poison::open_crash_marker;
use super::space::Disk;
use crate::cluster::Cluster;
use crate::maintenance::catch_up;
use crate::state_machine::CrashMarker;
use crate::storage::{DataDirectory, Log, StateDirectories};
use crate::wasm::Runtime;

/// Longest pause between two flushes, in milliseconds. Bounds the time that a restart needs to
/// apply the entries after the last flush, because applying them took no longer before.
const PAUSE_MS: u64 = 2000;
/// Time after which a start leaves the remaining entries to the Raft node. There are many if the
/// state was rebuilt from a snapshot.
const CATCH_UP_TIME: Duration = Duration::from_secs(1);
/// The same for a frontend that heals from its own snapshot. Clients have seen a much newer state,
/// and there may be no other frontend for them.
const REPLAY_TIME: Duration = Duration::from_mins(5);

/// Applies the entries after the last flush that the log knows to be committed. The Raft node only
/// learns from a leader that they are. Without one, this frontend would serve a state that is older
/// than what its clients have seen, with old passwords. Blocks.
///
/// Returns the crash marker, with which the Raft node must go on applying.
pub(super) fn recover_state(
    directory: &DataDirectory,
    log: &Log,
    state: &Arc<StateDirectories>,
    runtime: &Runtime,
    must_replay: bool,
) -> Option<Arc<CrashMarker>> {
    let crash_marker = open_crash_marker(directory, log);
    let (state, runtime) = (Arc::clone(state) as _, runtime.clone());
    let time = if must_replay { REPLAY_TIME } else { CATCH_UP_TIME };
    let caught_up = catch_up(log, state, runtime, time, crash_marker.as_ref());
    if let Err(error) = caught_up {
        // The Raft node tries it again, and publishes the reason if it fails too.
        tracing::warn!("cannot apply the committed entries of the log yet: {error}");
    }
    crash_marker
}

/// Flushes the state whenever it has changed. Never returns while the state machine exists.
pub(super) async fn flush_state(cluster: Cluster, disk: Arc<Disk>) {
    let mut applied = cluster.machine().subscribe();
    // Frontends must not all flush at the same time, because writes wait for a majority of disks.
    let pause = Duration::from_millis(cluster.identity().node.stagger(PAUSE_MS));
    // Also flushes what was applied before this task began.
    applied.mark_changed();
    while applied.changed().await.is_ok() {
        let (machine, disk) = (cluster.machine().clone(), Arc::clone(&disk));
        let low_bytes = cluster.config().get().min_free_disk_bytes;
        // A flush that the disk refuses would take the log's last room, and replace the database.
        let flush = move || {
            disk.prepare_write(low_bytes, machine.backlog_room_bytes()).then(|| machine.flush())
        };
        match cluster.blocking(flush).await {
            Ok(Some(Err(error))) => {
                tracing::error!("cannot flush the state: {error}");
                applied.mark_changed();
            }
            Ok(None) => applied.mark_changed(),
            _ => {}
        }
        sleep(pause).await;
    }
}
