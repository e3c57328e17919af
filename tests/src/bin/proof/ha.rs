//! Measures high availability on real processes.

use std::path::Path;

use anyhow::Result;
use clap::{Args, ValueEnum};
use quorate_tests::prove::failover::Fault;
use quorate_tests::prove::transfer::Order;
use quorate_tests::prove::{
    Options, Row, Selection, failover, idle, members, observers, reads, transfer,
};

#[derive(Args)]
pub struct Arguments {
    #[command(flatten)]
    selection: Selection<Part>,
    #[command(flatten)]
    options: Options,
}

/// A part of the proof.
#[derive(Debug, Clone, Copy, PartialEq, Eq, ValueEnum)]
enum Part {
    /// kill -9 of the leader
    FailoverKill,
    /// SIGSTOP of the leader
    FailoverStop,
    /// The leader is cut off from the others
    FailoverCut,
    /// ALTER SYSTEM TRANSFER LEADER
    Transfer,
    /// SIGTERM of the leader
    Terminate,
    /// Twenty observers
    Observers,
    /// Adding, replacing and dropping frontends
    Members,
    /// Reads and writes through observers
    ObserverReads,
    /// No writes in an idle cluster
    Idle,
}

impl Part {
    fn run(self, dir: &Path, options: &Options) -> Result<Vec<Row>> {
        match self {
            Self::FailoverKill => failover::run(dir, Fault::Kill, options),
            Self::FailoverStop => failover::run(dir, Fault::Stop, options),
            Self::FailoverCut => failover::run(dir, Fault::Cut, options),
            Self::Transfer => transfer::run(dir, Order::Statement, options),
            Self::Terminate => transfer::run(dir, Order::Terminate, options),
            Self::Observers => observers::run(dir, options),
            Self::Members => members::run(dir),
            Self::ObserverReads => reads::run(dir, options),
            Self::Idle => Ok(idle::run(dir)),
        }
    }
}

pub fn run(Arguments { selection, options }: &Arguments) -> Result<()> {
    let proven = selection.prove(|part, dir| part.run(dir, options));
    println!("seed {}", options.seed);
    proven
}
