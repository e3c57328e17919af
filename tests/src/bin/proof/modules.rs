//! Measures changes of modules on real processes.

use std::path::Path;

use anyhow::Result;
use clap::{Args, ValueEnum};
use quorate_tests::prove::{Row, Selection, kills, removal, stepped, swaps};

#[derive(Args)]
pub struct Arguments {
    #[command(flatten)]
    selection: Selection<Part>,
    /// Number of activations, alternating between two versions
    #[arg(long, default_value_t = 1000)]
    activations: usize,
    /// Number of rows to migrate, and of partitions in the database to drop
    #[arg(long, default_value_t = 1_000_000)]
    rows: u64,
}

/// A part of the proof.
#[derive(Debug, Clone, Copy, PartialEq, Eq, ValueEnum)]
enum Part {
    /// Two versions are activated in turn
    Swaps,
    /// Rows are migrated step by step
    Migration,
    /// A large database is dropped step by step
    Removal,
    /// Frontends are killed at every step
    Kills,
}

impl Part {
    fn run(self, dir: &Path, arguments: &Arguments) -> Result<Vec<Row>> {
        match self {
            Self::Swaps => swaps::run(dir, arguments.activations),
            Self::Kills => kills::run(dir),
            Self::Removal => removal::run(dir, arguments.rows),
            Self::Migration => stepped::run(dir, arguments.rows),
        }
    }
}

pub fn run(arguments: &Arguments) -> Result<()> {
    arguments.selection.prove(|part, dir| part.run(dir, arguments))
}
