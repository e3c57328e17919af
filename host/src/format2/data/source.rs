//! The old data: a state, and the entries after it. They come from a data directory or a backup.

use std::fs::{self, File, OpenOptions};
use std::io::Write;
use std::path::{Path, PathBuf};

use bytes::Bytes;
use quorate_wire::{Codec, DecodeError, Reader};

use super::log::{self, OldLog};
use super::{ConvertError, ConvertOptions, Progress, Report};
use crate::maintenance::MaintenanceError;
use crate::maintenance::backup::{ArchiveManifest, Chunk, Layout, Part, walk_in};
use crate::state_machine::{MachineView, read_mark};
use crate::storage::snapshots::Manifest;
use crate::storage::{
    HeldDirectory, Identity, RocksState, RocksStateOptions, StateDirectories, StateStore,
};
use crate::types::{Entry, FrontendKind, LogId, Lsn, RaftType};

/// The payloads of the blocks of an old backup. The blocks themselves are the present ones.
const BACKUP: Layout = Layout { is_earlier: true, manifest, chunk, entries };

/// The locks of the old directories, with their identities: that of the source, unless it is a
/// backup, and those to compare.
pub struct Held {
    source: Option<(HeldDirectory, Identity)>,
    others: Vec<(HeldDirectory, Identity)>,
}

/// An open copy of the old data.
pub struct Source {
    pub state: Box<dyn StateStore>,
    /// The identity of the data directory. A backup has none.
    pub identity: Option<Identity>,
    /// The highest known term.
    pub term: u64,
    /// The first and the last index of the entries to apply.
    range: (u64, u64),
    tail: Tail,
}

enum Tail {
    Log(OldLog),
    Backup(PathBuf, Box<ArchiveManifest>),
}

/// Checks the options against the kind of the source, and locks all old directories.
pub fn hold(options: &ConvertOptions) -> Result<Held, ConvertError> {
    let is_directory = options.source.is_dir();
    let misplaced = match is_directory {
        true => options.lsn.map(|_| "--lsn is only for a backup"),
        false => (options.drop_uncommitted || !options.compare.is_empty())
            .then_some("--compare and --drop-uncommitted are only for a data directory"),
    };
    if let Some(misplaced) = misplaced {
        return Err(ConvertError::new(misplaced));
    }
    let hold = |path: &PathBuf| -> Result<_, ConvertError> {
        if !path.join("format").exists() {
            return Err(MaintenanceError::NoDirectory(path.clone()).into());
        }
        let Some(held) = HeldDirectory::hold_earlier(path)? else {
            let path = path.display();
            return Err(ConvertError::new(format!(
                "{path} needs no conversion: start a frontend on it"
            )));
        };
        let identity = held.identity()?;
        Ok((held, identity.ok_or_else(|| MaintenanceError::NoCluster(path.clone()))?))
    };
    let source = is_directory.then(|| hold(&options.source)).transpose()?;
    Ok(Held { source, others: options.compare.iter().map(hold).collect::<Result<_, _>>()? })
}

impl Source {
    /// Copies the old data into the folder `old` of `work`, and opens the copy.
    pub fn open(
        options: &ConvertOptions,
        held: &Held,
        work: &Path,
        report: Report<'_>,
    ) -> Result<Self, ConvertError> {
        let copy = work.join("old");
        let Some((directory, identity)) = &held.source else { return Self::backup(options, &copy) };
        directory.copy_to(&copy)?;
        let log = OldLog::open(&copy)?;
        let term = compare(options, held, (identity, &log), &work.join("other"))?;
        let (folder, rocks) = (copy.join("state"), RocksStateOptions::default());
        // The layout before format 2 had only one state.
        let state: Box<dyn StateStore> = match folder.join("CURRENT").exists() {
            true => Box::new(RocksState::open(&folder, rocks)?),
            false => Box::new(StateDirectories::open(&folder, rocks)?),
        };
        let applied = read_mark(&*state.view())?.last;
        if !applied.map_or(Ok(log.purged.is_none()), |applied| log.has(applied))? {
            return Err(ConvertError::new(format!(
                "the log in {} does not continue its state, which lacks a snapshot or has just got \
                 one; start the old release on it once, stop it, and convert again",
                copy.display()
            )));
        }
        let committed = match log.committed {
            Some(committed) if log.has(committed)? => applied.max(Some(committed)),
            _ => applied,
        };
        let next = |id: Option<LogId>| id.map_or(0, |id| id.index + 1);
        if committed < log.last {
            let what = match options.drop_uncommitted {
                true => "are discarded, although clients may have seen them acknowledged",
                false => "are kept, although they may never have been acknowledged",
            };
            let (first, last) = (next(committed), next(log.last) - 1);
            let note = format!("LSN {first} to {last} are not known to be committed and {what}");
            report(Progress::Note(&note));
        }
        let last = if options.drop_uncommitted { committed } else { log.last };
        let last = last.ok_or_else(|| MaintenanceError::NoCluster(options.source.clone()))?;
        let range = (next(applied), last.index);
        Ok(Self { state, identity: Some(*identity), term, range, tail: Tail::Log(log) })
    }

    fn backup(options: &ConvertOptions, copy: &Path) -> Result<Self, ConvertError> {
        fs::create_dir(copy).map_err(|error| ConvertError::unwritable(copy, error))?;
        let mut paths: Vec<PathBuf> = Vec::new();
        let manifest = walk_in(&BACKUP, &options.source, |part| {
            let written = match part {
                Part::Manifest(manifest) => {
                    paths.extend(manifest.snapshot.files.iter().map(|file| copy.join(&file.name)));
                    paths.iter().try_for_each(|path| File::create(path).map(drop))
                }
                Part::Chunk { file, bytes } => {
                    let file = OpenOptions::new().append(true).open(&paths[file]);
                    file.and_then(|mut file| file.write_all(bytes))
                }
                Part::Entries(_) => Ok(()),
            };
            written.map_err(|error| ConvertError::unwritable(copy, error))
        })?;
        let (first, last) = (manifest.snapshot.last.index, manifest.last.index);
        let wanted = options.lsn.unwrap_or(last);
        if !(first..=last).contains(&wanted) {
            let (wanted, first, last) = (Lsn(wanted), Lsn(first), Lsn(last));
            return Err(MaintenanceError::OutOfRange { wanted, first, last }.into());
        }
        let state = RocksState::open(copy, RocksStateOptions::default())?;
        let mark = read_mark(&*state.view())?;
        if (mark.last, mark.digest) != (Some(manifest.snapshot.last), manifest.snapshot.digest) {
            let (found, wanted) = (mark.digest, manifest.snapshot.digest);
            return Err(MaintenanceError::Digest { lsn: Lsn(first), found, wanted }.into());
        }
        Ok(Self {
            state: Box::new(state),
            identity: None,
            term: manifest.last.leader_id.term,
            range: (first + 1, wanted),
            tail: Tail::Backup(options.source.clone(), Box::new(manifest)),
        })
    }

    /// Passes the entries after the state to `each`, in order.
    pub fn each_entry(
        &self,
        mut each: impl FnMut(Entry) -> Result<(), ConvertError>,
    ) -> Result<(), ConvertError> {
        match &self.tail {
            Tail::Log(log) => log.each(self.range, each),
            Tail::Backup(file, _) => walk_in(&BACKUP, file, |part| {
                let Part::Entries(entries) = part else { return Ok(()) };
                let mut wanted = entries.into_iter().filter(|it| it.log_id.index <= self.range.1);
                wanted.try_for_each(&mut each)
            })
            .map(drop),
        }
    }

    /// Checks that the entries of a whole backup have led to the module that it names.
    pub fn check_end(&self, view: &MachineView) -> Result<(), ConvertError> {
        let Tail::Backup(_, manifest) = &self.tail else { return Ok(()) };
        let Some(active) = view.active() else { return Ok(()) };
        if view.log_id() != Some(manifest.last) || manifest.module.contains(&active.digest.short())
        {
            return Ok(());
        }
        Err(ConvertError::new(format!(
            "the backup ends with the module {}, but its log does not activate it here; {}",
            manifest.module,
            super::entries::ADVICE
        )))
    }

    /// Returns whether the source is the directory of an observer, as the state lists it.
    pub fn is_observer(&self, view: &MachineView) -> bool {
        self.identity.is_some_and(|identity| {
            let kind = view.frontend(identity.node).map_or(identity.kind, |known| known.kind);
            kind == FrontendKind::Observer
        })
    }
}

/// Checks that the other directories belong to the same generation of the same cluster, and are not
/// more up to date. Returns the highest term of all.
fn compare(
    options: &ConvertOptions,
    held: &Held,
    (ours, log): (&Identity, &OldLog),
    copy: &Path,
) -> Result<u64, ConvertError> {
    let mut term = log.term;
    for (path, (directory, theirs)) in options.compare.iter().zip(&held.others) {
        let path = path.clone();
        if theirs.cluster != ours.cluster {
            let (found, wanted) = (theirs.cluster, ours.cluster);
            return Err(MaintenanceError::OtherCluster { path, found, wanted }.into());
        }
        if theirs.generation != ours.generation {
            let (found, wanted) = (theirs.generation, ours.generation);
            return Err(MaintenanceError::OtherGeneration { path, found, wanted }.into());
        }
        directory.copy_to(copy)?;
        let other = OldLog::open(copy).map(|other| (other.last, other.term));
        let (last, their_term) = other.map_err(|error| error.naming(copy, &path))?;
        fs::remove_dir_all(copy).map_err(|error| ConvertError::unwritable(copy, error))?;
        if last > log.last {
            let path = path.display();
            return Err(ConvertError::new(format!("{path} is more up to date; convert that one")));
        }
        term = term.max(their_term);
    }
    Ok(term)
}

fn manifest(payload: &Bytes) -> Result<ArchiveManifest, DecodeError> {
    let mut input = Reader::shared(payload);
    let snapshot = Manifest::unseal(&input.shared_bytes()?).map_err(|_| DecodeError::Range)?;
    let (RaftType(last), digest) = Codec::decode(&mut input)?;
    let (module, frontend, version) = input.whole()?;
    Ok(ArchiveManifest { snapshot, last, digest, module, frontend, version })
}

fn chunk(payload: &Bytes) -> Result<Chunk, DecodeError> {
    let mut input = Reader::new(payload);
    let (file, offset) = Codec::decode(&mut input)?;
    Ok(Chunk { file, offset, bytes: payload.slice_ref(input.rest()) })
}

fn entries(payload: &Bytes) -> Result<Vec<Entry>, DecodeError> {
    Vec::<Bytes>::unpack_shared(payload)?.iter().map(|packed| log::entry(packed)).collect()
}
