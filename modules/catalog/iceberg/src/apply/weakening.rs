//! Checks a commit that weakens a row check without touching the rule's own property.
//!
//! Row checks read the column statistics in manifests. A commit can *blind* them by turning off the
//! metrics of a column; that needs the privilege to end the rule, and gets a warning. A metadata
//! path that tables share also limits the checks, and only gets a warning. `commit` calls this file
//! after it has written the table's rows.
//!
//! The row checks are `rule.rows` (`ROWS`) and `rule.not-null` (`NOT_NULL`). *Switches* are the
//! rule properties of the catalog and the databases around the table.

use super::Change;
use crate::format::metadata::Summary;
use crate::format::metadata::properties::METADATA_PATH;
use crate::format::refusal::Refusal;
use crate::state::keys::OWNERS;
use crate::state::model::{Definition, Object, Place, Properties};
use crate::state::owners::Role;
use crate::state::owners::path_owners::{PathOwner, PathOwners};
use crate::state::rules::Switches;
use crate::state::rules::blinding::{Blinded, METRICS};
use crate::state::rules::rows::{NOT_NULL, ROWS};

impl Change<'_> {
    /// Checks a commit whose table is stored already. A new table only gets the warning.
    pub(super) fn check_weakening(
        &mut self,
        place: &Place,
        table: &Object,
        before: Option<&Properties>,
        after: &Definition,
        summary: &Summary,
    ) -> Result<(), Refusal> {
        let changes = |start| summary.properties.iter().any(|it| it.name.starts_with(start));
        // `is_exempt` is set for maintenance, and for changes that were judged before.
        let verdicts = self.verdicts.get_mut();
        if verdicts.is_exempt || verdicts.is_restore || !changes(METRICS) && !changes(METADATA_PATH)
        {
            return Ok(());
        }

        let switches = Switches::of(self.store, &place.warehouse, Some(place.namespace.clone()));
        if let Some(blinded) = Blinded::by(&switches, before.unwrap_or(&Properties::new()), after) {
            let why = blinded.explanation();
            if before.is_some() {
                switches.check_end(&self.access(), blinded.rule).map_err(|denied| {
                    Refusal::new(denied.reason, format!("{why}. {}", denied.message))
                })?;
            }
            self.notes.push(why);
        }

        // Only an administrator can choose a folder that other tables may use.
        let folders = OWNERS.get(self.store, &table.id).map(|it| it.folders).unwrap_or_default();
        let path_owners = PathOwners::of_table(self.store, table);
        // `Shared` means that other tables may write into this metadata path too.
        let is_shared = folders.iter().any(|it| {
            it.role == Role::Metadata && path_owners.of_folder(&it.url) == PathOwner::Shared
        });
        let rule = [ROWS, NOT_NULL]
            .into_iter()
            .find(|it| it.value_for(&switches, &after.properties).is_some());
        if let Some(rule) = rule
            && is_shared
            && changes(METADATA_PATH)
        {
            self.notes.push(format!(
                "Commit rule {} cannot check the tables that share a {METADATA_PATH} if their \
                 data files lie outside of their own locations. Give each table a path of its own",
                rule.property
            ));
        }
        Ok(())
    }
}
