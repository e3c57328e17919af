//! Verification of a state: its log is replayed and the results are compared entry by entry.
//!
//! The state stores the digests of the newest entries. For older entries, the outcomes of commands
//! and the changed keys are compared, as far as they are still stored. The replay ends at the first
//! difference. If it reaches the last applied entry without one, all rows of both states are
//! compared too. A digest proves only what was written; a later change on disk shows in the rows.

use quorate_wire::Codec;

use crate::maintenance::error::MaintenanceError;
use crate::maintenance::replay::sandbox::{Base, ReplayOptions, ReplaySandbox, in_sandbox};
use crate::state_machine::{
    Change, ChangeBody, Compared, DIFFERENCES_MAX, Machine, StateSummary, compare, remembered,
};
use crate::types::{
    BatchReply, Command, Entry, EntryPayload, Lsn, Outcome, RequestId, StateDigest,
};

/// The result of a verification.
#[derive(Debug, Clone, Default)]
pub struct Verified {
    /// The state from which the replay started.
    pub base: Base,
    /// The last replayed LSN, or that of the base if there was nothing to replay.
    pub last: Lsn,
    /// Number of replayed entries.
    pub entries: u64,
    /// Number of entries whose digest was compared.
    pub digests: u64,
    /// Number of entries without a stored digest whose outcomes or changes were compared.
    pub traces: u64,
    /// The state digest at `last`.
    pub digest: StateDigest,
    /// The comparison of all rows of the frontend's state with those of the replay. `None` if the
    /// replay ended before the last applied entry, or if the result of an entry differs.
    pub rows: Option<Compared>,
    /// For each damaged snapshot that was not needed, its path and the kind of damage.
    pub damaged: Vec<String>,
    /// The first entry whose result differs.
    pub disagreement: Option<Disagreement>,
}

impl Verified {
    /// Returns whether nothing differs and nothing is damaged.
    pub fn is_equal(&self) -> bool {
        self.disagreement.is_none()
            && self.damaged.is_empty()
            && self.rows.as_ref().is_none_or(|rows| rows.different == 0)
    }
}

/// An entry whose replay gave another result.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Disagreement {
    /// The LSN of the entry.
    pub lsn: Lsn,
    /// The digest that the frontend stored, if it is still kept.
    pub stored: Option<StateDigest>,
    /// The digest in the replay.
    pub replayed: StateDigest,
    /// The outcomes of its commands.
    pub commands: Vec<OutcomePair>,
    /// Descriptions of changes that only one of the two runs made, as far as they are stored.
    pub changes: Vec<String>,
}

/// The outcomes of one command on the frontend and in the replay.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct OutcomePair {
    /// The position of the command in the entry, from 0.
    pub index: usize,
    /// The request id, if the command can be decoded.
    pub request: Option<RequestId>,
    /// The outcome on the frontend, if it is still stored.
    pub stored: Option<Outcome>,
    /// The outcome in the replay.
    pub replayed: Outcome,
}

/// The progress of a verification.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Progress {
    /// Number of replayed entries, and of all entries to replay.
    Replayed(u64, u64),
    /// Number of compared rows.
    Compared(u64),
}

/// Replays the log from the newest base before LSN `from` up to LSN `to`, and compares the results.
/// Without `from`, it uses the newest base; without `to`, it ends with the last applied entry.
///
/// # Errors
/// If nothing could be verified: the log does not reach back far enough, the directory is in use or
/// damaged, or an entry cannot be applied.
pub fn verify(
    options: &ReplayOptions,
    (from, to): (Option<Lsn>, Option<Lsn>),
    progress: &(dyn Fn(Progress) + Sync),
) -> Result<Verified, MaintenanceError> {
    in_sandbox(options, from.map(|lsn| lsn.0), |sandbox| {
        let last = Lsn(sandbox.applied());
        if from.is_none() && to.is_none() {
            // The replay reads no entries before its base, and none that the state lacks.
            sandbox.copy.log.each_portion(0, |_| Ok::<_, MaintenanceError>(()))?;
        }
        let to = to.unwrap_or(last);
        let what = "the applied part of the log";
        if to > last || from.is_some_and(|from| from > to) {
            return Err(MaintenanceError::NotThere {
                wanted: to.max(from.unwrap_or(to)),
                what,
                last,
            });
        }
        Verification::new(sandbox)?.run(to, progress)
    })
}

struct Verification<'a> {
    sandbox: &'a ReplaySandbox,
    done: Verified,
}

impl<'a> Verification<'a> {
    fn new(sandbox: &'a ReplaySandbox) -> Result<Self, MaintenanceError> {
        let (base, damaged) = (sandbox.base.clone(), sandbox.damaged.clone());
        let (last, digest) = match &base {
            Base::Empty => (Lsn(0), StateDigest::default()),
            Base::Snapshot(last, digest) => (Lsn(last.index), *digest),
        };
        let done = Verified { base, last, digest, damaged, ..Verified::default() };
        Ok(Self { sandbox, done })
    }

    fn run(
        mut self,
        to: Lsn,
        progress: &(dyn Fn(Progress) + Sync),
    ) -> Result<Verified, MaintenanceError> {
        let sandbox = self.sandbox;
        let (machine, mut applier) = sandbox.machine()?;
        self.judge_base()?;
        let total = (to.0 + 1).saturating_sub(sandbox.base.next());
        sandbox.each_run(to.0, |mut entries| {
            // Only the replies of one commit are sure to fit into memory.
            while self.done.disagreement.is_none() && !entries.is_empty() {
                let replies = applier.apply_run(entries, &|_| Ok(()));
                let replies = replies.map_err(MaintenanceError::Apply)?;
                self.judge(&machine, entries, &replies)?;
                progress(Progress::Replayed(self.done.entries, total));
                entries = &entries[replies.len()..];
            }
            Ok(())
        })?;
        if self.done.disagreement.is_none() && self.done.last.0 == sandbox.applied() {
            let (stored, replayed) = (sandbox.stored.view(), sandbox.standing()?);
            let rows = compare(stored, replayed.view(), |rows| {
                progress(Progress::Compared(rows));
            });
            self.done.rows = Some(rows?);
        }
        Ok(self.done)
    }

    /// Compares the digest of the base with the stored one, if that is still kept.
    fn judge_base(&mut self) -> Result<(), MaintenanceError> {
        let Base::Snapshot(last, replayed) = self.sandbox.base else { return Ok(()) };
        let lsn = Lsn(last.index);
        let stored = self.sandbox.stored.digest_at(lsn)?;
        self.done.digests += u64::from(stored.is_some());
        if stored.is_some_and(|stored| stored != replayed) {
            let (commands, changes) = (Vec::new(), Vec::new());
            let disagreement = Disagreement { lsn, stored, replayed, commands, changes };
            self.done.disagreement = Some(disagreement);
        }
        Ok(())
    }

    fn judge(
        &mut self,
        machine: &Machine,
        entries: &[Entry],
        replies: &[BatchReply],
    ) -> Result<(), MaintenanceError> {
        let (stored, replayed) = (&self.sandbox.stored, self.sandbox.standing()?);
        for (entry, reply) in entries.iter().zip(replies) {
            let lsn = Lsn(entry.log_id.index);
            let digest = replayed.digest_at(lsn)?.unwrap_or_else(|| machine.view().digest());
            (self.done.entries, self.done.last) = (self.done.entries + 1, lsn);
            self.done.digest = digest;
            let kept = stored.digest_at(lsn)?;
            if kept == Some(digest) {
                self.done.digests += 1;
                continue;
            }
            let commands = both(stored, entry, reply)?;
            let changes = (stored.changes(lsn)?, replayed.changes(lsn)?);
            let seen = changes.0.is_some() || commands.iter().any(|both| both.stored.is_some());
            let differ = |both: &OutcomePair| {
                let now = remembered(lsn, &both.replayed);
                both.stored.as_ref().is_some_and(|stored| *stored != now)
            };
            let changed = matches!(&changes, (Some(one), Some(other)) if one != other);
            if kept.is_some() || changed || commands.iter().any(differ) {
                let changes = changes.0.zip(changes.1);
                let changes = changes.map_or_else(Vec::new, |(one, other)| unlike(&one, &other));
                let stored = kept;
                self.done.disagreement =
                    Some(Disagreement { lsn, stored, replayed: digest, commands, changes });
                return Ok(());
            }
            self.done.traces += u64::from(seen);
        }
        Ok(())
    }
}

/// Returns the outcomes of an entry's commands on the frontend and in the replay. A repeated
/// command has the outcome of its first run, in an earlier entry.
fn both(
    stored: &StateSummary,
    entry: &Entry,
    reply: &BatchReply,
) -> Result<Vec<OutcomePair>, MaintenanceError> {
    let EntryPayload::Normal(batch) = &entry.payload else { return Ok(Vec::new()) };
    let Ok((_, packed)) = batch.unpack() else { return Ok(Vec::new()) };
    let mut all = Vec::with_capacity(packed.len());
    for (index, (packed, (at, replayed))) in packed.iter().zip(reply.outcomes.iter()).enumerate() {
        let request = Command::unpack(packed).ok().map(|command| command.request);
        let stored = match request {
            Some(request) => stored.outcome(request, *at)?,
            None => None,
        };
        all.push(OutcomePair { index, request, stored, replayed: replayed.clone() });
    }
    Ok(all)
}

/// Describes the changes that are in only one of the lists.
fn unlike(stored: &[Change], replayed: &[Change]) -> Vec<String> {
    let only = |whose: &str, one: &[Change], other: &[Change]| -> Vec<String> {
        let missing = one.iter().filter(|change| !other.contains(change));
        missing.map(|change| format!("only {whose}: {}", tell(change))).collect()
    };
    let mut all = only("stored", stored, replayed);
    all.extend(only("replayed", replayed, stored));
    all.truncate(DIFFERENCES_MAX);
    all
}

fn tell(Change { index, what }: &Change) -> String {
    format!("command {index}: {}", cut(&tell_body(what)))
}

fn tell_body(what: &ChangeBody) -> String {
    match what {
        ChangeBody::Key { module, key, after, .. } => {
            let key = key.escape_ascii();
            match after {
                Some(value) => format!("{module} put {key} = {}", value.escape_ascii()),
                None => format!("{module} deleted {key}"),
            }
        }
        ChangeBody::Event { module, topic, key, body } => {
            let (key, body) = (key.escape_ascii(), body.escape_ascii());
            format!("{module} emitted {topic} {key} = {body}")
        }
        ChangeBody::Cluster { command, details, .. } => format!("{command} {details}"),
        ChangeBody::Beside(change) => tell_body(change),
    }
}

/// Longest description of a change, in characters.
const CHANGE_CHARS_MAX: usize = 400;

fn cut(text: &str) -> String {
    match text.char_indices().nth(CHANGE_CHARS_MAX) {
        Some((at, _)) => format!("{}..", &text[..at]),
        None => text.to_owned(),
    }
}
