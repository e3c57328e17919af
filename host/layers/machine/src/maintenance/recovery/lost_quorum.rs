//! Recovery of a cluster from one survivor after the majority was lost for good.
//!
//! The survivor must be the frontend that would win an election among the given data directories.
//! By default its whole log is kept, committed or not: the last entries may have been acknowledged
//! although this frontend did not learn that they were committed. `drop_uncommitted` discards them
//! instead.
//!
//! Data directories that are not given cannot be checked. A write is lost if only frontends without
//! a given directory have stored it.
//!
//! An observer can be the survivor. Its log is a prefix of the committed log, and it is compared
//! with the logs of followers as in an election. But an observer acknowledges no writes, so its log
//! may end earlier than the committed log. Writes after its last entry are lost if no follower's
//! directory remains; [`Recovery::observed`] returns its LSN.

use std::path::{Path, PathBuf};

use crate::maintenance::error::{MaintenanceError, show};
use crate::maintenance::recovery::generation::{NewGeneration, StartedGeneration, begin};
use crate::maintenance::recovery::survey::{Opened, Survey, with_way_out};
use crate::types::{BatchHeader, Frontend, FrontendKind, Lsn};

/// The parameters of a recovery.
#[derive(Debug, Clone, Default)]
pub struct RecoveryOptions {
    /// The data directory of the survivor.
    pub meta_dir: PathBuf,
    /// Other remaining data directories. None of them may be more up to date than the survivor.
    pub compare: Vec<PathBuf>,
    /// The new host of the survivor, if it changes.
    pub host: Option<String>,
    /// The new port of the survivor for other frontends, if it changes.
    pub edit_log_port: Option<u16>,
    /// True to discard entries that are not known to be committed.
    pub drop_uncommitted: bool,
}

/// A recovery whose checks have passed. Holds the locks of all directories.
pub struct Recovery {
    survivor: Opened,
    others: Vec<Opened>,
    frontend: Frontend,
    options: RecoveryOptions,
}

impl Recovery {
    /// Checks all directories, and that the survivor is the right one to recover from. Changes
    /// nothing, except that the survivor applies entries that are known to be committed, as in a
    /// start.
    ///
    /// # Errors
    /// If a check fails. The surveys of all directories that could be opened are returned with the
    /// error.
    pub fn plan(options: RecoveryOptions) -> Result<Self, Box<(MaintenanceError, Vec<Survey>)>> {
        let survivor = Opened::open(&options.meta_dir);
        let survivor = survivor.map_err(|error| Box::new((error, Vec::new())))?;
        let survey = survivor.survey.clone();
        let survivor = survivor.catch_up().map_err(|error| Box::new((error, vec![survey])))?;
        let mut others = Vec::new();
        let mut checked = Ok(());
        for path in &options.compare {
            if same(path, &options.meta_dir) {
                checked = checked.and(Err(MaintenanceError::Twice(path.clone())));
                continue;
            }
            match Opened::open(path) {
                Ok(opened) => others.push(opened),
                Err(error) => checked = checked.and(Err(error)),
            }
        }
        let checked = checked
            .and_then(|()| others.iter().try_for_each(|other| compare(&survivor, other)))
            .and_then(|()| address(&survivor, &options));
        match checked {
            Ok(frontend) => Ok(Self { survivor, others, frontend, options }),
            Err(error) => Err(Box::new((error, surveys(&survivor, &others)))),
        }
    }

    /// Returns the surveys of all directories, the survivor's first.
    pub fn surveys(&self) -> Vec<Survey> {
        surveys(&self.survivor, &self.others)
    }

    /// Returns the address of the survivor after the recovery.
    pub fn address(&self) -> String {
        self.frontend.address()
    }

    /// Returns the last LSN in the survivor's log if the survivor was an observer.
    pub fn observed(&self) -> Option<Lsn> {
        let Survey { kind, last, .. } = &self.survivor.survey;
        let observes = *kind == FrontendKind::Observer;
        observes.then(|| Lsn(last.map_or(0, |last| last.index)))
    }

    /// Returns the first and last LSN of the entries that are not known to be committed, if any.
    pub fn uncommitted(&self) -> Option<(Lsn, Lsn)> {
        let Survey { committed, last, .. } = &self.survivor.survey;
        let next = committed.map_or(0, |id| id.index + 1);
        last.filter(|last| last.index >= next).map(|last| (Lsn(next), Lsn(last.index)))
    }

    /// Begins the new generation.
    ///
    /// # Errors
    /// If storage or a module fails. The same recovery can be run again and continues where it
    /// stopped.
    pub fn execute(self) -> Result<StartedGeneration, MaintenanceError> {
        let observes = self.observed().is_some();
        let Self { survivor, others, frontend, options } = self;
        let term = surveys(&survivor, &others).iter().map(Survey::term).max().unwrap_or_default();
        let identity = survivor.survey.identity;
        let tail = if options.drop_uncommitted { "cut" } else { "kept" };
        let observer = if observes { ", an observer" } else { "" };
        let note = format!(
            "recovered from frontend {}{observer} of generation {}, whose log ended with {}; {} \
             other directories were compared; entries not known to be committed were {tail}",
            identity.node,
            identity.generation,
            show(survivor.survey.last),
            others.len()
        );
        let beginning = NewGeneration {
            frontend,
            term,
            cut: survivor.survey.committed.filter(|_| options.drop_uncommitted),
            digest: None,
            note,
            holds_jobs: false,
            header: BatchHeader::now(),
        };
        drop(others);
        begin(survivor.ground, (identity.cluster, identity.generation), beginning)
            .map_err(with_way_out)
    }
}

fn surveys(survivor: &Opened, others: &[Opened]) -> Vec<Survey> {
    [survivor].into_iter().chain(others).map(|opened| opened.survey.clone()).collect()
}

fn same(one: &Path, other: &Path) -> bool {
    match (one.canonicalize(), other.canonicalize()) {
        (Ok(one), Ok(other)) => one == other,
        _ => one == other,
    }
}

/// Checks that another directory belongs to the same cluster and generation as the survivor, is not
/// more up to date, and has the same state digest at the last LSN that both have applied.
fn compare(survivor: &Opened, other: &Opened) -> Result<(), MaintenanceError> {
    let (ours, theirs) = (&survivor.survey, &other.survey);
    let path = theirs.path.clone();
    if theirs.identity.cluster != ours.identity.cluster {
        let (found, wanted) = (theirs.identity.cluster, ours.identity.cluster);
        return Err(MaintenanceError::OtherCluster { path, found, wanted });
    }
    if theirs.identity.generation != ours.identity.generation {
        let (found, wanted) = (theirs.identity.generation, ours.identity.generation);
        return Err(MaintenanceError::OtherGeneration { path, found, wanted });
    }
    if theirs.last > ours.last {
        let (theirs, ours) = (show(theirs.last), show(ours.last));
        return Err(MaintenanceError::Fresher { path, theirs, ours });
    }
    let lsn = Lsn(ours.applied.min(theirs.applied).map_or(0, |id| id.index));
    let digests = (survivor.standing.digest_at(lsn)?, other.standing.digest_at(lsn)?);
    if let (Some(one_digest), Some(other_digest)) = digests
        && one_digest != other_digest
    {
        let one = ours.path.clone();
        return Err(MaintenanceError::Disagree { one, other: path, lsn, one_digest, other_digest });
    }
    Ok(())
}

/// Returns the survivor with its new address: the registered one, unless the options change it.
fn address(survivor: &Opened, options: &RecoveryOptions) -> Result<Frontend, MaintenanceError> {
    let frontends = &survivor.standing.frontends;
    let identity = survivor.survey.identity;
    // An interrupted earlier attempt may have begun the new generation. Its only frontend has a new
    // id.
    let began = survivor.standing.cluster.is_some_and(|(_, state)| state > identity.generation);
    let known = if began { frontends.values().next() } else { frontends.get(&identity.node) };
    let host = options.host.clone().or_else(|| known.map(|known| known.host.clone()));
    let port = options.edit_log_port.or_else(|| known.map(|known| known.edit_log_port));
    let (Some(host), Some(port)) = (host, port) else { return Err(MaintenanceError::NoAddress) };
    Ok(Frontend::new(FrontendKind::Follower, host, port))
}
