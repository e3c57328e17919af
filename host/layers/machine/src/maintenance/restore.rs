//! Creation of a data directory from a backup, as a new generation of the cluster.
//!
//! Order of work:
//!
//! 1. The whole backup is read and checked before anything is written.
//! 2. A data directory is created in the folder `restoring` of the target. Its state consists of
//!    the files of the snapshot. Its log begins after the snapshot, with the entries up to the
//!    requested LSN.
//! 3. The entries are applied. If the whole backup is restored, the resulting digest must be that
//!    in the backup. Then the new generation begins.
//! 4. The contents of `restoring` move to the target. The file `format` moves last, because it
//!    marks a valid data directory.
//!
//! The target itself is never renamed or removed, so it can be the mount point of a volume.
//!
//! After a crash, no frontend starts on the target, and it must be emptied before another restore.

use std::fs::{self, File};
use std::io::{self, Write};
use std::path::{Path, PathBuf};

use crate::maintenance::backup::{ArchiveManifest, Part, read_archive, walk};
use crate::maintenance::error::MaintenanceError;
use crate::maintenance::recovery::generation::{NewGeneration, StartedGeneration, begin};
use crate::maintenance::recovery::survey::DirectoryAtRest;
use crate::state_machine::read_mark;
use crate::storage::directory::{Handover, LOST_AND_FOUND};
use crate::storage::{DataDirectory, StateStore};
use crate::types::{BatchHeader, Entry, Frontend, FrontendKind, Lsn};

/// The folder in which the data directory is created.
const STAGING: &str = "restoring";
/// The name of the first state in a data directory.
const FIRST_STATE: &str = "gen-1";
/// Files that are not moved, because each process that opens the directory creates them.
const NOT_MOVED: [&str; 1] = ["lock"];

/// The parameters of a restore.
#[derive(Debug, Clone)]
pub struct RestoreOptions {
    /// The backup file.
    pub file: PathBuf,
    /// The new data directory. It must be absent or empty.
    pub meta_dir: PathBuf,
    /// The host of the restored frontend.
    pub host: String,
    /// The port at which other frontends reach the restored frontend.
    pub edit_log_port: u16,
    /// The last LSN to restore. By default, the whole backup is restored.
    pub lsn: Option<u64>,
    /// True if no job of any module may run until an operator resumes them.
    pub hold_jobs: bool,
}

/// Restores a backup. Returns the manifest of the backup and the new generation.
///
/// # Errors
/// If the backup cannot be used or does not hold the LSN, the directory is not empty, or storage or
/// a module fails.
pub fn restore(
    options: &RestoreOptions,
) -> Result<(ArchiveManifest, StartedGeneration), MaintenanceError> {
    // In a container, the volume of the data directory may be the only place that can be written.
    let near = options.meta_dir.ancestors().find(|folder| folder.is_dir());
    let manifest = read_archive(&options.file, near.unwrap_or(Path::new(".")))?;
    let (first, last) = (manifest.snapshot.last.index, manifest.last.index);
    let wanted = options.lsn.unwrap_or(last);
    if !(first..=last).contains(&wanted) {
        let (first, last) = (Lsn(first), Lsn(last));
        return Err(MaintenanceError::OutOfRange { wanted: Lsn(wanted), first, last });
    }
    let Some(from) = manifest.snapshot.cluster else {
        return Err(MaintenanceError::NoCluster(options.file.clone()));
    };
    let target = &options.meta_dir;
    refuse_full(target)?;
    let staging = target.join(STAGING);
    // This creates the target too, durably.
    let directory = DataDirectory::open(&staging)?;
    let _handover = Handover::new(target);
    write_state(&options.file, &directory.state().join(FIRST_STATE))?;
    let ground = DirectoryAtRest::open(directory)?;
    let mark = read_mark(&*ground.state.view())?;
    if mark.digest != manifest.snapshot.digest || mark.last != Some(manifest.snapshot.last) {
        let (found, wanted) = (mark.digest, manifest.snapshot.digest);
        return Err(MaintenanceError::Digest { lsn: Lsn(first), found, wanted });
    }
    write_log(&options.file, &ground, wanted)?;
    let end = ground.log.positions().last.unwrap_or(manifest.snapshot.last);
    ground.log.commit_durably(end)?;
    let beginning = NewGeneration {
        frontend: Frontend::new(
            FrontendKind::Follower,
            options.host.clone(),
            options.edit_log_port,
        ),
        term: end.leader_id.term.max(manifest.last.leader_id.term),
        cut: None,
        holds_jobs: options.hold_jobs,
        header: BatchHeader::now(),
        digest: (wanted == last).then_some(manifest.digest),
        note: format!(
            "restored to LSN {wanted} from a backup of generation {} that holds LSN {first} to \
             {last}",
            from.1
        ),
    };
    let begun = begin(ground, from, beginning)?;
    move_up(&staging, target).map_err(|source| unwritable(target, source))?;
    Ok((manifest, begun))
}

/// Checks that a directory is absent, or as empty as a new file system.
fn refuse_full(path: &Path) -> Result<(), MaintenanceError> {
    let is_content = |entry: &io::Result<fs::DirEntry>| {
        !entry.as_ref().is_ok_and(|entry| entry.file_name() == LOST_AND_FOUND)
    };
    match fs::read_dir(path) {
        Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(()),
        Err(source) => Err(unwritable(path, source)),
        Ok(mut entries) => match entries.find(is_content) {
            None => Ok(()),
            Some(_) => Err(MaintenanceError::NotEmpty(path.to_owned())),
        },
    }
}

/// Writes the files of the snapshot in a backup to `folder`, durably.
pub(in crate::maintenance) fn write_state(
    archive: &Path,
    folder: &Path,
) -> Result<(), MaintenanceError> {
    fs::create_dir_all(folder).map_err(|source| unwritable(folder, source))?;
    let mut names = Vec::new();
    let mut open: Option<(usize, File)> = None;
    walk(archive, |part| {
        match part {
            Part::Manifest(manifest) => {
                names =
                    manifest.snapshot.files.iter().map(|file| folder.join(&file.name)).collect();
                // Create all files now, because an empty file has no chunk.
                for path in &names {
                    File::create(path)
                        .and_then(|file| file.sync_all())
                        .map_err(|source| unwritable(path, source))?;
                }
            }
            Part::Chunk { file, bytes } => {
                let path = &names[file];
                let failed = |source| unwritable(path, source);
                if open.as_ref().is_none_or(|(number, _)| *number != file) {
                    if let Some((_, done)) = open.take() {
                        done.sync_all().map_err(failed)?;
                    }
                    open = Some((file, File::create(path).map_err(failed)?));
                }
                if let Some((_, file)) = &mut open {
                    file.write_all(bytes).map_err(failed)?;
                }
            }
            Part::Entries(_) => {}
        }
        Ok(())
    })?;
    let synced = open.map_or(Ok(()), |(_, last)| last.sync_all());
    synced.and_then(|()| sync_directory(folder)).map_err(|source| unwritable(folder, source))
}

/// Resets the log to begin after the snapshot, and appends the entries up to LSN `wanted`.
fn write_log(
    archive: &Path,
    ground: &DirectoryAtRest,
    wanted: u64,
) -> Result<(), MaintenanceError> {
    walk(archive, |part| {
        match part {
            Part::Manifest(manifest) => ground.log.begin_durably(manifest.snapshot.last)?,
            Part::Chunk { .. } => {}
            Part::Entries(entries) => {
                let until = |entry: &Entry| entry.log_id.index <= wanted;
                let entries: Vec<_> = entries.into_iter().filter(until).collect();
                if !entries.is_empty() {
                    ground.log.append_durably(entries)?;
                }
            }
        }
        Ok(())
    })?;
    Ok(())
}

/// Moves the content of the staging folder to its parent, `format` last, and removes the folder.
/// Deletes the files in [`NOT_MOVED`] instead of moving them.
fn move_up(staging: &Path, target: &Path) -> io::Result<()> {
    for name in NOT_MOVED {
        fs::remove_file(staging.join(name))?;
    }
    let mut names = Vec::new();
    for entry in fs::read_dir(staging)? {
        names.push(entry?.file_name());
    }
    names.sort_by_key(|name| name == "format");
    for name in &names {
        if name == "format" {
            sync_directory(target)?;
        }
        fs::rename(staging.join(name), target.join(name))?;
    }
    fs::remove_dir(staging)?;
    sync_directory(target)
}

fn sync_directory(path: &Path) -> io::Result<()> {
    File::open(path)?.sync_all()
}

fn unwritable(path: &Path, source: io::Error) -> MaintenanceError {
    MaintenanceError::Unwritable { path: path.to_owned(), source }
}
