//! Names of databases in external catalogs.
//!
//! Namespaces of Iceberg are nested, databases of SQL are not. So SQL joins the levels of a
//! namespace with dots: `a.b` is the namespace `b` in `a`. A level may itself contain dots. If a
//! name means several namespaces, it stands for the one with the most levels.

use quorate_guest::ReadStore;

use crate::state::model::Namespace;
use crate::state::sql_names::{meanings, split};

/// Returns the namespace that SQL calls `name`.
pub fn namespace(store: &dyn ReadStore, warehouse: u64, name: &str) -> Option<Namespace> {
    meanings(store, warehouse, name).next()
}

/// Returns the levels of a new namespace.
pub fn levels(name: &str) -> Vec<String> {
    split(name, 0)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::state::sql_names::DOTS_MAX;

    #[test]
    fn a_name_is_split_at_the_dots_that_are_not_kept() {
        assert_eq!(split("a.b.c", 0), ["a", "b", "c"]);
        assert_eq!(split("a.b.c", 1), ["a.b", "c"]);
        assert_eq!(split("a.b.c", 2), ["a", "b.c"]);
        assert_eq!(split("a.b.c", 3), ["a.b.c"]);
        assert_eq!(split("a", 0), ["a"]);
        let long = "a.b.c.d.e.f.g.h.i";
        assert_eq!(split(long, (1 << DOTS_MAX) - 1), ["a.b.c.d.e.f.g", "h", "i"]);
    }
}
