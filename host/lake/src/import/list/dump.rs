//! Reads the rows of `INSERT` statements, as `mysqldump` and `pg_dump --inserts` write them.

use anyhow::{Context, bail, ensure};
use quorate_sql::{Token, TokenKind, tokens};

use super::layout::{DOCUMENT, Layout};
use super::{FORM, Reader};

/// Maximum number of rows that wait for the first one with a metadata file.
const WAITING_MAX: usize = 1 << 20;

/// The statements for one table, which can have many lines.
#[derive(Default)]
pub struct Dump {
    /// The words before `VALUES`.
    head: Vec<String>,
    columns: Vec<String>,
    /// True while further rows of a statement may follow.
    is_open: bool,
    /// True if the table has metadata files. A dump also has other tables.
    has_documents: bool,
    waiting: Vec<(usize, Vec<String>)>,
}

/// Returns whether a line begins an `INSERT`.
pub fn begins(line: &str) -> bool {
    let mut words = line.split_whitespace().map(str::to_ascii_uppercase);
    words.next().is_some_and(|word| word == "INSERT" || word == "REPLACE")
        && words.take(2).any(|word| word == "INTO")
}

impl Dump {
    /// Reads a line, and gives its rows to the reader.
    pub fn read(
        &mut self,
        number: usize,
        line: &str,
        reader: &mut Reader<'_>,
    ) -> anyhow::Result<()> {
        let unread = || format!("line {number} is SQL that cannot be read; save the table as CSV");
        if !begins(line) && !self.is_open {
            ensure!(!line.contains(DOCUMENT), "line {number} is no part of an INSERT; {FORM}");
            return Ok(());
        }
        let all = match tokens(line) {
            // A text of another table can have several lines.
            Err(_) if !self.has_documents && !line.contains(DOCUMENT) => Vec::new(),
            all => all.ok().with_context(unread)?,
        };
        for statement in all.split_inclusive(|token| token.text == ";") {
            let mut rest = statement;
            if rest[0].is_any(&["INSERT", "REPLACE"]) {
                let end = rest.iter().position(|it| it.is_word("VALUES")).unwrap_or(rest.len());
                self.begin(&rest[..end]);
                rest = &rest[end..];
            }
            self.is_open = statement.last().is_none_or(|token| token.text != ";");
            for row in rest.split_inclusive(|token| token.text == ")") {
                let has_document = row.iter().any(|token| token.text.contains(DOCUMENT));
                match cells(row) {
                    Some(cells) => self.waiting.push((number, cells)),
                    None if has_document => bail!(unread()),
                    None => {}
                }
                if has_document && !self.has_documents {
                    let first = self.waiting.last().map(|(_, cells)| cells.as_slice());
                    reader.layout =
                        Some(self.layout(first.unwrap_or_default()).with_context(unread)?);
                    self.has_documents = true;
                }
                ensure!(self.waiting.len() < WAITING_MAX, unread());
            }
            if self.has_documents {
                self.waiting
                    .drain(..)
                    .try_for_each(|(number, cells)| reader.row(number, &cells))?;
            }
        }
        Ok(())
    }

    fn begin(&mut self, head: &[Token<'_>]) {
        let words: Vec<_> = head.iter().map(Token::value).collect();
        if words != self.head {
            *self =
                Self { head: words, columns: cells(head).unwrap_or_default(), ..Self::default() };
        }
    }

    fn layout(&self, row: &[String]) -> Option<Layout> {
        match self.columns.is_empty() {
            true => Layout::of_row(row, ','),
            false => Layout::of_header(&self.columns, ','),
        }
    }
}

/// Returns the values between the brackets at the end of these tokens.
fn cells(all: &[Token<'_>]) -> Option<Vec<String>> {
    let (_, before) = all.split_last().filter(|(last, _)| last.text == ")")?;
    let inside = &before[before.iter().position(|token| token.text == "(")? + 1..];
    let value = |cell: &[Token<'_>]| match cell {
        [only] if only.kind != TokenKind::Symbol => Some(only.value()),
        _ => None,
    };
    inside.split(|token| token.text == ",").map(value).collect()
}
