//! Conversion of a data directory or a backup of release df14fc4 into a new data directory.
//!
//! All work happens in the folder `converting` of the target, which is removed if a step fails:
//!
//! 1. `source` copies the old files, because RocksDB writes to a database that it opens.
//! 2. `rows` copies the old state into a new one, with the host's rows in the present layout.
//! 3. `entries` applies the log after that state. The old modules run these entries.
//! 4. `catalog` rewrites the catalog's rows.
//! 5. `generation` begins a new generation, and puts the program's catalog in place of the old one.
//! 6. The log is purged behind a first snapshot, so no start or tool applies an old entry again.
//! 7. The files move to the target, `format` last. No frontend starts on the target before that.

mod bounds;
mod catalog;
mod entries;
mod error;
mod generation;
mod log;
mod rows;
mod source;

use std::fs::{self, DirBuilder, File};
use std::io;
use std::os::unix::fs::DirBuilderExt;
use std::panic::resume_unwind;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::thread;

use bytes::Bytes;
pub use error::ConvertError;
use source::Source;

use crate::maintenance::MaintenanceError;
use crate::state_machine::{Machine, read_mark};
use crate::storage::directory::{Handover, LOST_AND_FOUND, create_folder};
use crate::storage::{
    DataDirectory, DirectorySnapshots, Identity, Log, LogOptions, RocksLogDevice,
    RocksStateOptions, Snapshots, StateDirectories, StateStore,
};
use crate::types::{LeaderId, LogId, Lsn, Vote, wall_clock_us};
use crate::wasm::{Runtime, RuntimeOptions};

/// The folder of the target in which the work happens.
const WORK: &str = "converting";
/// The rights of new folders: all for the owner, none for others.
const MODE: u32 = 0o700;
/// Stack size of the thread that runs modules, in bytes.
const STACK_BYTES: usize = 16 << 20;

/// The parameters of a conversion.
#[derive(Debug, Clone, Default)]
pub struct ConvertOptions {
    /// The data directory of a stopped frontend, or a backup file.
    pub source: PathBuf,
    /// The new data directory. It must be absent or empty.
    pub meta_dir: PathBuf,
    /// Data directories of other frontends. None of them may be more up to date than the source.
    pub compare: Vec<PathBuf>,
    /// The host of the new frontend. By default, that of the directory's frontend.
    pub host: Option<String>,
    /// The port at which other frontends reach the new one. By default, that of the directory's
    /// frontend.
    pub edit_log_port: Option<u16>,
    /// The last LSN to take from a backup. By default, the last one that it has.
    pub lsn: Option<u64>,
    /// True to discard entries of a directory that are not known to be committed.
    pub drop_uncommitted: bool,
    /// The file of the program's catalog.
    pub catalog: Bytes,
}

/// A report of a conversion that is under way.
#[derive(Debug, Clone, Copy)]
pub enum Progress<'a> {
    /// A step begins.
    Step(&'a str),
    /// The step has done this many further rows or entries.
    Advanced(u64),
    /// The operator should know this.
    Note(&'a str),
}

/// The result of a conversion.
#[derive(Debug, Clone)]
pub struct Converted {
    /// The identity of the only frontend of the new generation.
    pub identity: Identity,
    /// The address of that frontend.
    pub address: String,
    /// The last LSN that was kept from the old generation.
    pub kept: Lsn,
}

type Report<'a> = &'a (dyn Fn(Progress<'_>) + Sync);

/// Converts a data directory or a backup, and changes nothing in it. Blocks.
///
/// # Errors
/// If a part of the source cannot be converted, or storage fails. The target is then as it was.
pub fn convert(
    options: &ConvertOptions,
    report: &(dyn Fn(Progress<'_>) + Sync),
) -> Result<Converted, ConvertError> {
    let target = &options.meta_dir;
    let held = source::hold(options)?;
    check_target(options)?;
    let made: Vec<_> = target.ancestors().take_while(|above| !above.exists()).collect();
    let work = target.join(WORK);
    // Of two conversions into one target, only one can create this folder.
    let created = create_folder(target, MODE);
    let created = created.and_then(|()| DirBuilder::new().mode(MODE).create(&work));
    created.map_err(|error| ConvertError::unwritable(&work, error))?;
    let _handover = Handover::new(target);
    let converted = thread::scope(|scope| {
        let thread = thread::Builder::new().name("apply".to_owned()).stack_size(STACK_BYTES);
        let thread = thread.spawn_scoped(scope, || build(options, &held, &work, report));
        let thread = thread.map_err(MaintenanceError::Thread)?;
        thread.join().unwrap_or_else(|panic| resume_unwind(panic))
    });
    if converted.is_ok() {
        move_up(&work, target, &made).map_err(|error| ConvertError::unwritable(target, error))?;
    } else {
        // Best effort: the first error is the one to report.
        let _ = fs::remove_dir_all(&work);
        made.iter().for_each(|folder| drop(fs::remove_dir(folder)));
    }
    converted.map_err(|error| error.naming(&work.join("old"), &options.source))
}

/// Checks that the target is absent or empty, and outside of the old directories.
fn check_target(options: &ConvertOptions) -> Result<(), ConvertError> {
    let target = &options.meta_dir;
    let unwritable = |error| ConvertError::unwritable(target, error);
    let whole = std::path::absolute(target).map_err(unwritable)?;
    let existing = whole.ancestors().find_map(|above| above.canonicalize().ok());
    for old in options.compare.iter().chain([&options.source]) {
        if old.canonicalize().is_ok_and(|old| existing.iter().any(|at| at.starts_with(&old))) {
            return Err(ConvertError::new(format!(
                "{} is within {}, which must stay as it is; name a new directory beside it",
                target.display(),
                old.display()
            )));
        }
    }
    match fs::read_dir(target) {
        Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(()),
        Err(error) => Err(unwritable(error)),
        Ok(mut entries) => {
            match entries.all(|entry| entry.is_ok_and(|it| it.file_name() == LOST_AND_FOUND)) {
                true => Ok(()),
                false => Err(MaintenanceError::NotEmpty(target.clone()).into()),
            }
        }
    }
}

/// Builds the new data directory in the folder `new` of `work`.
fn build(
    options: &ConvertOptions,
    held: &source::Held,
    work: &Path,
    report: Report<'_>,
) -> Result<Converted, ConvertError> {
    report(Progress::Step("reading the old files"));
    let source = Source::open(options, held, work, report)?;
    let directory = DataDirectory::open(&work.join("new"))?;
    let state = Arc::new(StateDirectories::open(&directory.state(), RocksStateOptions::default())?);
    report(Progress::Step("copying the rows of the state"));
    rows::copy(&*source.state.view(), &*state, report)?;

    report(Progress::Step("applying the log after the state"));
    let runtime = Runtime::new(RuntimeOptions { read_slots: 1 });
    let runtime = runtime.map_err(MaintenanceError::Runtime)?;
    let runtime = runtime.with_artefact_directory(&directory.modules());
    let (machine, mut applier) = Machine::open(Arc::clone(&state) as _, runtime)?;
    source.each_entry(|entry| entries::apply(entry, &machine, &mut applier, report))?;
    source.check_end(&machine.view())?;

    report(Progress::Step("rewriting the rows of the catalog"));
    catalog::rewrite(&machine.view(), &*state, report)?;
    // The change feed must not offer rows in the old layout.
    state.remove(&[rows::LOCAL], &[rows::LOCAL + 1])?;
    applier.reload().map_err(MaintenanceError::Apply)?;
    let (converted, last) = generation::begin(options, &source, &machine, &mut applier, report)?;

    report(Progress::Step("taking the first snapshot"));
    seal(&directory, &state, &converted.identity, last)?;
    Ok(converted)
}

/// Gives the new directory a snapshot at `last`, an empty log after it, a vote and its identity.
fn seal(
    directory: &DataDirectory,
    state: &Arc<StateDirectories>,
    identity: &Identity,
    last: LogId,
) -> Result<(), ConvertError> {
    state.flush()?;
    let snapshots =
        DirectorySnapshots::open(&directory.snapshots(), Arc::clone(state), read_mark, None)?;
    snapshots.build(wall_clock_us().cast_unsigned())?;
    let device = RocksLogDevice::open(&directory.log(), &directory.fence())?;
    let log = Log::open(device, LogOptions::default())?;
    log.begin_durably(last)?;
    log.commit_durably(last)?;
    // With this vote the frontend starts without a leader, and elects itself.
    let leader_id = LeaderId { term: last.leader_id.term + 1, node_id: identity.node };
    log.vote_durably(Vote { leader_id, committed: false })?;
    log.close()?;
    Ok(directory.set_identity(identity)?)
}

/// Moves the new directory from `work` to `target`, and removes `work`. `made` are the folders that
/// the conversion has created on the way to the target.
fn move_up(work: &Path, target: &Path, made: &[&Path]) -> io::Result<()> {
    let sync = |folder: &Path| File::open(folder)?.sync_all();
    let new = work.join("new");
    for entry in fs::read_dir(&new)?.collect::<io::Result<Vec<_>>>()? {
        let name = entry.file_name();
        if name != "format" && name != "lock" {
            fs::rename(entry.path(), target.join(name))?;
        }
    }
    sync(target)?;
    fs::rename(new.join("format"), target.join("format"))?;
    fs::remove_dir_all(work)?;
    sync(target)?;
    let made = made.iter().filter(|folder| !folder.as_os_str().is_empty());
    made.map(|folder| folder.join("..")).try_for_each(|parent| sync(&parent))
}
