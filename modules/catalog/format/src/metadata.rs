//! The metadata documents of Iceberg tables and views, as pure functions: no store, no clock, no
//! randomness.
//!
//! A document is a JSON file. The catalog never changes one: it writes a new one and moves its
//! pointer. So there are three steps:
//!
//! - [`Table::parse`] reads the old document. Snapshots, old schemas and unknown fields stay slices
//!   of its text.
//! - [`NewTable::build`], [`Commit::create`] or [`Commit::change`] returns a new [`Table`].
//!   [`Table::to_json`] writes it. Slices are copied, so the time is linear and small.
//! - [`Summary::of_table`] compares old and new document. Only the summary is logged.
//!
//! [`View`], [`NewView`] and [`Commit::change_view`] do the same for views.
//!
//! The rules come from the table and view specifications of Apache Iceberg (format versions 1 to
//! 3). Where they are silent, tables behave as those of the reference implementation, because
//! clients rely on it. The texts of errors are also the ones that clients know.

pub mod accepted;
mod additions;
mod append;
mod branches;
mod change;
pub mod checked;
pub mod columns;
mod commit;
mod create;
mod effects;
mod error;
pub mod evidence;
mod expiry;
pub(crate) mod facts;
mod gzip;
mod heads;
mod holds;
pub mod json;
pub mod long_values;
pub mod mapping;
mod needs;
mod order;
pub mod outline;
mod partition;
pub mod properties;
pub mod proven;
mod replace;
mod requirement;
pub mod retained_snapshots;
mod schema;
mod shapes;
mod snapshot;
mod streaming;
pub mod structure;
pub mod summary;
pub mod summary_extension;
mod table;
#[cfg(test)]
mod tests;
mod transform;
mod types;
mod view;

pub use append::{Append, Rebased, rebased_request};
pub use change::table_merge;
pub use change::{FORMAT_VERSION_DEFAULT, Restored};
pub use columns::{Column, Extent};
pub use commit::ALL_UPDATES;
pub use commit::Cleanup;
pub use commit::{Commit, Identifier};
pub use create::NewTable;
pub use effects::{Effects, Origin, Path};
pub use error::{Error, Result};
pub use expiry::{Expiry, FOREVER, Policy, Size};
pub use gzip::{compressed, plain};
pub use heads::{Earlier, Heads, Refs, Values, snapshots_of};
pub use holds::{Needed, is_reserved};
pub use needs::Need;
pub use order::{SortField, SortOrder};
pub use partition::{PartitionField, PartitionSpec};
pub use schema::Schema;
pub use snapshot::{Snapshot, SnapshotFacts, SnapshotRef};
pub use streaming::streaming_writers;
pub use summary::{PropertyChange, SnapshotSummary, Summary};
pub use table::{Cold, Numbered, Table};
pub use transform::{Transform, sources};
pub use types::{Field, Part, Primitive, Type};
pub use view::{NewView, View, ViewVersion};
