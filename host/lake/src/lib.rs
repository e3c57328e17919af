//! Looks after the warehouses of Iceberg catalogs: finds the files that tables need, and deletes
//! the others. Prints nothing, and reaches files and tables only through [`Store`] and [`Catalog`].
//!
//! A table is a tree of files. Its [metadata document](metadata) names the manifest list of each
//! snapshot, a list names [manifests], and a manifest names files with rows and with deletions.
//!
//! | module | job |
//! |---|---|
//! | [`avro`], [`manifests`], [`metadata`] | parse bytes, which may be hostile |
//! | `reader`, `references` | walk the tree of a table, without leaving the warehouses |
//! | `memory` | counts the memory of that walk |
//! | `readable` | finds the last snapshot of a broken table that can be read |
//! | `owners`, `survey` | tell who owns a folder, and find tables that the catalog does not know |
//! | `holds`, `forks` | name what backups, writers and the commits of an earlier cluster need |
//! | `branches` | tells by a path whether a branch needs a file |
//! | `cutoff` | tells whether a file is old enough |
//! | `alive` | the rule: tells whether a file can be deleted |
//! | [`clean`], [`check`], [`import`] | the work of `quorate lake` |
//! | [`statements`], [`rows`] | ask a frontend for its tables |
//! | `parts` | finds the few tables that concern the task of a worker |
//! | [`worker`] | claims tasks of maintenance, and runs them |

mod alive;
pub mod avro;
mod branches;
pub mod check;
pub mod clean;
mod copies;
pub mod cutoff;
mod forks;
mod holds;
pub mod import;
mod inventory;
pub mod manifests;
mod memory;
pub mod metadata;
mod owners;
mod parts;
mod paths;
mod place;
mod readable;
mod reader;
mod references;
pub mod rows;
pub mod statements;
mod store;
mod survey;
#[cfg(test)]
mod testing;
pub mod webhooks;
pub mod worker;

pub use alive::{Doubt, Kept};
pub use copies::KeptMoments;
pub use holds::HoldList;
pub use inventory::{Catalog, Folder, Inventory, Role, State, Table};
pub use place::Place;
pub use store::{Entry, FILE_BYTES_MAX, Listed, Store};

/// The progress of a clean-up or check.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Progress {
    /// This many tables were read.
    Tables(usize),
    /// This many files were listed.
    Files(u64),
}
