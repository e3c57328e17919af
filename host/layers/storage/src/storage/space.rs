//! Free disk space, and the ballast: a file that reserves disk space and is deleted when the disk
//! is almost full.
//!
//! The state's database does not recover from a full disk without a restart, and openraft stops at
//! any storage error. A frontend must therefore refuse writes before the disk is full. The caller
//! of this module checks the free space from time to time.

use std::io;
use std::path::{Path, PathBuf};

mod ballast;
mod btrfs;
mod probe;
mod usage;

pub use ballast::Ballast;
use btrfs::Subvolume;
pub use probe::HiddenLimit;
pub use usage::{DiskUse, is_same_disk};

/// The number of free inodes below which a disk counts as nearly full. Merges and snapshots need
/// new files.
const INODES_MIN: u64 = 256;

/// Some file systems, such as btrfs, report no inodes at all.
fn lacks_inodes(disk: &rustix::fs::StatVfs) -> bool {
    disk.f_files > 0 && disk.f_favail < INODES_MIN
}

/// Returns the bytes that can be written at `path`, and whether a quota is what limits them.
fn writable_bytes(path: &Path, disk: &rustix::fs::StatVfs) -> (u64, bool) {
    let free_bytes = disk.f_bavail.saturating_mul(disk.f_frsize);
    match Subvolume::of(path).and_then(|subvolume| subvolume.room_bytes()) {
        Some(room_bytes) if room_bytes < free_bytes => (room_bytes, true),
        _ => (free_bytes, false),
    }
}

/// Amounts of free space below which writes are restricted.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Watermarks {
    low_bytes: u64,
}

/// The critical watermark is `low_bytes` divided by this number.
const CRITICAL_PART: u64 = 4;

impl Watermarks {
    /// Sets the low watermark to `low_bytes`, and the critical one to a quarter of it.
    pub fn new(low_bytes: u64) -> Self {
        Self { low_bytes }
    }
}

impl Default for Watermarks {
    /// Sets the low watermark to 512 MiB, and the critical one to 128 MiB.
    fn default() -> Self {
        Self::new(512 << 20)
    }
}

/// The level of free disk space.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum SpaceLevel {
    /// Free space is above both watermarks.
    Ample,
    /// Clients' writes must be refused, and the log should be purged.
    Low,
    /// Only writes that free space or keep the cluster running are allowed.
    Critical,
}

/// The free space of a disk, as [`Space::check`] has measured it.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct FreeSpace {
    /// Bytes available for writing.
    pub free_bytes: u64,
    /// The level according to the watermarks.
    pub level: SpaceLevel,
}

/// Measures the free space of one disk and compares it with the watermarks.
#[derive(Debug, Clone)]
pub struct Space {
    path: PathBuf,
    watermarks: Watermarks,
}

impl Space {
    /// Creates the check for the disk that `path` is on.
    pub fn new(path: &Path, watermarks: Watermarks) -> Self {
        Self { path: path.to_owned(), watermarks }
    }

    /// Replaces the watermarks.
    pub fn set_watermarks(&mut self, watermarks: Watermarks) {
        self.watermarks = watermarks;
    }

    /// Measures the free space. A quota of btrfs counts. Blocks only for a few system calls.
    ///
    /// # Errors
    /// When the system call fails.
    pub fn check(&self) -> Result<FreeSpace, SpaceError> {
        let found = rustix::fs::statvfs(self.path.as_path()).map_err(|error| SpaceError {
            path: self.path.display().to_string(),
            source: error.into(),
        })?;
        let (free_bytes, _) = writable_bytes(&self.path, &found);
        let by_inodes = if lacks_inodes(&found) { SpaceLevel::Low } else { SpaceLevel::Ample };
        Ok(FreeSpace { free_bytes, level: self.watermarks.level(free_bytes).max(by_inodes) })
    }

    /// Makes a quota of btrfs give back the room of deleted files, which it otherwise does every 30
    /// seconds. Blocks.
    pub fn settle_quota(&self) {
        if let Some(subvolume) = Subvolume::of(&self.path)
            && subvolume.room_bytes().is_some()
        {
            subvolume.commit();
        }
    }
}

impl Watermarks {
    /// Returns the level of a disk with so much free space.
    pub fn level(&self, free_bytes: u64) -> SpaceLevel {
        if free_bytes < self.low_bytes / CRITICAL_PART {
            SpaceLevel::Critical
        } else if free_bytes < self.low_bytes {
            SpaceLevel::Low
        } else {
            SpaceLevel::Ample
        }
    }
}

/// The system could not report the free space of the disk.
#[derive(Debug, thiserror::Error)]
#[error("cannot measure the free space of {path}: {source}")]
pub struct SpaceError {
    /// A path on the disk.
    path: String,
    source: io::Error,
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used)]
    use super::*;

    #[test]
    fn the_watermarks_alone_decide_about_the_level() {
        let marks = Watermarks::default();
        for (free_mib, level) in [
            (0, SpaceLevel::Critical),
            (127, SpaceLevel::Critical),
            (128, SpaceLevel::Low),
            (511, SpaceLevel::Low),
            (512, SpaceLevel::Ample),
        ] {
            assert_eq!(marks.level(free_mib << 20), level, "{free_mib} MiB");
        }
    }

    #[test]
    fn a_real_disk_is_measured_whatever_its_size() {
        let dir = tempfile::tempdir().unwrap();
        let check = |low| Space::new(dir.path(), Watermarks::new(low)).check().unwrap();
        assert_eq!(check(0).level, SpaceLevel::Ample);
        assert_eq!(check(u64::MAX).level, SpaceLevel::Critical);
    }

    #[test]
    fn a_missing_path_is_named() {
        let error = Space::new(Path::new("/no/such/disk"), Watermarks::default()).check();
        assert!(error.unwrap_err().to_string().contains("/no/such/disk"));
    }
}
