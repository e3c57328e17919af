//! Weighs the way from the stored schema to that of a version: the conversions that run, those that
//! would be skipped, and the author's migration.

use quorate_wire::layout::{ConversionLayout, TableLayout};
use quorate_wire::migration::SchemaWay;

use super::merge::{Merge, Pair, Rigour};
use super::review::{Reviewer, SchemaChange};
use super::{RowChange, Weight};
use crate::faults::{Repair, lacks};
use crate::types::ViewError;

impl<'a> Reviewer<'a> {
    fn way(&self) -> Option<SchemaWay> {
        self.version.change.source().map(|from| SchemaWay { from, to: self.version.schema })
    }

    /// Returns whether the predecessor of the version has converted a table already, at the
    /// beginning of the migration that is under way.
    fn was_converted(&self, tag: u8) -> bool {
        self.circumstances.is_under_way && self.recorded.converted.contains(&tag)
    }

    /// Returns the conversions that will run on a table.
    pub(super) fn conversions(&self, tag: u8) -> Vec<&'a ConversionLayout> {
        let layout = &self.version.layout;
        let mut running = self.way().map(|way| layout.conversions_on(way)).unwrap_or_default();
        running.retain(|conversion| conversion.tag == tag && !self.was_converted(tag));
        running
    }

    /// Weighs the conversion of a table by this number of functions.
    pub(super) fn converted(&mut self, tag: u8, functions: usize) -> RowChange {
        self.review.converted.insert(tag);
        let refusal = match self.version.change {
            SchemaChange::InSteps { from } if self.version.layout.extension.is_none() => format!(
                "to convert it in steps, run `quorate module update-sdk`; else take {from} out of \
                 `serves`"
            ),
            _ if functions > 1 => "two functions convert it".to_owned(),
            SchemaChange::InSteps { .. } if self.circumstances.is_under_way => {
                "it cannot be converted before the present migration is complete".to_owned()
            }
            SchemaChange::InSteps { from } if !self.circumstances.is_served => format!(
                "it is converted while a version with schema {from} serves, so activate such a \
                 version first, or take {from} out of `serves`"
            ),
            SchemaChange::InSteps { .. } => {
                self.review.needs_copy = true;
                let text = "each row is converted, while the active version serves";
                return RowChange::new(Weight::Harmless, text);
            }
            _ => return RowChange::new(Weight::Harmless, "each row is converted"),
        };
        RowChange::new(Weight::Misread, refusal)
    }

    /// Weighs the conversions of a table that belong to a skipped version, and do not run.
    pub(super) fn skipped_conversion(&self, table: &TableLayout) -> Option<RowChange> {
        let way = self.way()?;
        if !self.circumstances.is_strict
            || lacks(Repair::WholeChains)
            || self.was_converted(table.tag)
        {
            return None;
        }
        let running = self.conversions(table.tag);
        let mut skipped = self.version.layout.conversions.iter().filter(|it| {
            it.tag == table.tag && way.passes(it.from_schema) && !running.contains(it)
        });

        let Some(first) = running.first() else {
            let schema = skipped.next()?.from_schema;
            let text = format!(
                "its conversion from schema {schema} would be skipped (activate a version with \
                 schema {schema} first)"
            );
            return Some(RowChange::new(Weight::Misread, text));
        };

        // The first function returns the newest type. If a later one reads another type, the author
        // has had to make the first one go the whole way. Otherwise nothing shows that it does.
        let later = skipped.find(|later| self.has_type_of(later, table))?;
        Some(RowChange::unproven(format!(
            "only its conversion from schema {} runs, and not the one from schema {}",
            first.from_schema, later.from_schema
        )))
    }

    fn has_type_of(&self, conversion: &ConversionLayout, table: &TableLayout) -> bool {
        let (nodes, mut joined) = (&self.version.layout.nodes, Vec::new());
        let mut merge = Merge::new(nodes, nodes, Rigour::Lenient, &mut joined);
        merge.run(Pair { old: Some(conversion.key), new: Some(table.key) }, "");
        merge.run(Pair { old: Some(conversion.row), new: Some(table.row) }, "");
        merge.changes.iter().all(|change| change.weight == Weight::NotChecked)
    }

    /// Weighs the conversions of tables outside the `mod`, of which the layout has no rows.
    pub(super) fn undeclared_conversions(&mut self) -> Result<(), ViewError> {
        let (Some(way), true) = (self.way(), self.circumstances.is_strict) else { return Ok(()) };
        for ConversionLayout { tag, from_schema, .. } in &self.version.layout.conversions {
            let is_on_way = *from_schema == way.from || way.passes(*from_schema);
            if !is_on_way || self.is_declared(*tag) {
                continue;
            }
            let text = format!("the converted table with number {tag} is no constant in the `mod`");
            if matches!(self.version.change, SchemaChange::InSteps { .. }) {
                self.review.changes.push(RowChange::new(Weight::Misread, text));
            } else if self.version.predates_extension() {
                self.review.changes.push(RowChange::new(self.doubt(), text));
            } else if self.has_keys(*tag)? {
                self.review.changes.push(RowChange::unproven(text));
            }
        }
        Ok(())
    }

    /// Weighs the author's migration, and what a migration in steps needs of the version.
    pub(super) fn migration(&mut self) {
        let (Some(way), true) = (self.way(), self.circumstances.is_strict) else { return };
        let extension = self.version.layout.extension.as_ref();

        let mut converted = self.review.converted.clone();
        if self.circumstances.is_under_way {
            converted.clone_from(&self.recorded.converted);
            self.next_extension.accepts_unproven = self.recorded.accepts_unproven;

            // Only a version with conversions looks for rows in the copy.
            let knows_copy = extension.is_some() && !self.version.layout.conversions.is_empty();
            if !converted.is_empty() && !knows_copy {
                let text = "converted tables are still being moved, so the version must keep its \
                            #[convert] until the migration is complete";
                self.review.changes.push(RowChange::new(Weight::Misread, text));
            }
        }
        self.next_extension.converted = converted;

        if !self.version.layout.migrates_by_hand || self.version.is_assumed {
            return;
        }
        let Some(extension) = extension else {
            let text = "the types with which #[migrate] reads (run `quorate module update-sdk`)";
            return self.review.changes.push(RowChange::new(self.doubt(), text));
        };
        self.review.is_audited = !lacks(Repair::AuditedMigrations);
        let text = "the types with which #[migrate] reads and writes, until it runs";
        self.review.changes.push(RowChange::new(Weight::NotChecked, text));

        // Only a conversion has put the stored schema into `migrates_from`.
        if !extension.hand_schemas.contains(&way.from)
            && let Some(schema) = extension.hand_schemas.iter().find(|it| way.passes(**it))
            && !lacks(Repair::WholeChains)
        {
            self.review.changes.push(RowChange::unproven(format!(
                "#[migrate] is written for schema {schema}, which is skipped (if it also does its \
                 work from schema {0}, add {0} to `migrates_from`)",
                way.from
            )));
        }
    }
}
