//! The paths by which other crates reach the items of the layers. The layers do not use them.

pub use super::format::{folders, metadata, names, refusal};
pub use super::front::{http, inventory, sql};
pub use super::state::{answer, changes, command, delegation, history, keys, model, outcome};
pub use super::state::{owners, removal};
pub use crate::shared::digest;

/// Many writers on one table.
pub mod appends {
    pub use crate::iceberg::prepare::appends::*;
    pub use crate::iceberg::state::appends as model;
}

/// The tasks that expire snapshots, merge small files and delete garbage.
pub mod maintenance {
    pub use crate::iceberg::front::maintenance::*;
    pub use crate::iceberg::state::maintenance::*;
}

/// The earlier states of a catalog.
pub mod moments {
    pub use crate::iceberg::front::moments as relation;
    pub use crate::iceberg::state::moments::*;
}

/// `RESTORE`: gives a table, a database or a catalog the content of a moment.
pub mod restore {
    pub use crate::iceberg::front::restore::steps;
    pub use crate::iceberg::state::restore::*;
}

/// Conditions that each change of a table or view must fulfil.
pub mod rules {
    pub use crate::iceberg::front::rules::*;
    pub use crate::iceberg::state::rules::*;
}
