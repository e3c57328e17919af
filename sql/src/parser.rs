//! The parser of a single statement, and the parsing functions that all families of statements
//! share.
//!
//! `accept_*` consumes a token if it is present. `expect_*` consumes it or fails. A function named
//! by a noun (`identifier`, `list`) parses that element. Recursive functions must use
//! [`Parser::nested`], and repetitions must use [`Parser::list`], because these enforce the limits.

mod account;
mod alter;
mod catalog;
mod cluster;
mod column;
mod condition;
mod database;
mod empty;
mod external;
mod grant;
mod host;
mod iceberg;
mod integration;
mod materialized;
mod missing;
mod module;
mod moment;
mod name;
mod partition;
mod partition_change;
mod rule;
mod session;
mod set;
mod show;
mod spark;
mod table;
mod task;
mod types;
mod view;

use std::fmt::Display;
use std::ops::RangeInclusive;

use crate::error::{ErrorKind, ParseError};
use crate::lexer::Lexer;
use crate::limits::{DEPTH_MAX, LIST_ITEMS_MAX, NEAR_CHARS_MAX};
use crate::redact::has_secrets;
use crate::token::{Token, TokenKind};

pub use catalog::{catalog_statement, catalog_statement_in};
pub use host::host_statement;
pub use types::data_type;

type Result<T> = std::result::Result<T, ParseError>;

/// The tokens of one statement and the current position.
pub(crate) struct Parser<'a> {
    text: &'a str,
    tokens: Vec<Token<'a>>,
    /// The index of the current token.
    at: usize,
    /// The number of running calls of [`Parser::nested`].
    depth: usize,
    /// True if the text contains executable comments. A slice of the text could then hold only half
    /// of one.
    executables: bool,
    /// The session's catalog, if the tables of external catalogs have a grammar of their own.
    catalog: Option<&'a str>,
    /// True if the statement defines or changes a table in that grammar.
    iceberg: bool,
    /// True if conditions may use the current time, as that of `DROP PARTITIONS` does.
    times: bool,
}

impl<'a> Parser<'a> {
    /// Parses a text that holds one statement. Fails if anything but semicolons follows it.
    fn whole<T>(text: &'a str, statement: impl FnOnce(&mut Self) -> Result<T>) -> Result<T> {
        let parsed = Lexer::tokens(text).and_then(|(tokens, executables)| {
            let mut parser = Self {
                text,
                tokens,
                at: 0,
                depth: 0,
                executables,
                catalog: None,
                iceberg: false,
                times: false,
            };
            statement(&mut parser)
                .and_then(|statement| parser.finish("the end of the statement").map(|()| statement))
                .map_err(|error| parser.explained(error))
        });
        parsed.map_err(|error| error.without_secrets(text))
    }

    /// Returns the token `ahead` positions after the current one, or a token with an empty text at
    /// the end of the statement.
    fn peek(&self, ahead: usize) -> Token<'a> {
        let end = Token { kind: TokenKind::Other, text: "", start: self.text.len() };
        self.tokens.get(self.at + ahead).copied().unwrap_or(end)
    }

    /// Returns whether the token at `ahead` is the keyword `word`.
    fn is_word(&self, ahead: usize, word: &str) -> bool {
        self.peek(ahead).is_word(word)
    }

    /// Returns whether the next tokens are these keywords.
    fn are_words(&self, words: &[&str]) -> bool {
        words.iter().enumerate().all(|(ahead, word)| self.is_word(ahead, word))
    }

    fn is_symbol(&self, ahead: usize, symbol: &str) -> bool {
        self.peek(ahead).text == symbol
    }

    /// Returns whether the current token is a semicolon or the statement has no more tokens.
    fn is_end(&self) -> bool {
        matches!(self.peek(0).text, "" | ";")
    }

    fn accept(&mut self, word: &str) -> bool {
        self.accept_words(&[word])
    }

    /// Consumes all of these keywords, or none.
    fn accept_words(&mut self, words: &[&str]) -> bool {
        let found = self.are_words(words);
        if found {
            self.at += words.len();
        }
        found
    }

    /// Consumes one of these keywords if it is next.
    fn accept_any(&mut self, words: &[&'static str]) -> Option<&'static str> {
        words.iter().copied().find(|word| self.accept(word))
    }

    fn accept_symbol(&mut self, symbol: &str) -> bool {
        let found = self.is_symbol(0, symbol);
        if found {
            self.at += 1;
        }
        found
    }

    fn expect(&mut self, word: &str) -> Result<()> {
        match self.accept(word) {
            true => Ok(()),
            false => Err(self.expected(word)),
        }
    }

    fn expect_words(&mut self, words: &[&str]) -> Result<()> {
        words.iter().try_for_each(|word| self.expect(word))
    }

    /// Consumes one of these keywords, or returns an error that lists them.
    fn expect_any(&mut self, words: &[&'static str]) -> Result<&'static str> {
        self.accept_any(words).ok_or_else(|| self.expected(&words.join(", ")))
    }

    fn expect_symbol(&mut self, symbol: &str) -> Result<()> {
        match self.accept_symbol(symbol) {
            true => Ok(()),
            false => Err(self.expected(&format!("'{symbol}'"))),
        }
    }

    /// Fails if anything but semicolons is left.
    fn finish(&mut self, expected: &str) -> Result<()> {
        // The number of tokens bounds this loop.
        while self.accept_symbol(";") {}
        match self.peek(0).text {
            "" => Ok(()),
            _ => Err(self.expected(expected)),
        }
    }

    /// Parses `item` if the keyword `word` precedes it.
    fn optional<T>(
        &mut self,
        word: &str,
        item: impl FnOnce(&mut Self) -> Result<T>,
    ) -> Result<Option<T>> {
        self.accept(word).then(|| item(self)).transpose()
    }

    /// Parses `item [, item ..]`, with at least one item.
    fn list<T>(&mut self, mut item: impl FnMut(&mut Self) -> Result<T>) -> Result<Vec<T>> {
        let mut items = vec![item(self)?];
        while self.accept_symbol(",") {
            if items.len() >= LIST_ITEMS_MAX {
                let reason = format!("a list has at most {LIST_ITEMS_MAX} items");
                return Err(self.error(ErrorKind::Limit, reason));
            }
            items.push(item(self)?);
        }
        Ok(items)
    }

    /// Parses `(item)`.
    fn enclosed<T>(&mut self, item: impl FnOnce(&mut Self) -> Result<T>) -> Result<T> {
        self.expect_symbol("(")?;
        let item = item(self)?;
        self.expect_symbol(")")?;
        Ok(item)
    }

    /// Parses `(item [, item ..])`, with at least one item.
    fn parenthesised<T>(&mut self, item: impl FnMut(&mut Self) -> Result<T>) -> Result<Vec<T>> {
        self.enclosed(|p| p.list(item))
    }

    /// Calls a parsing function that may recurse. Fails if [`DEPTH_MAX`] such calls are running.
    fn nested<T>(&mut self, item: impl FnOnce(&mut Self) -> Result<T>) -> Result<T> {
        if self.depth >= DEPTH_MAX {
            let reason = format!("nested more than {DEPTH_MAX} deep");
            return Err(self.error(ErrorKind::Limit, reason));
        }
        self.depth += 1;
        let result = item(self);
        self.depth -= 1;
        result
    }

    /// Parses a quoted string and resolves its escapes.
    fn string(&mut self, what: &str) -> Result<String> {
        self.accept_string().ok_or_else(|| self.expected(&format!("{what} in quotes")))
    }

    fn accept_string(&mut self) -> Option<String> {
        let token = self.peek(0);
        (token.kind == TokenKind::String).then(|| {
            self.at += 1;
            token.value()
        })
    }

    /// Parses an integer without a sign.
    fn integer(&mut self, what: &str) -> Result<u64> {
        let value = self.peek(0).text.parse().map_err(|_| self.expected(what))?;
        self.at += 1;
        Ok(value)
    }

    /// Parses an integer in `range`. Errors call it `name`.
    fn integer_in<T: TryFrom<u64> + PartialOrd + Display>(
        &mut self,
        name: &str,
        range: RangeInclusive<T>,
    ) -> Result<T> {
        let at = self.at;
        let value = self.integer(&format!("the {name}"))?;
        T::try_from(value).ok().filter(|value| range.contains(value)).ok_or_else(|| {
            let (min, max) = range.into_inner();
            self.invalid(at, format!("{name} must be {min} to {max}, not {value}"))
        })
    }

    /// Skips an expression and returns its text. The expression ends at the first comma, closing
    /// parenthesis, keyword of `stops` or end of the statement that is not inside parentheses.
    fn raw(&mut self, what: &str, stops: &[&str]) -> Result<String> {
        let from = self.at;
        let mut open = 0_usize;
        // The loop ends at the end of the statement at the latest.
        loop {
            let token = self.peek(0);
            match token.text {
                "(" | "[" | "{" => open += 1,
                ")" | "]" | "}" if open > 0 => open -= 1,
                "" | ";" if open > 0 => return Err(self.expected("')'")),
                "" | ";" | ")" | "]" | "}" => break,
                "," if open == 0 => break,
                _ if open == 0 && token.is_any(stops) => break,
                _ => {}
            }
            self.at += 1;
        }
        self.text_since(from, what)
    }

    /// Skips the rest of the statement, without semicolons.
    fn skip_rest(&mut self) {
        // The number of tokens bounds this loop.
        while !self.is_end() {
            self.at += 1;
        }
    }

    /// Returns the source text of the tokens from index `from` up to the current one.
    ///
    /// If the text has executable comments, all comments are left out, because an executable one
    /// could be cut in half.
    fn text_since(&self, from: usize, what: &str) -> Result<String> {
        let tokens = &self.tokens[from..self.at];
        let (Some(first), Some(last)) = (tokens.first(), tokens.last()) else {
            return Err(self.expected(what));
        };
        let mut text = String::with_capacity(last.end() - first.start);
        let mut end = first.start;
        for token in tokens {
            let gap = &self.text[end..token.start];
            // In a stored text, two minus signs would begin a comment.
            if text.ends_with('-') && self.text[end..].starts_with('-') {
                text.push(' ');
            }
            text.push_str(if !self.executables || gap.trim().is_empty() { gap } else { " " });
            text.push_str(token.text);
            end = token.end();
        }
        Ok(text)
    }

    /// Returns a syntax error at the current token. `what` is what the grammar expects there.
    fn expected(&self, what: &str) -> ParseError {
        let found = match self.peek(0).text {
            "" => "the end of the statement".to_owned(),
            // The text could be a password.
            _ if has_secrets(self.text) => "something else".to_owned(),
            text => format!("'{}'", text.chars().take(NEAR_CHARS_MAX).collect::<String>()),
        };
        self.error(ErrorKind::Syntax, format!("expected {what}, found {found}"))
    }

    fn error(&self, kind: ErrorKind, reason: String) -> ParseError {
        ParseError::at(kind, self.text, self.peek(0).start, reason)
    }

    /// Returns an error about a value that starts at token index `at`.
    fn invalid(&self, at: usize, reason: String) -> ParseError {
        let start = self.tokens.get(at).map_or(self.text.len(), |token| token.start);
        ParseError::at(ErrorKind::Invalid, self.text, start, reason)
    }

    fn unsupported(&self, what: &str) -> ParseError {
        self.error(ErrorKind::Unsupported, format!("{what} is not supported"))
    }
}
