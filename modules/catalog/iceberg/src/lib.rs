//! The catalog of Apache Iceberg: warehouses, namespaces, tables and views whose rows engines keep
//! as files in an object store or a folder.
//!
//! This crate is internal: programs reach its items only through `catalog`, and any release may
//! change the others. It may use `catalog-format` and `catalog-shared`, and nothing of StarRocks.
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
//! | `released` | the frozen types and the paths of earlier releases |
//! | `front` | finds the operation of an HTTP request or a statement, and answers reads |
//! | [`prepare`] | turns a write into new documents and a command, which it tries on a draft |
//! | [`apply`](mod@apply) | runs the command on every frontend, and checks it again |
//! | `state` | rows and commands. `lifecycle` tells each feature what happens to a table |

#![cfg_attr(test, allow(clippy::unwrap_used))]

pub use catalog_format as format;
use catalog_shared as shared;

pub mod apply;
pub mod front;
pub mod prepare;
pub mod released;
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
