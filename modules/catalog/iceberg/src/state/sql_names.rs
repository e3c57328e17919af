//! The namespaces that a name in SQL can mean.
//!
//! SQL joins the levels of a namespace with dots, and a level may itself contain dots. If a name
//! means several namespaces, it stands for the one with the most levels.

use quorate_guest::ReadStore;

use super::keys;
use super::model::Namespace;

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

/// Splits a name at its dots, except at those whose bit is set in `kept`.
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
