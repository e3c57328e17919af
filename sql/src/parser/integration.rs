//! Parses statements about security integrations and external groups, except `GRANT` and `REVOKE`.

use crate::ast::IntegrationStatement;
use crate::parser::{Parser, Result};
use crate::token::TokenKind;

/// The maximum length of the name of a group, in characters. It can be a path in a directory.
const GROUP_CHARS_MAX: usize = 512;

impl Parser<'_> {
    /// Parses `CREATE`, `ALTER` or `DROP SECURITY INTEGRATION`.
    pub(super) fn manage_integration(&mut self) -> Result<IntegrationStatement> {
        let verb = self.expect_any(&["CREATE", "ALTER", "DROP"])?;
        self.expect_words(&["SECURITY", "INTEGRATION"])?;
        match verb {
            "CREATE" => {
                let (if_not_exists, name) = (self.if_not_exists()?, self.integration()?);
                self.expect("PROPERTIES")?;
                let properties = self.properties()?;
                Ok(IntegrationStatement::Create { if_not_exists, name, properties })
            }
            "ALTER" => {
                let name = self.integration()?;
                self.expect("SET")?;
                Ok(IntegrationStatement::Alter { name, properties: self.properties()? })
            }
            _ => {
                let if_exists = self.if_exists()?;
                Ok(IntegrationStatement::Drop { if_exists, name: self.integration()? })
            }
        }
    }

    /// Parses the rest of `SHOW` if it is about security integrations or external groups.
    pub(super) fn show_integrations(&mut self) -> Result<Option<IntegrationStatement>> {
        let statement = if self.accept_words(&["SECURITY", "INTEGRATIONS"]) {
            IntegrationStatement::Show
        } else if self.accept_words(&["CREATE", "SECURITY", "INTEGRATION"]) {
            IntegrationStatement::ShowCreate(self.integration()?)
        } else if self.accept_words(&["EXTERNAL", "GROUPS"]) {
            IntegrationStatement::ShowGroups
        } else if self.accept_words(&["GRANTS", "FOR", "EXTERNAL", "GROUP"]) {
            IntegrationStatement::ShowGrants(self.group()?)
        } else {
            return Ok(None);
        };
        Ok(Some(statement))
    }

    pub(super) fn group(&mut self) -> Result<String> {
        match self.peek(0).kind {
            TokenKind::String => self.any_name("a group", GROUP_CHARS_MAX),
            _ => self.identifier_of("a group", GROUP_CHARS_MAX),
        }
    }

    fn integration(&mut self) -> Result<String> {
        self.identifier_or_string("the name of a security integration")
    }
}
