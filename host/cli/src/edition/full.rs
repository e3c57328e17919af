//! The parts that the feature `lake` adds to the program.

use clap::Subcommand;
use futures_util::FutureExt;
use futures_util::future::LocalBoxFuture;

use crate::Exit;
pub use crate::lake::sample::create as create_sample;
pub use crate::lake::worker::inside::{Inside as FrontendWorker, check as check_worker};
use crate::lake::{self, convert, diff, precompile, versions};

/// The module with which a new cluster starts unless `--module` names another one.
pub static CATALOG: Option<&[u8]> = Some(lake::CATALOG);

/// The first line of the help.
pub const ABOUT: &str =
    "Quorate: an Apache Iceberg REST catalog, on a replicated host for WebAssembly modules";

/// The end of the help.
pub const EXAMPLE: &str = "Example:
  quorate dev --sample                      # a cluster on this machine, with a small shop
  quorate sql 'SHOW TABLES FROM lake.shop'  # in another terminal
  quorate dev --module FILE                 # or a cluster of your own module
  quorate help dev                          # the options of a command";

#[derive(Subcommand)]
pub enum LakeCommand {
    /// Create, list and drop branches: writable copies of a catalog
    Branch(versions::Branch),
    /// Convert a data directory or a backup from before release 0.1.0 into a new data directory
    Convert(convert::Arguments),
    /// Show the changed tables, columns and rows of a branch, or between two points in time
    Diff(diff::Arguments),
    /// Import Iceberg tables, check and clean up their files, run a maintenance worker
    Lake(lake::Arguments),
    /// Merge a branch into main, or test that in a dry run
    Merge(versions::Merge),
    /// Write a copy of this program that starts without compiling its catalog
    #[command(hide = true)]
    Precompile(precompile::Arguments),
    /// Set tables back to a point in time
    Restore(versions::Restore),
    /// Create, list and drop tags: named points in time of a catalog
    Tag(versions::Tag),
}

impl LakeCommand {
    /// Returns the future of the command.
    pub(crate) fn execute(self) -> LocalBoxFuture<'static, Result<(), Exit>> {
        match self {
            Self::Branch(arguments) => versions::branch(arguments).boxed_local(),
            Self::Convert(arguments) => convert::run(arguments).boxed_local(),
            Self::Diff(arguments) => diff::run(arguments).boxed_local(),
            Self::Lake(arguments) => lake::run(arguments).boxed_local(),
            Self::Merge(arguments) => versions::merge(arguments).boxed_local(),
            Self::Precompile(arguments) => async move { precompile::run(&arguments) }.boxed_local(),
            Self::Restore(arguments) => versions::restore(arguments).boxed_local(),
            Self::Tag(arguments) => versions::tag(arguments).boxed_local(),
        }
    }
}
