//! The rows and commands of the catalog, and the functions that keep the rows consistent.

use quorate_guest::{Context, ReadStore};

use self::model::{Namespace, Warehouse};
pub use self::records::command;
use crate::format::names::dotted;
use crate::shared::grants::Access;

pub mod answer;
pub mod appends;
pub mod branches;
pub mod changes;
pub(crate) mod client_settings;
pub(crate) mod creators;
pub mod delegation;
pub mod given;
pub mod history;
pub mod holds;
pub mod keys;
pub mod lifecycle;
pub mod maintenance;
pub mod merge;
pub mod model;
pub mod moments;
pub mod outcome;
pub mod overlay;
pub mod owners;
pub mod publication;
pub(crate) mod readable;
mod records;
pub mod removal;
pub mod restore;
pub mod rules;
pub mod sql_names;
pub(crate) mod times;
pub mod webhooks;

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

/// Returns the privileges of the caller on the objects of this catalog.
pub(crate) fn access_of<'a>(context: &'a Context, store: &'a dyn ReadStore) -> Access<'a> {
    Access::new(context, store, sql_names::in_grant)
}
