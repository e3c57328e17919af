//! Defects that can be injected on purpose, to show that the simulation finds them.

use quorate::faults::{Defect, Repair, set_defect, take_out};

use super::scenario::Scenario;

/// A defect.
#[derive(Debug, Clone, Copy, PartialEq, Eq, clap::ValueEnum)]
pub enum Mutation {
    /// Entries are applied before they are durable on this frontend, so the state may be ahead of
    /// the log.
    ApplyBeforeDurable,
    /// A vote is granted before it is durable.
    VoteWithoutSync,
    /// Entries are acknowledged before they are durable.
    AckBeforeSync,
    /// The row that remembers a request is sometimes lost.
    LostOutcome,
    /// Only half of the rows of a snapshot are installed, and then the process ends.
    HalfInstall,
    /// The leader never checks whether it still has a majority (openraft's issue 2080), and
    /// followers stay with a leader that they cannot call.
    NoQuorumProbe,
    /// An entry that another leader's entry replaced is reported as never appended (openraft's
    /// issue 2095).
    DiscardedIsRefused,
    /// A learner becomes a voter before it has any log entry.
    PromotedAtOnce,
    /// The leader removes a voter that nobody dropped, which makes the quorum smaller.
    UnaskedRemoval,
    /// A snapshot carries the old membership of its receiver (openraft's issue 1808).
    StaleMembership,
    /// A voter that lost its disk returns under its id with an empty log, and nobody compares that
    /// log with what the voter had acknowledged.
    EmptyVoter,
    /// A read does not wait for the LSN that its session has seen on another frontend.
    TokenIgnored,
    /// After the first confirmed position, bounded reads never request a newer one.
    BoundedNotRefreshed,
    /// The committed log feed contains entries that are not committed.
    FeedUncommitted,
    /// After a purge, the committed log feed skips the missing entries instead of sending a
    /// snapshot.
    FeedSkipsPurged,
    /// An observer resumes the feed after its last entry without comparing log ids.
    FeedUnchecked,
    /// The row with the active module is sometimes lost, so a restart goes back to the previous
    /// module.
    LostActivation,
    /// The row with the progress of a migration is sometimes lost.
    LostStep,
    /// A frontend skips an activation that it cannot run, instead of stalling until it can.
    SkippedActivation,
    /// The row with the changes of an entry is sometimes lost.
    LostChanges,
    /// The warehouse sometimes acknowledges a document and does not write it.
    LostDocument,
    /// A clean-up of the warehouse deletes the files of dropped tables that can be recovered.
    EarlyPurge,
    /// An initial member that does not answer counts as empty, so a second cluster is founded.
    SilentIsEmpty,
    /// An expiry of snapshots does not see the earlier states of a table.
    IgnoredHistory,
    /// An expiry of snapshots does not see the tags of the catalog.
    IgnoredTags,
    /// A worker takes dropped tables that can be recovered for purged ones.
    ForgottenDrop,
    /// A worker takes all files for old ones.
    IgnoredAge,
    /// A worker takes open branches for dropped ones.
    ForgottenBranch,
    /// A leader stamps the time of its own clock, unchecked.
    UncheckedClock,
    /// A leader that a majority cannot call stays.
    UncalledLeader,
    /// A reply to a heartbeat counts only within one heartbeat interval.
    ImpatientHeartbeats,
    /// A frontend is ready while it hears the leader, even if it cannot call the leader.
    ReadyByHearing,
    /// A leader whose entries do not commit stays, and says nothing.
    StuckLeader,
    /// A new commit rule does not end the verdict that a commit carries from its evaluation.
    OverlookedRule,
    /// A linearizable read believes a leader that no majority backs.
    UnconfirmedRead,
    /// The answer to a heartbeat waits for the disk.
    LateHeartbeats,
    /// Only complete messages count as signs of life.
    NoReceipts,
    /// A frontend applies an entry although it has promised to wait for an abort.
    IgnoredHold,
    /// An abort is decided without a former leader, which may have answered clients.
    UnaskedLeader,
    /// Each message of a leader ends the pre-vote of a follower, even if it cannot call that leader.
    InterruptedPreVote,
    /// A leader whose successor does not take over waits for it for ever.
    EndlessHandover,
    /// An answer stays as a job after its handler has taken effect.
    KeptAnswer,
    /// A request that got no answer counts as one that has never left.
    UndoubtedAttempt,
    /// The idempotency key of a request depends on the leader's term.
    ChangingKey,
    /// A restore does not hold the outboxes.
    UnheldRestore,
    /// After a restore, a waiting request counts as one that has never left.
    UndoubtedRestore,
}

impl Mutation {
    /// Gives the frontends on this thread the part of a defect that is in the program.
    pub(super) fn switch_on(mutation: Option<Self>) {
        set_defect(mutation.and_then(Self::defect));
        take_out(mutation.and_then(Self::repair));
    }

    /// Returns the repair that the program lacks with this defect.
    pub(super) fn repair(self) -> Option<Repair> {
        match self {
            Self::UncheckedClock => Some(Repair::AgreedTime),
            Self::UncalledLeader => Some(Repair::UncalledLeaderYields),
            Self::ImpatientHeartbeats => Some(Repair::DistantReplies),
            Self::ReadyByHearing => Some(Repair::ReadyNeedsCalls),
            Self::StuckLeader => Some(Repair::StuckLeaderYields),
            Self::UnconfirmedRead => Some(Repair::ConfirmedReads),
            Self::LateHeartbeats => Some(Repair::PromptHeartbeats),
            Self::NoReceipts => Some(Repair::Receipts),
            Self::IgnoredHold => Some(Repair::HeldEntries),
            Self::UnaskedLeader => Some(Repair::FormerLeadersWait),
            Self::InterruptedPreVote => Some(Repair::LastingPreVotes),
            Self::EndlessHandover => Some(Repair::FailedHandoverEnds),
            Self::KeptAnswer => Some(Repair::SpentAnswers),
            Self::UndoubtedAttempt => Some(Repair::DoubtedAttempts),
            Self::ChangingKey => Some(Repair::LastingKeys),
            Self::UnheldRestore => Some(Repair::HeldRestores),
            Self::UndoubtedRestore => Some(Repair::DoubtedRestores),
            _ => None,
        }
    }

    /// Returns the scenario without which the defect cannot show.
    pub(super) fn scenario(self) -> Option<Scenario> {
        match self {
            Self::KeptAnswer
            | Self::UndoubtedAttempt
            | Self::ChangingKey
            | Self::UnheldRestore
            | Self::UndoubtedRestore => Some(Scenario::Shop),
            _ => None,
        }
    }

    /// Returns the defect of the program to switch on, or `None` if the simulation injects the
    /// defect itself.
    pub fn defect(self) -> Option<Defect> {
        match self {
            Self::NoQuorumProbe => Some(Defect::NoQuorumProbe),
            Self::DiscardedIsRefused => Some(Defect::DiscardedIsRefused),
            Self::FeedUncommitted => Some(Defect::FeedUncommitted),
            Self::FeedSkipsPurged => Some(Defect::FeedSkipsPurged),
            Self::FeedUnchecked => Some(Defect::FeedUnchecked),
            Self::EmptyVoter => Some(Defect::UncheckedLog),
            Self::EarlyPurge => Some(Defect::EarlyPurge),
            Self::SilentIsEmpty => Some(Defect::SilentIsEmpty),
            Self::IgnoredHistory => Some(Defect::IgnoredHistory),
            Self::IgnoredTags => Some(Defect::IgnoredTags),
            _ => None,
        }
    }

    /// Returns whether the defect shows only if several faults come together.
    pub(super) fn is_of_liveness(self) -> bool {
        matches!(self, Self::InterruptedPreVote | Self::EndlessHandover)
    }

    /// Returns whether the defect concerns the active module.
    pub fn is_of_modules(self) -> bool {
        matches!(self, Self::LostActivation | Self::LostStep | Self::SkippedActivation)
    }

    /// Returns whether the defect concerns the committed log feed.
    pub fn is_of_feeds(self) -> bool {
        matches!(self, Self::FeedUncommitted | Self::FeedSkipsPurged | Self::FeedUnchecked)
    }

    /// Returns whether the defect concerns the maintenance of tables.
    pub fn is_of_maintenance(self) -> bool {
        matches!(
            self,
            Self::IgnoredHistory | Self::IgnoredTags | Self::ForgottenDrop | Self::IgnoredAge
        )
    }

    /// Returns whether a few seeds are enough to find the defect.
    pub fn is_found_soon(self) -> bool {
        !matches!(self, Self::DiscardedIsRefused | Self::FeedUnchecked)
    }
}
