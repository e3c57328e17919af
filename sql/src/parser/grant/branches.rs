//! Parses the grants with the privilege `CREATE BRANCH`, which [`ObjectPrivilege`] lacks.

use crate::ast::{GrantObject, GrantTarget, ObjectPrivilege};
use crate::error::ParseError;
use crate::lexer::Lexer;
use crate::parser::Parser;

/// The privilege to create branches and tags of a catalog.
pub const CREATE_BRANCH: &str = "CREATE BRANCH";

/// Parses a `GRANT` or `REVOKE` that lists [`CREATE_BRANCH`]. The result has only the other
/// privileges, which may be none. Returns `None` for any other text.
///
/// # Errors
///
/// Fails if such a statement does not follow the grammar.
pub fn branch_grant(text: &str) -> Result<Option<GrantObject>, ParseError> {
    let mut head = Lexer::new(text).map_while(Result::ok).take_while(|it| !it.is_word("ON"));
    let is_grant = head.next().is_some_and(|verb| verb.is_any(&["GRANT", "REVOKE"]));
    if !is_grant || !head.any(|word| word.is_word("BRANCH")) {
        return Ok(None);
    }
    Parser::whole(text, |p| {
        let revoke = p.expect_any(&["GRANT", "REVOKE"])? == "REVOKE";
        let mut written = p.written_privileges()?;
        let objects = p.grant_target()?;
        if matches!(objects, GrantTarget::Catalogs(_) | GrantTarget::AllCatalogs) {
            written.retain(|(_, name)| name != CREATE_BRANCH);
        }
        let all = objects.privileges();
        let privileges =
            p.privileges(&written, all, ObjectPrivilege::keyword, objects.keyword())?;
        let (grantee, grantable) = p.receiver(revoke, true)?;
        Ok(Some(GrantObject { revoke, privileges, objects, grantee, grantable }))
    })
}
