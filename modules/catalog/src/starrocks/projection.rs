//! Derives the columns of a view from the text of its query.
//!
//! The catalog does not analyse queries. But clients want to see the columns of a view, and most
//! views select plain columns of tables. So the names of a view's columns come from the select
//! list. If an item of that list is a plain column of a table in the `FROM` clause, its type comes
//! from the table; otherwise its type is unknown. No columns are shown for a view whose query does
//! not begin with `SELECT`, or uses `*` on something other than a table or view.

use std::cell::Cell;

use quorate_guest::ReadStore;
use quorate_sql::{DataType, Token, TokenKind, tokens};

use crate::shared::model::COLUMNS_MAX;
use crate::shared::names::CATALOG;
use crate::starrocks::keys;
use crate::starrocks::model::{Database, Object, View};

/// The maximum number of tables and views that are read to derive the columns of one view. They
/// include the sources of views that the view reads. If there are more, the view has no columns
/// here. The limit also ends the search if views refer to each other in a circle.
const SOURCES_MAX: usize = 64;

/// The keywords that end the select list.
const ITEMS_END: &[&str] = &["FROM", "WHERE", "ORDER", "LIMIT", "UNION", "EXCEPT", "INTERSECT"];
/// The keywords that end the list of tables in `FROM`.
const TABLES_END: &[&str] = &[
    "WHERE",
    "GROUP",
    "HAVING",
    "QUALIFY",
    "WINDOW",
    "ORDER",
    "LIMIT",
    "UNION",
    "EXCEPT",
    "INTERSECT",
];
const SETS: &[&str] = &["UNION", "EXCEPT", "INTERSECT"];
const JOINS: &[&str] =
    &["INNER", "LEFT", "RIGHT", "FULL", "CROSS", "OUTER", "SEMI", "ANTI", "JOIN"];

/// The keywords after which a name is an operand and not an alias, as in `a AND b`.
const OPERATORS: &[&str] = &[
    "NOT", "AND", "OR", "XOR", "IS", "LIKE", "RLIKE", "REGEXP", "IN", "BETWEEN", "DIV", "MOD",
    "CASE", "WHEN", "THEN", "ELSE", "BINARY",
];
/// The keywords that can end an expression, as in `a IS NULL`. None is an alias or a column.
const NO_ALIASES: &[&str] = &["END", "NULL", "TRUE", "FALSE"];

/// A column of a view.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Output {
    /// The name of the column.
    pub name: String,
    /// The column's comment in `CREATE VIEW`; empty if there is none.
    pub comment: String,
    /// The type, if it is known.
    pub data_type: Option<DataType>,
}

/// A table or view that a query reads, with its name in the query.
struct Source {
    name: String,
    columns: Vec<Output>,
}

/// Returns the columns of a view of `database`, as far as they are known.
pub fn columns(store: &dyn ReadStore, database: &Database, view: &View) -> Vec<Output> {
    outputs(&Reading { store, left: Cell::new(SOURCES_MAX) }, database, view)
}

/// The store, and the number of tables and views that may still be read from it.
struct Reading<'s> {
    store: &'s dyn ReadStore,
    left: Cell<usize>,
}

fn outputs(reading: &Reading<'_>, database: &Database, view: &View) -> Vec<Output> {
    let found = selected(reading, database, &view.query).unwrap_or_default();
    if view.columns.is_empty() {
        return found;
    }
    let fits = found.len() == view.columns.len();
    let named = view.columns.iter().enumerate().map(|(at, column)| Output {
        name: column.name.clone(),
        comment: column.comment.clone().unwrap_or_default(),
        data_type: found.get(at).filter(|_| fits).and_then(|output| output.data_type.clone()),
    });
    named.collect()
}

/// Returns the tables and views from whose columns those of a view with this query follow: their
/// databases, if the query names them, and their names.
pub fn sources(query: &str) -> Vec<(Option<String>, String)> {
    let Ok(tokens) = tokens(query) else { return Vec::new() };
    let Some(select) = Select::parse(&tokens) else { return Vec::new() };
    let names = references(select.tables).filter_map(table_name);
    names.map(|(database, name, _)| (database, name)).collect()
}

/// The parts of a query that begins with `SELECT`.
struct Select<'t, 'a> {
    /// The select list.
    items: &'t [Token<'a>],
    /// The tables in `FROM`.
    tables: &'t [Token<'a>],
    /// Everything after the select list.
    rest: &'t [Token<'a>],
}

impl<'t, 'a> Select<'t, 'a> {
    fn parse(tokens: &'t [Token<'a>]) -> Option<Self> {
        let (first, rest) = tokens.split_first()?;
        if !first.is_word("SELECT") {
            return None;
        }
        let quantified = rest.first().is_some_and(|token| token.is_any(&["DISTINCT", "ALL"]));
        let rest = &rest[usize::from(quantified)..];
        let (items, rest) = split_outside(rest, |token| token.is_any(ITEMS_END));
        let tables = match rest.first() {
            Some(token) if token.is_word("FROM") => {
                split_outside(&rest[1..], |t| t.is_any(TABLES_END)).0
            }
            _ => &[],
        };
        Some(Self { items, tables, rest })
    }
}

fn selected(reading: &Reading<'_>, database: &Database, query: &str) -> Option<Vec<Output>> {
    let tokens = tokens(query).ok()?;
    let Select { mut items, tables, rest } = Select::parse(&tokens)?;
    let found = references(tables).map(|reference| source(reading, database, reference));
    // `None` if one of them is neither a table nor a view.
    let sources: Option<Vec<_>> = found.collect();
    // The types of a set operation depend on both sides, so they are unknown here.
    let typed = !rest.iter().any(|token| token.is_any(SETS));
    let mut outputs = Vec::new();
    while !items.is_empty() {
        let (item, rest) = split_outside(items, |token| token.text == ",");
        outputs.extend(item_outputs(query, item, sources.as_deref())?);
        if outputs.len() > COLUMNS_MAX {
            return None;
        }
        items = rest.get(1..).unwrap_or_default();
    }
    if !typed {
        outputs.iter_mut().for_each(|output| output.data_type = None);
    }
    Some(outputs)
}

/// Splits the tokens at the first one outside of parentheses for which `ends` is true.
fn split_outside<'t, 'a>(
    tokens: &'t [Token<'a>],
    ends: impl Fn(&Token<'a>) -> bool,
) -> (&'t [Token<'a>], &'t [Token<'a>]) {
    let mut open = 0_usize;
    for (at, token) in tokens.iter().enumerate() {
        match token.text {
            "(" => open += 1,
            ")" => open = open.saturating_sub(1),
            _ if open == 0 && ends(token) => return tokens.split_at(at),
            _ => {}
        }
    }
    (tokens, &[])
}

/// Returns the columns of one item of the select list, or `None` for a `*` over unknown columns.
fn item_outputs(
    query: &str,
    item: &[Token<'_>],
    sources: Option<&[Source]>,
) -> Option<Vec<Output>> {
    let (last, before) = item.split_last()?;
    let qualified = before.last().is_some_and(|token| token.text == ".");
    if last.text == "*" && (before.is_empty() || qualified) {
        let qualifier = qualified.then(|| name(before.iter().rev().nth(1)?)).flatten();
        let mut all = Vec::new();
        for source in sources? {
            if qualifier.as_ref().is_none_or(|name| source.name.eq_ignore_ascii_case(name)) {
                all.extend(source.columns.iter().cloned());
            }
        }
        return if all.is_empty() { None } else { Some(all) };
    }
    let (expression, alias) = match before.split_last() {
        Some((word, expression)) if word.is_word("AS") => (expression, Some(last.value())),
        Some((word, _)) if is_alias(last, word, before) => (before, name(last)),
        _ => (item, None),
    };
    let path = column_path(expression);
    let data_type = path.as_ref().and_then(|path| column_type(path, sources?));
    let name = alias.or_else(|| path.and_then(|path| path.last().cloned())).unwrap_or_else(|| {
        let start = expression.first().map_or(0, |token| token.start);
        let end = expression.last().map_or(start, Token::end);
        query[start..end].to_owned()
    });
    Some(vec![Output { name, comment: String::new(), data_type }])
}

/// Returns the name that a token stands for, or `None` if it cannot be a name.
fn name(token: &Token<'_>) -> Option<String> {
    matches!(token.kind, TokenKind::Word | TokenKind::Quoted).then(|| token.value())
}

/// Returns whether the last token of an item is an alias without `AS`. `word` is the token before
/// it.
fn is_alias(last: &Token<'_>, word: &Token<'_>, before: &[Token<'_>]) -> bool {
    let unit = before.iter().rev().nth(1).is_some_and(|token| token.is_word("INTERVAL"));
    let ends = match word.kind {
        TokenKind::Word => !word.is_any(OPERATORS),
        TokenKind::Symbol | TokenKind::Other => word.text == ")",
        TokenKind::Quoted | TokenKind::String | TokenKind::Number => true,
    };
    ends && !unit && name(last).is_some() && !last.is_any(NO_ALIASES)
}

/// Returns the parts of a name `a.b.c`, or `None` if the tokens are anything else.
fn column_path(tokens: &[Token<'_>]) -> Option<Vec<String>> {
    let mut path = Vec::new();
    for (at, token) in tokens.iter().enumerate() {
        match at % 2 {
            0 => path.push(name(token).filter(|_| !token.is_any(NO_ALIASES))?),
            _ if token.text == "." => {}
            _ => return None,
        }
    }
    (tokens.len() % 2 == 1).then_some(path)
}

fn column_type(path: &[String], sources: &[Source]) -> Option<DataType> {
    let (name, qualifier) = path.split_last()?;
    let qualifier = qualifier.last();
    let meant = |source: &&Source| qualifier.is_none_or(|q| source.name.eq_ignore_ascii_case(q));
    let mut columns = sources.iter().filter(meant).flat_map(|source| &source.columns);
    columns.find(|column| column.name.eq_ignore_ascii_case(name))?.data_type.clone()
}

/// Returns the tables, views and subqueries of a `FROM` clause, each with its alias.
fn references<'t, 'a>(mut tokens: &'t [Token<'a>]) -> impl Iterator<Item = &'t [Token<'a>]> {
    let joins = |token: &Token<'_>| token.text == "," || token.is_any(JOINS);
    std::iter::from_fn(move || {
        if tokens.is_empty() {
            return None;
        }
        let (reference, rest) = split_outside(tokens, joins);
        let words = rest.iter().take_while(|token| joins(token)).count();
        tokens = &rest[words..];
        Some(split_outside(reference, |token| token.is_any(&["ON", "USING"])).0)
    })
}

/// Parses `[[catalog.]database.]name [[AS] alias]`. Returns database and name, and the tokens after
/// them. Returns `None` for a subquery and for a table of another catalog.
fn table_name<'t, 'a>(
    reference: &'t [Token<'a>],
) -> Option<(Option<String>, String, &'t [Token<'a>])> {
    let dots = reference.iter().filter(|token| token.text == ".").count();
    let (path, alias) = reference.split_at_checked(2 * dots + 1)?;
    let mut path = column_path(path)?;
    let name = path.pop()?;
    let database = path.pop();
    let is_own = path.pop().is_none_or(|catalog| catalog.eq_ignore_ascii_case(CATALOG));
    is_own.then_some((database, name, alias))
}

/// Returns the table or view that a reference names, with its columns.
fn source(reading: &Reading<'_>, database: &Database, reference: &[Token<'_>]) -> Option<Source> {
    reading.left.set(reading.left.get().checked_sub(1)?);
    let (qualifier, table, alias) = table_name(reference)?;
    let other = match qualifier {
        Some(qualifier) => Some(keys::database(reading.store, &qualifier)?),
        None => None,
    };
    let database = other.as_ref().unwrap_or(database);
    let columns = match keys::object(reading.store, database.id, &table)? {
        Object::View(view) => outputs(reading, database, &view),
        Object::Table(table) => {
            let output = |column: crate::starrocks::model::Column| Output {
                name: column.name,
                comment: String::new(),
                data_type: Some(column.data_type),
            };
            table.columns.into_iter().map(output).collect()
        }
    };
    let alias = match alias {
        [] => table,
        [alias] => name(alias)?,
        [word, alias] if word.is_word("AS") => name(alias)?,
        _ => return None,
    };
    Some(Source { name: alias, columns })
}
