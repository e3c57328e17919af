//! The namespaces that a name in SQL can mean.
//!
//! SQL joins the levels of a namespace with dots, and a level may itself contain dots. If a name
//! means several namespaces, it stands for the one with the most levels.
//!
//! For example, `a.b` can mean the namespace `b` inside `a`, or one namespace with the name `a.b`.
//! The first meaning wins. Statements resolve their names with [`meanings`].
//!
//! The *levels* of a namespace are the names of its parents and its own. A *moment* is a point in
//! time, which clients read as a catalog with a name such as `lake@before-load`.

use quorate_guest::ReadStore;

use super::keys::{self, OBJECTS, WAREHOUSES, live_namespace};
use super::model::Namespace;
use crate::format::names::dotted;
use crate::shared::grants::{Names, Securable};

/// The maximum number of dots in a name for which both meanings are tried. All others separate
/// levels. Each dot doubles the number of reads for a name that does not exist.
pub const DOTS_MAX: usize = 6;

/// Returns the namespaces with this name. Statements mean the first one.
pub fn meanings<'a>(
    store: &'a dyn ReadStore,
    warehouse: u64,
    name: &'a str,
) -> impl Iterator<Item = Namespace> + 'a {
    let dots = name.matches('.').count().min(DOTS_MAX);
    (0..1 << dots).filter_map(move |kept| keys::namespace(store, warehouse, &split(name, kept)))
}

/// Splits a name at its dots, except at those whose bit is set in `kept`. The lowest bit stands for
/// the first dot: `a.b.c` with `kept = 1` gives `a.b` and `c`.
pub fn split(name: &str, kept: usize) -> Vec<String> {
    let mut levels: Vec<String> = Vec::new();
    for (at, part) in name.split('.').enumerate() {
        match levels.last_mut() {
            Some(level) if at <= DOTS_MAX && kept >> (at - 1) & 1 == 1 => {
                level.push('.');
                level.push_str(part);
            }
            _ => levels.push(part.to_owned()),
        }
    }
    levels
}

/// Returns whether a catalog can have this name. The name of a moment or a branch is no such name.
pub fn is_catalog_name(name: &str) -> bool {
    name.starts_with(|c: char| c.is_ascii_alphabetic())
        && name.chars().all(|c| c.is_ascii_alphanumeric() || c == '_')
}

/// Returns the names by which a `GRANT` means exactly this object, if there are any. The names at a
/// moment do not count: other objects may have them today.
pub fn in_grant(store: &dyn ReadStore, on: Securable) -> Option<Names> {
    let is_meant = |name| {
        meanings(store, on.catalog, name)
            .next()
            .is_some_and(|namespace| namespace.id == on.database)
    };
    let names = names_of(store, on)?;
    let leads_there = names.catalog.as_deref().is_some_and(is_catalog_name)
        && names.database.as_deref().is_none_or(is_meant);
    leads_there.then_some(names)
}

/// Returns the present names of an object of privileges, or `None` if it was dropped.
pub fn names_of(store: &dyn ReadStore, on: Securable) -> Option<Names> {
    // In a grant on a branch, the id of the branch takes the place of a catalog's.
    let of_branch = || Some(super::records::branches::by_id(store, on.catalog)?.full_name(store));
    on.names(
        || WAREHOUSES.get(store, &on.catalog).map(|warehouse| warehouse.name).or_else(of_branch),
        || Some(dotted(&live_namespace(store, on.database)?.levels, None)),
        || Some(OBJECTS.get(store, &on.object).filter(|one| one.namespace == on.database)?.name),
    )
}
