//! Checks the records of views and materialized views.

use super::Check;
use crate::model::View;
use crate::shared::check::{Verdict, ensure};

impl Check<'_> {
    /// Checks a synchronous materialized view.
    pub(super) fn synchronous(&mut self, key: (u64, u64, String), view: &View) -> Verdict {
        let (database, table, name) = key;
        self.audit.id(view.id)?;
        ensure(view.name == name, || format!("view '{}' is stored as '{name}'", view.name))?;
        sound(view, true)?;
        let table = self.owner(database, table)?;
        ensure(table.is_some(), || format!("view '{name}' has no table"))
    }
}

/// Checks the record of a view alone. `is_synchronous` says in which table it is stored.
pub(super) fn sound(view: &View, is_synchronous: bool) -> Verdict {
    let name = &view.name;
    let layout = view.materialized.as_ref().map(|materialized| &materialized.layout);
    ensure(layout.is_some_and(|layout| layout.is_synchronous()) == is_synchronous, || {
        format!("view '{name}' is stored among the views of another kind")
    })?;
    let named = view.columns.len();
    let fits = view.analysis.iter().all(|analysis| named == 0 || analysis.columns.len() == named);
    ensure(fits, || format!("view '{name}' has {named} names for other columns"))
}
