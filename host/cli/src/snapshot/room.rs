//! Keeps the temporary copy of a backup from taking the room that its restore needs.

use std::fs::File;
use std::io::{self, Seek};
use std::os::unix::fs::MetadataExt;
use std::path::Path;

use anyhow::{Result, ensure};

const MIB: u64 = 1 << 20;
/// The room for the WAL and for compiled modules, which a backup does not contain.
const MARGIN_BYTES: u64 = 256 * MIB;

/// Returns the copy, which moves to `TMPDIR` if the disk of `target` is too small for both.
pub fn make_for_restore(mut copy: File, target: &Path) -> Result<File> {
    let bytes = copy.metadata()?.len();
    let Some(free) = free_bytes(target).filter(|free| *free < bytes + MARGIN_BYTES) else {
        return Ok(copy);
    };
    if free_bytes(&std::env::temp_dir()) > Some(bytes)
        && let Ok(mut moved) = tempfile::tempfile()
        && moved.metadata()?.dev() != copy.metadata()?.dev()
    {
        copy.rewind()?;
        io::copy(&mut copy, &mut moved)?;
        return Ok(moved);
    }
    ensure!(
        free >= bytes,
        "the backup has {} MiB, and its temporary copy leaves {} MiB on the disk of --meta-dir; \
         nothing was changed. Set TMPDIR to a directory on another disk, or use a larger disk",
        bytes.div_ceil(MIB),
        free / MIB
    );
    Ok(copy)
}

fn free_bytes(path: &Path) -> Option<u64> {
    let disk = rustix::fs::statvfs(path).ok()?;
    Some(disk.f_bavail.saturating_mul(disk.f_frsize))
}
