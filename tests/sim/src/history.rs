//! The requests and answers of all clients, and the checks on them.
//!
//! Each answer names an LSN, so the order of operations is known and need not be searched for. The
//! checks at the end of a run are:
//!
//! - An acknowledged write is in the log exactly once, at the LSN of its answer and with the effect
//!   that the answer reported. A refused write is not in the log. A write with unknown outcome is
//!   there at most once.
//! - Real time: a write that began after another write was acknowledged has a greater LSN.
//! - A read returns exactly the state of its LSN. Except at level `any`, that LSN is not before the
//!   session's token, which may come from another frontend. A linearizable read is not before
//!   anything that was acknowledged or read when it began. A bounded read is not before anything
//!   that was acknowledged or read earlier than its bound before it began.
//! - Commits to Iceberg tables, and lists of these tables: see `tables.rs`.
//!
//! The frontend that answers a bounded read measures the bound by its own clock. All frontends'
//! clocks run at the same rate, and a pause puts a clock at most one step ahead, never behind. So a
//! state that is recent enough for the frontend is also recent enough by the clock of the world,
//! within one step.

use bytes::Bytes;
use kv::Request;
use quorate::types::Lsn;

use super::context::Context;
use super::level::ReadLevel;
use super::model::Model;
use super::tables::Listing;
use super::writer::Commit;

/// Maximum difference of two clocks that move in steps of a millisecond.
const STEP_MS: u64 = 2;

/// A request of a client. No two writes of a run write the same value.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) enum Question {
    Put {
        key: Bytes,
        value: Bytes,
    },
    /// Sets a key if its value is `old`.
    Swap {
        key: Bytes,
        old: Option<Bytes>,
        new: Bytes,
    },
    Delete {
        key: Bytes,
    },
    Get {
        key: Bytes,
        level: ReadLevel,
    },
}

impl Question {
    /// Returns the request that the module understands.
    pub fn request(&self) -> Request<'_> {
        match self {
            Self::Put { key, value } => Request::Put { key, value },
            Self::Swap { key, old, new } => {
                Request::Swap { key, old: old.as_deref(), new: Some(new) }
            }
            Self::Delete { key } => Request::Delete { key },
            Self::Get { key, .. } => Request::Get { key },
        }
    }
}

/// The answer to a request.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) enum Answer {
    /// The write was applied at this LSN. `changed` is false if it had no effect.
    Done { lsn: Lsn, changed: bool },
    /// The value of a key in the state of `lsn`, and the LSN that wrote it.
    Read { lsn: Lsn, value: Option<(Bytes, Lsn)> },
    /// The request was refused and will never be applied.
    Refused(String),
    /// The request may have been applied.
    Unknown,
    /// The connection was lost. The request may have been applied.
    Lost,
}

impl Answer {
    /// Returns the LSN in the answer.
    pub fn lsn(&self) -> Option<Lsn> {
        match self {
            Self::Done { lsn, .. } | Self::Read { lsn, .. } => Some(*lsn),
            Self::Refused(_) | Self::Unknown | Self::Lost => None,
        }
    }
}

/// A request and its answer.
#[derive(Debug, Clone)]
pub(super) struct Operation {
    /// The number of the client and the host that it was connected to.
    #[expect(dead_code, reason = "messages about violations print the whole operation")]
    pub sender: (u64, usize),
    pub question: Question,
    /// [`Context::moment`] when the request was sent. It orders requests and answers.
    pub began: u64,
    /// The simulated time at which the request was sent, in milliseconds.
    pub began_ms: u64,
    /// [`Context::moment`] when the answer arrived.
    pub ended: u64,
    /// The simulated time at which the answer arrived, in milliseconds.
    pub at_ms: u64,
    /// The lowest LSN that the answer may be read from.
    pub token: u64,
    pub answer: Answer,
}

/// All operations of a run.
#[derive(Default)]
pub(super) struct History {
    pub operations: Vec<Operation>,
    /// The commits to Iceberg tables.
    pub commits: Vec<Commit>,
    /// The lists of Iceberg tables that frontends have sent, with the LSNs of their states.
    pub listings: Vec<(Lsn, Listing)>,
    pub branches: super::branches::Record,
}

impl History {
    /// Counts all operations and checks them against the model of the log.
    pub fn check(&self, model: &Model, context: &Context) {
        for operation in &self.operations {
            context.count(match &operation.answer {
                Answer::Done { .. } => "writes acknowledged",
                Answer::Read { .. } => "reads answered",
                Answer::Refused(_) => "refused",
                Answer::Unknown => "outcome unknown",
                Answer::Lost => "connections lost",
            });
            if let Err(what) = effect(operation, model) {
                context.violate(format!("{what}: {operation:?}"));
                return;
            }
        }
        let checked = self.real_time().and_then(|()| self.bounded());
        let checked = checked.and_then(|()| model.tables.check(self, context));
        if let Err(what) = checked {
            context.violate(what);
        }
    }

    /// Checks that a bounded read sees everything that was known longer ago than its bound when it
    /// began.
    fn bounded(&self) -> Result<(), String> {
        let mut known: Vec<_> =
            self.operations.iter().filter(|operation| operation.answer.lsn().is_some()).collect();
        known.sort_by_key(|operation| operation.at_ms);
        // For each element of `known`, the operation with the highest LSN so far.
        let mut newest: Vec<&Operation> = Vec::new();
        for operation in &known {
            let before = newest.last().copied().unwrap_or(operation);
            let is_newer = operation.answer.lsn() > before.answer.lsn();
            newest.push(if is_newer { operation } else { before });
        }
        for operation in &known {
            let Question::Get { level: ReadLevel::Bounded(bound_ms), .. } = operation.question
            else {
                continue;
            };
            let since_ms = operation.began_ms.saturating_sub(bound_ms + STEP_MS);
            let at = known.partition_point(|known| known.at_ms < since_ms);
            let Some(before) = at.checked_sub(1).map(|at| newest[at]) else { continue };
            if operation.answer.lsn() < before.answer.lsn() {
                return Err(format!(
                    "bounded staleness: {operation:?} read a state older than {bound_ms} ms, which \
                     lacks {before:?}"
                ));
            }
        }
        Ok(())
    }

    /// Checks the order of operations of which one ended before the other began. The LSN of the
    /// later one must be greater; if one of them is a read, the LSNs may be equal. A later read is
    /// checked only if it is linearizable.
    fn real_time(&self) -> Result<(), String> {
        let mut ends: Vec<_> = self
            .operations
            .iter()
            // Reads count at every level: the state that they saw was committed.
            .filter(|operation| operation.answer.lsn().is_some())
            .collect();
        ends.sort_by_key(|operation| operation.ended);
        let mut begins: Vec<_> = self.operations.iter().collect();
        begins.sort_by_key(|operation| operation.began);
        let (mut seen, mut next) = (None::<&Operation>, 0);
        for operation in begins {
            while let Some(ended) = ends.get(next)
                && ended.ended < operation.began
            {
                if seen.and_then(|seen| seen.answer.lsn()) < ended.answer.lsn() {
                    seen = Some(ended);
                }
                next += 1;
            }
            let (Some(before), Some(lsn)) = (seen, operation.answer.lsn()) else { continue };
            let floor = before.answer.lsn().unwrap_or_default();
            let wrong = match (&operation.question, &before.question) {
                (Question::Get { level: ReadLevel::Linearizable, .. }, _) => lsn < floor,
                (Question::Get { .. }, _) => false,
                // A write must not have a lower LSN than a state that was read earlier.
                (_, Question::Get { .. }) => lsn < floor,
                // It must have a greater LSN than an earlier write.
                (_, _) => lsn <= floor,
            };
            if wrong {
                return Err(format!(
                    "real time: {operation:?} comes before {before:?} in the log, although that \
                     had ended when it began"
                ));
            }
        }
        Ok(())
    }
}

/// Checks an operation against the model: whether the log has its write, or the value that it read.
fn effect(operation: &Operation, model: &Model) -> Result<(), String> {
    let value = match &operation.question {
        Question::Put { value, .. } => Some(value),
        Question::Swap { new, .. } => Some(new),
        Question::Delete { .. } | Question::Get { .. } => None,
    };
    let written = value.map_or(&[][..], |value| model.written(value));
    if written.len() > 1 {
        return Err("the write was applied twice".to_owned());
    }
    match (&operation.answer, &operation.question) {
        (Answer::Done { lsn, changed: true }, _) if value.is_some() && written != [*lsn] => {
            return Err(format!("acknowledged at LSN {lsn}, but written at {written:?}"));
        }
        (Answer::Done { changed: false, .. } | Answer::Refused(_), _) if !written.is_empty() => {
            return Err(format!("reported as not applied, but written at {written:?}"));
        }
        (Answer::Read { lsn, value }, Question::Get { key, level }) => {
            if level.keeps_token() && lsn.0 < operation.token {
                return Err(format!(
                    "read at LSN {lsn}, although the session had seen LSN {}",
                    operation.token
                ));
            }
            let holds = model.at(key, *lsn);
            if holds != *value {
                return Err(format!("read at LSN {lsn}, where the value of the key is {holds:?}"));
            }
        }
        _ => {}
    }
    Ok(())
}
