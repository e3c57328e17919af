//! Reads the tokens of a query. Words and symbols are compared by their text, in any case.

use quorate_guest::Failure;
use quorate_sql::limits::NEAR_CHARS_MAX;
use quorate_sql::{Token, TokenKind};

use super::{Analyser, Result};
use crate::shared::refusal;

/// The reserved words of StarRocks that give a query its structure, sorted.
const RESERVED: &str = "ALL AND AS ASC BETWEEN BY CASE COLLATE CROSS DESC DISTINCT ELSE EXCEPT \
    EXISTS FALSE FOR FROM FULL GROUP HAVING IN INNER INTERSECT INTO IS JOIN LATERAL LEFT LIKE \
    LIMIT NOT NULL ON OR ORDER OUTER PARTITION REGEXP RIGHT RLIKE SELECT TABLE THEN TRUE UNION \
    USING VALUES WHEN WHERE WITH";
/// The words that join two queries.
pub const SETS: &[&str] = &["UNION", "EXCEPT", "INTERSECT", "MINUS"];

/// Returns whether a word must be quoted to be a name.
fn is_reserved(word: &str) -> bool {
    let (list, word) = (RESERVED.as_bytes(), word.as_bytes());
    let Some(first) = word.first().map(u8::to_ascii_uppercase) else { return false };
    word.iter().all(u8::is_ascii_alphabetic)
        && list
            .split(|byte| *byte == b' ')
            .take_while(|reserved| reserved[0] <= first)
            .any(|reserved| reserved.eq_ignore_ascii_case(word))
}

impl<'a> Analyser<'a> {
    /// Fills `closers`. Fails if the brackets do not match.
    pub(super) fn match_brackets(&mut self) -> Result<()> {
        self.closers = vec![0; self.tokens.len()];
        let mut open = Vec::new();
        for at in 0..self.tokens.len() {
            self.at = at;
            match self.tokens[at].text {
                "(" => open.push((at, ")")),
                "[" => open.push((at, "]")),
                "{" => open.push((at, "}")),
                closer @ (")" | "]" | "}") => match open.pop() {
                    Some((opener, wanted)) if wanted == closer => self.closers[opener] = at,
                    Some((_, wanted)) => return Err(self.expected(wanted)),
                    None => return Err(self.expected("the end of the query")),
                },
                _ => {}
            }
        }
        self.at = if open.is_empty() { 0 } else { self.tokens.len() };
        open.pop().map_or(Ok(()), |(_, wanted)| Err(self.expected(wanted)))
    }

    /// Returns the token `ahead` positions after the current one. It is empty at the end.
    pub(super) fn peek(&self, ahead: usize) -> Token<'a> {
        let end = Token { kind: TokenKind::Other, text: "", start: self.text.len() };
        self.tokens.get(self.at + ahead).copied().unwrap_or(end)
    }

    pub(super) fn is(&self, ahead: usize, text: &str) -> bool {
        self.peek(ahead).text.eq_ignore_ascii_case(text)
    }

    pub(super) fn is_any(&self, ahead: usize, texts: &[&str]) -> bool {
        let text = self.peek(ahead).text;
        texts.iter().any(|wanted| wanted.eq_ignore_ascii_case(text))
    }

    /// Returns the position after the token at `ahead` and, if it opens a bracket, after that.
    pub(super) fn after(&self, ahead: usize) -> usize {
        let closer = self.closers.get(self.at + ahead).copied().unwrap_or(0);
        closer.saturating_sub(self.at).max(ahead) + 1
    }

    /// Skips the bracket that `opener` opens, if it is next.
    pub(super) fn skip(&mut self, opener: &str) -> bool {
        let found = self.is(0, opener);
        self.at += if found { self.after(0) } else { 0 };
        found
    }

    pub(super) fn accept(&mut self, text: &str) -> bool {
        self.accept_all(&[text])
    }

    /// Consumes one of these words, if it is next.
    pub(super) fn accept_any(&mut self, texts: &[&str]) -> bool {
        let found = self.is_any(0, texts);
        self.at += usize::from(found);
        found
    }

    /// Consumes all of these words, or none.
    pub(super) fn accept_all(&mut self, texts: &[&str]) -> bool {
        let found = texts.iter().enumerate().all(|(ahead, text)| self.is(ahead, text));
        self.at += if found { texts.len() } else { 0 };
        found
    }

    pub(super) fn expect(&mut self, text: &str) -> Result<()> {
        match self.accept(text) {
            true => Ok(()),
            false => Err(self.expected(text)),
        }
    }

    /// Reads `item [, item ..]`.
    pub(super) fn list(&mut self, item: &mut dyn FnMut(&mut Self) -> Result<()>) -> Result<()> {
        // Each round consumes a comma.
        loop {
            item(self)?;
            if !self.accept(",") {
                return Ok(());
            }
        }
    }

    /// Returns whether the token at `ahead` can be a name.
    pub(super) fn is_name(&self, ahead: usize) -> bool {
        let token = self.peek(ahead);
        token.kind == TokenKind::Quoted || token.kind == TokenKind::Word && !is_reserved(token.text)
    }

    /// Returns whether the token at `ahead` can begin an operand.
    pub(super) fn is_operand(&self, ahead: usize) -> bool {
        let starts = ["(", "-", "+", "@", "@@", "CASE", "NULL", "LEFT", "RIGHT"];
        matches!(self.peek(ahead).kind, TokenKind::String | TokenKind::Number)
            || self.is_name(ahead)
            || self.is_any(ahead, &starts)
    }

    /// Returns whether the parenthesis at `ahead` holds a query. It may also hold an expression or
    /// a join that begins with one.
    pub(super) fn is_query(&self, mut ahead: usize) -> bool {
        while self.is(ahead, "(") {
            ahead += 1;
            if self.is_any(ahead, &["SELECT", "WITH", "VALUES"]) {
                return true;
            }
            let next = self.after(ahead);
            if !self.is_any(next, SETS) && !self.is_any(next, &[")", "ORDER", "LIMIT"]) {
                break;
            }
        }
        false
    }

    /// Consumes a token and returns its value.
    pub(super) fn take(&mut self) -> String {
        let value = self.peek(0).value();
        self.at += 1;
        value
    }

    pub(super) fn name(&mut self, what: &str) -> Result<String> {
        match self.is_name(0) {
            true => Ok(self.take()),
            false => Err(self.expected(what)),
        }
    }

    /// Consumes `.name`, if it is next. A reserved word needs no quotes there.
    pub(super) fn member(&mut self) -> Option<String> {
        let kinds = [TokenKind::Word, TokenKind::Quoted, TokenKind::Number];
        (kinds.contains(&self.peek(1).kind) && self.accept(".")).then(|| self.take())
    }

    /// Reads `name [.name ..]`.
    pub(super) fn path(&mut self, what: &str) -> Result<Vec<String>> {
        let mut path = vec![self.name(what)?];
        path.extend(std::iter::from_fn(|| self.member()));
        Ok(path)
    }

    /// Reads `(name, ..)`.
    pub(super) fn names(&mut self) -> Result<Vec<String>> {
        let mut names = Vec::new();
        self.expect("(")?;
        self.list(&mut |this| this.name("a column name").map(|name| names.push(name)))?;
        self.expect(")").map(|()| names)
    }

    /// Reads `[[AS] alias]`. The alias of a column may be a string.
    pub(super) fn alias(&mut self, of_column: bool) -> Result<Option<String>> {
        let is_announced = self.accept("AS");
        let is_string = of_column && self.peek(0).kind == TokenKind::String;
        if is_string || self.is_name(0) && (is_announced || !self.begins_clause()) {
            return Ok(Some(self.take()));
        }
        match is_announced {
            true => Err(self.expected("an alias")),
            false => Ok(None),
        }
    }

    /// Returns whether the next word, which is not reserved, begins a clause.
    fn begins_clause(&self) -> bool {
        self.is(0, "MINUS") && self.is_any(1, &["SELECT", "(", "ALL", "DISTINCT"])
            || self.is(0, "QUALIFY") && (self.is_name(1) || self.is(1, "("))
            || self.is(0, "PIVOT") && self.is(1, "(")
            || self.is(0, "ASOF") && self.is_any(1, &["JOIN", "INNER", "LEFT"])
            || self.is(0, "BEFORE") && self.peek(1).kind == TokenKind::String
    }

    /// Returns the bytes from the token with the index `from` to the last consumed one.
    pub(super) fn since(&self, from: usize) -> std::ops::Range<usize> {
        self.tokens[from].start..self.tokens[self.at - 1].end()
    }

    /// Returns a syntax error at the current token.
    pub(super) fn expected(&self, what: &str) -> Failure {
        let (before, after) = self.text.split_at(self.peek(0).start);
        let near: String = match quorate_sql::redacted(self.text) == self.text {
            true => after.chars().take(NEAR_CHARS_MAX).collect(),
            false => "..".to_owned(),
        };
        let line = before.matches('\n').count() + 1;
        refusal::invalid(format!(
            "You have an error in your SQL syntax; expected {what} near '{near}' at line {line} \
             of the query"
        ))
    }
}
