//! Measures what takes the room in a data directory.

use std::collections::BTreeSet;
use std::fmt;
use std::os::unix::fs::MetadataExt;
use std::path::{Path, PathBuf};

use super::lacks_inodes;

/// The maximum number of files that are measured. A state of 1 TiB has fewer.
const FILES_MAX: usize = 500_000;
/// The unit of `st_blocks`.
const BLOCK_BYTES: u64 = 512;
/// The parts of a data directory. A file with several names counts for the first part.
const PARTS: [&str; 6] = ["state", "log", "snapshots", "modules", "ballast", OTHER];
const OTHER: &str = "other";

/// The use of the disk that a data directory is on.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct DiskUse {
    /// The bytes of each of [`PARTS`].
    parts: [u64; PARTS.len()],
    /// The bytes of all files on the disk.
    used_bytes: u64,
    free_bytes: u64,
    lacks_inodes: bool,
}

impl DiskUse {
    /// Measures a data directory, which need not exist yet. Blocks.
    pub fn measure(directory: &Path) -> Option<Self> {
        let there = directory.ancestors().find(|path| path.exists());
        let disk = rustix::fs::statvfs(there.unwrap_or(Path::new("."))).ok()?;
        let mut seen = BTreeSet::new();
        let path = |part| directory.join(if part == OTHER { "." } else { part });
        Some(Self {
            parts: PARTS.map(|part| unseen_bytes(path(part), &mut seen)),
            used_bytes: disk.f_blocks.saturating_sub(disk.f_bfree).saturating_mul(disk.f_frsize),
            free_bytes: disk.f_bavail.saturating_mul(disk.f_frsize),
            lacks_inodes: lacks_inodes(&disk),
        })
    }

    /// Returns the name and the bytes of each part of the directory.
    pub fn parts(self) -> impl Iterator<Item = (&'static str, u64)> {
        PARTS.into_iter().zip(self.parts)
    }

    /// Returns the size of the state.
    pub fn state_bytes(self) -> u64 {
        let [state, ..] = self.parts;
        state
    }

    /// Returns the size of the files that only snapshots have.
    pub fn snapshot_bytes(self) -> u64 {
        let [_, _, snapshots, ..] = self.parts;
        snapshots
    }

    /// Returns the size that the directory can reach.
    pub fn budget_bytes(self) -> u64 {
        self.free_bytes.saturating_add(self.parts.iter().sum())
    }
}

/// Names the large parts, the largest first.
impl fmt::Display for DiskUse {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let mut parts: Vec<_> = self.parts().filter(|(_, bytes)| *bytes >> 20 > 0).collect();
        parts.sort_by_key(|(_, bytes)| std::cmp::Reverse(*bytes));
        write!(f, "the disk has ")?;
        if self.lacks_inodes {
            write!(f, "almost no free inodes (see df -i), ")?;
        }
        for (name, bytes) in parts {
            let name = if name == OTHER { "the rest of meta_dir" } else { name };
            write!(f, "{} MiB in {name}, ", bytes >> 20)?;
        }
        let foreign_bytes = self.used_bytes.saturating_sub(self.parts.iter().sum());
        write!(
            f,
            "{} MiB outside of meta_dir and {} MiB free",
            foreign_bytes >> 20,
            self.free_bytes >> 20
        )
    }
}

/// Adds up the files below `path` whose inodes are not in `seen`. Follows no link.
fn unseen_bytes(path: PathBuf, seen: &mut BTreeSet<u64>) -> u64 {
    let mut left = vec![path];
    let mut bytes = 0;
    while let Some(path) = left.pop().filter(|_| seen.len() < FILES_MAX) {
        // RocksDB deletes files at any time.
        let Ok(facts) = path.symlink_metadata() else { continue };
        if !seen.insert(facts.ino()) {
            continue;
        }
        bytes += facts.blocks() * BLOCK_BYTES;
        if facts.is_dir() {
            let entries = std::fs::read_dir(&path).into_iter().flatten().flatten();
            left.extend(entries.take(FILES_MAX).map(|entry| entry.path()));
        }
    }
    bytes
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used)]
    use std::fs;

    use super::*;

    #[test]
    fn a_file_that_state_and_snapshot_share_counts_once() {
        let dir = tempfile::tempdir().unwrap();
        for (part, mebibytes) in [("state", 2), ("snapshots", 1), ("diverged-7", 3)] {
            fs::create_dir(dir.path().join(part)).unwrap();
            fs::write(dir.path().join(part).join("own"), vec![1; mebibytes << 20]).unwrap();
        }
        fs::hard_link(dir.path().join("state/own"), dir.path().join("snapshots/shared")).unwrap();
        let text = DiskUse::measure(dir.path()).unwrap().to_string();
        let parts = "has 3 MiB in the rest of meta_dir, 2 MiB in state, 1 MiB in snapshots, ";
        assert!(text.contains(parts), "{text}");
    }
}
