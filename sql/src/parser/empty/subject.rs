//! Parses the names and conditions of a list that is always empty.

use crate::ast::{DatabaseName, EmptyList};
use crate::parser::{Parser, Result};
use crate::token::TokenKind;

/// Tokens at which a condition goes beyond those that `SHOW` evaluates.
const EXPRESSIONS: [&str; 9] = ["(", "+", "-", "*", "/", "%", "||", "REGEXP", "RLIKE"];

/// The clauses between the first words of a list and its conditions.
#[derive(Clone, Copy)]
pub(super) enum Subject {
    Nothing,
    /// `[FROM database]`.
    Database,
    /// `ON 'url'`, or a database.
    Warnings,
    /// `[FOR [database.]job] [FROM database]`.
    Job,
    /// `FROM table [partitions]`.
    Table,
    /// The number of a tablet, or a table.
    Tablet,
    /// `ON repository`.
    Repository,
    /// `[name | ALL]`.
    Name,
    /// `[LIKE 'pattern'] [ON BACKEND 'address']`.
    Failpoints,
    /// `[ON query]`.
    Query,
}

impl Parser<'_> {
    /// Parses the subject of a list, and notes the database or table that it names.
    pub(super) fn subject(&mut self, subject: Subject, list: &mut EmptyList) -> Result<()> {
        match subject {
            Subject::Nothing => {}
            Subject::Warnings if self.accept("ON") => _ = self.string("a URL")?,
            Subject::Database | Subject::Warnings => list.database = self.in_database()?,
            Subject::Job => {
                let job = self.optional("FOR", |p| p.object_name("the name of a job"))?;
                let own = job.and_then(|job| {
                    Some(DatabaseName { name: job.database?, catalog: job.catalog })
                });
                list.database = self.in_database()?.or(own);
            }
            Subject::Tablet if self.peek(0).kind == TokenKind::Number => {
                self.integer("the number of a tablet")?;
            }
            Subject::Table | Subject::Tablet => {
                list.table = Some(self.of_table()?);
                self.accept("TEMPORARY");
                if self.accept_any(&["PARTITION", "PARTITIONS"]).is_some() {
                    let name = |p: &mut Self| p.identifier_or_string("a partition name");
                    match self.is_symbol(0, "(") {
                        true => _ = self.parenthesised(name)?,
                        false => _ = name(self)?,
                    }
                }
            }
            Subject::Repository => {
                self.expect("ON")?;
                self.identifier("a repository name")?;
            }
            Subject::Name if self.is_name(0) => _ = self.object_name("a name")?,
            Subject::Name => _ = self.accept("ALL"),
            Subject::Failpoints => {
                self.optional("LIKE", |p| p.string("a pattern"))?;
                self.optional("ON", |p| p.expect("BACKEND").and_then(|()| p.string("an address")))?;
            }
            Subject::Query if self.accept("ON") => self.skip_rest(),
            Subject::Query => {}
        }
        Ok(())
    }

    /// Parses `[LIKE ..] [WHERE ..] [ORDER BY ..] [LIMIT ..]`. Of a condition with functions or
    /// arithmetic, which StarRocks allows in some lists, only the parentheses are checked.
    pub(super) fn list_conditions(&mut self) -> Result<()> {
        self.optional("LIKE", |p| p.string("a pattern"))?;
        if self.accept("WHERE") {
            let (from, parsed) = (self.at, self.condition());
            let next = self.peek(0).text;
            if EXPRESSIONS.iter().any(|token| token.eq_ignore_ascii_case(next)) {
                self.at = from;
                self.raw("a condition", &["ORDER", "LIMIT"])?;
            } else {
                parsed?;
            }
        }
        match self.is_word(0, "WHERE") {
            true => Ok(()),
            false => self.tail().map(|_| ()),
        }
    }
}
