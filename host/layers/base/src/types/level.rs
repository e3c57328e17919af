//! Levels: which commands, rows and rules are in force in a cluster.

use std::fmt;
use std::ops::RangeInclusive;

use quorate_wire::{Failure, codec, errors};

/// A version of the rules by which entries are applied: the commands of the host, its rows, the
/// state digest, the interfaces of modules and their fuel. All releases that know a level apply its
/// entries alike. The level in force is replicated, and rises on all frontends at one LSN.
///
/// `docs/internals/formats.md` says what each level has, and how to add one.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Level(pub u32);
codec!(struct Level(number));

impl Level {
    /// The level of release 0.1.0, and of every state before its first entry.
    pub const FIRST: Self = Self(1);
    /// The level of release 0.2.0.
    pub const SECOND: Self = Self(2);
    /// The level of release 0.2.1.
    pub const THIRD: Self = Self(3);
    /// The level of release 0.2.2.
    pub const FOURTH: Self = Self(4);
    /// The level of release 0.2.3.
    pub const FIFTH: Self = Self(5);
    /// The level of release 0.3.0.
    pub const SIXTH: Self = Self(6);
    /// The level of release 0.4.0.
    pub const SEVENTH: Self = Self(7);
    /// The level of release 0.5.0.
    pub const EIGHTH: Self = Self(8);
    /// The level of release 0.6.0.
    pub const NINTH: Self = Self(9);
    /// The level of release 0.7.0.
    pub const TENTH: Self = Self(10);
    /// The highest level that this program knows.
    pub const NEWEST: Self = Self::TENTH;

    /// Returns whether a feature is in force at this level.
    pub const fn has(self, feature: Feature) -> bool {
        self.0 >= feature.level().0
    }

    /// Refuses a command whose feature is not in force at this level.
    ///
    /// # Errors
    /// Names the level that the command needs.
    pub fn require(self, feature: Feature) -> Result<(), Failure> {
        if self.has(feature) {
            return Ok(());
        }
        let message = format!(
            "the command needs level {}, and the cluster is at level {self}; run `quorate upgrade` \
             first",
            feature.level()
        );
        Err(Failure::of(errors::OTHER, message))
    }
}

/// A command, row or rule that the first level lacks. Interfaces of modules and prices in fuel have
/// their own tables, in `wasm/interfaces.rs` and `wasm/prices.rs`.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Feature {
    /// State digests cover only the code of a refusal by the host, and not its words.
    DigestsWithoutWords,
    /// The state records the release with which a module came.
    ShippedMarks,
    /// The level rises only if observers know the new level too.
    LevelCheckOfObservers,
    /// By default, a frontend admits no users after it has long been without a majority.
    LoginsNeedMajority,
    /// Modules beside the default one.
    ModulesBeside,
    /// Modules that judge commits.
    CommitRules,
    /// Security integrations, and the users and groups of their providers.
    IdentityProviders,
    /// A user may have its own limit of connections.
    ConnectionLimits,
    /// More settings, with longer names.
    MoreSettings,
    /// A login may act for another user.
    ActingForUsers,
    /// The commands and the row that pause deletion and reset the time.
    Timekeeping,
    /// The state records the layout of a module's rows, and activations are checked against it.
    RowLayouts,
    /// The code of modules counts the depth of its stack.
    DepthCounter,
    /// If a large module is installed again, the frontends acknowledge it again.
    RenewedAcknowledgements,
    /// The quotes around an idempotency key are no part of it.
    UnquotedKeys,
    /// Only the depth counter ends a recursion, and the code may be a strict build.
    StrictBuild,
    /// Layouts cover jobs, fingerprints and migrations, and a rollback that loses data asks first.
    StrictLayouts,
    /// Rows are converted in steps, before their version becomes active.
    SteppedConversions,
    /// A step on an index that runs out of fuel is repeated with fewer rows.
    ShrinkingIndexSteps,
    /// The setting `module_fuel` takes effect.
    ModuleFuel,
    /// Idempotency keys with a floor.
    KeyFloors,
    /// Many calls of a service in one command.
    Batches,
    /// No empty password logs in, and a password with a slow hash has no fast one beside it.
    StrictPasswords,
    /// An external group counts only for the identity provider that it was mapped for.
    GroupsOfProviders,
    /// The privileges `BACKUP` and `MAINTAIN`, and no way from `IMPERSONATE` to an administrator.
    NarrowPrivileges,
    /// A command may be tried again if earlier ones have used up the fuel or room of its entry.
    FullEntryRefusal,
    /// A call that ends in a trap of the processor pays all the fuel that it was granted.
    PaidTraps,
    /// The state keeps the latest date of the idempotency keys that it has forgotten.
    KeyHorizons,
    /// The commands of one client take effect in the order of their calls.
    CallOrder,
    /// A version that widens access, or whose effect on stored rows is unknown, needs the token.
    CautiousSwaps,
    /// During a pause, a job or a scheduled activation waits if only the leap has made it due.
    JobsWaitAfterLeap,
    /// A command that finds its entry full is left for a later one, and its rows have a limit.
    BoundedEntries,
    /// A service knows the names of the external users for whom it has stored something.
    UserDirectories,
    /// Requests of modules to other services, their hold after a restore, and webhooks.
    Outboxes,
    /// The state keeps the progress of imports.
    Imports,
    /// Jobs that follow each other in an entry share an instance, and none overtakes another.
    JobSeries,
    /// An activation adds and removes the jobs of schedules.
    Schedules,
    /// One command replaces a frontend that has lost its log.
    Replacements,
    /// A deactivation may name its version, and another active version is a conflict.
    VersionConflicts,
    /// A large command of a module beside the default one has fuel in proportion to its size.
    FuelBySize,
}

impl Feature {
    /// Returns the level that brings the feature. Logs and backups rely on each line.
    pub const fn level(self) -> Level {
        match self {
            Self::DigestsWithoutWords | Self::ShippedMarks | Self::LevelCheckOfObservers => {
                Level::SECOND
            }
            Self::LoginsNeedMajority => Level::THIRD,
            Self::ModulesBeside | Self::CommitRules => Level::FOURTH,
            Self::IdentityProviders | Self::ConnectionLimits | Self::MoreSettings => Level::FIFTH,
            Self::ActingForUsers => Level::SIXTH,
            Self::Timekeeping => Level::SEVENTH,
            Self::RowLayouts
            | Self::DepthCounter
            | Self::RenewedAcknowledgements
            | Self::UnquotedKeys => Level::EIGHTH,
            Self::StrictBuild
            | Self::StrictLayouts
            | Self::SteppedConversions
            | Self::ShrinkingIndexSteps
            | Self::ModuleFuel
            | Self::KeyFloors
            | Self::Batches
            | Self::FullEntryRefusal => Level::NINTH,
            Self::PaidTraps
            | Self::StrictPasswords
            | Self::GroupsOfProviders
            | Self::NarrowPrivileges
            | Self::UserDirectories
            | Self::KeyHorizons
            | Self::Outboxes
            | Self::BoundedEntries
            | Self::Imports
            | Self::JobSeries
            | Self::Schedules
            | Self::Replacements
            | Self::VersionConflicts
            | Self::FuelBySize
            | Self::CallOrder
            | Self::CautiousSwaps
            | Self::JobsWaitAfterLeap => Level::TENTH,
        }
    }
}

impl Default for Level {
    fn default() -> Self {
        Self::FIRST
    }
}

impl fmt::Display for Level {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.0.fmt(f)
    }
}

/// The range of levels that a frontend knows.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Levels {
    /// The lowest level.
    pub oldest: Level,
    /// The highest level.
    pub newest: Level,
}
codec!(struct Levels { oldest, newest });

impl Levels {
    /// The levels of a frontend that has not announced any.
    pub const FIRST: Self = Self { oldest: Level::FIRST, newest: Level::FIRST };
    /// The levels of this program. No release drops one, because old logs and backups need it.
    pub const KNOWN: Self = Self { oldest: Level::FIRST, newest: Level::NEWEST };

    /// Returns whether the range contains a level.
    pub fn contain(self, level: Level) -> bool {
        (self.oldest..=self.newest).contains(&level)
    }

    /// Returns every level of the range, the lowest first.
    pub fn each(self) -> impl Iterator<Item = Level> {
        let numbers: RangeInclusive<u32> = self.oldest.0..=self.newest.0;
        numbers.map(Level)
    }
}

impl fmt::Display for Levels {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} to {}", self.oldest, self.newest)
    }
}
