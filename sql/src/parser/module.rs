//! Parses statements that install, activate and retire modules.

use crate::ast::{
    ActivateModule, ModuleFrom, ModuleGate, ModuleStatement, ModuleTime, ModuleVersion,
    RollbackModule,
};
use crate::parser::{Parser, Result};
use crate::token::TokenKind;

/// The maximum delay of an activation.
const AFTER_SECONDS_MAX: u64 = 366 * 24 * 3600;

impl Parser<'_> {
    /// Parses a statement whose second word is `MODULE`, except `SHOW`.
    pub(super) fn module(&mut self) -> Result<ModuleStatement> {
        let verbs =
            ["INSTALL", "CHECK", "ACTIVATE", "ROLLBACK", "CANCEL", "RETIRE", "PURGE", "DEACTIVATE"];
        let verb = self.expect_any(&verbs)?;
        self.expect("MODULE")?;
        Ok(match verb {
            "INSTALL" => {
                self.expect("FROM")?;
                let file = self.string("a file")?;
                let signature = self.optional("SIGNED", |p| {
                    p.expect("BY")?;
                    p.string("a signature file")
                })?;
                ModuleStatement::Install { file, signature }
            }
            "CHECK" => {
                let module = self.module_version()?;
                let beside = self.accept("BESIDE");
                let limit = self.optional("LIMIT", |p| p.integer("a number"))?;
                ModuleStatement::Check { module, beside, limit }
            }
            "ACTIVATE" => ModuleStatement::Activate(self.activate_module()?),
            "ROLLBACK" => ModuleStatement::Rollback(self.rollback_module()?),
            "CANCEL" => {
                self.expect("ACTIVATION")?;
                self.module_name()?.map_or(ModuleStatement::Cancel, ModuleStatement::CancelOf)
            }
            "DEACTIVATE" => ModuleStatement::Deactivate {
                name: self.bare_module_name()?,
                from: self.optional("FROM", Self::module_version)?,
            },
            "RETIRE" => ModuleStatement::Retire(self.module_version()?),
            _ => ModuleStatement::Purge(self.string("the name of a module")?),
        })
    }

    /// Parses the rest of `EXPLAIN`, which must be about modules.
    pub(super) fn explain_module(&mut self) -> Result<ModuleStatement> {
        let verb = self.expect_any(&["ACTIVATE", "ROLLBACK"])?;
        self.expect("MODULE")?;
        Ok(match verb {
            "ACTIVATE" => ModuleStatement::ExplainActivate(self.activate_module()?),
            _ => ModuleStatement::ExplainRollback(self.rollback_module()?),
        })
    }

    /// Parses the rest of `SHOW` if it is about modules.
    pub(super) fn show_module(&mut self) -> Result<Option<ModuleStatement>> {
        if self.accept("MODULES") {
            return Ok(Some(ModuleStatement::List));
        }
        if self.accept_words(&["MODULE", "HISTORY"]) {
            return Ok(Some(ModuleStatement::History));
        }
        Ok(self.optional("MODULE", Self::module_version)?.map(ModuleStatement::Show))
    }

    fn activate_module(&mut self) -> Result<ActivateModule> {
        let module = self.module_version()?;
        let beside = self.accept("BESIDE");
        let (from, gate) = (self.module_from()?, self.module_gate());
        let time = if self.accept_words(&["AT", "LSN"]) {
            ModuleTime::AtLsn(self.integer("an LSN")?)
        } else if self.accept("AFTER") {
            let at = self.at;
            let count = self.integer("a number")?;
            let units = ["SECOND", "SECONDS", "MINUTE", "MINUTES", "HOUR", "HOURS"];
            let seconds = match self.expect_any(&units)? {
                "SECOND" | "SECONDS" => 1,
                "MINUTE" | "MINUTES" => 60,
                _ => 3600,
            };
            let seconds =
                count.checked_mul(seconds).filter(|seconds| *seconds <= AFTER_SECONDS_MAX);
            ModuleTime::After(seconds.ok_or_else(|| {
                let reason = format!("an activation can wait at most {AFTER_SECONDS_MAX} seconds");
                self.invalid(at, reason)
            })?)
        } else {
            ModuleTime::Now
        };
        let breaking = self.optional("BREAKING", |p| p.string("a token"))?;
        Ok(ActivateModule { module, beside, from, gate, time, breaking })
    }

    fn rollback_module(&mut self) -> Result<RollbackModule> {
        let name = self.module_name()?;
        let (from, to) = (self.module_from()?, self.optional("TO", Self::module_version)?);
        Ok(RollbackModule { name, from, to, gate: self.module_gate() })
    }

    /// Parses the name of a module, if a string follows.
    fn module_name(&mut self) -> Result<Option<String>> {
        let is_named = self.peek(0).kind == TokenKind::String;
        is_named.then(|| self.bare_module_name()).transpose()
    }

    fn bare_module_name(&mut self) -> Result<String> {
        let at = self.at;
        let name = self.string("the name of a module")?;
        if name.contains('@') {
            let reason = format!("expected a name without a version, found '{name}'");
            return Err(self.invalid(at, reason));
        }
        Ok(name)
    }

    fn module_from(&mut self) -> Result<Option<ModuleFrom>> {
        self.optional("FROM", |p| match p.accept("NONE") {
            true => Ok(ModuleFrom::Nothing),
            false => p.module_version().map(ModuleFrom::Module),
        })
    }

    fn module_gate(&mut self) -> ModuleGate {
        match self.accept_any(&["FORCE", "QUORUM"]) {
            Some("FORCE") => ModuleGate::Force,
            Some(_) => ModuleGate::Quorum,
            None => ModuleGate::All,
        }
    }

    /// Parses `'name@version'`.
    fn module_version(&mut self) -> Result<ModuleVersion> {
        let at = self.at;
        let text = self.string("a module and its version")?;
        match text.split_once('@') {
            Some((name, version)) if !name.is_empty() && !version.is_empty() => {
                Ok(ModuleVersion { name: name.to_owned(), version: version.to_owned() })
            }
            _ => Err(self.invalid(at, format!("expected name@version, found '{text}'"))),
        }
    }
}
