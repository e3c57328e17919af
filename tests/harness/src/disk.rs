//! Small disks that tests fill, make read-only and remove. Each is a file system in a file, which
//! only root can mount.

use std::fs::{self, File};
use std::path::{Path, PathBuf};
use std::process::Command;

use rustix::fs::{FallocateFlags, fallocate, statvfs};
use tempfile::TempDir;

use crate::Ended;

/// A mounted disk. Unmounted when dropped.
pub struct Disk {
    path: PathBuf,
    _image: TempDir,
}

impl Disk {
    /// Mounts a new disk of this size at `path`, which is created.
    ///
    /// # Panics
    /// If the disk cannot be mounted, for example because the test does not run as root.
    pub fn mount(path: &Path, bytes: u64) -> Self {
        Self::mount_made(path, bytes, &["mkfs.ext4", "-q", "-m", "0"])
    }

    /// Works as [`mount`](Self::mount), with the file system that this command makes.
    ///
    /// # Panics
    /// As [`mount`](Self::mount).
    pub fn mount_made(path: &Path, bytes: u64, mkfs: &[&str]) -> Self {
        let image = tempfile::tempdir().expect("a test may create folders");
        let file = image.path().join("disk.img");
        let made = File::create(&file).and_then(|file| file.set_len(bytes));
        made.expect("a test may write files");
        fs::create_dir_all(path).expect("a test may create folders");
        Ended::of(Command::new(mkfs[0]).args(&mkfs[1..]).arg(&file)).expect(0, &[]);
        let mounted = Ended::of(Command::new("mount").args(["-o", "loop"]).arg(&file).arg(path));
        assert_eq!(
            mounted.code,
            Some(0),
            "this test must run as root, to mount a disk: {mounted:?}"
        );
        Self { path: path.to_owned(), _image: image }
    }

    /// Returns the free space in bytes.
    ///
    /// # Panics
    /// If the disk is not mounted.
    pub fn free(&self) -> u64 {
        let found = statvfs(&self.path).expect("the disk is mounted");
        found.f_bavail * found.f_frsize
    }

    /// Fills the disk until only `bytes` are free.
    ///
    /// # Panics
    /// If less is free already.
    pub fn leave(&self, bytes: u64) {
        let more = self.free().checked_sub(bytes).expect("the disk has more free space");
        let file = File::options().create(true).append(true).open(self.path.join("lost+found/x"));
        let file = file.expect("a test may write files");
        let length = file.metadata().expect("the length is known").len();
        fallocate(&file, FallocateFlags::empty(), length, more).expect("the disk has free space");
    }

    /// Frees the space that [`leave`](Self::leave) has used.
    ///
    /// # Panics
    /// If it has used none.
    pub fn clear(&self) {
        fs::remove_file(self.path.join("lost+found/x")).expect("the test has used space");
    }

    /// Allows only reads, or writes again. No file on the disk may be open for writing.
    ///
    /// # Panics
    /// If the disk cannot be mounted in this way.
    pub fn set_read_only(&self, is_read_only: bool) {
        let option = if is_read_only { "remount,ro" } else { "remount,rw" };
        Ended::of(Command::new("mount").args(["-o", option]).arg(&self.path)).expect(0, &[]);
    }
}

impl Drop for Disk {
    fn drop(&mut self) {
        // A lazy unmount, because a frontend may still be ending.
        let _ = Command::new("umount").arg("-l").arg(&self.path).status();
    }
}
