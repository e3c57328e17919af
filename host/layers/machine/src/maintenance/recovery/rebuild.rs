//! Replacement of a state that is quarantined, damaged or missing. The frontend keeps its vote, log
//! and identity, so it breaks no promise to other frontends and need not be registered again.
//!
//! By default the new state comes from the frontend's own snapshots and log. They are replayed on a
//! copy up to the LSN at which the frontends compared their states, and must lead to the digest of
//! the majority. A digest covers all entries before it, so an equal digest proves that snapshot and
//! log are correct. The next start of the frontend creates the state from them.
//!
//! A backup of another frontend is needed if no local snapshot leads to that digest, and for a
//! state that is damaged or missing. The new state is that of the snapshot in the backup. If the
//! local log ends before that snapshot, it is reset to begin after it, as when a leader sends a
//! snapshot.
//!
//! Nothing is deleted: see [`QuarantineMove`].

use std::path::{Path, PathBuf};

use crate::maintenance::backup::{ArchiveManifest, read_archive};
use crate::maintenance::error::{MaintenanceError, show};
use crate::maintenance::recovery::survey::{STATE_OPTIONS, read_all};
use crate::maintenance::replay::sandbox::{Base, ReplayOptions, in_sandbox};
use crate::maintenance::restore::write_state;
use crate::state_machine::{Quarantine, StateSummary};
use crate::storage::snapshots::stored;
use crate::storage::{
    DataDirectory, Identity, Log, LogOptions, QuarantineMove, RocksLogDevice, RocksState,
    StateDirectories, StateStore,
};
use crate::types::{LogId, Lsn, StateDigest};

/// The parameters of a rebuild.
#[derive(Debug, Clone, Default)]
pub struct RebuildOptions {
    /// The data directory, and how to replay its log.
    pub replay: ReplayOptions,
    /// A backup to take the state from, instead of the local snapshots and log.
    pub from: Option<PathBuf>,
}

/// The result of a rebuild.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Rebuilt {
    /// The snapshot, or the empty state, to which the next start applies the log.
    pub base: Base,
    /// The folder to which the old state was moved.
    pub aside: PathBuf,
}

/// The condition of a stored state.
enum Condition {
    Sound,
    /// The state must not be used, for this reason. The entry is the last one that it has applied.
    Quarantined(Quarantine, LogId),
    /// The state is missing or cannot be read.
    Unusable,
}

/// Moves a quarantined state away, so that the next start of the frontend has a correct one. With a
/// backup, also replaces a state that is missing or damaged.
///
/// # Errors
/// If the state needs no rebuild, no correct state can be created, or storage fails. The same
/// rebuild can be run again and continues where it stopped.
pub fn rebuild(options: &RebuildOptions) -> Result<Rebuilt, MaintenanceError> {
    let path = &options.replay.meta_dir;
    if !path.join("format").exists() {
        return Err(MaintenanceError::NoDirectory(path.clone()));
    }
    let condition = examine(&DataDirectory::open(path)?, options.from.is_some());
    match (&options.from, condition) {
        (Some(file), Condition::Quarantined(quarantine, applied)) => {
            from_backup(&DataDirectory::open(path)?, file, Some((&quarantine, applied)))
        }
        (Some(file), Condition::Unusable) => from_backup(&DataDirectory::open(path)?, file, None),
        (None, Condition::Quarantined(quarantine, applied)) => {
            from_itself(&options.replay, &quarantine, applied)
        }
        (Some(_), Condition::Sound) | (None, Condition::Sound | Condition::Unusable) => {
            Err(MaintenanceError::NotQuarantined(path.clone()))
        }
    }
}

/// Replaces the state of a frontend that heals by that of a backup, even if it looks sound.
///
/// # Errors
/// If the backup is damaged or does not fit the log, or storage fails.
pub fn replace_state(directory: &DataDirectory, file: &Path) -> Result<Rebuilt, MaintenanceError> {
    match examine(directory, false) {
        Condition::Quarantined(quarantine, applied) => {
            from_backup(directory, file, Some((&quarantine, applied)))
        }
        Condition::Sound | Condition::Unusable => from_backup(directory, file, None),
    }
}

/// Examines the stored state. With `reads_all`, reads all rows of a state that is not quarantined,
/// to find damage.
fn examine(directory: &DataDirectory, reads_all: bool) -> Condition {
    let read = || -> Result<Condition, MaintenanceError> {
        let state = StateDirectories::open(&directory.state(), STATE_OPTIONS)?;
        let StateSummary { quarantine, log_id, .. } = StateSummary::read(state.view())?;
        let Some(applied) = log_id else { return Ok(Condition::Unusable) };
        if let Some(quarantine) = quarantine {
            return Ok(Condition::Quarantined(quarantine, applied));
        }
        if reads_all {
            read_all(&*state.view())?;
        }
        Ok(Condition::Sound)
    };
    read().unwrap_or(Condition::Unusable)
}

fn from_itself(
    replay: &ReplayOptions,
    quarantine: &Quarantine,
    applied: LogId,
) -> Result<Rebuilt, MaintenanceError> {
    let path = &replay.meta_dir;
    let unproven = |reason: String| MaintenanceError::Unproven { path: path.clone(), reason };
    let Some((lsn, wanted)) = quarantine.agreed else {
        return Err(unproven(
            "no state digest had a majority when the state was quarantined".to_owned(),
        ));
    };
    let (mut before, mut reasons) = (lsn.0 + 1, Vec::new());
    // Try newer bases first. Each round uses an older base than the one before, so the loop ends.
    let base = loop {
        let (base, found) = match replay_to(replay, before, lsn) {
            Ok(replayed) => replayed,
            Err(error @ (MaintenanceError::NotReached { .. } | MaintenanceError::Base { .. })) => {
                reasons.push(error.to_string());
                return Err(unproven(reasons.join("; ")));
            }
            Err(error) => return Err(error),
        };
        if found == Ok(wanted) {
            break base;
        }
        let found = found.map_or_else(|reason| reason, |digest| format!("the digest is {digest}"));
        let begins = match &base {
            Base::Empty => "the beginning of its log".to_owned(),
            Base::Snapshot(last, _) => format!("its snapshot at LSN {}", last.index),
        };
        reasons.push(format!(
            "a majority has digest {wanted} at LSN {lsn}, but in a replay from {begins}, {found}"
        ));
        match base {
            Base::Snapshot(last, _) if last.index > 0 => before = last.index,
            _ => return Err(unproven(reasons.join("; "))),
        }
    };
    let directory = DataDirectory::open(path)?;
    let kept = match &base {
        Base::Empty => None,
        Base::Snapshot(last, _) => name_of(&directory, last)?,
    };
    let aside = QuarantineMove::begin(&directory, applied.index)?;
    let place = aside.place().to_owned();
    aside.commit(|name| Some(name) == kept.as_deref())?;
    Ok(Rebuilt { base, aside: place })
}

/// Replays the log on a copy up to `lsn`, from the newest base before LSN `before`. Returns the
/// resulting digest, or the reason why the replay did not reach `lsn`.
fn replay_to(
    options: &ReplayOptions,
    before: u64,
    lsn: Lsn,
) -> Result<(Base, Result<StateDigest, String>), MaintenanceError> {
    in_sandbox(options, Some(before), |stage| {
        let (machine, mut applier) = stage.machine()?;
        let applied = stage.each_run(lsn.0, |entries| {
            applier.replay(entries, &|_| Ok(())).map_err(MaintenanceError::Apply)
        });
        let digest = match applied {
            Ok(()) if machine.lsn() == lsn => Ok(machine.view().digest()),
            Ok(()) => Err(format!("the log ends with LSN {}", machine.lsn())),
            Err(MaintenanceError::Apply(fault)) => Err(format!("applying the log fails ({fault})")),
            Err(error) => return Err(error),
        };
        Ok((stage.base.clone(), digest))
    })
}

/// Returns the folder name of the snapshot that ends with `last`.
fn name_of(directory: &DataDirectory, last: &LogId) -> Result<Option<String>, MaintenanceError> {
    let (found, _) = stored(&directory.snapshots(), Some(last))?;
    let found = found.iter().find(|snapshot| snapshot.manifest().last == *last);
    let name = found.and_then(|snapshot| snapshot.folder()?.file_name()?.to_str());
    Ok(name.map(str::to_owned))
}

fn from_backup(
    directory: &DataDirectory,
    file: &Path,
    quarantine: Option<(&Quarantine, LogId)>,
) -> Result<Rebuilt, MaintenanceError> {
    let path = directory.path();
    let manifest = read_archive(file, path)?;
    let unfit = |reason: String| MaintenanceError::Unfit {
        file: file.to_owned(),
        path: path.to_owned(),
        reason,
    };
    let identity =
        directory.identity()?.ok_or_else(|| MaintenanceError::NoCluster(path.to_owned()))?;
    let log = Log::open(
        RocksLogDevice::open(&directory.log(), &directory.fence())?,
        LogOptions::default(),
    )?;
    check_fit(&log, &identity, &manifest)?.map_err(unfit)?;
    let (last, digest) = (manifest.snapshot.last, manifest.snapshot.digest);

    // The last LSN that an unreadable state has applied is unknown, but it is in the log.
    let applied = quarantine.map(|(_, applied)| applied).or(log.positions().last);
    let aside = QuarantineMove::begin(directory, applied.map_or(0, |applied| applied.index))?;
    let place = aside.place().to_owned();
    let folder = aside.prepare()?;
    write_state(file, &folder)?;
    let agreed = quarantine.and_then(|(quarantine, _)| quarantine.agreed);
    check_state(&folder, &manifest, agreed)?.map_err(unfit)?;
    aside.prepared()?;
    if log.id_at(last.index)? != Some(last) {
        // The log ends before the new state, or with entries of a former leader that were never
        // committed. Remove all its entries, so that the next one follows the state, as after the
        // installation of a snapshot.
        if let Some(before) = log.id_at(last.index.saturating_sub(1))? {
            log.truncate_durably(before)?;
        }
        log.begin_durably(last)?;
        log.commit_durably(last)?;
    }
    log.close()?;
    aside.commit(|_| false)?;
    Ok(Rebuilt { base: Base::Snapshot(last, digest), aside: place })
}

/// Checks that log and backup belong together, without a gap. The inner error is the reason if not.
fn check_fit(
    log: &Log,
    identity: &Identity,
    manifest: &ArchiveManifest,
) -> Result<Result<(), String>, MaintenanceError> {
    let Some((cluster, generation)) = manifest.snapshot.cluster else {
        return Ok(Err("it does not belong to a cluster".to_owned()));
    };
    if (cluster, generation) != (identity.cluster, identity.generation) {
        return Ok(Err(format!("it belongs to epoch {generation} of cluster {cluster}")));
    }
    let (last, positions) = (manifest.snapshot.last, log.positions());
    if let Some(purged) = positions.purged.filter(|purged| purged.index > last.index) {
        return Ok(Err(format!(
            "its snapshot ends with LSN {}, but the log begins after LSN {}; take a new snapshot \
             on that frontend with `quorate snapshot create`, then save a new backup",
            last.index, purged.index
        )));
    }
    // Only a committed entry can contradict the backup.
    let committed = log.last_committed()?.max(positions.purged);
    if committed.is_none_or(|own| own.index < last.index) {
        return Ok(Ok(()));
    }
    let own = log.id_at(last.index)?;
    if own != Some(last) {
        let (own, other) = (show(own), show(Some(last)));
        return Ok(Err(format!(
            "it ends with {other}, but the log of the data directory has {own} there; drop this \
             frontend, empty its meta_dir and add it again"
        )));
    }
    Ok(Ok(()))
}

/// Checks a restored state against its backup and the digest that a majority has agreed on. The
/// inner error is the reason if it cannot be used.
fn check_state(
    folder: &Path,
    manifest: &ArchiveManifest,
    agreed: Option<(Lsn, StateDigest)>,
) -> Result<Result<(), String>, MaintenanceError> {
    let state = RocksState::open(folder, STATE_OPTIONS)?;
    let standing = StateSummary::read(state.view())?;
    let (last, wanted) = (manifest.snapshot.last, manifest.snapshot.digest);
    if standing.log_id != Some(last) || standing.digest != wanted {
        let (lsn, found) = (Lsn(last.index), standing.digest);
        return Err(MaintenanceError::Digest { lsn, found, wanted });
    }
    if standing.quarantine.is_some() {
        return Ok(Err(
            "the state in it is quarantined too; use a backup of a frontend that serves clients"
                .to_owned(),
        ));
    }
    if let Some((lsn, wanted)) = agreed
        && let Some(found) = standing.digest_at(lsn)?.filter(|found| *found != wanted)
    {
        return Ok(Err(format!(
            "its state at LSN {lsn} has digest {found}, but a majority of the voters has \
             {wanted}; use a backup of another frontend"
        )));
    }
    drop(standing);
    state.flush()?;
    Ok(Ok(()))
}
