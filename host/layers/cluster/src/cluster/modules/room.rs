//! Refuses a module whose installation would fill the disk, before anything is logged.

use std::path::Path;

use quorate_wire::{Failure, errors};

use crate::cluster::Cluster;
use crate::state_machine::{MachineView, ModuleState};
use crate::storage::{Space, Watermarks};

/// The bytes of disk for each byte of a module's file: in the log, in the state, and as machine
/// code for two engines.
const DISK_FACTOR: u64 = 14;
/// The depth to which the folders of a data directory are measured.
const DEPTH_MAX: u32 = 4;

/// Looks at the disk of this frontend. Blocks.
pub(super) fn check(cluster: &Cluster, file_bytes: u64) -> Result<(), Failure> {
    let config = cluster.config().get();
    let low_bytes = config.min_free_disk_bytes;
    let Ok(room) = Space::new(&config.meta_dir, Watermarks::new(low_bytes)).check() else {
        return Ok(());
    };
    let needed_bytes = file_bytes * DISK_FACTOR;
    if room.free_bytes >= low_bytes.saturating_add(needed_bytes) {
        return Ok(());
    }
    let message = format!(
        "this module needs about {} MiB of disk, and writes stop when less than {} of the {} free \
         MiB are left; nothing was changed. The data directory has {}. {}",
        needed_bytes.div_ceil(1 << 20),
        low_bytes >> 20,
        room.free_bytes >> 20,
        folders(&config.meta_dir),
        advice(&cluster.machine().view())
    );
    Err(Failure::of(errors::DISK_FULL, message))
}

/// Names the parts of a data directory with their sizes, the largest first.
fn folders(directory: &Path) -> String {
    let entries = std::fs::read_dir(directory).into_iter().flatten().flatten();
    let sizes = entries.map(|entry| (bytes(&entry.path(), DEPTH_MAX) >> 20, entry.file_name()));
    let mut sizes: Vec<_> = sizes.filter(|(mebibytes, _)| *mebibytes > 0).collect();
    sizes.sort();
    let told = sizes.iter().rev().map(|(size, name)| format!("{size} MiB in {}", name.display()));
    Some(told.collect::<Vec<_>>().join(", "))
        .filter(|all| !all.is_empty())
        .unwrap_or("no large part".into())
}

fn bytes(path: &Path, depth: u32) -> u64 {
    let entries = std::fs::read_dir(path).into_iter().flatten().flatten().filter(|_| depth > 0);
    let own = path.symlink_metadata().map_or(0, |facts| facts.len());
    own + entries.map(|entry| bytes(&entry.path(), depth - 1)).sum::<u64>()
}

fn advice(view: &MachineView) -> String {
    let mut unused = view.modules();
    unused.retain(|module| module.state == ModuleState::Installed);
    let mebibytes = unused.iter().map(|module| module.manifest.size_bytes).sum::<u64>() >> 20;
    match unused.len() {
        0 => "Make room on the disk".to_owned(),
        count => format!(
            "Make room on the disk, or remove some of the {count} inactive versions with RETIRE \
             MODULE; their files have {mebibytes} MiB"
        ),
    }
}
