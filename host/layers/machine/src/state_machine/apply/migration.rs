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

use std::sync::Arc;

use quorate_wire::{Codec, Severity};

use super::entry::entry_run;
use super::host::{Halt, Host, outcome, refuse};
use super::indexes::first_step;
use crate::state_machine::keys;
use crate::state_machine::layout::Record;
use crate::state_machine::registry::Migration;
use crate::types::{Lsn, Outcome};
use crate::wasm::{EntryContext, EntryRun, Fault, Module};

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

impl Host<'_> {
    /// Starts a stepped migration from schema `from`, or starts it again from the beginning.
    pub fn begin_migration(&mut self, from: u32) {
        let since = self.context.lsn;
        self.keep(Some(Migration { since, from, steps: 0, cursor: None, stopped: None }));
    }

    /// Goes on with the work on indexes in steps, as a migration from the module's own schema.
    pub fn begin_indexes(&mut self, schema: u32, cursor: Option<Vec<u8>>) {
        let since = self.context.lsn;
        self.keep(Some(Migration { since, from: schema, steps: 0, cursor, stopped: None }));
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
    pub fn resume_migration(&mut self) -> Result<u64, Halt> {
        let migration = self.place().migration.clone();
        self.keep(migration.map(|migration| Migration { stopped: None, ..migration }));
        Ok(1)
    }

    /// Stops the migration that began at `since`, if step `step` is its next one.
    pub fn stop_migration(&mut self, since: Lsn, step: u64, reason: &str) {
        let migration = self.place().migration.clone();
        if let Some(migration) = migration.filter(|it| (it.since, it.steps) == (since, step)) {
            self.keep(Some(Migration { stopped: Some(reason.to_owned()), ..migration }));
        }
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
        let description = active.module.description();
        let mut run = entry_run(&active.module, self.tracer.clone());
        let from = migration.from;
        let context = EntryContext { schema: from, ..self.context.clone() };
        let taken = match migration.cursor.as_deref() {
            Some(cursor) if from == active.schema => {
                self.index_step(&mut run, description, cursor)?
            }
            cursor => run.migrate(self.overlay, context, from, cursor)?,
        };
        let next = match taken {
            Ok(None) if from == active.schema => None,
            Ok(None) => {
                self.set_schema(&description.name, active.schema);
                let record = Record::find(self.overlay, &description.name)?;
                record.as_ref().and_then(first_step).map(|cursor| Migration {
                    from: active.schema,
                    steps: step + 1,
                    cursor: Some(cursor),
                    ..migration
                })
            }
            Ok(cursor) => Some(Migration { steps: step + 1, cursor, ..migration }),
            Err(outcome) => match ended(outcome) {
                Halt::Refused(failure) => {
                    Some(Migration { stopped: Some(failure.message), ..migration })
                }
                fault @ Halt::Fault(_) => return Err(fault),
            },
        };
        self.keep(next);
        Ok(1)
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
            host.migrate_rows(&mut run, from)?;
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
    pub fn migrate_rows(&mut self, run: &mut EntryRun, from: u32) -> Result<(), Halt> {
        let context = EntryContext { schema: from, ..self.context.clone() };
        let mut cursor: Option<Vec<u8>> = None;
        for _ in 0..MIGRATION_STEPS_MAX {
            let step = run.migrate(self.overlay, context.clone(), from, cursor.as_deref())?;
            cursor = step.map_err(|outcome| whole_ended(run, from, outcome))?;
            if self.overlay.written_bytes() > MIGRATION_BYTES_MAX {
                return Err(too_large(
                    from,
                    &format!("writes more than {MIGRATION_BYTES_MAX} bytes"),
                ));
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
