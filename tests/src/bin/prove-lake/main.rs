//! Measures appends to Iceberg tables while the leader is killed every five seconds and the catalog
//! is replaced every two seconds, and lets PyIceberg and DuckDB count the rows.

use anyhow::Result;
use clap::{Parser, ValueEnum};
use quorate_tests::prove::{Selection, lake};

/// Measures appends to Iceberg tables during kills and swaps, and fails if a row is lost or
/// doubled.
#[derive(Parser)]
struct Arguments {
    #[command(flatten)]
    selection: Selection<Part>,
    #[command(flatten)]
    options: lake::Options,
}

/// A part of the proof.
#[derive(Debug, Clone, Copy, PartialEq, Eq, ValueEnum)]
enum Part {
    /// Appends during kills and swaps
    Appends,
}

fn main() -> Result<()> {
    let Arguments { selection, options } = Arguments::parse();
    selection.prove(|Part::Appends, dir| lake::run(dir, &options))
}
