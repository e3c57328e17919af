//! The catalog of Apache Iceberg: warehouses, namespaces, tables and views whose rows engines keep
//! as files in an object store or a folder.
//!
//! A table is a *metadata document*, a JSON file in the warehouse. Documents never change. A commit
//! writes a new one, and then a [`command`] replaces the [`Pointer`](model::Pointer) to the old one
//! in the replicated state. So the log holds pointers and a summary of each change, and no
//! document.
//!
//! A layer imports only those below it. A feature has the same name in each layer that it needs:
//! `appends`, `branches`, `holds`, `maintenance`, `moments`, `publication`, `restore`, `rules`.
//!
//! | layer | work |
//! |---|---|
//! | `front` | finds the operation of an HTTP request or a statement, and answers reads |
//! | [`prepare`] | turns a write into new documents and a command, which it tries on a draft |
//! | [`apply`](mod@apply) | runs the command on every frontend, and checks everything again |
//! | `state` | rows and commands. `lifecycle` tells each feature what happens to a table |
//! | `format` | the content of documents, names and URLs, without a store or a clock |

pub(crate) mod apply;
pub(crate) mod format;
pub(crate) mod front;
pub(crate) mod prepare;
pub mod released;
pub(crate) mod state;
#[cfg(test)]
mod tests;

pub(crate) use self::apply::logged as apply;
pub(crate) use self::front::check::Check;
pub(crate) use self::front::sql::Lake;
pub(crate) use self::front::sql::branches::LakeOn;
pub(crate) use self::front::sql::moments::LakeAt;
pub(crate) use self::front::sql::select::{relation, scan};
pub(crate) use self::state::command::Command;
pub(crate) use self::state::keys::names_of;
pub(crate) use self::state::removal::run_job;
