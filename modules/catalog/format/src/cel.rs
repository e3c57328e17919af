//! A typed subset of CEL, the Common Expression Language, over a JSON document.
//!
//! [`lexer`] and [`parser`] make a [`tree`] of a text, [`checker`] compares the tree with the
//! [`Shape`] of the document, and [`evaluator`] computes the result. The state has expressions as
//! text, so each later release must accept them and give the same results.
//!
//! `docs/internals/rules.md` says why no library does this.

mod checker;
mod evaluator;
mod functions;
mod grounds;
mod lexer;
mod parser;
mod pattern;
#[cfg(test)]
mod tests;
mod time;
mod tree;
mod types;
mod value;

pub use checker::Scrutiny;
pub use types::{ObjectMembers, Shape};
pub use value::{Correction, Lazy as Document};

/// The number of characters of an expression or of a value that an error shows.
const SHOWN_CHARS_MAX: usize = 40;
/// The number of bytes that are read or copied in one step.
const STEP_BYTES: usize = 8;
/// The steps for an item of a new list or map. This price limits the memory.
const ITEM_STEPS: usize = 4;

type Result<T> = std::result::Result<T, Error>;

/// A checked expression whose value is true or false.
pub struct Condition(tree::ExpressionNode);

impl Condition {
    /// Reads an expression whose variables are the `members` of a document.
    pub fn new(text: &str, members: ObjectMembers, scrutiny: Scrutiny) -> Result<Self> {
        let mut root = parser::parse(text)?;
        checker::check(&mut root, members, scrutiny)?;
        Ok(Self(root))
    }

    /// Returns the value for a document, and takes the work from `steps`.
    pub fn holds(&self, document: &Document, steps: &mut Steps) -> Result<bool> {
        evaluator::holds(&self.0, document, steps)
    }

    /// Returns the values that decide [`holds`](Self::holds), such as `lost_rows = 4200`. The text
    /// is empty if none can be shown.
    pub fn grounds(&self, document: &Document, steps: &mut Steps) -> String {
        evaluator::grounds(&self.0, document, steps).unwrap_or_default()
    }
}

/// The work that an evaluation may still do.
pub struct Steps(pub usize);

impl Steps {
    fn take(&mut self, count: usize) -> Result<()> {
        let left = self.0.checked_sub(count);
        self.0 = left.unwrap_or(0);
        left.map(drop).ok_or_else(|| {
            let text = "the expression takes too many steps; avoid a loop inside of a loop";
            Error { kind: ErrorKind::Steps, ..Error::new(text) }
        })
    }

    fn take_bytes(&mut self, bytes: usize) -> Result<()> {
        self.take(1 + bytes / STEP_BYTES)
    }
}

/// The reason why an expression is wrong, or has no value. It quotes nothing from the document,
/// because it also reaches users who may not read the table.
#[derive(Debug, Clone)]
pub struct Error {
    pub kind: ErrorKind,
    text: String,
    /// The offset in the expression, in bytes.
    at: Option<usize>,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum ErrorKind {
    /// The evaluation has used up its steps.
    Steps,
    /// The expression reads a member of null.
    Null,
    /// The expression has an unknown variable or member.
    Name,
    Other,
}

impl Error {
    fn new(text: impl Into<String>) -> Self {
        Self { kind: ErrorKind::Other, text: text.into(), at: None }
    }

    /// Sets the place, unless the error has one.
    fn at(self, at: usize) -> Self {
        Self { at: self.at.or(Some(at)), ..self }
    }

    /// Returns the reason with its place in the expression.
    pub fn describe(&self, expression: &str) -> String {
        let (before, rest) = expression.split_at(self.at.unwrap_or(0));
        let line = before.split('\n').count();
        let column = before.chars().rev().take_while(|c| *c != '\n').count() + 1;
        let near = match rest.lines().next() {
            Some(rest) => format!("near `{}`", shown(rest)),
            None => "at the end".to_owned(),
        };
        format!("line {line}, column {column}, {near}: {}", self.text)
    }
}

/// Returns the beginning of a text, for an error.
fn shown(text: &str) -> &str {
    text.char_indices().nth(SHOWN_CHARS_MAX).map_or(text, |(end, _)| &text[..end])
}
