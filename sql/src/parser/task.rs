//! Parses statements about the maintenance of Iceberg tables.

use crate::ast::{CatalogStatement, Cutoff, ObjectName, Procedure, TaskLease, TaskStatement};
use crate::error::ErrorKind;
use crate::parser::{Parser, Result};
use crate::token::TokenKind;

const PROCEDURES: [&str; 3] = ["expire_snapshots", "remove_orphan_files", "rewrite_data_files"];

/// The units of `INTERVAL`, with their seconds. Months and years have no fixed length.
const UNITS: [(&str, u64); 5] =
    [("SECOND", 1), ("MINUTE", 60), ("HOUR", 3_600), ("DAY", 86_400), ("WEEK", 604_800)];

/// The largest number in an argument. Engines read them as signed numbers.
const ARGUMENT_MAX: u64 = i64::MAX.unsigned_abs();

impl Parser<'_> {
    /// Parses a statement about tasks other than `ALTER TABLE`, if one begins here.
    pub(super) fn task_statement(&mut self) -> Result<Option<TaskStatement>> {
        let verbs = ["WAIT", "PAUSE", "RESUME", "CLAIM", "RENEW", "RUN", "FINISH"];
        let Some(verb) = self.accept_any(&verbs) else { return Ok(None) };
        Ok(Some(match verb {
            "WAIT" => {
                self.expect("FOR")?;
                TaskStatement::Wait(self.task_number()?)
            }
            "PAUSE" => self.expect("MAINTENANCE").map(|()| TaskStatement::Pause)?,
            "RESUME" if self.accept("MAINTENANCE") => TaskStatement::Resume,
            "RESUME" => return Err(self.expected("MAINTENANCE or RESTORE")),
            "CLAIM" => {
                self.expect("TASK")?;
                TaskStatement::Claim(self.properties_clause()?)
            }
            "RENEW" => TaskStatement::Renew(self.task_lease()?),
            "RUN" => TaskStatement::Run(self.task_lease()?),
            _ => TaskStatement::Finish(self.task_lease()?, self.properties_clause()?),
        }))
    }

    fn task_number(&mut self) -> Result<u64> {
        self.expect("TASK")?;
        self.integer("the number of a task")
    }

    fn task_lease(&mut self) -> Result<TaskLease> {
        let task = self.task_number()?;
        self.expect("LEASE")?;
        Ok(TaskLease { task, lease: self.integer("the number of a lease")? })
    }

    /// Parses the rest of `ALTER TABLE table EXECUTE`.
    pub(super) fn execute(&mut self, table: ObjectName) -> Result<CatalogStatement> {
        let procedure = match self.accept_any(&PROCEDURES) {
            Some("expire_snapshots") => self.expire_snapshots()?,
            Some("remove_orphan_files") => self.remove_orphan_files()?,
            Some(_) => self.rewrite_data_files()?,
            None if self.peek(0).kind == TokenKind::Word => {
                let reason = format!(
                    "this procedure is not supported: there are {}, rollback_to_snapshot;",
                    PROCEDURES.join(", ")
                );
                return Err(self.error(ErrorKind::Unsupported, reason));
            }
            None => return Err(self.expected(&PROCEDURES.join(", "))),
        };
        Ok(CatalogStatement::Task(TaskStatement::Execute { table, procedure }))
    }

    fn expire_snapshots(&mut self) -> Result<Procedure> {
        let (mut older_than, mut retain_last) = (None, None);
        self.procedure_arguments(&["older_than", "retain_last"], |p, name| {
            match name {
                "older_than" => older_than = Some(p.cutoff()?),
                _ => retain_last = Some(p.integer_in(name, 1..=i32::MAX.unsigned_abs())?),
            }
            Ok(())
        })?;
        Ok(Procedure::ExpireSnapshots { older_than, retain_last })
    }

    fn remove_orphan_files(&mut self) -> Result<Procedure> {
        let (mut older_than, mut location) = (None, None);
        self.procedure_arguments(&["older_than", "location"], |p, name| {
            match name {
                "older_than" => older_than = Some(p.cutoff()?),
                _ => location = Some(p.string("a location")?),
            }
            Ok(())
        })?;
        Ok(Procedure::RemoveOrphanFiles { older_than, location })
    }

    fn rewrite_data_files(&mut self) -> Result<Procedure> {
        let (mut min_file_size_bytes, mut batch_size) = (None, None);
        let (mut rewrite_all, mut batch_parallelism) = (None, None);
        let names = ["rewrite_all", "min_file_size_bytes", "batch_size", "batch_parallelism"];
        self.procedure_arguments(&names, |p, name| {
            let mut number = || p.integer_in(name, 1..=ARGUMENT_MAX).map(Some);
            match name {
                "min_file_size_bytes" => min_file_size_bytes = number()?,
                "batch_size" => batch_size = number()?,
                "batch_parallelism" => batch_parallelism = number()?,
                _ => rewrite_all = Some(p.expect_any(&["TRUE", "FALSE"])? == "TRUE"),
            }
            Ok(())
        })?;
        Ok(Procedure::RewriteDataFiles {
            rewrite_all,
            min_file_size_bytes,
            batch_size,
            batch_parallelism,
            filter: self.optional("WHERE", Self::condition)?,
        })
    }

    /// Parses `([[name =>] value, ..])`. Calls `value` at each value, with its name in `names`.
    /// Values without a name come first, in the order of `names`.
    fn procedure_arguments(
        &mut self,
        names: &[&'static str],
        mut value: impl FnMut(&mut Self, &'static str) -> Result<()>,
    ) -> Result<()> {
        self.expect_symbol("(")?;
        if self.accept_symbol(")") {
            return Ok(());
        }
        let (mut given, mut any_named) = (Vec::new(), false);
        self.list(|p| {
            let is_named = p.is_symbol(1, "=");
            if any_named && !is_named {
                return Err(p.expected("a name and =>, as in the argument before"));
            }
            any_named = is_named;
            let written = p.peek(0).value();
            let name = match is_named {
                true => names.iter().find(|name| name.eq_ignore_ascii_case(&written)),
                false => names.get(given.len()),
            };
            let unknown = || format!("the procedure has only the parameters {}", names.join(", "));
            let name = *name.ok_or_else(|| p.invalid(p.at, unknown()))?;
            if given.contains(&name) {
                return Err(p.twice(name));
            }
            given.push(name);
            if is_named {
                p.at += 2;
                // The lexer has no token for `=>`.
                p.accept_symbol(">");
            }
            value(p, name)
        })?;
        self.expect_symbol(")")
    }

    fn cutoff(&mut self) -> Result<Cutoff> {
        let Some(function) = self.accept_any(&["NOW", "CURRENT_TIMESTAMP"]) else {
            self.accept_any(&["TIMESTAMP", "DATETIME", "DATE"]);
            return self.string("now() or a time").map(Cutoff::Time);
        };
        if function == "NOW" || self.is_symbol(0, "(") {
            self.enclosed(|_| Ok(()))?;
        }
        if !self.accept_symbol("-") {
            return Ok(Cutoff::SecondsAgo(0));
        }
        self.expect("INTERVAL")?;
        let count = self.integer_in("length of the interval", 0..=u32::MAX)?;
        match UNITS.into_iter().find(|(unit, _)| self.accept(unit)) {
            Some((_, seconds)) => Ok(Cutoff::SecondsAgo(u64::from(count) * seconds)),
            None => Err(self.expected("SECOND, MINUTE, HOUR, DAY or WEEK")),
        }
    }
}
