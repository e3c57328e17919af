//! Notes who sets a rule of a table, view or database, so that it stops no restore of their work.

use quorate_sql::ObjectPrivilege;

use super::Change;
use crate::iceberg::state::given::given;
use crate::iceberg::state::model::{Properties, Warehouse};
use crate::iceberg::state::rules::{self, provenance};
use crate::shared::grants::Securable;

impl Change<'_> {
    /// Takes in the new properties of a table, view or database.
    pub(super) fn note_rules(
        &mut self,
        warehouse: &Warehouse,
        on: Securable,
        (before, after): (Option<&Properties>, &Properties),
    ) {
        for rule in rules::properties() {
            let (old, new) = (before.and_then(|all| all.get(rule)), after.get(rule));
            if old == new || self.hearing.get_mut().is_restore {
                continue;
            }
            let is_given =
                before.is_none() && given(warehouse).iter().any(|all| all.get(rule) == new);
            self.note_author(on, rule, new.is_some() && !is_given);
        }
    }

    /// Takes in that the caller has set a property or a binding, or has ended it.
    pub(super) fn note_author(&mut self, on: Securable, rule: &str, is_set: bool) {
        let user = match self.hearing.borrow().is_merge {
            true => Some(provenance::BRANCH),
            false if self.access().may(ObjectPrivilege::Alter, Securable::catalog(on.catalog)) => {
                None
            }
            false => Some(self.context.caller.id),
        };
        let author = user.filter(|_| is_set).map(|user| (user, self.stamp.lsn));
        provenance::note_author(self.store, on, rule, author);
    }
}
