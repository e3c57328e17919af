//! The rows and commands of the catalog, and the functions that keep the rows consistent.

use self::model::{Namespace, Warehouse};
use crate::iceberg::format::names::dotted;

pub mod answer;
pub mod appends;
pub(crate) mod branches;
pub mod changes;
pub mod command;
pub(crate) mod creators;
pub mod delegation;
pub mod given;
pub mod history;
pub mod holds;
pub mod keys;
pub mod lifecycle;
pub mod maintenance;
pub(crate) mod merge;
pub mod model;
pub mod moments;
pub mod outcome;
pub(crate) mod overlay;
pub mod owners;
pub mod publication;
pub(crate) mod readable;
pub mod removal;
pub mod restore;
pub mod rules;
pub(crate) mod sql_names;
pub(crate) mod steering;
pub(crate) mod times;
pub(crate) mod webhooks;

/// A namespace with its warehouse.
pub struct Place {
    /// The warehouse.
    pub warehouse: Warehouse,
    /// The namespace.
    pub namespace: Namespace,
}

impl Place {
    /// Returns the name of an object in the namespace, as messages show it.
    pub fn full_name(&self, name: &str) -> String {
        dotted(&self.namespace.levels, Some(name))
    }
}
