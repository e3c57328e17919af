//! Commands that rename, drop, unregister and recover tables and views.
//!
//! `Change::run` calls these methods after the check of privileges. Each method checks names, lets
//! the commit rules judge the change (`hear`), and has `state::lifecycle` write the rows.
//! *Switches* are the rule properties of a catalog and its databases. To *unregister* a table is to
//! drop it for another catalog to take, so a hold keeps its files from cleanups.
//!
//! A *case* describes a change for the rules, with a `Side` for the state before and after.
//! *Findings* are the verdicts of the row checks, which the evaluation has made from manifests.

use quorate_sql::ObjectPrivilege;

use super::{Change, Event, Place};
use crate::format::metadata::properties::may_delete_files;
use crate::format::names::{check_name, dotted};
use crate::format::refusal::{Reason, Refusal};
use crate::format::rows::{Findings, Verdict};
use crate::shared::grants::ALL;
use crate::state::command::Named;
use crate::state::holds::UNREGISTERED;
use crate::state::keys::{self, DEFINITIONS, DROPPED, Levels, OBJECT_NAMES, OBJECTS, name_key};
use crate::state::lifecycle;
use crate::state::model::{Dropped, Kind, Object};
use crate::state::moments::Past;
use crate::state::rules::rows::{Inspected, comes_under_new_checks, inherited};
use crate::state::rules::{FullCase, Operation, Side, Switches, provenance};

impl Change<'_> {
    /// Gives a table or view another name, in the same or another namespace.
    pub(super) fn rename(
        &mut self,
        wanted: &Named,
        namespace: u64,
        name: String,
    ) -> Result<(), Refusal> {
        check_name(&name)?;
        let object = self.named(wanted)?;
        let old_place = self.place(object.namespace)?;
        let old_name = old_place.full_name(&object.name);
        let place = self.place(namespace)?;
        self.check_free(&place.namespace, &name, |taken, full| {
            let taken = if taken == Kind::Table { "Table" } else { "View" };
            let message = format!("Cannot rename {old_name} to {full}. {taken} already exists");
            Refusal::new(Reason::Exists, message)
        })?;

        // The new version makes a commit that was evaluated before the rename run again.
        let version = object.version + 1;
        let old = object.clone();
        let object = Object { namespace, name, version, changed: self.stamp, ..object };
        let definition = keys::definition(self.store, &object);

        // The rules of both places judge a rename.
        let [old_switches, switches] = [&old_place, &place]
            .map(|it| Switches::of(self.store, &it.warehouse, Some(it.namespace.clone())));
        if old.namespace != namespace {
            // The table's own properties may be an exception from the rules of the new database,
            // and the move may escape a ban on drops. Both need a privilege.
            switches.check_object(&self.access(), None, &definition.properties)?;
            old_switches.check_departure(&self.access(), &definition.properties, &switches)?;
        }

        let before = Some(Side::of(&old_place.namespace.levels, &old, &definition));
        let after = Side::of(&place.namespace.levels, &object, &definition);

        // A table must not bring unchecked rows into a database with row checks. A merge passes its
        // findings in the edit before this one. No rules run on a branch.
        let inspected = self.verdicts.get_mut().inspected.take();
        if comes_under_new_checks(&old, &definition.properties, [&old_switches, &switches])
            && !self.is_on_branch(&place.warehouse)
        {
            let findings = match inspected {
                Some(findings) => Some(findings),
                None => self.findings_on(&old, &switches)?,
            };
            // The rules get these findings in the call of `hear` below.
            self.verdicts.get_mut().judge.further.rows = findings;
            // Record that no check of this database has seen the table's earlier snapshots.
            provenance::note_arrival(self.store, old.id, self.stamp.lsn);
        }

        let case = FullCase::of(self.store, Operation::Rename, (&place.warehouse, &object), after);
        self.hear(&FullCase { before, ..case }, (&switches, Some(&old_switches)))?;

        lifecycle::renamed(self.store, &old_place, &old, &place, &object, &definition);
        if old.namespace != namespace && !self.is_on_branch(&place.warehouse) {
            // If the table was in this database before, the rules judge its changes since then.
            self.hear_of_return(&old, [&old_switches, &switches])?;
        }

        // If a table of the new name was dropped lately, the rules compare the two tables. A merge
        // does that in an edit of its own.
        if !self.verdicts.get_mut().is_merge {
            self.hear_of_namesake(&object)?;
        }

        let Place { warehouse, namespace: to } = place;
        let old_name = format!("{}.{old_name}", warehouse.name);
        let old_name = Some(old_name.as_str());
        let event = Event { action: "rename", object: Some(&object), old_name, ..Event::default() };
        let on = object.securable(warehouse.id);
        self.tell(on, &warehouse, &to.levels, Some(&object.name), &event);
        Ok(())
    }

    /// Returns the findings on the rows of a table that moves under the checks of `switches`,
    /// unless these rows need no verdict now.
    fn findings_on(
        &self,
        table: &Object,
        switches: &Switches<'_>,
    ) -> Result<Option<Findings>, Refusal> {
        let verdicts = self.verdicts.borrow();
        if let Some(moment) = verdicts.judge.moment {
            // A restore does not check rows that the table had at the restored moment. But it may
            // also move a table only to free its name. If such a table has another snapshot than at
            // the moment, nothing has checked its rows, so the verdict is `Unknown`.
            let past = Past::new(self.store, self.place(table.namespace)?.warehouse.id, moment);
            let then = OBJECTS.get(&past, &table.id).and_then(|then| then.current);
            let unknown = || Verdict::Unknown("the table has changed in another database".into());
            let findings = Findings { rows: unknown(), not_null: unknown(), ..Findings::default() };
            return Ok((then != table.current).then_some(findings));
        }

        // Only the evaluation can read rows. Its findings count while table and checks are the
        // same. `inherited` is a digest of the checks that tables get from their database and
        // catalog.
        let is_fresh = |it: &&Inspected| {
            it.version == table.version && it.findings.inherited == inherited(switches)
        };
        match self.seen.inspected.as_ref().filter(is_fresh) {
            Some(inspected) => Ok(Some(inspected.findings.clone())),
            // A trial on a draft may still lack findings, and an exempt change needs none.
            None if verdicts.is_rehearsal || verdicts.is_exempt => Ok(None),
            None => Err(Refusal::new(Reason::Conflict, "the table or its checks have changed")),
        }
    }

    /// Drops a table or view. `purge` asks to delete its files when it can no longer be recovered.
    pub(super) fn drop(&mut self, wanted: &Named, purge: bool) -> Result<(), Refusal> {
        let object = self.named(wanted)?;
        let Place { warehouse, namespace } = self.place(object.namespace)?;
        let definition = keys::definition(self.store, &object);

        let switches = Switches::of(self.store, &warehouse, Some(namespace.clone()));
        let side = Side::of(&namespace.levels, &object, &definition);
        let case = FullCase::of(self.store, Operation::Drop, (&warehouse, &object), side);
        self.hear(&case, (&switches, None))?;

        // `gc.enabled = false` forbids a purge. A branch deletes no files, so it keeps the wish for
        // a purge in any case, and leaves the decision to its merge.
        let purge =
            purge && (may_delete_files(&definition.properties) || self.is_on_branch(&warehouse));

        OBJECT_NAMES.delete(self.store, &name_key(object.namespace, &object.name));
        let dropped = self.dropped(warehouse, namespace.levels);
        lifecycle::dropped(self.store, self.stamp, &dropped, object, purge);
        Ok(())
    }

    /// Drops a table for another catalog to take, and returns its last record.
    pub(super) fn unregister(&mut self, wanted: &Named) -> Result<Object, Refusal> {
        let object = self.named(wanted)?;
        let Place { warehouse, .. } = self.place(object.namespace)?;
        self.access().check(
            ObjectPrivilege::Select,
            object.securable(warehouse.id),
            &object.name,
        )?;

        UNREGISTERED.put(self.store, &object.id, &self.stamp.time_us);
        self.drop(wanted, false)?;
        // The other catalog may write into the table's folders, so a cleanup must spare unknown
        // files.
        self.open_to_others(object.id);
        Ok(object)
    }

    /// Recovers a dropped object, possibly under another name or in another namespace.
    pub(super) fn recover(
        &mut self,
        id: u64,
        warehouse: u64,
        (levels, old_name): (Vec<String>, String),
        (namespace, name): (u64, String),
    ) -> Result<(), Refusal> {
        let full = dotted(&levels, Some(&old_name));
        let key = (warehouse, Levels(levels), old_name, id);
        // The definition is removed when the time for recovery is over.
        let dropped = match DROPPED.get(self.store, &key) {
            Some(dropped) if DEFINITIONS.contains(self.store, &id) => Some(dropped),
            _ => None,
        };
        let Some(Dropped { object: old, .. }) = dropped else {
            let message = format!("Cannot recover {full}: it was dropped more than a day ago");
            return Err(Refusal::new(Reason::NoTable, message));
        };
        if UNREGISTERED.contains(self.store, &id) {
            let message = format!(
                "Cannot recover {full}: it was unregistered, and another catalog may have changed \
                 it. Register its newest metadata file"
            );
            return Err(Refusal::new(Reason::Argument, message));
        }

        let place = self.place(namespace)?;
        let Place { warehouse, namespace: to } = &place;
        self.check_free(to, &name, |_, taken| {
            Refusal::new(Reason::Exists, format!("Cannot recover {full}: {taken} already exists"))
        })?;

        // A restore by a user who may read and write all tables skips the check below. The plan of
        // that restore warns of a shared folder instead.
        if !(self.verdicts.get_mut().is_restore && self.uses_tables(warehouse.id, ALL)) {
            // Fail if a live table has taken one of its locations.
            self.check_recovery(id)?;
        }

        let version = old.version + 1;
        let object = Object { namespace, name, version, changed: self.stamp, ..old.clone() };
        let definition = keys::definition(self.store, &object);
        let switches = Switches::of(self.store, warehouse, Some(to.clone()));
        if old.namespace != namespace {
            switches.check_object(&self.access(), None, &definition.properties)?;
        }
        let side = Side::of(&to.levels, &object, &definition);
        let case = FullCase::of(self.store, Operation::Recover, (warehouse, &object), side);
        self.hear(&case, (&switches, None))?;

        lifecycle::recovered(self.store, &key, &old, &place, &object, &definition);
        let on = object.securable(warehouse.id);
        let event = Event { action: "recover", object: Some(&object), ..Event::default() };
        self.tell(on, warehouse, &to.levels, Some(&object.name), &event);
        Ok(())
    }
}
