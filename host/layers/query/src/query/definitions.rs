//! Queries on tables and views of which the cluster has only the definition.
//!
//! A module marks such a relation by returning its name with the catalog [`DEFAULT_CATALOG`]. A
//! query on it gets an empty answer with the right columns, which `mysqldump` and `LIMIT 0` need,
//! or error 1235. The engine lacks most of StarRocks' functions and clauses, so its own complaints
//! about such a query would blame the user for a correct statement.

use std::collections::BTreeSet;

use quorate_sql::{Token, TokenKind};
use quorate_wire::{DEFAULT_CATALOG, ErrorCode, Failure, Relation, Rows, errors};

use super::rewrite::Plan;
use super::{Relations, Scope, failure, tables};

/// The errors that a correct query of StarRocks can get from the engine.
const DOUBTFUL: [ErrorCode; 6] = [
    errors::SYNTAX,
    errors::UNKNOWN_FUNCTION,
    errors::WRONG_ARGUMENT_COUNT,
    errors::INVALID_ARGUMENT,
    errors::INVALID_AGGREGATE,
    errors::UNKNOWN_COLUMN,
];
/// The words that end a FROM clause.
const AFTER_FROM: &[&str] = &[
    "WHERE",
    "GROUP",
    "HAVING",
    "WINDOW",
    "QUALIFY",
    "ORDER",
    "LIMIT",
    "UNION",
    "EXCEPT",
    "INTERSECT",
    "MINUS",
    "INTO",
    "VALUES",
];
/// Tokens of StarRocks' grammar that the parser does not know in all places.
const FOREIGN: [&str; 5] = ["[", "{", "GROUPING", "SYSTEM_TIME", "MATCH"];

/// The clause that is being read inside one pair of parentheses.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Clause {
    /// No query has begun, so a FROM belongs to a function such as `EXTRACT`.
    None,
    With,
    From,
    Other,
}

/// Returns the answer of a query. Fails if it has rows although the query reads a definition.
pub(super) fn checked(plan: &Plan, rows: Rows) -> Result<Rows, Failure> {
    match plan.tables.values().find(|relation| is_definition(relation)) {
        Some(relation) if !rows.rows.is_empty() => Err(no_rows(relation, "")),
        _ => Ok(rows),
    }
}

/// Returns the error for the client of a query that has failed: that of a table which it cannot
/// read, or else `failure`. Blocks.
pub(super) fn explained(
    failure: Failure,
    sql: &str,
    scope: &Scope,
    relations: &dyn Relations,
) -> Failure {
    if !DOUBTFUL.iter().any(|code| code.number == failure.code) {
        return failure;
    }
    let Ok(tokens) = quorate_sql::tokens(sql) else { return failure };
    let mut definition = None;
    for parts in table_names(&tokens).iter().take(tables::TABLES_MAX) {
        let parts: Vec<&str> = parts.iter().map(String::as_str).collect();
        match tables::completed(&parts, scope).and_then(|name| tables::find(relations, &name)) {
            Ok(relation) => definition = definition.or(Some(relation).filter(is_definition)),
            Err(refusal) => return refusal,
        }
    }
    // Fields of structs, units and the parameters of lambdas look like unknown columns.
    let is_certain = failure.code == errors::UNKNOWN_COLUMN.number
        && !failure.message.contains('.')
        && !tokens.iter().any(|token| token.text == "(");
    let is_foreign = |it: &&Token<'_>| FOREIGN.iter().any(|one| it.text.eq_ignore_ascii_case(one));
    match (definition, tokens.iter().find(is_foreign)) {
        (Some(relation), _) if !is_certain => {
            no_rows(&relation, &format!(" ({})", failure.message))
        }
        (None, Some(token)) if failure.code == errors::SYNTAX.number => {
            failure::unsupported(&format!("this use of '{}' ({})", token.text, failure.message))
        }
        _ => failure,
    }
}

fn is_definition(relation: &Relation) -> bool {
    relation.name.catalog.as_deref() == Some(DEFAULT_CATALOG)
}

fn no_rows(relation: &Relation, detail: &str) -> Failure {
    let message = format!(
        "'{}.{}' exists, but has no rows: Quorate stores only its definition, and runs only plain \
         queries on it, whose answer is empty{detail}",
        relation.name.schema, relation.name.name
    );
    Failure::of(errors::UNSUPPORTED, message)
}

/// Returns the parts of each name in a FROM clause, without the names of common table expressions
/// and table functions. It needs no syntax tree, so it works for queries that the parser refuses.
fn table_names(tokens: &[Token<'_>]) -> BTreeSet<Vec<String>> {
    let (mut names, mut common) = (BTreeSet::new(), BTreeSet::from(["dual".to_owned()]));
    let (mut clause, mut outer) = (Clause::None, Vec::new());
    // True if the previous token announces a name.
    let mut announced = false;
    for (at, token) in tokens.iter().enumerate() {
        let is_announced = std::mem::take(&mut announced);
        let previous = at.checked_sub(1).map(|before| tokens[before]);
        if previous.is_some_and(|it| it.text == ".") {
            continue;
        }
        if token.text == "(" {
            outer.push(clause);
            announced = is_announced && clause == Clause::From;
            clause = if announced { Clause::From } else { Clause::None };
        } else if token.text == ")" {
            clause = outer.pop().unwrap_or(Clause::None);
        } else if token.text == "[" {
            outer.push(std::mem::replace(&mut clause, Clause::None));
        } else if token.text == "]" {
            // A hint stands between JOIN and the table.
            clause = outer.pop().unwrap_or(Clause::None);
            announced = at >= 3 && tokens[at - 3].is_word("JOIN");
        } else if token.text == "," {
            announced = matches!(clause, Clause::From | Clause::With);
        } else if token.is_word("WITH") && (is_announced || clause == Clause::None) {
            (clause, announced) = (Clause::With, true);
        } else if token.is_word("SELECT") || token.is_any(AFTER_FROM) {
            clause = Clause::Other;
        } else if token.is_any(&["FROM", "JOIN"]) {
            if clause != Clause::None && !previous.is_some_and(|it| it.is_word("DISTINCT")) {
                (clause, announced) = (Clause::From, true);
            }
        } else if token.is_any(&["RECURSIVE", "LATERAL"]) {
            announced = is_announced;
        } else if is_announced && clause == Clause::With {
            common.insert(token.value().to_ascii_lowercase());
        } else if is_announced {
            names.extend(name(&tokens[at..]));
        }
    }
    names.retain(|it| !matches!(&it[..], [only] if common.contains(&only.to_ascii_lowercase())));
    names
}

/// Returns the parts of the name with which `tokens` begin, unless it is that of a function.
fn name(tokens: &[Token<'_>]) -> Option<Vec<String>> {
    let mut parts = Vec::new();
    for pair in tokens.chunks(2) {
        if !matches!(pair[0].kind, TokenKind::Word | TokenKind::Quoted) {
            return None;
        }
        parts.push(pair[0].value());
        match pair.get(1).map(|next| next.text) {
            Some(".") => {}
            Some("(") => return None,
            _ => return Some(parts),
        }
    }
    None
}
