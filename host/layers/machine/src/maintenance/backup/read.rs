//! Sequential reading of a backup, with all checks.

use std::fs::File;
use std::io::{self, BufReader, Read};
use std::path::{Path, PathBuf};

use bytes::Bytes;
use crc32fast::Hasher;
use quorate_wire::{Codec, DecodeError, Reader};

use crate::maintenance::backup::layout::{
    ArchiveManifest, BLOCK_BYTES_MAX, Chunk, Kind, MAGIC, PREFIX_BYTES, SUFFIX_BYTES, Trailer,
    VERSION, checksum, unpack_entries,
};
use crate::maintenance::backup::spool::Spool;
use crate::maintenance::error::MaintenanceError;
use crate::storage::snapshots::Manifest;
use crate::storage::{DiskError, StorageErrorKind};
use crate::types::Entry;

/// Size of the read buffer, in bytes.
const BUFFER_BYTES: usize = 1 << 20;

/// The reason why a backup cannot be used.
#[derive(Debug, thiserror::Error)]
pub enum ArchiveError {
    /// The file is not a backup.
    #[error("{0} is not a backup archive of Quorate")]
    Foreign(PathBuf),
    /// The backup has an unknown version.
    #[error("{path} is an archive of version {found}, but this program reads version {VERSION}")]
    Version {
        /// The backup file.
        path: PathBuf,
        /// The version of the backup.
        found: u8,
    },
    /// Release df14fc4 wrote the backup.
    #[error(
        "{0} is a backup of an old release (df14fc4), which this one cannot use as it is; make a \
         data directory from it with `quorate convert {0} --meta-dir NEW --host HOST`"
    )]
    Earlier(PathBuf),
    /// The backup was to be converted, but this program can use it as it is.
    #[error("{0} needs no conversion: use `quorate snapshot restore`")]
    Present(PathBuf),
    /// The backup is damaged.
    #[error("{path} is damaged at byte {offset}, in {what}: {reason}; use another backup")]
    Damaged {
        /// The backup file.
        path: PathBuf,
        /// The position in the file at which the damaged part begins, in bytes.
        offset: u64,
        /// The name of the damaged part.
        what: String,
        /// The failed check.
        reason: String,
    },
    /// The file cannot be read.
    #[error("cannot read {path}: {source}")]
    Unreadable {
        /// The backup file.
        path: PathBuf,
        /// The error of the operating system.
        source: io::Error,
    },
    /// The temporary copy of a table file cannot be written or read.
    #[error(
        "cannot check {path}: {cause}. `verify` and `inspect` use another directory if you set \
         TMPDIR"
    )]
    Unchecked {
        /// The backup file.
        path: PathBuf,
        /// The failure of the copy.
        cause: DiskError,
    },
}

/// A part of a backup whose block checksum is correct.
pub enum Part<'a> {
    /// The manifest. It is the first part.
    Manifest(&'a ArchiveManifest),
    /// The next bytes of a file of the snapshot. The checksum of the whole file is checked only
    /// when its last byte has been read.
    Chunk {
        /// The index of the file among those of the manifest, from 0.
        file: usize,
        /// The contents that directly follow the file's previous chunk.
        bytes: &'a [u8],
    },
    /// The next entries of the log.
    Entries(Vec<Entry>),
}

/// The decoders for the payloads of blocks.
pub struct Layout {
    /// True for the backups of release df14fc4, which have the same version and the same blocks.
    pub is_earlier: bool,
    /// Decodes the first block, which describes the backup.
    pub manifest: fn(&Bytes) -> Result<ArchiveManifest, DecodeError>,
    /// Decodes a block with a part of a file of the snapshot.
    pub chunk: fn(&Bytes) -> Result<Chunk, DecodeError>,
    /// Decodes a block with consecutive entries of the log.
    pub entries: fn(&Bytes) -> Result<Vec<Entry>, DecodeError>,
}

/// The payloads that this program writes.
const PRESENT: Layout = Layout {
    is_earlier: false,
    manifest: ArchiveManifest::unpack_shared,
    chunk: Chunk::unpack_shared,
    entries: unpack_entries,
};

/// Reads a whole backup and checks it, and every row of its state. That needs room for one table
/// file in the folder `scratch`.
///
/// # Errors
/// If the file cannot be read, is not a backup or is damaged.
pub fn read_archive(path: &Path, scratch: &Path) -> Result<ArchiveManifest, MaintenanceError> {
    let unreadable = |source| ArchiveError::Unreadable { path: path.to_owned(), source };
    Ok(read_from(path, &mut File::open(path).map_err(unreadable)?, Some(scratch))?)
}

/// Reads a whole backup, checks its checksums, and passes its parts to `each` in order. Damage
/// after a part is found only later, so the parts can be relied on only if this function succeeds.
pub fn walk(
    path: &Path,
    each: impl FnMut(Part<'_>) -> Result<(), MaintenanceError>,
) -> Result<ArchiveManifest, MaintenanceError> {
    walk_in(&PRESENT, path, each)
}

/// Does the same as [`walk`] for a backup that must have this layout.
pub fn walk_in<E: From<ArchiveError>>(
    layout: &Layout,
    path: &Path,
    each: impl FnMut(Part<'_>) -> Result<(), E>,
) -> Result<ArchiveManifest, E> {
    let unreadable = |source| ArchiveError::Unreadable { path: path.to_owned(), source };
    walk_from(layout, path, &mut File::open(path).map_err(unreadable)?, None, each)
}

/// Does the same as [`read_archive`] for a stream. `name` is for messages. Without `scratch`, the
/// rows are not read. That suffices while a backup is saved, because its frontend reads them.
pub fn read_from(
    name: &Path,
    source: &mut dyn Read,
    scratch: Option<&Path>,
) -> Result<ArchiveManifest, ArchiveError> {
    walk_from(&PRESENT, name, source, scratch, |_| Ok(()))
}

fn walk_from<E: From<ArchiveError>>(
    layout: &Layout,
    path: &Path,
    source: &mut dyn Read,
    scratch: Option<&Path>,
    mut each: impl FnMut(Part<'_>) -> Result<(), E>,
) -> Result<ArchiveManifest, E> {
    let mut blocks = Blocks::open(path, source)?;
    let (kind, payload) = blocks.next()?;
    if kind != Kind::Manifest {
        return Err(blocks.damaged("it does not begin with a manifest").into());
    }
    // Only the earlier manifest begins with a record that has a checksum of its own.
    let record = Reader::shared(&payload).shared_bytes();
    match (record.is_ok_and(|record| Manifest::unseal(&record).is_ok()), layout.is_earlier) {
        (true, false) => return Err(ArchiveError::Earlier(path.to_owned()).into()),
        (false, true) => return Err(ArchiveError::Present(path.to_owned()).into()),
        _ => {}
    }
    let manifest = (layout.manifest)(&payload).map_err(|error| blocks.damaged(error))?;
    manifest.snapshot.check().map_err(|damage| blocks.damaged(damage))?;
    each(Part::Manifest(&manifest))?;
    let mut files = Files { manifest: &manifest, file: 0, offset: 0, hasher: Hasher::new() };
    let mut next = manifest.snapshot.last.index + 1;
    files.skip_empty().map_err(|reason| blocks.damaged(reason))?;
    let spool = scratch.map(Spool::new).transpose().map_err(|error| blocks.spool_failed(error))?;
    loop {
        // Take the totals before the next block is read: the trailer does not count itself.
        let total = blocks.total();
        let (kind, payload) = blocks.next()?;
        match kind {
            Kind::Manifest => return Err(blocks.damaged("there is a second manifest").into()),
            Kind::Chunk => {
                let chunk = (layout.chunk)(&payload).map_err(|error| blocks.damaged(error))?;
                let file = files.add(&chunk).map_err(|reason| blocks.damaged(reason))?;
                if let Some(spool) = &spool {
                    let added = spool.add(&manifest.snapshot.files[file], &chunk);
                    added.map_err(|error| blocks.spool_failed(error))?;
                }
                each(Part::Chunk { file, bytes: &chunk.bytes })?;
            }
            Kind::Entries => {
                files.complete().map_err(|reason| blocks.damaged(reason))?;
                let entries = (layout.entries)(&payload).map_err(|error| blocks.damaged(error))?;
                for entry in &entries {
                    if entry.log_id.index != next {
                        let reason = format!("found entry {}, expected {next}", entry.log_id.index);
                        return Err(blocks.damaged(reason).into());
                    }
                    next += 1;
                }
                let end = entries.last().map(|entry| entry.log_id);
                if end.is_some_and(|end| end.index >= manifest.last.index && end != manifest.last) {
                    return Err(blocks.damaged("it has more entries than the manifest").into());
                }
                each(Part::Entries(entries))?;
            }
            Kind::Trailer => {
                files.complete().map_err(|reason| blocks.damaged(reason))?;
                if next != manifest.last.index + 1 {
                    let reason = format!("the log ends before LSN {}", manifest.last.index);
                    return Err(blocks.damaged(reason).into());
                }
                let trailer = Trailer::unpack(&payload).map_err(|error| blocks.damaged(error))?;
                if trailer != total {
                    return Err(blocks.damaged("the total checksum does not match").into());
                }
                if let Some(spool) = &spool {
                    spool.finish().map_err(|error| blocks.spool_failed(error))?;
                }
                blocks.end()?;
                return Ok(manifest);
            }
        }
    }
}

/// A reader for the blocks of a backup, which checks each one.
struct Blocks<'a> {
    path: PathBuf,
    file: BufReader<&'a mut dyn Read>,
    hasher: blake3::Hasher,
    blocks: u32,
    bytes: u64,
    /// Position and name of the part that is being read, for error messages.
    start: u64,
    what: &'static str,
}

impl<'a> Blocks<'a> {
    fn open(path: &Path, source: &'a mut dyn Read) -> Result<Self, ArchiveError> {
        let unreadable = |source| ArchiveError::Unreadable { path: path.to_owned(), source };
        let mut file = BufReader::with_capacity(BUFFER_BYTES, source);
        let mut head = [0; MAGIC.len() + 1];
        match file.read_exact(&mut head) {
            Err(error) if error.kind() != io::ErrorKind::UnexpectedEof => {
                return Err(unreadable(error));
            }
            Ok(()) if head.starts_with(MAGIC) => {}
            _ => return Err(ArchiveError::Foreign(path.to_owned())),
        }
        let found = head[MAGIC.len()];
        if found != VERSION {
            return Err(ArchiveError::Version { path: path.to_owned(), found });
        }
        let mut hasher = blake3::Hasher::new();
        hasher.update(&head);
        let bytes = head.len() as u64;
        let path = path.to_owned();
        Ok(Self { path, file, hasher, blocks: 0, bytes, start: 0, what: "the header" })
    }

    fn next(&mut self) -> Result<(Kind, Bytes), ArchiveError> {
        self.start = self.bytes;
        self.what = "the head of a block";
        let mut bytes = vec![0; PREFIX_BYTES];
        self.fill(&mut bytes, 0)?;
        let number = u32::from_le_bytes([bytes[1], bytes[2], bytes[3], bytes[4]]);
        let length = u32::from_le_bytes([bytes[5], bytes[6], bytes[7], bytes[8]]);
        let Ok(kind) = Kind::unpack(&bytes[..1]) else {
            return Err(self.damaged(format!("unknown kind of block: {}", bytes[0])));
        };
        let length = usize::try_from(length).unwrap_or(usize::MAX);
        if length > BLOCK_BYTES_MAX {
            return Err(self.damaged("the length is above the limit"));
        }
        self.what = match kind {
            Kind::Manifest => "the manifest",
            Kind::Chunk => "a file of the snapshot",
            Kind::Entries => "entries of the log",
            Kind::Trailer => "the trailer",
        };
        bytes.resize(PREFIX_BYTES + length + SUFFIX_BYTES, 0);
        self.fill(&mut bytes, PREFIX_BYTES)?;
        let (body, stored) = bytes.split_at(PREFIX_BYTES + length);
        if checksum(body).to_le_bytes() != stored {
            return Err(self.damaged("its checksum does not match"));
        }
        if number != self.blocks {
            return Err(self.damaged(format!("found block {number}, expected {}", self.blocks)));
        }
        self.hasher.update(&bytes);
        self.bytes += bytes.len() as u64;
        self.blocks += 1;
        let payload = Bytes::from(bytes).slice(PREFIX_BYTES..PREFIX_BYTES + length);
        Ok((kind, payload))
    }

    fn fill(&mut self, bytes: &mut [u8], from: usize) -> Result<(), ArchiveError> {
        match self.file.read_exact(&mut bytes[from..]) {
            Ok(()) => Ok(()),
            Err(error) if error.kind() == io::ErrorKind::UnexpectedEof => {
                Err(self.damaged("the file is cut off here"))
            }
            Err(source) => Err(ArchiveError::Unreadable { path: self.path.clone(), source }),
        }
    }

    /// Returns the totals of everything read so far, which the trailer must match.
    fn total(&self) -> Trailer {
        Trailer {
            blocks: u64::from(self.blocks),
            bytes: self.bytes,
            hash: *self.hasher.finalize().as_bytes(),
        }
    }

    fn end(&mut self) -> Result<(), ArchiveError> {
        self.start = self.bytes;
        self.what = "the bytes after the trailer";
        match self.file.read(&mut [0]) {
            Ok(0) => Ok(()),
            Ok(_) => Err(self.damaged("nothing may follow")),
            Err(source) => Err(ArchiveError::Unreadable { path: self.path.clone(), source }),
        }
    }

    fn spool_failed(&self, cause: DiskError) -> ArchiveError {
        if cause.kind == StorageErrorKind::Damage {
            return self.damaged(cause.finding());
        }
        ArchiveError::Unchecked { path: self.path.clone(), cause }
    }

    fn damaged(&self, reason: impl ToString) -> ArchiveError {
        ArchiveError::Damaged {
            path: self.path.clone(),
            offset: self.start,
            what: self.what.to_owned(),
            reason: reason.to_string(),
        }
    }
}

/// A check of the snapshot's files while their parts arrive.
struct Files<'a> {
    manifest: &'a ArchiveManifest,
    file: usize,
    offset: u64,
    hasher: Hasher,
}

impl Files<'_> {
    /// Checks the next part and returns the index of its file.
    fn add(&mut self, chunk: &Chunk) -> Result<usize, String> {
        let file = self.file;
        let Some(known) = self.manifest.snapshot.files.get(file) else {
            return Err("it belongs to no file".to_owned());
        };
        let end = self.offset.saturating_add(chunk.bytes.len() as u64);
        if (chunk.file, chunk.offset) != (file as u64, self.offset) || end > known.size {
            return Err(format!("it is not the next part of file {}", known.name));
        }
        self.hasher.update(&chunk.bytes);
        self.offset = end;
        self.skip_empty()?;
        Ok(file)
    }

    /// Checks each file that is complete, and moves on to the next one with missing bytes.
    fn skip_empty(&mut self) -> Result<(), String> {
        while let Some(known) = self.manifest.snapshot.files.get(self.file)
            && self.offset == known.size
        {
            if std::mem::take(&mut self.hasher).finalize() != known.checksum {
                return Err(format!("the checksum of file {} does not match", known.name));
            }
            (self.file, self.offset) = (self.file + 1, 0);
        }
        Ok(())
    }

    fn complete(&self) -> Result<(), String> {
        match self.manifest.snapshot.files.get(self.file) {
            None => Ok(()),
            Some(known) => Err(format!("file {} is not complete", known.name)),
        }
    }
}
