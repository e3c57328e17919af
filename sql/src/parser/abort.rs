//! Parses `ALTER SYSTEM ABORT COMMAND AT LSN n [AND {ROLLBACK | DEACTIVATE} MODULE] [FORCE]`.

use crate::parser::{Parser, Result};

/// The statement that aborts a committed command which no frontend can apply.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct AbortStatement {
    pub lsn: u64,
    pub remedy: Option<ModuleRemedy>,
    pub force: bool,
}

/// The way in which an abort takes the module of its command out of service.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum ModuleRemedy {
    Rollback,
    Deactivate,
}

/// Parses the statement. Returns `None` for a text that begins in another way.
///
/// [`host_statement`](crate::host_statement) refuses this statement, because its type cannot grow.
pub fn abort_statement(text: &str) -> Option<Result<AbortStatement>> {
    let mut is_abort = false;
    let parsed = Parser::whole(text, |parser| {
        parser.expect_words(&["ALTER", "SYSTEM", "ABORT"])?;
        is_abort = true;
        parser.expect_words(&["COMMAND", "AT", "LSN"])?;
        let lsn = parser.integer("an LSN")?;
        let remedy = parser.optional("AND", |parser| {
            let verb = parser.expect_any(&["ROLLBACK", "DEACTIVATE"])?;
            parser.expect("MODULE")?;
            Ok(if verb == "ROLLBACK" { ModuleRemedy::Rollback } else { ModuleRemedy::Deactivate })
        })?;
        Ok(AbortStatement { lsn, remedy, force: parser.accept("FORCE") })
    });
    is_abort.then_some(parsed)
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used)]
    use super::*;

    #[test]
    fn an_abort_names_an_lsn_and_may_end_the_service_of_the_module() {
        let parsed = |rest: &str| abort_statement(&format!("alter system abort {rest}")).unwrap();
        let plain = AbortStatement { lsn: 7, remedy: None, force: false };
        assert_eq!(parsed("command at lsn 7;").unwrap(), plain);
        assert_eq!(
            parsed("COMMAND AT LSN 7 AND DEACTIVATE MODULE FORCE").unwrap(),
            AbortStatement { remedy: Some(ModuleRemedy::Deactivate), force: true, ..plain }
        );

        let error = parsed("COMMAND AT LSN 7 AND RETIRE MODULE").unwrap_err().to_string();
        assert!(error.contains("ROLLBACK"), "{error}");
        assert!(abort_statement("ALTER SYSTEM CREATE IMAGE").is_none());
    }
}
