//! A snapshot that is being received: a folder with its manifest, and files that grow chunk by
//! chunk.
//!
//! The manifest is written first. Files in a folder without a manifest are deleted. The checksum of
//! a file is computed while the file arrives. When the file is complete, its checksum must match
//! the manifest. When a transfer resumes, the checksums of its files are computed again from the
//! disk. If a crash has lost bytes, only the damaged file must be sent again.

use std::fs::{self, File, OpenOptions};
use std::io::{self, Write};
use std::path::{Path, PathBuf};
use std::sync::Arc;

use crc32fast::Hasher;
use parking_lot::Mutex;

use super::files::{Files, MANIFEST, hash, read_manifest, write_manifest};
use super::manifest::Manifest;
use super::{Incoming, SnapshotError, StoredSnapshot};
use crate::faults::crash_point;
use crate::storage::folder::{names, remove};
use crate::storage::sync_directory;

/// The exclusive right to build or to receive a snapshot, until this value is dropped.
#[derive(Debug)]
pub(super) struct ExclusiveUse(Arc<Mutex<bool>>);

impl ExclusiveUse {
    /// Returns `None` if another task has the right.
    pub fn take(taken: &Arc<Mutex<bool>>) -> Option<Self> {
        let was_taken = std::mem::replace(&mut *taken.lock(), true);
        (!was_taken).then(|| Self(Arc::clone(taken)))
    }
}

impl Drop for ExclusiveUse {
    fn drop(&mut self) {
        *self.0.lock() = false;
    }
}

/// Receives a snapshot into a folder.
#[derive(Debug)]
pub(super) struct IncomingFiles {
    path: PathBuf,
    manifest: Manifest,
    /// The number of bytes of each file that have arrived.
    held: Vec<u64>,
    /// The file that is being written: its number, its handle, and the checksum of its content so
    /// far.
    open: Option<(usize, File, Hasher)>,
    turn: ExclusiveUse,
}

impl IncomingFiles {
    /// Creates the folder `path`, or resumes the transfer whose files are there.
    pub fn begin(
        path: PathBuf,
        manifest: Manifest,
        turn: ExclusiveUse,
    ) -> Result<Self, SnapshotError> {
        let failed = |error: io::Error| SnapshotError::from_io(&path, &error);
        fs::create_dir_all(&path).map_err(failed)?;
        let known = read_manifest(&path).map(|known| known.files).unwrap_or_default();
        for name in names(&path).map_err(failed)? {
            let same = known
                .iter()
                .find(|file| file.name == name)
                .is_some_and(|file| manifest.files.contains(file));
            if !same && name != MANIFEST {
                remove(&path.join(name)).map_err(failed)?;
            }
        }
        write_manifest(&path, &manifest)
            .and_then(|()| path.parent().map_or(Ok(()), sync_directory))
            .map_err(failed)?;
        crash_point("receive-begun");
        let held = vec![0; manifest.files.len()];
        let mut incoming = Self { path, manifest, held, open: None, turn };
        for number in 0..incoming.held.len() {
            incoming.look_at(number)?;
        }
        Ok(incoming)
    }

    /// Looks for a file that an interrupted transfer has left, and records how many of its bytes
    /// are there. Deletes the file if it is too long, or complete with a wrong checksum. Creates
    /// the file if its size is 0, because no bytes will arrive for it.
    fn look_at(&mut self, number: usize) -> Result<(), SnapshotError> {
        let file = &self.manifest.files[number];
        let path = self.path.join(&file.name);
        let failed = |error: io::Error| SnapshotError::from_io(&path, &error);
        let (size, hasher) = match hash(&path) {
            Err(error) if error.kind() == io::ErrorKind::NotFound && file.size == 0 => {
                File::create(&path).map_err(failed)?;
                (0, Hasher::new())
            }
            Err(error) if error.kind() == io::ErrorKind::NotFound => return Ok(()),
            found => found.map_err(failed)?,
        };
        if size > file.size || (size == file.size && hasher.finalize() != file.checksum) {
            return remove(&path).map_err(failed);
        }
        self.held[number] = size;
        Ok(())
    }

    pub fn missing(&self) -> u64 {
        self.manifest.size() - self.held.iter().sum::<u64>()
    }

    fn file(&self, number: usize) -> PathBuf {
        self.path.join(&self.manifest.files[number].name)
    }

    /// Returns the handle of a file, opened for appending, and the checksum of its content so far.
    fn grow(&mut self, number: usize) -> io::Result<(File, Hasher)> {
        if let Some((_, file, hasher)) = self.open.take().filter(|(open, ..)| *open == number) {
            return Ok((file, hasher));
        }
        let path = self.file(number);
        let file = OpenOptions::new().append(true).create(true).open(&path)?;
        let hasher = if self.held[number] == 0 { Hasher::new() } else { hash(&path)?.1 };
        Ok((file, hasher))
    }
}

/// Checks that `length` bytes may be written to a file of the manifest at `offset`.
pub(super) fn check_place(
    manifest: &Manifest,
    held: &[u64],
    file: usize,
    offset: u64,
    length: usize,
) -> Result<(), SnapshotError> {
    let refused = |reason: String| Err(SnapshotError::Refused(reason));
    let (Some(expected), Some(held)) = (manifest.files.get(file), held.get(file)) else {
        return refused(format!("it has no file number {file}"));
    };
    let name = &expected.name;
    if offset != *held {
        return refused(format!("bytes of {name} came for offset {offset}, not {held}"));
    }
    if held.saturating_add(length as u64) > expected.size {
        return refused(format!("more bytes of {name} came than its size, {}", expected.size));
    }
    Ok(())
}

impl Incoming for IncomingFiles {
    fn held(&self) -> &[u64] {
        &self.held
    }

    fn write(&mut self, number: usize, offset: u64, bytes: &[u8]) -> Result<(), SnapshotError> {
        check_place(&self.manifest, &self.held, number, offset, bytes.len())?;
        if bytes.is_empty() {
            return Ok(());
        }
        let path = self.file(number);
        let failed = |error: io::Error| SnapshotError::from_io(&path, &error);
        let (mut file, mut hasher) = self.grow(number).map_err(failed)?;
        file.write_all(bytes).map_err(failed)?;
        hasher.update(bytes);
        self.held[number] += bytes.len() as u64;
        crash_point("receive-chunk");
        if self.held[number] < self.manifest.files[number].size {
            self.open = Some((number, file, hasher));
            return Ok(());
        }
        if hasher.finalize() != self.manifest.files[number].checksum {
            self.held[number] = 0;
            remove(&path).map_err(failed)?;
            return Err(SnapshotError::damaged(&path, "its checksum does not match the manifest"));
        }
        file.sync_all().map_err(failed)?;
        crash_point("receive-file");
        Ok(())
    }

    fn finish(self: Box<Self>) -> Result<Arc<dyn StoredSnapshot>, SnapshotError> {
        let files = self.manifest.files.iter().zip(&self.held);
        if let Some((file, held)) = files.into_iter().find(|(file, held)| file.size != **held) {
            let reason = format!("{} has only {held} of {} bytes", file.name, file.size);
            return Err(SnapshotError::Refused(reason));
        }
        let failed = |path: &Path, error: io::Error| SnapshotError::from_io(path, &error);
        for file in &self.manifest.files {
            // Files of an interrupted transfer may not be durable yet.
            let path = self.path.join(&file.name);
            File::open(&path).and_then(|f| f.sync_all()).map_err(|error| failed(&path, error))?;
        }
        sync_directory(&self.path).map_err(|error| failed(&self.path, error))?;
        crash_point("receive-finished");
        let Self { path, manifest, turn, .. } = *self;
        let received = Files::new(path, manifest, Some(turn));

        // A manifest of release 0.6.0 may have the checksum of a file that was damaged already.
        let verified = received.verify();
        if let Some(damage) = received.damage() {
            let path = Path::new(&damage.path);
            remove(path).map_err(|error| failed(path, error))?;
        }
        verified?;
        Ok(received)
    }
}
