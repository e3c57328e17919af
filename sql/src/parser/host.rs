//! Parses the statements that the host runs itself.
//!
//! The active module may use any language. So only the first words decide whether a statement
//! belongs to the host. `GRANT` and `REVOKE` are read up to the type of the object. A text that is
//! not even valid for the lexer goes to the module, unless it begins like a statement of the host.

use crate::ast::HostStatement;
use crate::error::{ErrorKind, ParseError};
use crate::lexer::Lexer;
use crate::limits::HOST_TEXT_BYTES_MAX;
use crate::parser::grant::is_host_grant;
use crate::parser::{Parser, Result};
use crate::token::{Token, TokenKind};

/// The number of leading words and symbols that decide whether a statement belongs to the host.
const LEADING_WORDS_MAX: usize = 3;

/// Parses a statement of the host. Returns `None` if the text is a query or belongs to the active
/// module.
///
/// # Errors
///
/// Fails if the text begins like a statement of the host but does not follow its grammar.
pub fn host_statement(text: &str) -> std::result::Result<Option<HostStatement>, ParseError> {
    let leading = leading_words(text);
    let leading: Vec<&str> = leading.iter().map(String::as_str).collect();
    let is_host_owned = match leading[..] {
        ["GRANT" | "REVOKE", ..] => is_host_grant(Lexer::new(text).map_while(Result::ok).skip(1)),
        _ => is_host_owned(&leading),
    };
    if !is_host_owned {
        return Ok(None);
    }
    if text.len() > HOST_TEXT_BYTES_MAX {
        let reason = format!("a statement of this kind has at most {HOST_TEXT_BYTES_MAX} bytes");
        return Err(ParseError::at(ErrorKind::Limit, text, 0, reason).without_secrets(text));
    }
    Parser::whole(text, Parser::host).map(Some)
}

/// Returns the first words in upper case, and the symbols between them. Ends before the first token
/// that is neither, and before an error.
fn leading_words(text: &str) -> Vec<String> {
    let leads = |token: &Token<'_>| matches!(token.kind, TokenKind::Word | TokenKind::Symbol);
    let tokens = Lexer::new(text).map_while(|token| token.ok().filter(leads));
    tokens.take(LEADING_WORDS_MAX).map(|token| token.text.to_ascii_uppercase()).collect()
}

fn is_host_owned(leading: &[&str]) -> bool {
    match leading {
        // `SET catalog = 'x'` sets a session variable.
        ["SET", "CATALOG", rest @ ..] => matches!(rest, ["=" | ":=", ..]),
        ["SET" | "BEGIN" | "COMMIT" | "ROLLBACK" | "KILL", ..] => true,
        ["START", "TRANSACTION", ..] => true,
        ["SAVEPOINT", ..] | ["RELEASE", "SAVEPOINT", ..] => true,
        ["SHOW", rest @ ..] => is_host_show(rest),
        ["LOCK" | "UNLOCK", "TABLE" | "TABLES", ..] => true,
        ["CREATE" | "ALTER" | "DROP", "USER" | "ROLE", ..] => true,
        ["CREATE" | "ALTER" | "DROP", "SECURITY", "INTEGRATION"] => true,
        ["CREATE" | "DROP", "TOKEN", ..] => true,
        ["EXECUTE", "AS", ..] => true,
        ["ALTER", "SYSTEM", ..] => true,
        ["ADMIN", "SHOW" | "SET", "FRONTEND", ..] => true,
        ["INSTALL" | "CHECK" | "ACTIVATE" | "CANCEL" | "RETIRE" | "PURGE", "MODULE", ..] => true,
        ["DEACTIVATE", "MODULE", ..] => true,
        ["EXPLAIN", "ACTIVATE" | "ROLLBACK", "MODULE"] => true,
        _ => false,
    }
}

fn is_host_show(after_show: &[&str]) -> bool {
    matches!(
        after_show,
        ["GLOBAL" | "SESSION" | "LOCAL", "VARIABLES" | "STATUS", ..]
            | ["VARIABLES" | "STATUS" | "WARNINGS" | "ERRORS" | "PROCESSLIST" | "ENGINES", ..]
            | ["COLLATION" | "CHARSET" | "PLUGINS" | "PRIVILEGES", ..]
            | ["GRANTS" | "USER" | "USERS" | "ROLES" | "AUTHENTICATION", ..]
            | ["PROPERTY" | "PROPERTIES" | "TOKENS", ..]
            | ["ALL", "AUTHENTICATION"]
            | ["SECURITY", "INTEGRATIONS"]
            | ["CREATE", "SECURITY"]
            | ["EXTERNAL", "GROUPS"]
            | ["COUNT", "(", ..]
            | ["FULL", "PROCESSLIST", ..]
            | ["STORAGE", "ENGINES", ..]
            | ["CHARACTER", "SET", ..]
            | ["FRONTENDS" | "PROC" | "MODULES", ..]
            | ["BACKENDS" | "BROKER"]
            | ["COMPUTE", "NODES"]
            | ["MODULE"]
            | ["MODULE", "HISTORY", ..]
    )
}

impl Parser<'_> {
    fn host(&mut self) -> Result<HostStatement> {
        if self.accept("SET") {
            return match self.set_account()? {
                Some(statement) => Ok(HostStatement::Account(statement)),
                None => self.set().map(HostStatement::Session),
            };
        }
        if self.accept("SHOW") {
            return self.host_show();
        }
        if self.peek(0).is_any(&["GRANT", "REVOKE"]) {
            return self.grant_on_accounts().map(HostStatement::Account);
        }
        if self.is_word(0, "EXECUTE") {
            return self.execute_as().map(HostStatement::Account);
        }
        if self.peek(0).is_any(&["CREATE", "DROP"])
            || self.are_words(&["ALTER", "USER"])
            || self.are_words(&["ALTER", "ROLE"])
            || self.are_words(&["ALTER", "SECURITY"])
        {
            return self.manage_accounts().map(HostStatement::Account);
        }
        if self.peek(0).is_any(&["ALTER", "ADMIN"]) {
            return self.cluster().map(HostStatement::Cluster);
        }
        if self.accept("EXPLAIN") {
            return self.explain_module().map(HostStatement::Module);
        }
        if self.peek(0).is_any(&["LOCK", "UNLOCK"]) {
            return self.lock_tables().map(HostStatement::Session);
        }
        if self.is_word(1, "MODULE") {
            return self.module().map(HostStatement::Module);
        }
        self.transaction_or_kill().map(HostStatement::Session)
    }

    fn host_show(&mut self) -> Result<HostStatement> {
        if let Some(statement) = self.show_cluster()? {
            return Ok(HostStatement::Cluster(statement));
        }
        if let Some(statement) = self.show_module()? {
            return Ok(HostStatement::Module(statement));
        }
        if let Some(statement) = self.show_accounts()? {
            return Ok(HostStatement::Account(statement));
        }
        self.show_session().map(HostStatement::Session)
    }
}
