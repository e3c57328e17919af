//! The rows and commands of the catalog, and the functions that keep the rows consistent.

use quorate_guest::{Context, ReadStore};

use self::model::{Namespace, Warehouse};
use crate::format::names::dotted;
use crate::shared::grants::Access;

pub mod answer;
pub mod appends;
#[doc(hidden)] /*V*/ pub mod branches;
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
#[doc(hidden)] /*V*/ pub mod merge;
pub mod model;
pub mod moments;
pub mod outcome;
#[doc(hidden)] /*V*/ pub mod overlay;
pub mod owners;
pub mod publication;
pub(crate) mod readable;
pub mod removal;
pub mod restore;
pub mod rules;
#[doc(hidden)] /*V*/ pub mod sql_names;
pub(crate) mod steering;
pub(crate) mod times;
#[doc(hidden)] /*V*/ pub mod webhooks;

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
