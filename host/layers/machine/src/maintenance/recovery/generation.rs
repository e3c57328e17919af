//! Start of a new generation of a cluster, with one frontend, on a data directory at rest.
//!
//! Order of writes, each of which is durable before the next:
//!
//! 1. If requested, the log is cut after the last entry that is known to be committed. Applied
//!    entries are committed, so the log never ends before the state.
//! 2. The rest of the log is applied to the state.
//! 3. Two entries are appended in one write: a membership with only the new frontend, and the
//!    command that begins the generation. The LSN of the command becomes the id of the new
//!    frontend. The term of both is far above every known term, so no entry of the old generation
//!    can replace them.
//! 4. The log is marked as committed up to the command.
//! 5. Both entries are applied, and the state is flushed.
//! 6. Snapshots of the old generation are removed, because frontends of the new one refuse them.
//!    A snapshot of the new one is taken.
//! 7. A vote of the new frontend for itself is stored, one term higher and not yet confirmed by a
//!    majority. With it the frontend starts as a follower without a leader, and then elects itself.
//! 8. The new identity is written. From now on the directory belongs to the new generation.
//!
//! After a crash before step 8, the directory still belongs to the old generation, and the same
//! command completes the work. It does not append the two entries again if they are in the log:
//! applying the log then leads to a state of the new generation.
//!
//! Do not start a frontend on the directory before that. The new membership does not contain its
//! old id, so it would wait for a leader and serve an old state.

use std::collections::{BTreeMap, BTreeSet};
use std::path::Path;
use std::sync::Arc;

use bytes::Bytes;
use quorate_wire::Codec;

use crate::maintenance::error::MaintenanceError;
use crate::maintenance::recovery::survey::DirectoryAtRest;
use crate::maintenance::thread::run_on_apply_thread;
use crate::state_machine::{Applier, Machine, is_address, read_mark};
use crate::storage::{
    DirectorySnapshots, Identity, Log, Note, Notes, Snapshots, StateStore, discard,
};
use crate::types::{
    Action, Batch, BatchHeader, Caller, ClusterId, Command, Entry, EntryPayload, Feature, Frontend,
    FrontendKind, Generation, HostCommand, LeaderId, LogId, Lsn, Membership, NodeId, OutboxCommand,
    Outcome, Peer, RequestId, StateDigest, Vote, wall_clock_us,
};
use crate::wasm::{Fault, Runtime};

/// Distance of the new term from the highest known one. Lost directories may have seen higher
/// terms.
const TERM_DISTANCE: u64 = 1000;

/// The parameters of a new generation.
pub struct NewGeneration {
    /// The only frontend.
    pub frontend: Frontend,
    /// The highest term in any known data directory.
    pub term: u64,
    /// The last log entry to keep, if the log is to be cut. Not before the last applied entry.
    pub cut: Option<LogId>,
    /// The digest that the state must have before the generation begins, if it is known.
    pub digest: Option<StateDigest>,
    /// The reason for the new generation, which is stored in the state.
    pub note: String,
    /// True if no job may run until an operator resumes them.
    pub holds_jobs: bool,
    /// The time and the entropy of the entry that begins the generation.
    pub header: BatchHeader,
}

/// The result of beginning a generation.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct StartedGeneration {
    /// The identity of its only frontend.
    pub identity: Identity,
    /// The address of that frontend.
    pub address: String,
    /// The LSN of the command that began the generation.
    pub lsn: Lsn,
    /// The state digest at that LSN.
    pub digest: StateDigest,
    /// The last LSN that was kept from the old generation.
    pub kept: Lsn,
    /// The state digest at `kept`, or `None` if it is no longer stored.
    pub kept_digest: Option<StateDigest>,
    /// The names of all users. Some may have been dropped after `kept`.
    pub users: Vec<String>,
    /// True if no request of a module leaves until an operator resumes the outboxes.
    pub are_outboxes_held: bool,
    /// True if no job runs until an operator resumes the jobs.
    pub are_jobs_held: bool,
}

/// Begins the generation that follows `from` on a data directory.
pub(in crate::maintenance) fn begin(
    ground: DirectoryAtRest,
    from: (ClusterId, Generation),
    beginning: NewGeneration,
) -> Result<StartedGeneration, MaintenanceError> {
    if !is_address(&beginning.frontend) {
        return Err(MaintenanceError::Address(beginning.frontend.address()));
    }
    let begun = run_on_apply_thread(|| {
        let (state, path) = (Arc::clone(&ground.state), ground.directory.path());
        append_generation(&ground.log, state, ground.runtime()?, path, from, beginning)
    })?;
    let DirectoryAtRest { log, state, directory } = ground;
    state.flush()?;
    // Frontends of the new generation refuse snapshots of the old one.
    remove_all(&directory.snapshots())?;
    // Without a snapshot, a log that lacks its first entries can neither verify nor rebuild the
    // state. But a failure must not cost the last copy of a cluster: its frontend tries again.
    let built = DirectorySnapshots::open(&directory.snapshots(), state.clone(), read_mark, None)
        .and_then(|snapshots| snapshots.build(wall_clock_us().cast_unsigned()));
    if let Err(error) = built {
        crate::logging::warn!("cannot take a snapshot: {error}");
    }

    let vote = Vote {
        leader_id: LeaderId { term: log_term(&log) + 1, node_id: begun.identity.node },
        committed: false,
    };
    if log.positions().vote < Some(vote) {
        log.vote_durably(vote)?;
    }
    // New frontends can get ids that lost ones had, if this log lacks the entries that gave them.
    log.retain_acknowledged(|_| false);
    log.close()?;
    // They are about the old identity. The next start would set the new generation aside.
    let notes = Notes::Folder(directory.path().to_owned());
    notes.set(Note::Obsolete, None)?;
    notes.set(Note::Resting, None)?;
    directory.set_identity(&begun.identity)?;
    // The state must write no more files when the directory hands them to its owner.
    drop(state);
    Ok(begun)
}

/// Applies the rest of a log, and appends and applies the entries that begin the next generation.
/// These steps need no files, so a simulation takes them too. Errors name `path`.
///
/// # Errors
/// If the state is not the expected one, or storage or a module fails.
pub fn append_generation(
    log: &Log,
    state: Arc<dyn StateStore>,
    runtime: Runtime,
    path: &Path,
    (cluster, old): (ClusterId, Generation),
    beginning: NewGeneration,
) -> Result<StartedGeneration, MaintenanceError> {
    if let Some(last) = beginning.cut {
        log.truncate_durably(last)?;
    }
    let (machine, mut applier) = Machine::open(state, runtime)?;
    let next = machine.applied().log_id.map_or(0, |id| id.index + 1);
    let durable = |id: &LogId| log.wait_durable(id).map_err(|error| Fault(error.to_string()));
    log.each_portion(next, |entries| {
        applier.replay(entries, &durable).map_err(MaintenanceError::Apply)
    })?;

    let generation = Generation(old.0 + 1);
    let view = machine.view();
    match view.cluster() {
        Some(present) if present == (cluster, old) => {}
        // An earlier attempt has already begun the generation.
        Some(present) if present == (cluster, generation) => {
            return found(&machine, cluster, generation);
        }
        Some((_, state)) => {
            let path = path.to_owned();
            return Err(MaintenanceError::Generation { path, identity: old, state });
        }
        None => return Err(MaintenanceError::NoCluster(path.to_owned())),
    }
    let kept = machine.lsn();
    if let Some(wanted) = beginning.digest.filter(|wanted| *wanted != view.digest()) {
        return Err(MaintenanceError::Digest { lsn: kept, found: view.digest(), wanted });
    }
    if beginning.holds_jobs && !view.level().has(Feature::Outboxes) {
        return Err(MaintenanceError::Refused(format!(
            "jobs can be held only from level {} on, and the backup is at level {}; empty the \
             directory, and restore without --hold-jobs",
            Feature::Outboxes.level(),
            view.level()
        )));
    }
    let entries = entries(kept, cluster, generation, beginning)?;
    let command = entries[1].log_id;
    log.append_durably(entries.to_vec())?;
    log.commit_durably(command)?;
    let outcomes = apply(&mut applier, log, &entries)?;
    match outcomes.as_slice() {
        [Outcome::Applied(_)] | [Outcome::Applied(_), Outcome::Applied(_)] => {
            found(&machine, cluster, generation)
        }
        [Outcome::Refused(failure), ..] => Err(MaintenanceError::Refused(failure.message.clone())),
        other => Err(MaintenanceError::Refused(format!("{other:?}"))),
    }
}

/// Returns the term for the first entries of a new generation. `seen` is the highest known term.
///
/// # Errors
/// If `seen` is too close to the highest number. No election gets that far, so a directory is
/// damaged.
fn next_term(seen: u64) -> Result<u64, MaintenanceError> {
    // Leave room for two more terms: the vote of the new frontend and its first election.
    let next = seen.checked_add(TERM_DISTANCE).filter(|next| next.checked_add(2).is_some());
    next.ok_or(MaintenanceError::Term(seen))
}

/// Returns the two entries that begin the generation, to be appended after `kept`.
fn entries(
    kept: Lsn,
    cluster: ClusterId,
    generation: Generation,
    beginning: NewGeneration,
) -> Result<[Entry; 2], MaintenanceError> {
    let node = NodeId(kept.0 + 2);
    let leader_id = LeaderId { term: next_term(beginning.term)?, node_id: node };
    let log_id = |index| LogId { leader_id, index };
    let peer = Peer { address: beginning.frontend.address() };
    let nodes = BTreeMap::from([(node, peer)]);
    let membership = Membership::new(vec![BTreeSet::from([node])], nodes)
        .map_err(|error| MaintenanceError::Refused(error.to_string()))?;
    let NewGeneration { frontend, note, holds_jobs, header, .. } = beginning;
    let mut commands = vec![HostCommand::Recover { cluster, generation, frontend, note }];
    if holds_jobs {
        commands.push(HostCommand::Outbox(OutboxCommand::HoldJobs));
    }

    // Frontends draw their client ids at random too.
    let client = rand::random();
    let pack = |(sequence, command): (u64, HostCommand)| {
        let (request, action) = (RequestId { client, sequence }, Action::Host(command));
        Bytes::from(Command { request, floor: 1, caller: Caller::HOST, action }.pack())
    };
    let packed: Vec<_> = (1..).zip(commands).map(pack).collect();
    let batch = Batch::pack(header, packed.iter());
    Ok([
        Entry { log_id: log_id(kept.0 + 1), payload: EntryPayload::Membership(membership) },
        Entry { log_id: log_id(node.0), payload: EntryPayload::Normal(batch) },
    ])
}

/// Describes the new generation, as read from the state.
fn found(
    machine: &Machine,
    cluster: ClusterId,
    generation: Generation,
) -> Result<StartedGeneration, MaintenanceError> {
    let view = machine.view();
    let frontends = view.frontends();
    let [(node, frontend)] = frontends.as_slice() else {
        let message = format!("it has {} frontends instead of one", frontends.len());
        return Err(MaintenanceError::Refused(message));
    };
    let identity = Identity { cluster, generation, node: *node, kind: FrontendKind::Follower };
    let kept = Lsn(node.0.saturating_sub(2));
    Ok(StartedGeneration {
        identity,
        address: frontend.address(),
        lsn: Lsn(node.0),
        digest: view.digest(),
        kept,
        kept_digest: view.digest_at(kept)?,
        users: view.accounts().users().values().map(|user| user.name.to_string()).collect(),
        are_outboxes_held: view.are_outboxes_held(),
        are_jobs_held: view.are_jobs_held(),
    })
}

/// Applies entries of the log. Returns the outcomes of all their commands.
fn apply(
    applier: &mut Applier,
    log: &Log,
    entries: &[Entry],
) -> Result<Vec<Outcome>, MaintenanceError> {
    let durable = |id: &LogId| log.wait_durable(id).map_err(|error| Fault(error.to_string()));
    let replies = applier.apply(entries, &durable).map_err(MaintenanceError::Apply)?;
    let outcomes = replies.iter().flat_map(|reply| reply.outcomes.iter());
    Ok(outcomes.map(|(_, outcome)| outcome.clone()).collect())
}

fn log_term(log: &Log) -> u64 {
    log.positions().last.map_or(0, |last| last.leader_id.term)
}

/// Removes all folders in a folder.
fn remove_all(path: &Path) -> Result<(), MaintenanceError> {
    let failed = |source| MaintenanceError::Unwritable { path: path.to_owned(), source };
    for entry in std::fs::read_dir(path).map_err(failed)? {
        discard(&entry.map_err(failed)?.path()).map_err(failed)?;
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used)]
    use super::*;

    #[test]
    fn a_new_generation_needs_terms_that_nobody_has_seen() {
        assert_eq!(next_term(7).unwrap(), 7 + TERM_DISTANCE);
        for seen in [u64::MAX, u64::MAX - 1, u64::MAX - TERM_DISTANCE, u64::MAX - TERM_DISTANCE - 1]
        {
            let error = next_term(seen).unwrap_err().to_string();
            assert!(error.contains(&seen.to_string()) && error.contains("damaged"), "{error}");
        }
    }
}
