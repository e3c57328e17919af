//! The quotas of btrfs, which `statvfs` does not show. The kernel has them in sysfs from 5.9 on.

use std::fs::{self, File};
use std::path::{Path, PathBuf};

use rustix::ioctl::{Opcode, Updater, ioctl, opcode};

const MAGIC: u32 = 0x9123_683e;
/// The calls of `linux/btrfs.h`. None of them needs a privilege.
const IOCTL_GROUP: u8 = 0x94;
const INO_LOOKUP: Opcode = opcode::read_write::<[u64; 512]>(IOCTL_GROUP, 18);
const WAIT_SYNC: Opcode = opcode::write::<[u64; 1]>(IOCTL_GROUP, 22);
const START_SYNC: Opcode = opcode::read::<[u64; 1]>(IOCTL_GROUP, 24);
const FS_INFO: Opcode = opcode::read::<[u64; 128]>(IOCTL_GROUP, 31);
/// The inode of a subvolume's root. Its look-up returns the id of the subvolume.
const ROOT_INODE: u64 = 256;
/// The maximum number of quota groups that are listed.
const GROUPS_MAX: usize = 100_000;
/// The files of a quota group with a limit, each with the file of the bytes that it limits.
const LIMITS: [(&str, &str); 2] =
    [("max_referenced", "referenced"), ("max_exclusive", "exclusive")];
/// The files with the bytes that the running transaction adds.
const RESERVATIONS: [&str; 3] = ["rsv_data", "rsv_meta_pertrans", "rsv_meta_prealloc"];

/// The subvolume of btrfs that contains a folder.
pub(super) struct Subvolume {
    folder: File,
    /// The folder of the whole file system in sysfs.
    pub file_system: PathBuf,
    id: u64,
}

impl Subvolume {
    /// Returns `None` on any other file system.
    pub fn of(path: &Path) -> Option<Self> {
        if rustix::fs::statfs(path).ok()?.f_type as u32 != MAGIC {
            return None;
        }
        let folder = File::open(path).ok()?;

        let info = call::<FS_INFO, 128>(&folder, [0; 128])?;
        let bytes = [info[2].to_ne_bytes(), info[3].to_ne_bytes()].concat();
        let uuid =
            [0..4, 4..6, 6..8, 8..10, 10..16].map(|part| hex::encode(&bytes[part])).join("-");

        let mut lookup = [0; 512];
        lookup[1] = ROOT_INODE;
        let [id, ..] = call::<INO_LOOKUP, 512>(&folder, lookup)?;
        Some(Self { folder, file_system: Path::new("/sys/fs/btrfs").join(uuid), id })
    }

    /// Returns the bytes that the subvolume's own quota has left, if it has one.
    pub fn room_bytes(&self) -> Option<u64> {
        group_room_bytes(&self.file_system.join(format!("qgroups/0_{}", self.id)))
    }

    /// Returns whether a limit may apply that [`room_bytes`](Self::room_bytes) does not know. Only
    /// root can find out which subvolumes belong to a group of a higher level.
    pub fn may_hide_limit(&self) -> bool {
        let Ok(groups) = fs::read_dir(self.file_system.join("qgroups")) else {
            return !self.file_system.exists();
        };
        groups.take(GROUPS_MAX).flatten().any(|group| {
            let is_of_subvolume = group.file_name().to_string_lossy().starts_with("0_");
            !is_of_subvolume && group_room_bytes(&group.path()).is_some()
        })
    }

    /// Commits the running transaction. Blocks.
    pub fn commit(&self) {
        if let Some(transaction) = call::<START_SYNC, 1>(&self.folder, [0]) {
            call::<WAIT_SYNC, 1>(&self.folder, transaction);
        }
    }
}

fn group_room_bytes(group: &Path) -> Option<u64> {
    let number = |name: &str| -> Option<u64> {
        fs::read_to_string(group.join(name)).ok()?.trim().parse().ok()
    };
    let room = |(limit, used): (&str, &str)| {
        let limit = number(limit).filter(|limit| *limit > 0)?;
        let reserved: u64 = RESERVATIONS.into_iter().filter_map(number).sum();
        Some(limit.saturating_sub(number(used)?).saturating_sub(reserved))
    };
    LIMITS.into_iter().filter_map(room).min()
}

/// Calls btrfs, and returns the argument as the kernel has filled it in.
#[expect(unsafe_code, reason = "there is no safe binding of the calls of btrfs")]
fn call<const OPCODE: Opcode, const WORDS: usize>(
    folder: &File,
    mut argument: [u64; WORDS],
) -> Option<[u64; WORDS]> {
    // SAFETY: the folder is on btrfs. Each call touches at most the size in its opcode, which is
    // that of `argument`, and all bits are valid for numbers.
    unsafe { ioctl(folder, Updater::<OPCODE, [u64; WORDS]>::new(&mut argument)) }.ok()?;
    Some(argument)
}
