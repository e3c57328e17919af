//! Lets commit rules judge the sum of several changes, each of which they would allow alone.
//!
//! A rule that forbids dropping a column would be useless if a user could replace the table by one
//! without that column. So the rules compare a table with an earlier one in three cases:
//!
//! - A merge gives a *successor* the name of its *predecessor*.
//! - A new or renamed table is the *namesake* of one that was dropped within the last day.
//! - A table *returns* to a database with rules, after it was changed elsewhere. `DEPARTURES` keeps
//!   the facts about the table from when it left.
//!
//! *Switches* are the rule properties of a catalog and its databases.
//!
//! `ObjectFacts` is a table or view at one time, as far as rules can see it. `DEPARTURES` has these
//! facts by the ids of the object and of the database that it has left. A *binding* attaches a
//! user's rule to a catalog, database or table.

use super::{Change, Place};
use crate::format::refusal::{Reason, Refusal};
use crate::format::rows::{Findings, Verdict};
use crate::state::client_settings;
use crate::state::keys::{self, OBJECTS};
use crate::state::model::{Kind, Object};
use crate::state::removal::RECOVERABLE_US;
use crate::state::rules::json::InputExtras;
use crate::state::rules::object_facts::{DEPARTURES, ObjectFacts};
use crate::state::rules::rows::ROWS;
use crate::state::rules::{FullCase, Operation, Side, Switches, bindings};

/// The maximum number of databases with rules that one table or view can have left.
const DEPARTURES_MAX: usize = 64;

impl Change<'_> {
    /// Judges the table or view that a merge has given the name of `predecessor`, which is the
    /// record from before the merge. The rules have just judged the successor alone, so the
    /// comparison is skipped if no rule applied then.
    pub(super) fn hear_of_successor(&self, predecessor: &Object) -> Result<(), Refusal> {
        // `has_rules` tells whether any rule held for the last change that was judged.
        if !self.verdicts.borrow().judge.has_rules {
            return Ok(());
        }
        let successor = keys::object(self.store, predecessor.namespace, &predecessor.name);
        let before = &ObjectFacts::of(self.store, predecessor);
        match successor {
            Some(successor) => self.compare(Operation::Commit, before, &successor),
            None => Ok(()),
        }
    }

    /// Warns if a table or view takes the name of one that an earlier command has dropped, and the
    /// rules object to the two steps together. A refusal would leave the name without a table.
    pub(super) fn hear_of_namesake(&self, new: &Object) -> Result<(), Refusal> {
        if self.verdicts.borrow().is_restore || !self.verdicts.borrow().judge.has_rules {
            return Ok(());
        }

        let Place { warehouse, namespace } = self.place(new.namespace)?;
        let dropped = keys::last_dropped(self.store, warehouse.id, &namespace.levels, &new.name);
        let recent = dropped.filter(|it| self.stamp.time_us < it.at.time_us + RECOVERABLE_US);
        let Some(dropped) = recent else { return Ok(()) };

        self.verdicts.borrow_mut().only_warns = true;
        let heard =
            self.compare(Operation::Commit, &ObjectFacts::of(self.store, &dropped.object), new);
        self.verdicts.borrow_mut().only_warns = false;
        heard
    }

    /// Handles the move of `old` out of the database with the switches `left`. If the object has
    /// left its new database before, the rules compare it with its state of that time.
    pub(super) fn hear_of_return(
        &mut self,
        old: &Object,
        [left, switches]: [&Switches<'_>; 2],
    ) -> Result<(), Refusal> {
        let new = OBJECTS.get(self.store, &old.id).expect("a move keeps the id");
        let is_restore = self.verdicts.get_mut().is_restore;
        if let Some(mut before) = DEPARTURES.get(self.store, &(new.id, new.namespace)) {
            DEPARTURES.delete(self.store, &(new.id, new.namespace));

            // The move has checked the present properties already, so they are left out of the
            // comparison.
            before.definition.properties = keys::definition(self.store, &new).properties;
            if !is_restore && before.object.metadata != new.metadata {
                self.compare(Operation::Commit, &before, &new)?;
            }
        }

        // Remember the departure only if the object escapes a rule by it.
        let warehouse = self.place(new.namespace)?.warehouse.id;
        // The places whose bindings hold in the old database, and not in the new one.
        let own = left.ids().filter(|id| switches.ids().all(|other| other != *id));
        if bindings::of(self.store, warehouse, own).is_empty() && !left.is_stricter_than(switches) {
            return Ok(());
        }

        if !is_restore
            && DEPARTURES.scan_prefix(self.store, &new.id).nth(DEPARTURES_MAX - 1).is_some()
        {
            let message = format!(
                "{} has left {DEPARTURES_MAX} databases with commit rules, more are not possible. \
                 Copy its rows into a new table",
                old.name
            );
            return Err(Refusal::new(Reason::Argument, message));
        }

        let mut object_facts = ObjectFacts::of(self.store, old);
        object_facts.definition.properties.clear();
        DEPARTURES.put(self.store, &(old.id, old.namespace), &object_facts);
        Ok(())
    }

    /// Judges the step from an earlier table or view to one that the state has.
    pub(super) fn compare(
        &self,
        operation: Operation,
        before: &ObjectFacts,
        new: &Object,
    ) -> Result<(), Refusal> {
        let Place { warehouse, namespace } = self.place(new.namespace)?;
        let levels = &namespace.levels.clone();
        let switches = Switches::of(self.store, &warehouse, Some(namespace));
        let after = ObjectFacts::of(self.store, new);
        // Describe the step as a commit: the object with its earlier head, and a summary of the
        // difference.
        let Object { current, history, .. } = before.object;
        let (object, summary) =
            (&Object { current, history, ..new.clone() }, before.summary(&after));
        let side = Side::of(levels, new, &after.definition);

        // A *client setting* is a property such as `s3.endpoint`, which the catalog keeps out of
        // new metadata. If only the earlier table has one, the rules must not blame the writer for
        // its removal.
        let mut earlier = before.definition.clone();
        for name in client_settings::found(&warehouse, &earlier.properties) {
            if !after.definition.properties.contains_key(&name) {
                earlier.properties.remove(&name);
            }
        }

        let case = FullCase {
            before: Some(Side::of(levels, &before.object, &earlier)),
            summary: Some(&summary),
            is_replaced: history.0 != new.history.0,
            ..FullCase::of(self.store, operation, (&warehouse, object), side)
        };

        // A row check cannot hold for a table that lacks a column of its condition. `ROWS` is
        // `rule.rows`. The totals are those of `main` before and after.
        let totals = [before, &after].map(|it| it.totals[..].try_into().unwrap_or_default());
        let condition = ROWS.value_for(&switches, &after.definition.properties);
        let lost = match condition {
            Some(condition) if new.kind == Kind::Table => before.lost_column(&after, condition),
            _ => None,
        };
        let rows = lost.map(|name| Findings { rows: Verdict::lost(&name), ..Findings::default() });
        self.verdicts.borrow_mut().judge.further =
            InputExtras { totals: Some(totals), rows, ..InputExtras::default() };
        self.hear(&case, (&switches, None))
    }
}
