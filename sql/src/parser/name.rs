//! Parses names, literals, properties and `IF [NOT] EXISTS`.

use crate::ast::{DatabaseName, Literal, ObjectName, Property};
use crate::error::{ErrorKind, ParseError};
use crate::limits::{IDENTIFIER_CHARS_MAX, OBJECT_CHARS_MAX};
use crate::parser::{Parser, Result};
use crate::redact::has_secrets;
use crate::token::{TokenKind, is_reserved};

/// The maximum number of parts of a name: `catalog.database.table`.
const NAME_PARTS_MAX: usize = 3;

impl Parser<'_> {
    /// Parses a name. Reserved words must be quoted.
    pub(super) fn identifier(&mut self, what: &str) -> Result<String> {
        match self.iceberg {
            true => self.iceberg_name(what),
            false => self.identifier_of(what, IDENTIFIER_CHARS_MAX),
        }
    }

    pub(super) fn identifier_of(&mut self, what: &str, chars_max: usize) -> Result<String> {
        match self.is_name(0) {
            true => self.any_name(what, chars_max),
            false => Err(self.expected(what)),
        }
    }

    /// Returns whether the token at `ahead` can be a name.
    pub(super) fn is_name(&self, ahead: usize) -> bool {
        let token = self.peek(ahead);
        match token.kind {
            TokenKind::Quoted => true,
            TokenKind::Word => !is_reserved(token.text),
            _ => false,
        }
    }

    /// Parses a name after a point or `@`. Reserved words need no quotes there, because nothing but
    /// a name can follow.
    pub(super) fn identifier_after_dot(&mut self, what: &str) -> Result<String> {
        self.name_after_dot(what, IDENTIFIER_CHARS_MAX)
    }

    pub(super) fn name_after_dot(&mut self, what: &str, chars_max: usize) -> Result<String> {
        let token = self.peek(0);
        match token.kind {
            TokenKind::Word => self.any_name(what, chars_max),
            // A name that consists of digits, as in `d.1`.
            TokenKind::Number if token.text.bytes().all(|byte| byte.is_ascii_digit()) => {
                self.any_name(what, chars_max)
            }
            _ => self.identifier_of(what, chars_max),
        }
    }

    /// Consumes the current token as a name. Fails if the name is empty or too long.
    pub(super) fn any_name(&mut self, what: &str, chars_max: usize) -> Result<String> {
        let name = self.peek(0).value();
        self.named(name, what, chars_max)
    }

    /// Consumes the current token, which contains `name`. Fails if the name is empty or too long.
    pub(super) fn named(&mut self, name: String, what: &str, chars_max: usize) -> Result<String> {
        if name.is_empty() {
            return Err(self.expected(what));
        }
        if name.chars().count() > chars_max {
            let shown = if has_secrets(self.text) { "***" } else { name.as_str() };
            let reason = format!("identifier name '{shown}' is too long");
            return Err(self.error(ErrorKind::NameTooLong, reason));
        }
        self.at += 1;
        Ok(name)
    }

    /// Parses a name or a string, where MySQL allows both.
    pub(super) fn identifier_or_string(&mut self, what: &str) -> Result<String> {
        match self.peek(0).kind {
            TokenKind::String => self.any_name(what, IDENTIFIER_CHARS_MAX),
            _ => self.identifier(what),
        }
    }

    /// Parses the name of a tag, or a catalog such as `lake@tag`. The catalog limits its length.
    pub(super) fn version_name(&mut self, what: &str) -> Result<String> {
        match self.peek(0).kind {
            TokenKind::String => self.any_name(what, OBJECT_CHARS_MAX),
            _ => self.identifier_of(what, OBJECT_CHARS_MAX),
        }
    }

    /// Parses `(name, ..)`.
    pub(super) fn identifiers(&mut self, what: &str) -> Result<Vec<String>> {
        self.parenthesised(|p| p.identifier(what))
    }

    /// Parses `name [.name ..]`. Stops after `max` parts and leaves the rest to the caller.
    fn parts(&mut self, what: &str, max: usize) -> Result<Vec<String>> {
        let mut parts = vec![self.identifier_of(what, OBJECT_CHARS_MAX)?];
        while parts.len() < max && self.accept_symbol(".") {
            parts.push(self.name_after_dot(what, OBJECT_CHARS_MAX)?);
        }
        Ok(parts)
    }

    /// Parses `[[catalog.]database.]name`.
    pub(super) fn object_name(&mut self, what: &str) -> Result<ObjectName> {
        let mut parts = self.parts(what, NAME_PARTS_MAX)?;
        let name = parts.pop().unwrap_or_default();
        let database = parts.pop();
        Ok(ObjectName { catalog: parts.pop(), database, name })
    }

    /// Parses `[catalog.]name`.
    pub(super) fn database_name(&mut self) -> Result<DatabaseName> {
        let mut parts = self.parts("a database name", NAME_PARTS_MAX - 1)?;
        let name = parts.pop().unwrap_or_default();
        Ok(DatabaseName { catalog: parts.pop(), name })
    }

    /// Parses `FROM | IN [catalog.]name`, which is optional.
    pub(super) fn in_database(&mut self) -> Result<Option<DatabaseName>> {
        let named = self.accept_any(&["FROM", "IN"]).is_some();
        named.then(|| self.database_name()).transpose()
    }

    /// Parses `FROM | IN table [FROM | IN database]`.
    pub(super) fn of_table(&mut self) -> Result<ObjectName> {
        self.expect_any(&["FROM", "IN"])?;
        let mut table = self.object_name("a table name")?;
        if let Some(database) = self.in_database()? {
            table.database = Some(database.name);
            table.catalog = database.catalog;
        }
        Ok(table)
    }

    pub(super) fn if_exists(&mut self) -> Result<bool> {
        Ok(self.optional("IF", |p| p.expect("EXISTS"))?.is_some())
    }

    pub(super) fn if_not_exists(&mut self) -> Result<bool> {
        Ok(self.optional("IF", |p| p.expect_words(&["NOT", "EXISTS"]))?.is_some())
    }

    /// Parses a constant.
    pub(super) fn literal(&mut self, what: &str) -> Result<Literal> {
        self.accept_literal()?.ok_or_else(|| self.expected(what))
    }

    /// Parses a constant, if one begins here. After a sign, a number must follow.
    pub(super) fn accept_literal(&mut self) -> Result<Option<Literal>> {
        if let Some(value) = self.accept_string() {
            return Ok(Some(Literal::String(value)));
        }
        if let Some(word) = self.accept_any(&["NULL", "TRUE", "FALSE"]) {
            return Ok(Some(match word {
                "NULL" => Literal::Null,
                word => Literal::Boolean(word == "TRUE"),
            }));
        }
        let minus = self.accept_symbol("-");
        let signed = minus || self.accept_symbol("+");
        let token = self.peek(0);
        match token.kind {
            TokenKind::Number => {
                self.at += 1;
                let sign = if minus { "-" } else { "" };
                Ok(Some(Literal::Number(format!("{sign}{}", token.text))))
            }
            _ if signed => Err(self.expected("a number")),
            _ => Ok(None),
        }
    }

    /// Parses `("key" = "value", ..)`. Keys and values may also be words or numbers without quotes.
    pub(super) fn properties(&mut self) -> Result<Vec<Property>> {
        self.parenthesised(|p| {
            let key = p.property_part("a property name")?;
            p.expect_symbol("=")?;
            Ok(Property { key, value: p.property_part("a property value")? })
        })
    }

    pub(super) fn property_part(&mut self, what: &str) -> Result<String> {
        if let Some(value) = self.accept_string() {
            return Ok(value);
        }
        if let Some(literal) = self.accept_literal()? {
            return Ok(literal.text().unwrap_or("NULL").to_owned());
        }
        let first = self.identifier(what)?;
        self.dotted(first, what)
    }

    /// Parses `[.name ..]` and returns the whole name, such as `storage.medium`. `first` is the
    /// part before.
    pub(super) fn dotted(&mut self, first: String, what: &str) -> Result<String> {
        let mut name = first;
        // The number of tokens bounds this loop.
        while self.accept_symbol(".") {
            name.push('.');
            name.push_str(&self.identifier_after_dot(what)?);
        }
        Ok(name)
    }

    /// Parses `("key" = "value", ..)`, which is optional.
    pub(super) fn bare_properties(&mut self) -> Result<Vec<Property>> {
        match self.is_symbol(0, "(") {
            true => self.properties(),
            false => Ok(Vec::new()),
        }
    }

    /// Parses `PROPERTIES (..)`, which is optional.
    pub(super) fn properties_clause(&mut self) -> Result<Vec<Property>> {
        Ok(self.optional("PROPERTIES", Self::properties)?.unwrap_or_default())
    }

    /// Parses `COMMENT [=] '..'`, which is optional.
    pub(super) fn comment(&mut self) -> Result<Option<String>> {
        self.optional("COMMENT", |p| {
            p.accept_symbol("=");
            p.string("a comment")
        })
    }

    /// Parses `[DEFAULT] CHARACTER SET [=] name | CHARSET [=] name`, which is optional.
    pub(super) fn charset(&mut self) -> Result<Option<String>> {
        let named = self.accept_option(&["CHARSET"]) || self.accept_option(&["CHARACTER", "SET"]);
        named.then(|| self.option_value("a character set")).transpose()
    }

    /// Parses `[DEFAULT] COLLATE [=] name`, which is optional.
    pub(super) fn collation(&mut self) -> Result<Option<String>> {
        self.accept_option(&["COLLATE"]).then(|| self.option_value("a collation")).transpose()
    }

    /// Consumes `[DEFAULT] words`, or nothing.
    fn accept_option(&mut self, words: &[&str]) -> bool {
        let default = usize::from(self.is_word(0, "DEFAULT"));
        let found = words.iter().enumerate().all(|(at, word)| self.is_word(default + at, word));
        if found {
            self.at += default + words.len();
        }
        found
    }

    /// Parses `[=] name`.
    pub(super) fn option_value(&mut self, what: &str) -> Result<String> {
        self.accept_symbol("=");
        self.identifier_or_string(what)
    }

    /// Returns the error for a repeated clause.
    pub(super) fn twice(&self, clause: &str) -> ParseError {
        self.error(ErrorKind::Syntax, format!("{clause} is given twice"))
    }
}
