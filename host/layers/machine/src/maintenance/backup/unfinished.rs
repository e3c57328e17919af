//! The file of a backup while it is written.
//!
//! Its path is spelt like that of the backup. The crate `tempfile` would make it absolute, and the
//! absolute path of the working directory can lead to another mount, or nowhere.

use std::fs::{self, File};
use std::io;
use std::os::unix::fs::OpenOptionsExt;
use std::path::{Path, PathBuf};

use rustix::fs::{CWD, RenameFlags, renameat_with};
use rustix::io::Errno;

use super::names::UNFINISHED;

/// The temporary name of a file. Dropping it removes that name.
pub(super) struct Unfinished(PathBuf);

impl Unfinished {
    /// Creates a file beside `target`. Only its owner can read it: others could test passwords.
    pub fn create(target: &Path) -> io::Result<(File, Self)> {
        let mut path = target.as_os_str().to_owned();
        path.push(format!(".{:06x}{UNFINISHED}", rand::random::<u32>() >> 8));
        let file = File::options().write(true).create_new(true).mode(0o600).open(&path)?;
        Ok((file, Self(path.into())))
    }

    pub fn path(&self) -> &Path {
        &self.0
    }

    /// Gives the file its name, unless another file has it.
    pub fn finish(self, target: &Path) -> io::Result<()> {
        match renameat_with(CWD, &self.0, CWD, target, RenameFlags::NOREPLACE) {
            // NFS does not know the flag.
            Err(Errno::INVAL | Errno::NOSYS) => fs::hard_link(&self.0, target),
            renamed => Ok(renamed?),
        }
    }
}

impl Drop for Unfinished {
    fn drop(&mut self) {
        // After a rename, there is no such file.
        let _ = fs::remove_file(&self.0);
    }
}
