//! `quorate lake`: looks after the warehouse of an Iceberg catalog.
//!
//! These commands are clients. They ask a frontend for the tables, and read and delete files with
//! the keys of the machine on which they run. [`iceberg`] knows the files of a table.

mod catalog;
mod check;
mod clean;
mod files;
mod iceberg;
mod import;
mod inventory;
mod paths;
mod register;
mod rest;
mod survey;
#[cfg(test)]
mod testing;

use clap::{Args, Subcommand};

use super::Exit;
pub use catalog::rest;
pub use clean::clean_up;
pub use inventory::{Inventory, State, Table};
pub use rest::{Properties, Rest};

#[derive(Args)]
pub struct Arguments {
    #[command(subcommand)]
    verb: Verb,
}

#[derive(Subcommand)]
enum Verb {
    /// List the files in a warehouse that no table needs, and delete them
    Clean(clean::Arguments),
    /// List the tables whose files are missing, or newer than the catalog
    Check(check::Arguments),
    /// Take tables over from another Iceberg catalog
    Import(import::Arguments),
    /// Add a table whose metadata file exists
    Register(register::Arguments),
}

pub async fn run(arguments: Arguments) -> Result<(), Exit> {
    match arguments.verb {
        Verb::Clean(arguments) => clean::run(arguments).await,
        Verb::Check(arguments) => check::run(arguments).await,
        Verb::Import(arguments) => import::run(arguments).await,
        Verb::Register(arguments) => register::run(arguments).await,
    }
}
