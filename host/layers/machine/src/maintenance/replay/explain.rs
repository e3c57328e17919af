//! Replay of one log entry, with a record of everything it did.

use crate::maintenance::error::MaintenanceError;
use crate::maintenance::replay::sandbox::{Base, ReplayOptions, ReplaySandbox, in_sandbox};
use crate::state_machine::Explained;
use crate::types::{Lsn, Outcome, StateDigest};

/// The effects of an entry, and what the frontend stored about it.
#[derive(Debug, Clone)]
pub struct Explanation {
    /// The state from which the replay started.
    pub base: Base,
    /// The effects of the entry in the replay.
    pub entry: Explained,
    /// The digest that the frontend stored for the entry, if it is still kept.
    pub stored: Option<StateDigest>,
    /// The outcomes of the commands on the frontend, where they are still stored.
    pub outcomes: Vec<Option<Outcome>>,
    /// True if the frontend knows that the entry is committed. If not, it may be committed or not.
    pub committed: bool,
}

/// Replays the log up to an entry and records what the entry does.
///
/// # Errors
/// If the log does not hold the entry or does not reach back to a base, the directory is in use or
/// damaged, or an entry cannot be applied.
pub fn explain(options: &ReplayOptions, lsn: Lsn) -> Result<Explanation, MaintenanceError> {
    in_sandbox(options, Some(lsn.0), |sandbox| explain_on(sandbox, lsn))
}

fn explain_on(sandbox: &ReplaySandbox, lsn: Lsn) -> Result<Explanation, MaintenanceError> {
    let last = Lsn(sandbox.copy.log.positions().last.map_or(0, |last| last.index));
    if lsn > last {
        return Err(MaintenanceError::NotThere { wanted: lsn, what: "the log", last });
    }
    let (machine, mut applier) = sandbox.machine()?;
    let mut explained = None;
    sandbox.each_run(lsn.0, |entries| {
        let (before, at) = match entries.split_last() {
            Some((at, before)) if at.log_id.index == lsn.0 => (before, Some(at)),
            _ => (entries, None),
        };
        applier.replay(before, &|_| Ok(())).map_err(MaintenanceError::Apply)?;
        if let Some(entry) = at {
            explained = applier.explain(entry).map_err(MaintenanceError::Apply)?;
        }
        Ok(())
    })?;
    let last = machine.lsn();
    let what = "the part of the log that can be replayed";
    let entry = explained.ok_or(MaintenanceError::NotThere { wanted: lsn, what, last })?;
    let outcomes = entry.commands.iter().map(|command| match command.request {
        Some(request) => sandbox.stored.outcome(request, command.at),
        None => Ok(None),
    });
    let outcomes = outcomes.collect::<Result<_, _>>()?;
    let stored = sandbox.stored.digest_at(lsn)?;
    // The state of a killed frontend lacks the last entries, but the log knows more.
    let known = sandbox.copy.log.last_committed()?.map_or(0, |id| id.index);
    let committed = lsn.0 <= known.max(sandbox.applied());
    Ok(Explanation { base: sandbox.base.clone(), entry, stored, outcomes, committed })
}
