//! Analyses the query of a view: checks its syntax and its names, and derives its columns.
//!
//! One pass over the tokens does all this, without a syntax tree. Only the select list is read out
//! of order, after the `FROM` clause that gives its names a meaning.
//!
//! No valid query of StarRocks may be refused. So functions, the types of operands and the rules of
//! aggregation are not checked, and a type that is in doubt is unknown.

use std::cell::Cell;
use std::collections::BTreeSet;

use quorate_guest::Failure;
use quorate_sql::{ObjectName, Token, stored_tokens};

use self::scope::Scope;
pub use self::types::Type;
use crate::shared::grants::Securable;
use crate::shared::refusal;

mod call;
mod cursor;
mod expression;
mod from;
mod scope;
mod select;
mod types;

/// The maximum nesting of subqueries, joins in parentheses and expressions. The stack of a module
/// is small. Chains of operators, joins and unions are not nested.
const DEPTH_MAX: usize = 128;
/// The maximum number of columns that all tables, subqueries and select lists of a query have
/// together. Each `*` can double the columns, so the length of the text does not bound the work.
const COLUMNS_READ_MAX: usize = 200_000;
/// The maximum effort of an analysis: the bytes of names and types that it copies, and the names
/// that it compares. Each short reference can mean a long name, or one of thousands of tables.
const EFFORT_MAX: usize = 32 << 20;

type Result<T> = std::result::Result<T, Failure>;

/// The columns of a table or query.
#[derive(Debug, Clone, Default)]
pub struct Shape {
    /// The names and types of the known columns.
    pub columns: Vec<(String, Type)>,
    /// True if there may be more columns. Then each name is accepted.
    pub open: bool,
}

impl Shape {
    /// Returns the shape of a table of which nothing is known.
    pub fn unknown() -> Self {
        Self { columns: Vec::new(), open: true }
    }
}

/// The table or view for a name in a query.
#[derive(Clone)]
pub struct Found {
    /// The columns.
    pub shape: Shape,
    /// The database, if it is known.
    pub database: Option<String>,
    /// The object, unless it is a table of the system.
    pub on: Option<Securable>,
    /// The text to write before the name, so that it means the same in each session.
    pub qualifier: String,
}

impl Found {
    /// Returns a table that is no object of privileges.
    pub fn of(shape: Shape) -> Self {
        Self { shape, database: None, on: None, qualifier: String::new() }
    }
}

/// Finds the table for a name, or fails.
pub type Finder<'a> = &'a mut dyn FnMut(&ObjectName) -> Result<Found>;

/// The result of an analysis.
pub struct Analysed {
    /// The columns of the query.
    pub shape: Shape,
    /// The query with the qualifiers of its tables, and with columns in place of the stars that
    /// make its result. So it keeps its meaning when a table gets more columns.
    pub query: String,
    /// The columns of tables and views that the query uses.
    pub used: BTreeSet<(Securable, String)>,
    /// The names with the hint `[_SYNC_MV_]`, which the finder was not asked for.
    pub rollups: Vec<ObjectName>,
    /// True for one `SELECT` from one table, without `HAVING` and `LIMIT`.
    pub is_simple: bool,
}

/// The state of an analysis.
struct Analyser<'a> {
    text: &'a str,
    tokens: Vec<Token<'a>>,
    /// For each token that opens a bracket, the index of the one that closes it.
    closers: Vec<usize>,
    /// The index of the current token.
    at: usize,
    depth: usize,
    find: Finder<'a>,
    /// True for [`outline`].
    is_outline: bool,
    /// The names that expressions can use, the innermost last.
    scopes: Vec<Scope>,
    /// The tables of `WITH` clauses, the innermost last.
    common: Vec<(String, Shape)>,
    /// Ranges of bytes in the text, each with its replacement.
    edits: Vec<(usize, usize, String)>,
    used: BTreeSet<(Securable, String)>,
    rollups: Vec<ObjectName>,
    columns_read: usize,
    effort: Cell<usize>,
    selects: usize,
    is_simple: bool,
}

/// Analyses a query.
///
/// # Errors
/// Fails if the query is broken or too large, if a column is unknown or ambiguous, or if `find`
/// fails.
pub fn analyse<'a>(text: &'a str, find: Finder<'a>) -> Result<Analysed> {
    run(text, find, false)
}

/// Returns the columns of a query that was stored without an analysis, as far as they are known.
///
/// It accepts unknown columns. It asks `find` only for the plain tables of a `SELECT` with which
/// the query begins, because the author of such a view needed no privilege on any other table.
pub fn outline<'a>(text: &'a str, find: Finder<'a>) -> Shape {
    run(text, find, true).map_or_else(|_| Shape::unknown(), |analysed| analysed.shape)
}

fn run<'a>(text: &'a str, find: Finder<'a>, is_outline: bool) -> Result<Analysed> {
    let tokens = stored_tokens(text).map_err(|error| refusal::invalid(error.to_string()))?;
    let mut analyser = Analyser {
        text,
        tokens,
        closers: Vec::new(),
        at: 0,
        depth: 0,
        find,
        is_outline,
        scopes: Vec::new(),
        common: Vec::new(),
        edits: Vec::new(),
        used: BTreeSet::new(),
        rollups: Vec::new(),
        columns_read: 0,
        effort: Cell::new(0),
        selects: 0,
        is_simple: true,
    };
    analyser.match_brackets()?;
    let shape = analyser.query(true)?;
    if analyser.at < analyser.tokens.len() {
        return Err(analyser.expected("the end of the query"));
    }
    let Analyser { mut edits, used, rollups, is_simple, selects, .. } = analyser;
    edits.sort_by_key(|(start, ..)| *start);
    let (mut query, mut copied) = (String::new(), 0);
    for (start, end, replacement) in &edits {
        query.extend([&text[copied..*start], replacement]);
        copied = *end;
    }
    query.push_str(&text[copied..]);
    Ok(Analysed { shape, query, used, rollups, is_simple: is_simple && selects == 1 })
}

impl Analyser<'_> {
    /// Calls a function that may recurse. Fails if [`DEPTH_MAX`] such calls are running.
    fn nested<T>(&mut self, read: impl FnOnce(&mut Self) -> Result<T>) -> Result<T> {
        if self.depth >= DEPTH_MAX {
            return Err(refusal::invalid(format!(
                "The query is nested more than {DEPTH_MAX} deep: move a part into another view"
            )));
        }
        self.depth += 1;
        let result = read(self);
        self.depth -= 1;
        result
    }

    /// Counts effort. Fails beyond [`EFFORT_MAX`].
    fn spend(&self, effort: usize) -> Result<()> {
        self.effort.set(self.effort.get().saturating_add(effort));
        match self.effort.get() > EFFORT_MAX {
            true => Err(refusal::invalid(
                "The query has too many tables, or repeats long names or large types too often: \
                 give long expressions an alias, or move a part into another view",
            )),
            false => Ok(()),
        }
    }

    /// Counts columns. Fails beyond [`COLUMNS_READ_MAX`].
    fn count(&mut self, columns: usize) -> Result<()> {
        self.columns_read += columns;
        match self.columns_read > COLUMNS_READ_MAX {
            true => Err(refusal::invalid(format!(
                "The tables and subqueries of the query have more than {COLUMNS_READ_MAX} columns: \
                 move a part into another view"
            ))),
            false => Ok(()),
        }
    }
}
