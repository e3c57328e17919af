//! The catalog of Apache Iceberg: warehouses, namespaces, tables and views whose rows engines keep
//! as files in an object store or a folder.
//!
//! This crate may use `catalog-format` and `catalog-shared`, and nothing of StarRocks.
//!
//! A table is a *metadata document*, a JSON file in the warehouse. Documents never change. A commit
//! writes a new one, and then a [`Command`] replaces the pointer to the old one in the replicated
//! state. So the log holds pointers and a summary of each change, and no document.
//!
//! A layer imports only those below it. A feature has the same name in each layer that it needs:
//! `appends`, `branches`, `holds`, `maintenance`, `moments`, `publication`, `restore`, `rules`.
//!
//! | layer | work |
//! |---|---|
//! | `front` | finds the operation of an HTTP request or a statement, and answers reads |
//! | [`prepare`] | turns a write into new documents and a command, which it tries on a draft |
//! | [`apply`](mod@apply) | runs the command on every frontend, and checks it again |
//! | `state` | rows and commands. `lifecycle` tells each feature what happens to a table |
//!
//! Nearly all files use these terms. `docs/internals/glossary.md` has the others.
//!
//! | term | meaning |
//! |---|---|
//! | moment | a point in time: the state of a catalog after one log entry |
//! | hold | a stored reason to keep snapshots or files, such as a backup; a *pin* in the manual |
//! | folder | a location: a directory, or a prefix in a bucket |
//! | lake | the main catalog, from which a branch was made |
//! | branch, fork | a writable copy of a catalog; a table there, once it has had a commit there |
//! | incarnation | a branch from its creation or last merge until its next merge or its drop |
//! | layer (of rows) | the changed rows of a branch or publication, stored apart from the state |
//! | publication, lock | many changes that become visible at once; its bar to other writers |
//! | draft | a view of the state that collects writes without storing them |
//! | swap | the part of a command that points one table or view at a new document |
//! | thin table | metadata that is parsed without its old (*cold*) items, such as snapshots |
//! | guard | a property that says what may be changed or deleted, or where files go |
//! | keys | in the context of storage, the credentials that an engine gets with a table |
//! | `object.history` | `.0`: the id of its stored snapshots; `.1`: how many were ever added |

#![cfg_attr(test, allow(clippy::unwrap_used))]

pub use catalog_format as format;
use catalog_shared as shared;

pub mod apply;
pub mod front;
pub mod prepare;
pub mod state;

pub use self::apply::logged as apply;
pub use self::front::check::Check;
pub use self::front::sql::Lake;
pub use self::front::sql::branches::LakeOn;
pub use self::front::sql::moments::LakeAt;
pub use self::front::sql::select::{relation, scan};
pub use self::state::command::Command;
pub use self::state::lifecycle::jobs::run_job;
pub use self::state::sql_names::names_of;
