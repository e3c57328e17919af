//! The rules for generated columns.
//!
//! Their expressions are stored as text. [`scan`] finds the columns and calls in them. The type of
//! an expression is known only if it is a column, a `CAST` or a call of a function in [`RESULTS`];
//! any type is accepted for the others.

use quorate_guest::Failure;
use quorate_sql::{DataType, Token, TokenKind, data_type, quote_ident, stored_tokens};

use self::scan::{Use, closing};
use super::Columns;
use crate::model::{Column, Table};
use crate::shared::names::fold;
use crate::shared::refusal;

mod scan;

/// The functions that need more than one row.
const AGGREGATES: &str = "any_value approx_count_distinct approx_top_k array_agg array_agg_distinct \
    array_unique_agg avg bitmap_agg bitmap_intersect bitmap_union bitmap_union_count \
    bitmap_union_int corr count count_if covar_pop covar_samp group_concat hll_raw_agg hll_union \
    hll_union_agg intersect_count map_agg max max_by min min_by multi_distinct_count \
    multi_distinct_sum ndv percentile_approx percentile_cont percentile_disc percentile_union \
    retention std stddev stddev_pop stddev_samp sum var_pop var_samp variance variance_pop \
    variance_samp window_funnel";

/// The types of results, and the functions that return nothing else.
const RESULTS: [(&str, &str); 6] = [
    ("varchar", "concat concat_ws date_format get_json_string lower ltrim md5 replace rtrim"),
    ("varchar", "split_part substr substring trim upper"),
    (
        "tinyint or smallint or int or bigint",
        "array_length char_length datediff day get_json_int hour length minute month year",
    ),
    ("double or decimal", "array_avg get_json_double"),
    ("date or datetime", "date_trunc str2date str_to_date to_date"),
    ("json", "json_array json_object json_query parse_json"),
];

fn has(names: &str, token: &Token<'_>) -> bool {
    names.split(' ').any(|name| token.is_word(name))
}

/// Returns a failure for each generated column that breaks a rule.
pub fn faults(table: &Table) -> Vec<Failure> {
    let Some(first) = table.columns.iter().position(|column| column.generated.is_some()) else {
        return Vec::new();
    };
    let columns = super::by_name(table);
    let last_ordinary = table.columns.iter().rposition(|column| column.generated.is_none());
    let mut faults = Vec::new();
    for (at, column) in table.columns.iter().enumerate().skip(first) {
        let Some(expression) = &column.generated else { continue };
        if last_ordinary.is_some_and(|last| at < last) {
            faults.push(refused(column, "must come after all ordinary columns"));
        }
        faults.extend(check(&columns, column, expression).err());
    }
    faults
}

fn refused(column: &Column, why: &str) -> Failure {
    refusal::invalid(format!("Generated column '{}' {why}", column.name))
}

fn check(columns: &Columns<'_>, column: &Column, expression: &str) -> Result<(), Failure> {
    let refuse = |why: String| Err(refused(column, &why));
    let tokens = stored_tokens(expression).unwrap_or_default();
    for found in scan::uses(&tokens, columns) {
        match found {
            Use::Column(_, other) if other.generated.is_some() => {
                return refuse(format!("cannot refer to the generated column '{}'", other.name));
            }
            Use::Column(_, other) if other.auto_increment => {
                return refuse(format!(
                    "cannot refer to the AUTO_INCREMENT column '{}'",
                    other.name
                ));
            }
            Use::Call(function) if has(AGGREGATES, &function) => {
                return refuse(format!("cannot call the aggregate function {}", function.text));
            }
            Use::Rows => return refuse("cannot have a window function or a query".to_owned()),
            Use::Unknown(name) => {
                let name = super::properties::shown(&name.value());
                return refuse(format!("refers to '{name}', which is no column of the table"));
            }
            Use::Column(..) | Use::Call(_) => {}
        }
    }
    let own = kind(&column.data_type);
    match result(columns, expression, &tokens) {
        Some(types) if types.split(" or ").all(|name| name != own) => refuse(format!(
            "has the type {own}, but its expression has {types}: change the type, or use CAST"
        )),
        _ => Ok(()),
    }
}

/// Returns the name of a type. The types of text match each other.
fn kind(data_type: &DataType) -> &'static str {
    if matches!(data_type, DataType::Char(_)) { "varchar" } else { data_type.data_type() }
}

/// Returns the names of the types that an expression can have, or `None` if they are unknown.
fn result(columns: &Columns<'_>, text: &str, tokens: &[Token<'_>]) -> Option<&'static str> {
    // Parentheses around the whole expression stand at both of its ends. If one of these is closed
    // earlier, the rest has none of the forms below.
    let around = tokens.iter().zip(tokens.iter().rev());
    let around = around.take_while(|(first, last)| (first.text, last.text) == ("(", ")")).count();
    match tokens.get(around..tokens.len() - around)? {
        [name] if matches!(name.kind, TokenKind::Word | TokenKind::Quoted) => {
            columns.get(&fold(&name.value())).map(|column| kind(&column.data_type))
        }
        [function, call @ ..] if closing(call).is_some_and(|at| at + 1 == call.len()) => {
            if !function.is_word("CAST") {
                return RESULTS.iter().find(|(_, names)| has(names, function)).map(|own| own.0);
            }
            let from = call.iter().rfind(|token| token.is_word("AS"))?.end();
            data_type(&text[from..call.last()?.start]).ok().as_ref().map(kind)
        }
        _ => None,
    }
}

/// Returns the places at which an expression refers to the column `name`.
fn places<'t>(columns: &Columns<'_>, expression: &'t str, name: &str) -> Vec<Token<'t>> {
    let uses = scan::uses(&stored_tokens(expression).unwrap_or_default(), columns);
    let place = |found| match found {
        Use::Column(token, column) if column.name.eq_ignore_ascii_case(name) => Some(token),
        _ => None,
    };
    uses.into_iter().filter_map(place).collect()
}

/// Returns the columns by name if the table has generated ones, so that others pay nothing.
fn columns_if_needed(table: &Table) -> Option<Columns<'_>> {
    table.columns.iter().any(|column| column.generated.is_some()).then(|| super::by_name(table))
}

/// Fails if another column is generated from the column `name`. `change` is for the message.
///
/// # Errors
/// Names the generated column.
pub fn check_unused(table: &Table, name: &str, change: &str) -> Result<(), Failure> {
    let Some(columns) = columns_if_needed(table) else { return Ok(()) };
    let uses = |column: &&Column| {
        let expression = column.generated.as_deref().unwrap_or_default();
        !column.name.eq_ignore_ascii_case(name) && !places(&columns, expression, name).is_empty()
    };
    match table.columns.iter().find(uses) {
        Some(user) => Err(refused(user, &format!("refers to '{name}', which cannot be {change}"))),
        None => Ok(()),
    }
}

/// Gives a column its new name in all expressions. The column itself still has the old one.
pub fn rename(table: &mut Table, from: &str, to: &str) {
    let Some(columns) = columns_if_needed(table) else { return };
    let renamed = |expression: &str| {
        let (mut text, mut end) = (String::new(), 0);
        for token in places(&columns, expression, from) {
            text.extend([&expression[end..token.start], &quote_ident(to)]);
            end = token.end();
        }
        text + &expression[end..]
    };
    let all: Vec<_> =
        table.columns.iter().map(|own| own.generated.as_deref().map(renamed)).collect();
    for (column, expression) in table.columns.iter_mut().zip(all) {
        column.generated = expression;
    }
}
