//! Snapshots: the whole state as of one LSN, in files that can be sent to another frontend.
//!
//! ```text
//!  state ── build ──> snapshot ── chunks ──> incoming ── install ──> state of another frontend
//! ```
//!
//! Once there is a snapshot, the log up to its LSN can be purged. A frontend that needs purged
//! entries gets the snapshot instead. [`DirectorySnapshots`] builds snapshots as RocksDB
//! checkpoints, which share table files with the state by hard links. [`MemorySnapshots`] keeps
//! snapshots in memory, for simulations.
//!
//! Rules:
//! - Building a snapshot does not block commits. Only one snapshot is built at a time. The newest
//!   is kept; an older one is removed when no transfer reads it any more.
//! - The manifest of a snapshot describes its state and lists its files. It is computed from these
//!   files, because the state of the frontend may be newer by then.
//! - A snapshot is used only if it is complete, durable and not newer than the state.
//! - A table file must pass [its own checksums](super::file_check) before a manifest lists it,
//!   before it is sent, and after it was received. Each file is also compared with the manifest.
//! - An interrupted transfer resumes, even after a restart.
//! - Installing is atomic: after a crash either the old state or the new one is in force.
//!
//! Unless [`Snapshots::blocks`] returns false, calls wait for the disk and must not come from an
//! async thread.

mod directory;
mod error;
mod files;
mod incoming;
mod manifest;
mod memory;
#[cfg(test)]
mod tests;

use std::fmt::Debug;
use std::path::Path;
use std::sync::Arc;

use bytes::Bytes;
pub use directory::{DirectorySnapshots, Stored, create_state, stored};
pub use error::SnapshotError;
pub(super) use files::describe;
pub use manifest::{FILES_MAX, Manifest, SnapshotFile, StateMark};
pub use memory::MemorySnapshots;

use super::{DiskError, StateDirectories};
use crate::types::{View, ViewError};

/// Maximum number of bytes that one read of a snapshot returns.
pub const CHUNK_BYTES_MAX: usize = 512 << 10;

/// The size of outdated files from which a snapshot is built again, although nothing was applied.
pub const OUTDATED_BYTES_MIN: u64 = 8 << 20;

/// Reads the [`StateMark`] of a state from its rows. The state machine supplies this function,
/// because only the state machine knows the keys of the rows.
pub type ReadMark = fn(&dyn View) -> Result<StateMark, ViewError>;

/// A complete snapshot. Its files are not deleted while a reference to it exists.
pub trait StoredSnapshot: Debug + Send + Sync + 'static {
    /// Returns the manifest: cluster, last entry, membership and digest of the state in the
    /// snapshot, and the list of its files.
    fn manifest(&self) -> &Manifest;

    /// Reads file number `file` of the manifest from byte `offset` on. Returns at most
    /// [`CHUNK_BYTES_MAX`] bytes, and no bytes only at the end of the file. A file on a disk is
    /// [verified](Self::verify_file) before its first byte is returned.
    ///
    /// # Errors
    /// When the manifest has no such file, the file is damaged, or the disk cannot be read.
    fn read(&self, file: usize, offset: u64) -> Result<Bytes, SnapshotError>;

    /// Returns the folder of the files, or `None` if the snapshot is in memory.
    fn folder(&self) -> Option<&Path>;

    /// Returns the size of the table files that the state no longer has. A new snapshot frees them.
    fn outdated_bytes(&self) -> u64 {
        0
    }

    /// Reads all files again, compares them with the manifest, and checks their own checksums.
    ///
    /// # Errors
    /// [`SnapshotError::Damaged`] names the file that differs.
    fn verify(&self) -> Result<(), SnapshotError>;

    /// Does that for file number `file` of the manifest.
    ///
    /// # Errors
    /// As [`verify`](Self::verify).
    fn verify_file(&self, _file: usize) -> Result<(), SnapshotError> {
        self.verify()
    }

    /// Returns the first damage that a read or a check has found. Such a snapshot must not be used,
    /// and [`Snapshots::build`] replaces it.
    fn damage(&self) -> Option<&DiskError> {
        None
    }
}

/// A snapshot that is being received. Dropping this value keeps the received bytes, and a later
/// transfer of the same snapshot continues with them.
pub trait Incoming: Debug + Send + 'static {
    /// Returns how many bytes have arrived, for each file in the order of the manifest. Complete
    /// files match the manifest and need not be sent again.
    fn held(&self) -> &[u64];

    /// Appends bytes to file number `file` of the manifest. `offset` must be the number of bytes of
    /// that file that have arrived before.
    ///
    /// # Errors
    /// When the offset or the length is wrong, or the disk fails. Also when the file is now
    /// complete but does not match the manifest; it must then be sent again from offset 0.
    fn write(&mut self, file: usize, offset: u64, bytes: &[u8]) -> Result<(), SnapshotError>;

    /// Makes the received files durable. All of them must be complete. Until the returned snapshot
    /// is dropped, no other snapshot can be received, because that would delete its files.
    ///
    /// # Errors
    /// When a file is not complete, or the disk fails. Also when a file is damaged although it
    /// matches the manifest; it must then be sent again.
    fn finish(self: Box<Self>) -> Result<Arc<dyn StoredSnapshot>, SnapshotError>;
}

/// The snapshots of one frontend. They are built from its state and installed to it.
pub trait Snapshots: Send + Sync + 'static {
    /// Returns whether calls may wait for a disk. If so, they must not run on an async thread.
    fn blocks(&self) -> bool;

    /// Returns the state that the snapshots belong to, if it is on a disk.
    fn state_on_disk(&self) -> Option<Arc<StateDirectories>> {
        None
    }

    /// Builds a durable snapshot of the current state while commits go on. Returns the newest
    /// snapshot if nothing was applied since, unless it is damaged or a new one frees disk space.
    /// `created_us` is the current time in microseconds since 1970.
    ///
    /// # Errors
    /// When another snapshot is being built, no entry was ever applied, or the disk fails. Also
    /// when a file that the state shares with the snapshot is damaged: the state then reports this
    /// failure too, and the frontend must stop.
    fn build(&self, created_us: u64) -> Result<Arc<dyn StoredSnapshot>, SnapshotError>;

    /// Returns the newest complete snapshot, or `None` if there is none. A received snapshot counts
    /// only after it was installed.
    fn newest(&self) -> Option<Arc<dyn StoredSnapshot>>;

    /// Starts to receive the snapshot that `manifest` describes, or resumes its transfer. Files
    /// that an interrupted transfer has left are kept if they belong to a snapshot with the same
    /// last entry and `manifest` lists them. All others are deleted.
    ///
    /// # Errors
    /// When another snapshot is being received, the disk has not enough free space, the manifest is
    /// not acceptable, or the disk fails.
    fn receive(&self, manifest: Manifest) -> Result<Box<dyn Incoming>, SnapshotError>;

    /// Replaces the state by the state in a received snapshot, durably on return. `received`
    /// becomes the newest snapshot. Views of the old state stay readable. The caller must prevent
    /// commits during the call, make earlier truncations and purges of the log durable before it,
    /// and reload the state machine after it.
    ///
    /// # Errors
    /// When the snapshot was not received here, does not hold the state that its manifest
    /// describes, or the disk fails.
    fn install(&self, received: &dyn StoredSnapshot) -> Result<(), SnapshotError>;
}
