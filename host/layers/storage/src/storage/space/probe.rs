//! Finds a limit that the free space does not show, such as the quota of a user or of a file
//! server, by taking room in a file without a name.
//!
//! The state's database does not survive a refused write, so the probe must meet the limit first.

use std::fs;
use std::io::{self, Write};
use std::os::unix::fs::MetadataExt;
use std::path::Path;

use rustix::fs::{FallocateFlags, fallocate, major, minor};

use super::btrfs::Subvolume;
use crate::storage::disk_error::is_lack_of_room;

/// The file systems whose only hidden limits are the quotas that their mount options name.
const TRANSPARENT: [&str; 7] = ["ext2", "ext3", "ext4", "xfs", "tmpfs", "ramfs", "overlay"];
/// The beginnings of the options for quotas of users and groups. `statvfs` shows those of projects.
const QUOTA_OPTIONS: [&str; 5] = ["quota", "usrquota", "grpquota", "usrjquota", "grpjquota"];
/// The size of the write that each probe makes.
const WRITTEN_BYTES: usize = 4096;
/// The smallest allocation that is tried.
const ALLOCATED_BYTES_MIN: u64 = 16 << 20;

/// A limit at which a disk refuses writes although it shows free space.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum HiddenLimit {
    /// Small writes still succeed.
    Near {
        /// An allocation of this size has succeeded, and one of twice the size has not.
        room_bytes: u64,
    },
    /// No write succeeds.
    Reached,
}

impl HiddenLimit {
    /// Returns whether the disk of a folder may have such a limit. Blocks.
    pub fn is_possible(folder: &Path) -> bool {
        if let Some(subvolume) = Subvolume::of(folder) {
            return subvolume.may_hide_limit();
        }
        let Ok(device) = folder.metadata().map(|facts| facts.dev()) else { return true };
        let mounts = fs::read_to_string("/proc/self/mountinfo").unwrap_or_default();
        !shows_all_limits(&mounts, &format!("{}:{}", major(device), minor(device)))
    }

    /// Returns the limit if the disk refuses `bytes` in this folder. Other failures are left to the
    /// log and the state, which report them. Blocks.
    pub fn probe(folder: &Path, bytes: u64) -> Option<Self> {
        let written = tempfile::tempfile_in(folder).and_then(|mut file| {
            file.write_all(&[1; WRITTEN_BYTES])?;
            Ok(file)
        });
        let file = match written {
            Ok(file) => file,
            Err(error) if is_lack_of_room(&error) => return Some(Self::Reached),
            Err(_) => return None,
        };

        // An allocation costs time, and discards on an SSD, so it is only made where it can tell.
        if !Self::is_possible(folder) {
            return None;
        }
        let is_refused = |bytes| {
            let allocated = fallocate(&file, FallocateFlags::empty(), 0, bytes);
            // A refused call may have taken all the room that was left.
            let _ = file.set_len(0);
            allocated.is_err_and(|error| is_lack_of_room(&io::Error::from(error)))
        };
        if !is_refused(bytes) {
            return None;
        }
        let halves = std::iter::successors(Some(bytes / 2), |bytes| Some(bytes / 2));
        let mut sizes = halves.take_while(|bytes| *bytes >= ALLOCATED_BYTES_MIN);
        Some(Self::Near { room_bytes: sizes.find(|bytes| !is_refused(*bytes)).unwrap_or(0) })
    }

    /// Returns the room that is surely left below the limit.
    pub fn room_bytes(self) -> u64 {
        match self {
            Self::Near { room_bytes } => room_bytes,
            Self::Reached => 0,
        }
    }
}

/// Judges a device by the text of `mountinfo`, whose lines end with type, source and options.
fn shows_all_limits(mounts: &str, device: &str) -> bool {
    let mount = mounts.lines().find(|line| line.split(' ').nth(2) == Some(device));
    let Some((_, end)) = mount.and_then(|line| line.split_once(" - ")) else { return false };
    let [kind, _source, options] = end.split(' ').collect::<Vec<_>>()[..] else { return false };

    let is_quota = |option: &str| QUOTA_OPTIONS.iter().any(|name| option.starts_with(name));
    TRANSPARENT.contains(&kind) && !options.split(',').any(is_quota)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_local_file_system_without_quotas_of_users_shows_all_limits() {
        let mounts = "30 1 8:1 / / rw shared:1 - ext4 /dev/sda1 rw,discard\n\
                      31 1 8:2 / /a rw - xfs /dev/sda2 rw,noquota\n\
                      32 1 8:3 / /b rw - xfs /dev/sda3 rw,usrquota\n\
                      33 1 8:4 / /c rw - ext4 /dev/sda4 rw,usrjquota=aquota.user\n\
                      34 1 0:50 / /d rw - nfs4 server:/d rw,vers=4.2\n";
        let devices = ["8:1", "8:2", "8:3", "8:4", "0:50", "9:9"];
        let shown = devices.map(|device| shows_all_limits(mounts, device));
        assert_eq!(shown, [true, true, false, false, false, false]);
    }
}
