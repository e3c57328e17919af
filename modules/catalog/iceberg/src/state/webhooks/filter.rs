//! Decides which changes a webhook wants, and which changes a user may get.
//!
//! The [backlog](super::backlog) asks both questions for each change. A webhook on `lake.shop`
//! wants the changes of that database and of all in it, and also a merge or restore of `lake`.

use std::collections::BTreeSet;

use quorate_guest::codec;

use crate::format::metadata::json;
use crate::shared::changes::Change;
use crate::shared::grants::{Access, ObjectType};
use crate::shared::keys::GRANTS_OF;
use crate::state::rules::bindings::locate;

/// The actions that a filter can name.
pub const ACTIONS: &str = "append, overwrite, delete, replace, rollback, expire, alter, rename, \
    recover, create table, drop table, purge table, erase table, create view, \
    drop view, create namespace, alter namespace, drop namespace, create catalog, alter catalog, \
    drop catalog, create tag, drop tag, create branch, drop branch, merge branch, restore table, \
    restore database, restore catalog, create commit rule, alter commit rule, drop commit rule, \
    rule warning, own folders, share folders, hold warehouse, release warehouse, \
    unregister table, alter branch";
const RESTORE_DATABASE: &str = "restore database";
/// The actions on a catalog or database that also concern everything inside.
const WIDE: [&str; 7] = [
    "create tag",
    "drop tag",
    "merge branch",
    "restore catalog",
    RESTORE_DATABASE,
    "drop catalog",
    "drop namespace",
];
/// The number of a user's grants that are searched for a database inside a restored one.
const GRANTS_MAX: usize = 1000;

/// The changes that a webhook wants. A filter has names and no ids, because users' pipelines often
/// replace a table by a new one with the same name, which has another id.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Filter {
    pub catalog: String,
    /// The full name of the catalog, database or table.
    pub object: String,
    pub is_table: bool,
    /// The wanted actions; empty for all.
    pub actions: Vec<String>,
}
codec!(struct Filter { catalog, object, is_table, actions });

impl Filter {
    /// Returns whether the filter wants a change. A rename counts under both names.
    pub fn wants(&self, change: &Change) -> bool {
        let Change { action, object, on, details, .. } = change;
        if !self.actions.is_empty() && !self.actions.contains(action) {
            return false;
        }

        // A change of a branch, `lake@dev`, counts as one of its catalog.
        let name = match on.object_type {
            ObjectType::Catalog => object.split('@').next().unwrap_or(object),
            _ => object,
        };
        let covers = |name: &str| match self.is_table {
            true => name == self.object,
            false => is_within(name, &self.object),
        };

        let old_name = || json::Object::parse(details).ok()?.get::<String>("old-name").ok()?;
        covers(name)
            || WIDE.contains(&action.as_str()) && is_within(&self.object, name)
            || action == "rename" && old_name().is_some_and(|name| covers(&name))
    }
}

/// Returns whether a dotted name is that of `place`, or of something in it.
fn is_within(name: &str, place: &str) -> bool {
    name.strip_prefix(place).is_some_and(|rest| rest.is_empty() || rest.starts_with('.'))
}

/// Returns whether a user may get a change.
pub fn is_visible(access: &Access<'_>, change: &Change) -> bool {
    let (store, on) = (access.store, change.on);
    // A user sees an object with any privilege on it, or on something in it.
    if access.sees(on) {
        return true;
    }
    if change.action != RESTORE_DATABASE {
        // The grants on a table move with the table to another database.
        return locate(store, on.catalog, on.object).is_some_and(|now| access.sees(now.on));
    }

    // A restored database may have nested ones, in which the user has grants.
    // The grantees are the user and the user's roles. `locate` finds the present name of an id.
    let grants = access.grantees().flat_map(|id| GRANTS_OF.keys_prefix(store, &(id, on.catalog)));
    let databases: BTreeSet<_> = grants.take(GRANTS_MAX).map(|(on, _)| on.database).collect();
    let mut places = databases.into_iter().filter_map(|id| locate(store, on.catalog, id));
    places.any(|place| is_within(&place.full_name(), &change.object))
}
