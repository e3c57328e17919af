//! Measures what takes the room in a data directory.

use std::collections::BTreeSet;
use std::fmt;
use std::os::unix::fs::MetadataExt;
use std::path::{Path, PathBuf};

use super::{HiddenLimit, Subvolume, lacks_inodes, writable_bytes};

/// The maximum number of files that are measured. A state of 1 TiB has fewer.
const FILES_MAX: usize = 500_000;
/// The unit of `st_blocks`.
const BLOCK_BYTES: u64 = 512;
/// The parts of a data directory, and the log files if they are on its disk. A file with several
/// names counts for the first part.
const PARTS: [&str; 7] = ["state", "log", "snapshots", "modules", "ballast", LOG_FILES, OTHER];
const LOG_FILES: &str = "sys_log_dir";
const OTHER: &str = "other";
/// The beginnings of the names of a frontend's log files. Their folder may have other files too.
const LOG_NAMES: [&str; 3] = ["fe.log", "fe.audit.log", "fe.out"];

/// The use of the disk that a data directory is on.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct DiskUse {
    /// The bytes of each of [`PARTS`].
    parts: [u64; PARTS.len()],
    /// The bytes of all files on the disk.
    used_bytes: u64,
    free_bytes: u64,
    /// True if a quota leaves less than the disk has.
    is_quota: bool,
    lacks_inodes: bool,
    /// The limit that a probe has met.
    pub hidden_limit: Option<HiddenLimit>,
    /// The room that the state needs for its compactions, if writes are refused for that alone.
    pub lacking_backlog_bytes: Option<u64>,
}

impl DiskUse {
    /// Measures a data directory, and the log files in `log_folder` unless that is empty. The
    /// folders need not exist yet. Blocks.
    pub fn measure(directory: &Path, log_folder: &Path) -> Option<Self> {
        let there = existing(directory);
        let disk = rustix::fs::statvfs(there).ok()?;
        let (free_bytes, is_quota) = writable_bytes(there, &disk);

        let mut seen = BTreeSet::new();
        let paths = |part| match part {
            LOG_FILES if is_same_disk(directory, log_folder) => log_files(log_folder),
            LOG_FILES => Vec::new(),
            OTHER => vec![directory.join(".")],
            _ => vec![directory.join(part)],
        };
        Some(Self {
            parts: PARTS.map(|part| unseen_bytes(paths(part), &mut seen)),
            used_bytes: disk.f_blocks.saturating_sub(disk.f_bfree).saturating_mul(disk.f_frsize),
            free_bytes,
            is_quota,
            lacks_inodes: lacks_inodes(&disk),
            hidden_limit: None,
            lacking_backlog_bytes: None,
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

    /// Returns the size that the parts can reach together.
    pub fn budget_bytes(self) -> u64 {
        self.free_bytes.saturating_add(self.parts.iter().sum())
    }
}

/// Names the large parts, the largest first.
impl fmt::Display for DiskUse {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let mut parts: Vec<_> = self.parts().filter(|(_, bytes)| *bytes >> 20 > 0).collect();
        parts.sort_by_key(|(_, bytes)| std::cmp::Reverse(*bytes));
        if self.hidden_limit.is_some() && self.free_bytes >> 20 > 0 {
            write!(f, "a limit that df does not show refuses writes, probably a quota; ")?;
        }
        if let Some(bytes) = self.lacking_backlog_bytes {
            write!(f, "the compaction of the state is behind, and needs {} MiB; ", bytes >> 20)?;
        }
        write!(f, "the disk has ")?;
        if self.lacks_inodes {
            write!(f, "almost no free inodes (see df -i), ")?;
        }
        for (name, bytes) in parts {
            let name = match name {
                OTHER => "the rest of meta_dir",
                LOG_FILES => "the log files of sys_log_dir (fe.log, fe.audit.log, fe.out)",
                name => name,
            };
            write!(f, "{} MiB in {name}, ", bytes >> 20)?;
        }
        let foreign_bytes = self.used_bytes.saturating_sub(self.parts.iter().sum());
        write!(
            f,
            "{} MiB outside of meta_dir and {} MiB free{}",
            foreign_bytes >> 20,
            self.free_bytes >> 20,
            if self.is_quota { " within the quota of btrfs" } else { "" }
        )
    }
}

/// Returns whether the files of `other` take room from `directory`. The folders need not exist yet.
/// An empty `other` stands for no folder.
pub fn is_same_disk(directory: &Path, other: &Path) -> bool {
    if other.as_os_str().is_empty() {
        return false;
    }
    let folders = [directory, other].map(existing);
    if let [Some(one), Some(other)] = folders.map(Subvolume::of) {
        // Each subvolume has a device number of its own.
        return one.file_system == other.file_system;
    }
    matches!(folders.map(Path::metadata), [Ok(one), Ok(other)] if one.dev() == other.dev())
}

fn existing(path: &Path) -> &Path {
    path.ancestors().find(|path| path.exists()).unwrap_or(Path::new("."))
}

fn log_files(folder: &Path) -> Vec<PathBuf> {
    let entries = std::fs::read_dir(folder).into_iter().flatten().flatten().take(FILES_MAX);
    let is_log = |name: &str| LOG_NAMES.iter().any(|log| name.starts_with(log));
    entries.filter(|it| is_log(&it.file_name().to_string_lossy())).map(|it| it.path()).collect()
}

/// Adds up the files below these paths whose inodes are not in `seen`. Follows no link.
fn unseen_bytes(mut left: Vec<PathBuf>, seen: &mut BTreeSet<(u64, u64)>) -> u64 {
    let mut bytes = 0;
    while let Some(path) = left.pop().filter(|_| seen.len() < FILES_MAX) {
        // RocksDB deletes files at any time.
        let Ok(facts) = path.symlink_metadata() else { continue };
        if !seen.insert((facts.dev(), facts.ino())) {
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
        let text = DiskUse::measure(dir.path(), Path::new("")).unwrap().to_string();
        let parts = "has 3 MiB in the rest of meta_dir, 2 MiB in state, 1 MiB in snapshots, ";
        assert!(text.contains(parts), "{text}");
    }
}
