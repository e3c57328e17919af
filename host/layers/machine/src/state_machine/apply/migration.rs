//! Migrates the rows of a module to another schema.
//!
//! A whole migration runs within the activation, and all later commands wait for it. If the
//! migration or the check after it fails, the activation is refused.
//!
//! In a stepped migration, the new module is active from the start and serves rows of both schemas.
//! The leader proposes one [`HostCommand::MigrateStep`] at a time, between the commands of clients.
//! The progress is replicated, so the migration continues after a change of the leader, a restart
//! or a snapshot. The last step changes the schema version of the store.
//!
//! If a step fails, the migration stops on every frontend. The module still serves all rows. An
//! operator can continue in two ways: activate the same module again, which repeats the failed
//! step, or activate another module that serves the same schemas, which starts the migration again.
//!
//! [`HostCommand::MigrateStep`]: crate::types::HostCommand::MigrateStep

use std::collections::BTreeSet;
use std::sync::Arc;

use quorate_wire::migration::{SchemaWay, after_conversions};
use quorate_wire::{Codec, Failure, Severity, errors};

use super::entry::entry_run;
use super::host::{Halt, Host, outcome, refuse};
use super::indexes::first_step;
use crate::faults::{Repair, lacks};
use crate::state_machine::keys;
use crate::state_machine::layout::{Audit, Consent, CopyProgress, Record};
use crate::state_machine::place::Active;
use crate::state_machine::registry::{Installed, Migration};
use crate::types::{Feature, Level, Lsn, Outcome};
use crate::wasm::{EntryContext, EntryRun, Fault, Module, WRITTEN_ROWS_MAX};

/// Maximum number of steps in a whole migration. A longer one is refused. Each step has at most the
/// fuel of one command.
pub const MIGRATION_STEPS_MAX: usize = 1024;

/// Maximum fuel of a whole migration with the check after it: about ten seconds. A longer one is
/// refused.
pub const MIGRATION_FUEL_MAX: u64 = 20_000_000_000;

/// Maximum number of bytes that a whole migration may write. A larger one is refused. The bytes are
/// held in memory.
pub const MIGRATION_BYTES_MAX: u64 = 64 << 20;

/// Maximum number of result pages of the check after a whole migration. A longer check is refused.
pub const CHECK_PAGES_MAX: usize = 1024;

/// Returns the cursor of the first step of a version. From level 9 on, its conversions have run
/// before, or had no rows.
pub fn first_cursor(target: &Installed, way: SchemaWay, level: Level) -> Option<Vec<u8>> {
    let layout = target.api.as_ref()?.layout.as_ref()?;
    (level.has(Feature::SteppedConversions) && !layout.conversions_on(way).is_empty())
        .then(after_conversions)
}

impl Host<'_> {
    /// Starts a stepped migration from schema `from`, or starts it again from the beginning.
    pub fn begin_migration(&mut self, from: u32, cursor: Option<Vec<u8>>) {
        let since = self.context.lsn;
        self.keep(Some(Migration { since, from, steps: 0, cursor, stopped: None }));
    }

    /// Goes on with the work on indexes in steps, as a migration from the module's own schema.
    /// Without a cursor, only the copy of converted tables has work.
    pub fn begin_indexes(&mut self, schema: u32, cursor: Option<Vec<u8>>) {
        self.begin_migration(schema, cursor);
    }

    /// Ends these steps. The record of the rows still names the work, for the next activation.
    pub fn pause_indexes(&mut self) {
        if self.place().builds_indexes() {
            self.keep(None);
        }
    }

    /// Returns whether a stepped migration has stopped because of a failed step.
    pub fn has_stopped(&self) -> bool {
        self.place().migration.as_ref().is_some_and(|migration| migration.stopped.is_some())
    }

    /// Lets a stopped migration continue with the step that failed.
    pub fn resume_migration(&mut self, consent: Consent) -> Result<u64, Halt> {
        if let Some(active) = self.place().active.clone()
            && let Some(mut record) = Record::find(self.overlay, active.name())?
            && let Some(extension) = &mut record.extension
            && consent == Consent::Everything
        {
            extension.accepts_unproven = true;
            record.keep(self.overlay, active.name())?;
        }
        let migration = self.place().migration.clone();
        self.keep(migration.map(|migration| Migration { stopped: None, ..migration }));
        Ok(1)
    }

    /// Stops the migration that began at `since`, if step `step` is its next one. A conversion ends
    /// instead, and the next steps remove its copy.
    pub fn stop_migration(&mut self, since: Lsn, step: u64, reason: &str) -> Result<(), Fault> {
        let migration = self.place().migration.clone();
        let Some(migration) = migration.filter(|it| (it.since, it.steps) == (since, step)) else {
            return Ok(());
        };
        if self.place().conversion().is_some() && migration.cursor.is_none() {
            return self.give_up_conversion(Failure::of(errors::OTHER, reason));
        }
        self.keep(Some(Migration { stopped: Some(reason.to_owned()), ..migration }));
        Ok(())
    }

    /// Runs step `step` of the migration that began at `since`, if it is the next one.
    pub fn migrate_step(&mut self, since: Lsn, step: u64) -> Result<Outcome, Fault> {
        outcome(self.step(since, step))
    }

    fn step(&mut self, since: Lsn, step: u64) -> Result<u64, Halt> {
        let under_way = (self.place().migration.clone(), self.place().active.clone());
        let (Some(migration), Some(active)) = under_way else { return Ok(0) };
        if (migration.since, migration.steps) != (since, step) || migration.stopped.is_some() {
            return Ok(0);
        }
        let (name, from) = (active.name(), migration.from);
        let is_own_schema = from == active.schema;
        let has_index_work = is_own_schema && migration.cursor.is_some();
        let copy = CopyProgress::find(self.overlay, name)?;
        if !has_index_work && let Some(progress) = copy {
            // The last step of a conversion replaces this row by the migration of the new version.
            self.keep(Some(Migration { steps: step + 1, ..migration }));
            self.copy_step(name, progress)?;
            return Ok(1);
        }

        let mut run = entry_run(&active.module, self.tracer.clone());
        let taken = match migration.cursor.as_deref() {
            None if is_own_schema => Ok(None),
            Some(cursor) if is_own_schema => {
                self.index_step(&mut run, active.module.description(), cursor)?.map_err(ended)
            }
            cursor => self.atomically(|host| host.step_by_hand(&mut run, &active, from, cursor)),
        };
        let next = match taken {
            Ok(None) if is_own_schema => {
                copy.and(Some(Migration { steps: step + 1, cursor: None, ..migration }))
            }
            Ok(None) => {
                self.set_schema(name, active.schema);
                let record = Record::find(self.overlay, name)?;
                record.as_ref().and_then(first_step).map(|cursor| Migration {
                    from: active.schema,
                    steps: step + 1,
                    cursor: Some(cursor),
                    ..migration
                })
            }
            Ok(cursor) => Some(Migration { steps: step + 1, cursor, ..migration }),
            Err(Halt::Refused(failure)) => {
                Some(Migration { stopped: Some(failure.message), ..migration })
            }
            Err(fault @ Halt::Fault(_)) => return Err(fault),
        };
        self.keep(next);
        Ok(1)
    }

    /// Lets the active module take a step. Commands run between the steps, so each step of a
    /// service must read and leave rows that fit the record.
    fn step_by_hand(
        &mut self,
        run: &mut EntryRun,
        active: &Active,
        from: u32,
        cursor: Option<&[u8]>,
    ) -> Result<Option<Vec<u8>>, Halt> {
        let layout = active.module.api().and_then(|api| api.layout.as_ref());
        let is_audited = layout.is_some_and(|it| it.migrates_by_hand && it.extension.is_some());
        if !is_audited || lacks(Repair::AuditedMigrations) {
            return self.call_migrate(run, from, cursor, None)?.map_err(ended);
        }

        let name = active.name();
        let mut audit = self.registry.audit(self.overlay, name, BTreeSet::new())?;
        let next = self.call_migrate(run, from, cursor, Some(&mut audit))?.map_err(ended)?;
        let mut record = Record::find(self.overlay, name)?.unwrap_or_default();
        let is_approved = record.extension.as_ref().is_some_and(|it| it.accepts_unproven);
        let consent = if is_approved { Consent::Everything } else { Consent::Nothing };
        self.check_accesses(&active.module, &audit.judge(self.overlay, &record)?, consent)?;

        let incomplete = record.incomplete.len();
        record.distrust_indexes(&audit.unindexed_tables());
        if record.incomplete.len() > incomplete {
            record.keep(self.overlay, name)?;
        }
        Ok(next)
    }

    /// Calls `migrate` once. The inner error is the outcome of a call that failed.
    fn call_migrate(
        &mut self,
        run: &mut EntryRun,
        from: u32,
        cursor: Option<&[u8]>,
        mut audit: Option<&mut Audit>,
    ) -> Result<Result<Option<Vec<u8>>, Outcome>, Fault> {
        let context = EntryContext { schema: from, ..self.context.clone() };
        if let Some(audit) = &mut audit {
            audit.ask(self.overlay);
        }
        let taken = run.migrate(self.overlay, context, from, cursor)?;
        if let Some(audit) = audit {
            audit.collect(self.overlay)?;
        }
        Ok(taken)
    }

    fn keep(&mut self, migration: Option<Migration>) {
        self.keep_row(&keys::MIGRATION, migration.as_ref().map(Migration::pack));
        self.place_mut().migration = migration;
    }

    /// Records that all rows under a module's name have the given schema.
    pub fn set_schema(&mut self, name: &str, schema: u32) {
        self.put(keys::schema(name), schema.pack());
        self.registry.schemas.insert(name.to_owned(), schema);
    }

    /// Migrates and checks all rows. Rolls everything back if that fails.
    pub fn migrate_whole(&mut self, module: &Arc<Module>, from: u32) -> Result<(), Halt> {
        let mut run = entry_run(module, self.tracer.clone()).with_fuel(MIGRATION_FUEL_MAX);
        self.atomically(|host| {
            host.migrate_rows(&mut run, from, None)?;
            host.check_migrated(&mut run, module.description().schema, from)
        })
    }

    /// Drops the writes of some work if it fails.
    pub fn atomically<T>(
        &mut self,
        work: impl FnOnce(&mut Self) -> Result<T, Halt>,
    ) -> Result<T, Halt> {
        self.overlay.savepoint();
        let ended = work(self);
        match ended {
            Ok(_) => self.overlay.commit(),
            Err(_) => self.overlay.rollback(),
        }
        ended
    }

    /// Takes all steps of a whole migration.
    pub fn migrate_rows(
        &mut self,
        run: &mut EntryRun,
        from: u32,
        mut audit: Option<&mut Audit>,
    ) -> Result<(), Halt> {
        let mut cursor: Option<Vec<u8>> = None;
        for _ in 0..MIGRATION_STEPS_MAX {
            let step = self.call_migrate(run, from, cursor.as_deref(), audit.as_deref_mut())?;
            cursor = step.map_err(|outcome| whole_ended(run, from, outcome))?;
            let report_bytes = audit.as_ref().map_or(0, |audit| audit.report_bytes);
            if self.overlay.written_bytes() > MIGRATION_BYTES_MAX + report_bytes {
                return Err(too_large(
                    from,
                    &format!("writes more than {MIGRATION_BYTES_MAX} bytes"),
                ));
            }
            if self.overlay.top().len() > WRITTEN_ROWS_MAX
                && self.registry.level.has(Feature::BoundedEntries)
            {
                return Err(too_large(from, &format!("writes more than {WRITTEN_ROWS_MAX} rows")));
            }
            if cursor.is_none() {
                return Ok(());
            }
        }
        Err(too_large(from, &format!("takes more than {MIGRATION_STEPS_MAX} steps")))
    }

    /// Lets the new module check the migrated rows for contradictions.
    pub fn check_migrated(
        &mut self,
        run: &mut EntryRun,
        schema: u32,
        from: u32,
    ) -> Result<(), Halt> {
        let context = EntryContext { schema, ..self.context.clone() };
        let mut cursor: Option<Vec<u8>> = None;
        for _ in 0..CHECK_PAGES_MAX {
            let page = run.check(self.overlay, context.clone(), cursor.as_deref())?;
            let (findings, next) = page.map_err(|outcome| whole_ended(run, from, outcome))?;
            if let Some(error) = findings.iter().find(|finding| finding.severity == Severity::Error)
            {
                return Err(refuse(format!("the migrated state is wrong: {}", error.note)));
            }
            cursor = next;
            if cursor.is_none() {
                return Ok(());
            }
        }
        Err(too_large(
            from,
            &format!("is followed by a check of more than {CHECK_PAGES_MAX} pages"),
        ))
    }
}

/// Converts the outcome of a failed call to the reason that ends a whole migration `from` a schema.
fn whole_ended(run: &EntryRun, from: u32, outcome: Outcome) -> Halt {
    if run.is_out_of_fuel() {
        let what = format!("and its check need more than {MIGRATION_FUEL_MAX} units of fuel");
        return too_large(from, &what);
    }
    ended(outcome)
}

/// Returns the refusal of a migration for which all commands would wait too long.
fn too_large(from: u32, what: &str) -> Halt {
    let message = format!(
        "the migration {what}; a module that lists schema {from} in `serves` migrates any number \
         of rows, in steps between other commands"
    );
    refuse(message)
}

/// Converts the outcome of a failed step to the reason that ends the migration.
pub fn ended(outcome: Outcome) -> Halt {
    match outcome {
        Outcome::Refused(failure) => Halt::Refused(failure),
        Outcome::Rejected(rejection) => Halt::Refused(rejection.failure()),
        Outcome::Applied(_) => Halt::Fault(Fault("a migration step returned a reply".to_owned())),
    }
}
