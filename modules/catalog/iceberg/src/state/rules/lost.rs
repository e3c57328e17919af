//! Words the warnings about commit rules and grants that a restore or merge ends.
//!
//! Bindings of rules and grants name an object by its id. If a database is dropped, or a table
//! gives its name back to an earlier table, they do not pass to the object that has the name later.
//!
//! A *binding* attaches a commit rule to an object. A *guard* is a property that says what may be
//! changed or deleted, or where files go. The `Undo` is the statement in the answer that takes the
//! restore or merge back.

use std::collections::BTreeSet;

use quorate_guest::ReadStore;

use super::bindings::BY_PLACE;
use super::inherited_bindings::INHERITED_BINDINGS;
use crate::format::metadata::properties::is_guard;
use crate::shared::grants::{ALL, Grant, ObjectType, Securable};
use crate::shared::keys::GRANTS;
use crate::state::keys::DEFINITIONS;
use crate::state::model::{Namespace, Object};

/// The number of grants on an object that are read for a warning.
const GRANTS_MAX: usize = 1000;

/// Returns the warning for a restore or merge that drops a database with bindings or grants. The
/// `Undo` creates a new database, which has neither.
pub(crate) fn with_database(store: &dyn ReadStore, database: &Namespace) -> Option<String> {
    let &Namespace { id, warehouse, .. } = database;
    let names = BY_PLACE.keys(store, &(warehouse, id));
    let mut lost: Vec<_> = names.map(|name| format!("the commit rule {name}")).collect();

    let sets =
        [ObjectType::Table, ObjectType::View].map(|it| Securable::object(warehouse, id, it, ALL));
    let places = sets.into_iter().chain([Securable::database(warehouse, id)]);
    let grants = places.flat_map(|on| GRANTS.scan_prefix(store, &on)).take(GRANTS_MAX);
    lost.extend(of_grants(grants));
    if lost.is_empty() {
        return None;
    }

    Some(format!(
        "its drop also ends {}. The Undo does not bring these back: create them again after it",
        lost.join(", and ")
    ))
}

/// Returns the warning for a restore that gives the name of `present` back to `earlier`.
pub(crate) fn with_name(
    store: &dyn ReadStore,
    warehouse: u64,
    present: &Object,
    earlier: &Object,
) -> Option<String> {
    let [now, then] =
        [present, earlier].map(|it| DEFINITIONS.get(store, &it.id).unwrap_or_default().properties);
    let guards = now.keys().filter(|name| is_guard(name) && then.get(*name) != now.get(*name));
    let mut lost = Vec::from_iter(guards.map(|name| format!("the property {name}")));

    let names = Vec::from_iter(BY_PLACE.keys(store, &(warehouse, present.id)));
    // If the earlier object has passed on any of these bindings, it takes all of them back.
    let passed_on = INHERITED_BINDINGS.get(store, &earlier.id).unwrap_or_default();
    if !names.iter().any(|name| passed_on.contains(name)) {
        lost.extend(names.iter().map(|name| format!("the commit rule {name}")));
    }

    let grants = GRANTS.scan_prefix(store, &present.securable(warehouse)).take(GRANTS_MAX);
    let grants = grants.filter(|((_, grantee), grant)| {
        let had = GRANTS.get(store, &(earlier.securable(warehouse), *grantee)).unwrap_or_default();
        !had.privileges.contains(grant.privileges)
    });
    lost.extend(of_grants(grants));
    if lost.is_empty() {
        return None;
    }

    Some(format!(
        "it comes back without these settings of its successor: {}. Set them again",
        lost.join(", ")
    ))
}

/// Returns the words for some lost grants, or `None` if there are none to mention.
fn of_grants(grants: impl Iterator<Item = ((Securable, u64), Grant)>) -> Option<String> {
    // A creator has got its privileges without a `GRANT`.
    let given = grants.filter(|(_, grant)| {
        // A mark on a privilege says that the user has it only as the creator.
        let marks = grant.privileges.marks();
        marks.is_empty() || !grant.privileges.contains(marks)
    });
    let count = given.map(|((_, grantee), _)| grantee).collect::<BTreeSet<_>>().len();
    (count > 0).then(|| format!("the grants to {count} of the users and roles"))
}
