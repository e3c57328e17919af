//! The files of Iceberg tables, as far as their names matter: which file refers to which.
//!
//! A table is a tree of files. Its metadata document names the manifest list of each snapshot, a
//! manifest list names manifests, and a manifest names files with rows and with deletions.
//! Statistics and earlier metadata documents hang on the metadata document itself. [`References`]
//! walks the tree.
//!
//! Specification of the table format, sections "Table Metadata", "Snapshots", "Manifest Lists" and
//! "Manifests".

mod avro;
mod document;
mod references;

pub use document::{Metadata, document_number, is_document};
pub use references::{Found, References};
