//! Hands the stored rows to the version that becomes active: migrates them, compares them with its
//! layout once more, records that layout, and begins to build its indexes.

use std::sync::Arc;

use super::entry::entry_run;
use super::host::{Halt, Host, refuse};
use super::indexes::first_step;
use super::migration::{MIGRATION_BYTES_MAX, MIGRATION_FUEL_MAX, MIGRATION_STEPS_MAX, ended};
use crate::state_machine::layout::{Review, SchemaChange, Weight};
use crate::state_machine::registry::Installed;
use crate::wasm::{EntryRun, Module};

/// The steps on indexes within an activation that migrates nothing: some milliseconds. This changes
/// outcomes, so it belongs to level 8.
const INDEX_STEPS_MAX: usize = 8;

/// A version that is about to become active.
pub struct Succession<'a> {
    pub target: &'a Installed,
    pub module: &'a Arc<Module>,
    pub change: SchemaChange,
    /// True if the order has the token, or is a rollback.
    pub accepts_losses: bool,
}

impl Host<'_> {
    /// Returns the cursor of the work on indexes that is left. The caller must drop the writes if
    /// this fails.
    pub fn take_rows(
        &mut self,
        next: &Succession<'_>,
        review: Review,
    ) -> Result<Option<Vec<u8>>, Halt> {
        let mut run = entry_run(next.module, self.tracer.clone()).with_fuel(MIGRATION_FUEL_MAX);
        match next.change {
            SchemaChange::First | SchemaChange::Same => {
                self.settle(next, review, &mut run, INDEX_STEPS_MAX)
            }
            // The indexes follow the last step, which may change their columns.
            SchemaChange::InSteps { .. } => self.settle(next, review, &mut run, 0).map(|_| None),
            SchemaChange::Whole { from } => {
                self.migrate_rows(&mut run, from)?;
                let review = self.review_migrated(next)?;
                // All commands wait anyway, and the new version may need its indexes at once.
                let mut building = entry_run(next.module, self.tracer.clone());
                let left = self.settle(next, review, &mut building, MIGRATION_STEPS_MAX)?;
                self.check_migrated(&mut run, next.target.description.schema, from)?;
                Ok(left)
            }
        }
    }

    /// Refuses a migration that has left rows which the new version would misread or lose.
    fn review_migrated(&self, next: &Succession<'_>) -> Result<Review, Halt> {
        let review = self.registry.review_rows(self.overlay, next.target, true)?;
        review.check().map_err(|mut failure| {
            failure.message += ". A #[migrate] counts only if it rewrites every row of the table";
            Halt::Refused(failure)
        })?;
        match review.summary(Weight::Lost).filter(|_| !next.accepts_losses) {
            None => Ok(review),
            Some(what) => Err(refuse(format!(
                "the migration does not rewrite every row, so stored values get lost: {what}. To \
                 activate the module nevertheless, add BREAKING and the token that EXPLAIN \
                 ACTIVATE MODULE shows"
            ))),
        }
    }

    /// Keeps the next record, and takes the first steps on its indexes.
    fn settle(
        &mut self,
        next: &Succession<'_>,
        review: Review,
        run: &mut EntryRun,
        steps_max: usize,
    ) -> Result<Option<Vec<u8>>, Halt> {
        let Some(record) = review.next else { return Ok(None) };
        let description = &next.target.description;
        record.keep(self.overlay, &description.name)?;
        let mut cursor = first_step(&record);
        let fuel = run.fuel_left();
        for _ in 0..steps_max {
            let is_spent = self.overlay.written_bytes() > MIGRATION_BYTES_MAX
                || fuel - run.fuel_left() > MIGRATION_FUEL_MAX;
            let Some(at) = cursor.as_deref().filter(|_| !is_spent) else { break };
            cursor = self.index_step(run, description, at)?.map_err(ended)?;
        }
        Ok(cursor)
    }
}
