//! The problems of a frontend, as the column `Problems` of `SHOW FRONTENDS` has them in JSON.

use serde::{Deserialize, Serialize};

/// The cure for a cluster without a majority. A message has it before any advice to change the
/// members, which needs a majority, or to delete data, which may be the last copy.
pub const MAJORITY_CURE: &str = "If no majority of the followers runs, delete no data: start them \
    or, if most have lost their data, run `quorate recover` on the frontend with the newest data, \
    or restore a backup (docs/operate/repair.md)";

/// One problem of a frontend.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct FrontendProblem {
    /// The kind, by which programs decide.
    pub kind: FrontendProblemKind,
    /// The part of `ErrMsg`, for people.
    pub text: String,
}

/// The kind of a problem. Scripts rely on the names.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum FrontendProblemKind {
    /// The frontend is registered, and has never started.
    NotJoined,
    /// It does not answer.
    Unreachable,
    /// It has begun to stop.
    ShuttingDown,
    /// Its state differs from that of the others.
    Quarantined,
    /// It applies no entries until it has loaded a module.
    ModuleNotLoaded,
    /// It applies no entries for another reason.
    Stalled,
    /// It has no contact with a leader that has a majority.
    NoMajority,
    /// It is registered with another address than it has.
    Moved,
    /// It lacks entries, or receives a snapshot.
    CatchingUp,
    /// The disk of its data directory is nearly full.
    DiskFull,
    /// It does not see a folder of documents.
    FolderUnseen,
    /// Its `http_port` is not the leader's.
    HttpPortDiffers,
    /// Its clock is too far from the leader's.
    ClockDiffers,
    /// Another frontend runs on its machine.
    SharedMachine,
    /// The time of the cluster's state is ahead of the clocks.
    TimeAhead,
    /// Nothing is deleted by age, because the time has leapt.
    DeletionPaused,
    /// The fsyncs of its log are slow, or one hangs.
    SlowDisk,
    /// Entries and snapshots reach it slowly.
    SlowLink,
    /// It stays behind, because entries or a snapshot cannot be sent to it or stored by it.
    ReplicationFailed,
    /// Its snapshot is damaged, as it has found itself, or as the receiver of that snapshot has.
    SnapshotDamaged,
    /// It cannot compile or load a module, but still applies entries.
    ModuleFailed,
    /// Its last access to a store of external files has failed.
    StoreFailed,
    /// Its helper, or the frontend at its former address, belongs to another cluster or to a copy.
    ForeignHelper,
    /// It runs, but its settings or certificates have changed so that it could not start again.
    CannotRestart,
    /// The jobs of a module run long after their due times.
    JobsLate,
    /// A job of a module has failed several times in a row.
    JobFailing,
    /// No job runs until an operator resumes them after a restore.
    JobsHeld,
    /// No request leaves until an operator resumes the outboxes after a restore or recovery.
    OutboxesHeld,
    /// A request of a module has waited long for its receiver.
    RequestsWaiting,
    /// Its file of receivers lacks something that an active module needs.
    ReceiverMissing,
    /// A kind of a later release, or a problem without a kind of its own.
    // Serde needs it last.
    #[serde(other)]
    Unknown,
}

impl FrontendProblemKind {
    /// Returns a problem of this kind.
    pub fn of(self, text: impl Into<String>) -> FrontendProblem {
        FrontendProblem { kind: self, text: text.into() }
    }

    /// Returns whether this needs no repair. The frontend serves and votes all the same.
    pub fn is_note(self) -> bool {
        matches!(
            self,
            Self::HttpPortDiffers
                | Self::SharedMachine
                | Self::DeletionPaused
                | Self::SlowLink
                | Self::StoreFailed
                | Self::JobFailing
                | Self::JobsHeld
                | Self::OutboxesHeld
                | Self::RequestsWaiting
                | Self::ReceiverMissing
        )
    }
}

impl FrontendProblem {
    /// Returns the texts of problems as one, as in `ErrMsg`.
    pub fn joined<'a>(problems: impl IntoIterator<Item = &'a Self>) -> String {
        problems.into_iter().map(|one| one.text.as_str()).collect::<Vec<_>>().join("; ")
    }

    /// Reads the cell `Problems` of a row.
    pub fn from_cell(problems: Option<&str>) -> Vec<Self> {
        problems.and_then(|json| serde_json::from_str(json).ok()).unwrap_or_default()
    }
}

#[cfg(test)]
mod tests {
    use super::FrontendProblem;
    use super::FrontendProblemKind::{DiskFull, Unknown};

    #[test]
    fn the_kind_counts_whatever_the_text_says_and_later_kinds_are_problems() {
        let text = "on the same machine as a:1";
        let json = format!(
            r#"[{{"kind":"disk_full","text":"{text}"}},{{"kind":"hot","text":"b","degrees":90}}]"#
        );
        let found = FrontendProblem::from_cell(Some(&json));
        assert_eq!(found, [DiskFull.of(text), Unknown.of("b")]);
        assert!(!Unknown.is_note());
        assert_eq!(FrontendProblem::from_cell(None), []);
    }
}
