//! The actions of `ALTER TABLE` that change several partitions.

use crate::ast::{Distribution, Every, Filter, Literal, PartitionTerm, Property};

/// A change of several partitions.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum PartitionChange {
    /// `REPLACE PARTITION (..) WITH TEMPORARY PARTITION (..) [PROPERTIES (..)]`.
    Replace {
        /// The partitions that go away.
        replaced: Vec<String>,
        /// The temporary partitions that take their place.
        temporary: Vec<String>,
        /// The options of the replacement.
        properties: Vec<Property>,
    },
    /// `MODIFY PARTITION (..) SET (..)`.
    Modify {
        /// The partitions; empty for `(*)`.
        names: Vec<String>,
        /// The properties to set.
        properties: Vec<Property>,
    },
    /// `PARTITIONS (..) DISTRIBUTED BY ..`.
    Distribute {
        /// The partitions.
        names: Vec<String>,
        /// Their new distribution.
        distribution: Distribution,
    },
    /// `DROP [TEMPORARY] PARTITIONS [IF EXISTS] .. [FORCE]`.
    Drop {
        /// True to drop temporary partitions.
        temporary: bool,
        /// True if a missing partition is no error.
        if_exists: bool,
        /// The partitions.
        choice: PartitionChoice,
        /// `FORCE`: the partitions are not kept for `RECOVER`.
        force: bool,
    },
    /// `DROP ALL TEMPORARY PARTITIONS`.
    DropTemporary,
    /// `PARTITION BY function(..) [BETWEEN .. AND ..]`: merges partitions into longer ones.
    Merge {
        /// The expression with the longer unit of time.
        key: PartitionTerm,
        /// The first and the last time to merge; `None` means all.
        between: Option<(String, String)>,
    },
}

/// The partitions of `DROP PARTITIONS`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum PartitionChoice {
    /// `(name, ..)`.
    Named(Vec<String>),
    /// `START (..) END (..) EVERY (..)`: the names that the same batch gives to new partitions.
    Batch {
        /// The lower bound of the first partition.
        start: Literal,
        /// The upper bound of the last partition, exclusive.
        end: Literal,
        /// The width of each partition.
        every: Every,
    },
    /// `WHERE condition`: the partitions in which each possible row fulfils the condition.
    Where(Filter),
}

/// A time in the condition of `DROP PARTITIONS`, such as `current_date() - INTERVAL 3 DAY`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct RelativeTime {
    /// True for the beginning of the current day, false for the current time.
    pub today: bool,
    /// The intervals in their order, each after true if it is subtracted.
    pub shifts: Vec<(bool, Every)>,
}
