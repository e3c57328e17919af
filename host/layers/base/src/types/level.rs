//! Levels: which commands, rows and rules are in force in a cluster.

use std::fmt;
use std::ops::RangeInclusive;

use quorate_wire::codec;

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
