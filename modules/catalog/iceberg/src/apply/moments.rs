//! Applies the commands that decide which points in time (*moments*) a catalog keeps: they set the
//! retention, create and drop tags, and erase tables from the history.
//!
//! A moment is read from *undo rows*, the earlier values of changed rows. The catalog's [`Journal`]
//! says which of them are needed: its *floor* is the oldest moment that the retention keeps. When
//! less is needed, a *sweep* plans the job that removes the rest. Branches and backups keep their
//! moments through `keep_moment` too.
//!
//! `TAGS` has the tags by name. `TAG_ORDER` has all kept moments by LSN, also those of backups.
//! `RESTORE_TAGS` marks the tags that restores and merges have created.

use quorate_guest::Key;
use quorate_guest::store::prefix_end;

use super::{Change, Event};
use crate::format::metadata::properties::may_delete_files;
use crate::format::refusal::{Reason, Refusal};
use crate::format::versions::check_name;
use crate::shared::duration;
use crate::shared::grants::Securable;
use crate::shared::model::Stamp;
use crate::state::branches;
use crate::state::holds::{UNREGISTERED, WAREHOUSE_HOLDS, is_tagged};
use crate::state::keys::{DEFINITIONS, OBJECTS};
use crate::state::maintenance::due;
use crate::state::maintenance::settings::doubts::Doubt;
use crate::state::maintenance::settings::{LONGEST_WRITE, Settings};
use crate::state::model::{Dropped, Warehouse};
use crate::state::moments::{
    self, ERASED, HELD, JOURNALS, Journal, RETENTION, TAG_ORDER, TAGS, Tag, prune,
};
use crate::state::owners::{self, Part};
use crate::state::restore::ending::RESTORE_TAGS;
use crate::state::webhooks::parts;
use crate::state::{lifecycle, removal};

/// The maximum number of tags of a catalog, without those of restores: one for each day of 27
/// years.
pub(super) const TAGS_MAX: u64 = 10_000;
/// The maximum number of a table's old metadata files (rows of `HELD`) that the command of an
/// erasure releases. Jobs release the rest.
const RELEASED_MAX: usize = 8;

impl Change<'_> {
    /// Returns the journal of a warehouse with its floor brought up to date, for a command that
    /// changes it.
    fn journal(&self, warehouse: u64) -> Journal {
        let mut journal = JOURNALS.get(self.store, &warehouse).unwrap_or(Journal {
            retention_us: 0,
            floor: self.stamp,
            tags: 0,
            last_tag: None,
            version: 0,
            swept: (0, Vec::new()),
            has_job: false,
        });
        prune::raise_floor(self.store, (warehouse, &mut journal), self.stamp);
        Journal { version: self.stamp.lsn, ..journal }
    }

    /// Stores a journal that may keep fewer moments than before, and plans the job that removes the
    /// undo rows which are no longer needed. That job examines the rows from the LSN `from` on.
    fn sweep(&mut self, warehouse: u64, mut journal: Journal, from: u64) {
        // `swept` is the LSN and key of the next undo row that the job examines. Never move that
        // position forward here, or the job would skip rows.
        journal.swept = journal.swept.clone().min((if journal.is_on() { from } else { 0 }, vec![]));
        prune::plan(self.store, (warehouse, &mut journal), 0);
        due::released(self.store, self.stamp.time_us, warehouse);
    }

    /// Updates the retention of a warehouse after the properties `names` were set or removed. The
    /// retention in force is the one in the journal. So a property that an earlier release has
    /// stored has no effect until a user sets it again.
    pub(super) fn set_retention(
        &mut self,
        warehouse: &Warehouse,
        names: &[String],
    ) -> Result<(), Refusal> {
        // A user who misspells the property would believe that the old retention has ended. A
        // `Doubt` is a property that looks like a setting, but that the catalog cannot follow.
        let is_misspelt = |name: &&String| {
            let doubt = warehouse.properties.get(*name).and_then(|it| Doubt::of(name, it, true));
            *name != RETENTION && doubt.is_some_and(|doubt| doubt.is_about(RETENTION))
        };
        if let Some(name) = names.iter().find(is_misspelt)
            && self.journal(warehouse.id).retention_us > 0
        {
            let message = format!(
                "Invalid property {name}: points in time would still end as before. Set {RETENTION}"
            );
            return Err(Refusal::new(Reason::Invalid, message));
        }

        let is_named = |wanted: &str| names.iter().any(|name| name == wanted);
        if !is_named(RETENTION) && !is_named(LONGEST_WRITE) {
            return Ok(());
        }
        let value = |name| warehouse.properties.get(name).map(|text| duration::parse(name, text));
        let mut journal = self.journal(warehouse.id);
        let retention_us = match is_named(RETENTION) {
            true => value(RETENTION).unwrap_or(Ok(0)),
            false => Ok(journal.retention_us),
        };
        // A value that is no duration is accepted while the catalog has no retention, because the
        // user may mean something else by this property. Otherwise the value is refused, because
        // the old retention would go on to remove moments.
        if retention_us.is_err() && journal.retention_us == 0 {
            return Ok(());
        }
        let retention_us = retention_us.map_err(|why| Refusal::new(Reason::Invalid, why))?;

        let longest_us = Settings::of_catalog(warehouse).longest_write_us();
        if (1..longest_us).contains(&retention_us) {
            let message = format!(
                "'{RETENTION}' = '{}' is shorter than running writers need: '{}' is {}. Choose a \
                 longer retention, or lower that property if no writer takes so long",
                duration::text(retention_us),
                LONGEST_WRITE,
                duration::text(longest_us)
            );
            return Err(Refusal::new(Reason::Invalid, message));
        }

        if retention_us != journal.retention_us {
            if journal.retention_us == 0 {
                // The catalog had no retention until now, so earlier changes may lack undo rows.
                // The new retention therefore begins at this command.
                journal.floor = self.stamp;
            }
            // `u64::MAX` leaves the job's position as it is while any moment is kept.
            self.sweep(warehouse.id, Journal { retention_us, ..journal }, u64::MAX);
        }
        Ok(())
    }

    /// Ends the history of a warehouse that is dropped. Only `force` drops its tags.
    pub(super) fn end_history(
        &mut self,
        warehouse: &Warehouse,
        force: bool,
    ) -> Result<(), Refusal> {
        self.end_branches(warehouse, force)?;
        self.forget_incarnations(warehouse.id);
        WAREHOUSE_HOLDS.delete(self.store, &warehouse.id);
        let Some(journal) = JOURNALS.get(self.store, &warehouse.id) else { return Ok(()) };
        if journal.tags > 0 && !force {
            let message = format!("Catalog {} has tags. Drop them, or use FORCE", warehouse.name);
            return Err(Refusal::new(Reason::NotEmpty, message));
        }

        TAGS.delete_prefix(self.store, &warehouse.id);
        RESTORE_TAGS.delete_prefix(self.store, &warehouse.id);
        TAG_ORDER.delete_prefix(self.store, &warehouse.id);
        self.sweep(
            warehouse.id,
            Journal { retention_us: 0, tags: 0, last_tag: None, ..journal },
            0,
        );
        Ok(())
    }

    /// Creates a user's tag, for the present if `at` is `None`.
    pub(super) fn create_tag(
        &mut self,
        warehouse: u64,
        name: String,
        at: Option<Stamp>,
    ) -> Result<(), Refusal> {
        if let Some(at) = at {
            self.check_kept(warehouse, at)?;
        }

        // The journal also counts the tags of restores, which do not count against the limit.
        let tags = JOURNALS.get(self.store, &warehouse).map_or(0, |journal| journal.tags);
        if let Some(beyond) = tags.checked_sub(TAGS_MAX)
            && !TAGS.contains(self.store, &(warehouse, name.clone()))
            && RESTORE_TAGS.scan_prefix(self.store, &warehouse).nth(beyond as usize).is_none()
        {
            let message = format!("A catalog can have {TAGS_MAX} tags. Drop one first");
            return Err(Refusal::new(Reason::TooLarge, message));
        }
        self.put_tag(warehouse, name, at.unwrap_or(self.stamp))
    }

    /// Fails if the retention has removed a moment since the evaluation.
    pub(super) fn check_kept(&self, warehouse: u64, at: Stamp) -> Result<(), Refusal> {
        match moments::is_kept(self.store, warehouse, at.lsn) {
            true => Ok(()),
            false => Err(Refusal::new(Reason::Conflict, "the point in time is no longer kept")),
        }
    }

    /// Creates a tag for a moment that has all its undo rows.
    pub(super) fn put_tag(
        &mut self,
        warehouse: u64,
        name: String,
        at: Stamp,
    ) -> Result<(), Refusal> {
        check_name("tag", &name)?;
        let (warehouse, key) = (self.warehouse(warehouse)?, (warehouse, name.clone()));
        self.check_untagged(warehouse.id, &name)?;
        let user = self.context.caller.name.clone();
        TAGS.put(self.store, &key, &Tag { at, user, created: self.stamp });
        self.keep_moment(warehouse.id, &name, at);
        self.note_name(&warehouse, &name);
        self.tell_of_tag(warehouse, &name, "create tag");
        Ok(())
    }

    /// Fails if a tag or a branch has this name.
    pub(super) fn check_untagged(&self, warehouse: u64, name: &str) -> Result<(), Refusal> {
        if !TAGS.contains(self.store, &(warehouse, name.to_owned())) {
            return Ok(());
        }
        let kind = branches::find(self.store, warehouse, name).map_or("Tag", |_| "Branch");
        Err(Refusal::new(Reason::NamespaceExists, format!("{kind} '{name}' already exists")))
    }

    pub(super) fn drop_tag(&mut self, warehouse: u64, name: String) -> Result<(), Refusal> {
        check_name("tag", &name)?;
        if branches::find(self.store, warehouse, &name).is_some() {
            let message = format!("'{name}' is a branch. Use DROP BRANCH");
            return Err(Refusal::new(Reason::Invalid, message));
        }
        let (warehouse, key) = (self.warehouse(warehouse)?, (warehouse, name.clone()));
        let Some(Tag { at, user, .. }) = TAGS.get(self.store, &key) else {
            let message = format!("Unknown tag '{name}'. See SHOW TAGS FROM {}", warehouse.name);
            return Err(Refusal::new(Reason::NoWarehouse, message));
        };

        TAGS.delete(self.store, &key);
        let own = (warehouse.id, user, name.clone());

        // If a restore or merge has created the tag, no webhook sends the event `drop tag`.
        // `parts::end` with `None` marks the event in that way.
        let first = RESTORE_TAGS.contains(self.store, &own).then(|| parts::begin(self.store));
        RESTORE_TAGS.delete(self.store, &own);
        self.give_up_moment(warehouse.id, &name, at.lsn);
        self.tell_of_tag(warehouse, &name, "drop tag");
        if let Some(first) = first {
            parts::end(self.store, first, None);
        }
        Ok(())
    }

    /// Keeps a moment for a tag or a backup.
    pub(super) fn keep_moment(&mut self, warehouse: u64, name: &str, at: Stamp) {
        // Use the stored journal if there is one. `self.journal` would raise the floor, perhaps
        // past the moment that is to be kept.
        let stored = JOURNALS.get(self.store, &warehouse);
        let mut journal = stored.unwrap_or_else(|| self.journal(warehouse));
        TAG_ORDER.put(self.store, &(warehouse, at.lsn, name.to_owned()), &at.time_us);
        // The moments of backups have names that begin with `@`, and do not count as tags.
        journal.tags += u64::from(is_tagged(name));
        (journal.last_tag, journal.version) = (journal.last_tag.max(Some(at.lsn)), self.stamp.lsn);
        JOURNALS.put(self.store, &warehouse, &journal);
    }

    /// Gives up the moment of a tag or a backup.
    pub(super) fn give_up_moment(&mut self, warehouse: u64, name: &str, lsn: u64) {
        let key = (warehouse, lsn, name.to_owned());
        assert!(TAG_ORDER.contains(self.store, &key), "a moment is given up once");
        TAG_ORDER.delete(self.store, &key);
        let all = TAG_ORDER.prefix(&warehouse);
        let last = self.store.scan(&all, &prefix_end(&all), true, 1).pairs.pop();
        let last_tag = last.and_then(|(key, _)| u64::decode_key(&mut &key[all.len()..]).ok());

        let mut journal = Journal { last_tag, ..self.journal(warehouse) };
        journal.tags -= u64::from(is_tagged(name));

        // If the catalog has not changed since this moment, and a tag or backup keeps a later one,
        // no undo row becomes free. So the backups of an idle catalog cause no sweep.
        let has_later_pin = last_tag.is_some_and(|last| last > lsn);
        if has_later_pin && !moments::has_changed(self.store, warehouse, lsn) {
            JOURNALS.put(self.store, &warehouse, &journal);
        } else {
            self.sweep(warehouse, journal, lsn);
        }
    }

    pub(super) fn tell_of_tag(&mut self, mut warehouse: Warehouse, tag: &str, action: &str) {
        warehouse.name = format!("{}@{tag}", warehouse.name);
        self.tell_of_catalog(&warehouse, action);
    }

    /// Writes an undo row for an erased table, although its record does not change. A clock time is
    /// resolved to the LSN of the last undo row up to that time. Without this row, a time after the
    /// erasure could resolve to an LSN before it, at which the table is hidden.
    fn mark(&mut self, warehouse: u64, id: u64) {
        if let Some(mut journal) = JOURNALS.get(self.store, &warehouse).filter(Journal::is_on) {
            let key = OBJECTS.stored_key(&id);
            let value = self.store.get(&key);
            moments::undo::record(self.store, self.stamp, (warehouse, &mut journal), &key, value);
        }
    }

    /// Removes tables from all moments before this one. Purges those that are dropped.
    pub(super) fn erase(
        &mut self,
        warehouse: u64,
        (levels, name): (&[String], &str),
        tables: &[u64],
    ) -> Result<(), Refusal> {
        let warehouse = self.warehouse(warehouse)?;
        let has_history = JOURNALS.contains(self.store, &warehouse.id);
        crate::state::rules::refusals::erase(self.store, tables);
        for id in tables {
            self.hear_of_erasure(&warehouse, *id)?;
            self.erase_forks(&warehouse, *id);
            if has_history {
                // No moment before this LSN shows the table.
                ERASED.put(self.store, &(warehouse.id, *id), &self.stamp.lsn);
                self.mark(warehouse.id, *id);
            }

            // `HELD` has the table's metadata files that only moments need.
            let held: Vec<_> = HELD.scan_prefix(self.store, id).take(RELEASED_MAX).collect();
            for (key, _) in &held {
                prune::release(self.store, key);
            }

            let dropped = removal::dropped(self.store, *id);
            let definition = DEFINITIONS.get(self.store, id);
            if let Some(((key, dropped), definition)) = dropped.zip(definition) {
                let others = owners::within(self.store, Part::Locations, &dropped.object.location);

                // If a later table shares the folder, a purge would delete the files of that table
                // too. The erased files are then left to the cleanup of the later table.
                let is_alone = others.iter().all(|other| other == id);
                // An unregistered table may belong to another catalog now.
                let has_left = UNREGISTERED.contains(self.store, id);
                if has_left {
                    let folder = &dropped.object.location;
                    self.notes
                        .push(format!("The files of the unregistered table stay in {folder}"));
                }
                let purge = is_alone && !has_left && may_delete_files(&definition.properties);
                lifecycle::erased(self.store, self.stamp, key, &Dropped { purge, ..dropped });
            }
        }

        if has_history {
            self.sweep(warehouse.id, self.journal(warehouse.id), 0);
        }

        let live = tables.iter().find_map(|id| OBJECTS.get(self.store, id));
        let on = live.map_or(Securable::catalog(warehouse.id), |one| one.securable(warehouse.id));
        let event = Event { action: "erase table", ..Event::default() };
        self.tell(on, &warehouse, levels, Some(name), &event);
        Ok(())
    }
}
