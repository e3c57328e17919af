//! Backup of a running frontend, made block by block.
//!
//! A backup has the newest snapshot and the log from there to the last applied entry. The snapshot
//! cannot be deleted during the backup. The log is pinned. If a tight disk purges it all the same,
//! the backup fails and must be repeated.

use std::sync::Arc;

use bytes::Bytes;
use quorate_wire::Codec;
use tokio::sync::{OwnedSemaphorePermit, Semaphore};

use crate::maintenance::backup::layout::{
    ArchiveManifest, Chunk, Kind, ORIGIN, TAKEN, Trailer, block, header, pack_entries,
};
use crate::maintenance::error::MaintenanceError;
use crate::state_machine::{Machine, MachineView};
use crate::storage::Log;
use crate::storage::log::{LogPin, READ_BYTES_MAX};
use crate::storage::snapshots::{Snapshots, StoredSnapshot};
use crate::types::Lsn;

/// Number of backups that one frontend can make at the same time. More are refused.
pub const SAVES_MAX: usize = 2;

/// The sources for backups of one frontend. Cheap to clone.
#[derive(Clone)]
pub struct Backups {
    snapshots: Arc<dyn Snapshots>,
    machine: Machine,
    log: Log,
    frontend: String,
    version: String,
    turns: Arc<Semaphore>,
}

impl Backups {
    /// Creates the sources. Each backup records the name of the frontend and the program version.
    pub fn new(
        snapshots: Arc<dyn Snapshots>,
        machine: Machine,
        log: Log,
        frontend: String,
        version: String,
    ) -> Self {
        let turns = Arc::new(Semaphore::new(SAVES_MAX));
        Self { snapshots, machine, log, frontend, version, turns }
    }

    /// Returns whether there is a snapshot without known damage, which a backup needs.
    pub fn can_begin(&self) -> bool {
        self.snapshots.newest().is_some_and(|newest| newest.damage().is_none())
    }

    /// Begins a backup from the newest snapshot to the last applied entry. `now_us` is the wall
    /// clock in microseconds since 1970.
    ///
    /// # Errors
    /// If too many backups are being made, or there is no snapshot.
    pub fn begin(&self, now_us: i64) -> Result<Saving, MaintenanceError> {
        let turn = Arc::clone(&self.turns).try_acquire_owned();
        let turn = turn.map_err(|_| MaintenanceError::Busy(SAVES_MAX))?;
        let snapshot = self.snapshots.newest().ok_or(MaintenanceError::Nothing)?;
        let pin = self.log.pin(Lsn(snapshot.manifest().last.index));
        // Read everything from one view, so that module and digest belong to the last entry.
        let view = self.machine.view();
        let origin = view.recoveries()?.last().map_or_else(String::new, |recovery| {
            format!("{ORIGIN}{}@{}", recovery.kept(), recovery.time_us / 1_000_000)
        });
        let end = view.log_id().ok_or(MaintenanceError::Nothing)?;
        let manifest = ArchiveManifest {
            snapshot: snapshot.manifest().clone(),
            last: end,
            digest: view.digest(),
            module: module_of(&view),
            frontend: self.frontend.clone(),
            version: format!("{}{origin}{TAKEN}{now_us}", self.version),
        };
        let next = manifest.snapshot.last.index + 1;
        Ok(Saving {
            snapshot,
            manifest,
            log: self.log.clone(),
            step: Step::Header,
            next,
            blocks: 0,
            bytes: 0,
            hasher: blake3::Hasher::new(),
            _turn: turn,
            _pin: pin,
        })
    }

    /// Returns the manifest of the same backup with the log up to a later, applied entry. Blocks.
    pub fn extended(&self, manifest: ArchiveManifest, lsn: Lsn) -> Result<ArchiveManifest, String> {
        let view = self.machine.view();
        if lsn.0 < manifest.last.index {
            return Err("the backup has later entries".to_owned());
        }
        if module_of(&view) != manifest.module {
            return Err("another module was activated".to_owned());
        }
        let digest = view.digest_at(lsn).map_err(|error| error.to_string())?;
        let entries = self.log.read(lsn.0..lsn.0 + 1, READ_BYTES_MAX);
        let last = entries.map_err(|error| error.to_string())?.first().map(|entry| entry.log_id);
        let (last, digest) = last.zip(digest).ok_or("this frontend no longer has the entry")?;
        Ok(ArchiveManifest { last, digest, ..manifest })
    }
}

/// Returns the active module, as a manifest names it.
fn module_of(view: &MachineView) -> String {
    view.active().map_or_else(String::new, |active| {
        let description = active.module.description();
        format!("{}@{} {}", description.name, description.version, active.digest)
    })
}

/// A backup in progress.
pub struct Saving {
    snapshot: Arc<dyn StoredSnapshot>,
    manifest: ArchiveManifest,
    log: Log,
    step: Step,
    /// LSN of the next entry to write.
    next: u64,
    blocks: u32,
    bytes: u64,
    hasher: blake3::Hasher,
    _turn: OwnedSemaphorePermit,
    _pin: LogPin,
}

/// The part of the backup to write next.
enum Step {
    Header,
    Manifest,
    /// The number of a file and the offset in it.
    File(usize, u64),
    Entries,
    End,
}

impl Saving {
    /// Returns the approximate size of the backup in bytes, which is the size of the snapshot.
    pub fn size_estimate(&self) -> u64 {
        self.manifest.snapshot.size()
    }

    /// Returns the manifest of the backup.
    pub fn manifest(&self) -> &ArchiveManifest {
        &self.manifest
    }

    /// Replaces the manifest by an [extended](Backups::extended) one.
    pub fn set_manifest(&mut self, manifest: ArchiveManifest) {
        assert!(matches!(self.step, Step::Header), "no part was returned yet");
        assert_eq!(manifest.snapshot, self.manifest.snapshot);
        self.manifest = manifest;
    }

    /// Returns whether the last part was returned. Before, no complete file can exist.
    pub fn is_complete(&self) -> bool {
        matches!(self.step, Step::End)
    }

    /// Returns the next bytes of the backup, or `None` when it is complete. Blocks.
    ///
    /// # Errors
    /// If the snapshot or the log cannot be read, or the log was purged. The backup is useless
    /// then.
    pub fn next_part(&mut self) -> Result<Option<Bytes>, MaintenanceError> {
        loop {
            match self.step {
                Step::Header => {
                    self.step = Step::Manifest;
                    return Ok(Some(self.count(header())));
                }
                Step::Manifest => {
                    self.step = Step::File(0, 0);
                    let payload = self.manifest.pack();
                    return Ok(Some(self.block(Kind::Manifest, &payload)));
                }
                Step::File(file, offset) => match self.manifest.snapshot.files.get(file) {
                    None => self.step = Step::Entries,
                    Some(known) if offset >= known.size => self.step = Step::File(file + 1, 0),
                    Some(_) => {
                        let bytes = self.snapshot.read(file, offset)?;
                        self.step = Step::File(file, offset + bytes.len() as u64);
                        let payload = Chunk { file: file as u64, offset, bytes }.pack();
                        return Ok(Some(self.block(Kind::Chunk, &payload)));
                    }
                },
                Step::Entries if self.next > self.manifest.last.index => {
                    self.step = Step::End;
                    let trailer = Trailer {
                        blocks: u64::from(self.blocks),
                        bytes: self.bytes,
                        hash: *self.hasher.finalize().as_bytes(),
                    };
                    return Ok(Some(block(Kind::Trailer, self.blocks, &trailer.pack())));
                }
                Step::Entries => {
                    let end = self.manifest.last.index + 1;
                    let entries = self.log.read(self.next..end, READ_BYTES_MAX)?;
                    let first = entries.first().map(|entry| entry.log_id.index);
                    let Some(last) = entries.last().filter(|_| first == Some(self.next)) else {
                        return Err(MaintenanceError::Purged(self.next));
                    };
                    self.next = last.log_id.index + 1;
                    return Ok(Some(self.block(Kind::Entries, &pack_entries(entries))));
                }
                Step::End => return Ok(None),
            }
        }
    }

    fn block(&mut self, kind: Kind, payload: &[u8]) -> Bytes {
        let block = block(kind, self.blocks, payload);
        self.blocks += 1;
        self.count(block)
    }

    fn count(&mut self, bytes: Bytes) -> Bytes {
        self.bytes += bytes.len() as u64;
        self.hasher.update(&bytes);
        bytes
    }
}
