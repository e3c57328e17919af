//! The paths by which other crates reach the items of the layers. The layers do not use them.

pub use super::format::{metadata, names, refusal};
pub use super::front::{http, inventory, sql};
pub use super::state::{answer, changes, command, delegation, history, keys, model, outcome};
pub use super::state::{owners, removal};
pub use crate::shared::digest;

/// Many writers on one table.
pub mod appends {
    pub use crate::iceberg::prepare::appends::*;
    pub use crate::iceberg::state::appends as model;
}

/// The URLs of folders.
pub mod folders {
    pub use crate::iceberg::format::folders::*;
    pub use crate::iceberg::state::owners::check_warehouse;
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
    pub use crate::iceberg::state::restore::{CHANGED_MAX, answer, model, plan, too_large};

    /// The tags that restores create, and the jobs that remove them and the drafts.
    pub mod ending {
        pub use crate::iceberg::apply::restore::run_job;
        pub use crate::iceberg::state::restore::ending::*;
    }
}

/// Conditions that each change of a table or view must fulfil.
pub mod rules {
    pub use crate::iceberg::front::rules::*;
    pub use crate::iceberg::state::rules::*;
}
