//! Parses statements that manage frontends and their configuration.

use crate::ast::{AbortStatement, ClusterStatement, FrontendKind, ModuleRemedy};
use crate::parser::{Parser, Result};

impl Parser<'_> {
    /// Parses `ALTER SYSTEM ..` or `ADMIN .. FRONTEND CONFIG ..`.
    pub(super) fn cluster(&mut self) -> Result<ClusterStatement> {
        if self.accept("ALTER") {
            self.expect("SYSTEM")?;
            return self.alter_system();
        }
        self.expect("ADMIN")?;
        let verb = self.expect_any(&["SHOW", "SET"])?;
        self.expect_words(&["FRONTEND", "CONFIG"])?;
        if verb == "SHOW" {
            return Ok(ClusterStatement::ShowConfig(self.show_filter()?));
        }
        let properties = self.properties()?;
        // `WITH PERSISTENT` has no effect, because settings always survive a restart.
        self.accept_words(&["WITH", "PERSISTENT"]);
        Ok(ClusterStatement::SetConfig(properties))
    }

    fn alter_system(&mut self) -> Result<ClusterStatement> {
        if let Some(change) = self.accept_any(&["ADD", "DROP"]) {
            let kind = self.expect_frontend_kind()?;
            let addresses = self.list(|p| p.string("host:port"))?;
            let force = self.accept("FORCE");
            return Ok(match change {
                "ADD" => ClusterStatement::AddFrontends { kind, addresses, force },
                _ => ClusterStatement::DropFrontends { kind, addresses, force },
            });
        }
        if self.accept_words(&["MODIFY", "FRONTEND"]) {
            if !self.accept("HOST") {
                return self.modify_frontend_kind();
            }
            let from = self.string("a host")?;
            self.expect("TO")?;
            return Ok(ClusterStatement::ModifyFrontendHost { from, to: self.string("a host")? });
        }
        if self.accept("TRANSFER") {
            self.expect_words(&["LEADER", "TO"])?;
            let to = self.string("host:port")?;
            return Ok(ClusterStatement::TransferLeader { to, force: self.accept("FORCE") });
        }
        if self.accept_words(&["TAKE", "OVER"]) {
            self.expect("WAREHOUSE")?;
            return Ok(ClusterStatement::TakeOverWarehouse(self.string("a URL")?));
        }
        if self.accept_words(&["CREATE", "IMAGE"]) {
            return Ok(ClusterStatement::CreateImage);
        }
        if self.accept_words(&["SET", "LEVEL"]) {
            return Ok(ClusterStatement::SetLevel(self.integer_in("level", 0..=u32::MAX)?));
        }
        if self.accept("ABORT") {
            return self.abort_command().map(ClusterStatement::AbortCommand);
        }
        if self.accept_words(&["CONFIRM", "CLOCK"]) {
            return Ok(ClusterStatement::ConfirmClock);
        }
        if self.accept_words(&["RESET", "CLOCK"]) {
            return Ok(ClusterStatement::ResetClock);
        }
        if self.accept("RESUME") {
            return Ok(match self.expect_any(&["OUTBOXES", "JOBS"])? {
                "OUTBOXES" => ClusterStatement::ResumeOutboxes,
                _ => ClusterStatement::ResumeJobs,
            });
        }
        if self.accept_words(&["END", "REQUEST"]) {
            return Ok(ClusterStatement::EndRequest(self.string("the id of a request")?));
        }
        Err(self.expected(
            "ADD, DROP, MODIFY FRONTEND, TRANSFER LEADER, TAKE OVER WAREHOUSE, CREATE IMAGE, SET \
             LEVEL, ABORT COMMAND, CONFIRM CLOCK, RESET CLOCK, RESUME or END REQUEST",
        ))
    }

    /// Parses the rest of `ALTER SYSTEM ABORT`.
    fn abort_command(&mut self) -> Result<AbortStatement> {
        self.expect_words(&["COMMAND", "AT", "LSN"])?;
        let lsn = self.integer("an LSN")?;
        let remedy = self.optional("AND", |parser| {
            let verb = parser.expect_any(&["ROLLBACK", "DEACTIVATE"])?;
            parser.expect("MODULE")?;
            Ok(if verb == "ROLLBACK" { ModuleRemedy::Rollback } else { ModuleRemedy::Deactivate })
        })?;
        Ok(AbortStatement { lsn, remedy, force: self.accept("FORCE") })
    }

    /// Parses `"host:port" TO FOLLOWER | OBSERVER [FORCE]`, the rest of `MODIFY FRONTEND`.
    fn modify_frontend_kind(&mut self) -> Result<ClusterStatement> {
        let address = self.string("HOST or host:port")?;
        self.expect("TO")?;
        let kind = self.expect_frontend_kind()?;
        Ok(ClusterStatement::ModifyFrontendKind { address, kind, force: self.accept("FORCE") })
    }

    fn expect_frontend_kind(&mut self) -> Result<FrontendKind> {
        let kind = FrontendKind::ALL.into_iter().find(|kind| self.accept(kind.keyword()));
        kind.ok_or_else(|| self.expected("FOLLOWER or OBSERVER"))
    }

    /// Parses the rest of `SHOW` if it is about the cluster.
    pub(super) fn show_cluster(&mut self) -> Result<Option<ClusterStatement>> {
        if self.accept("FRONTENDS") {
            return Ok(Some(ClusterStatement::ShowFrontends));
        }
        let lists: [(&[&str], &str); 3] = [
            (&["BACKENDS"], "/backends"),
            (&["COMPUTE", "NODES"], "/compute_nodes"),
            (&["BROKER"], "/brokers"),
        ];
        if let Some((_, path)) = lists.into_iter().find(|(words, _)| self.accept_words(words)) {
            return Ok(Some(ClusterStatement::ShowProc(path.to_owned())));
        }
        Ok(self.optional("PROC", |p| p.string("a path"))?.map(ClusterStatement::ShowProc))
    }
}
