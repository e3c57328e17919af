//! StarRocks' rules for the functions in `PARTITION BY`.

use quorate_guest::Failure;
use quorate_sql::{
    DataType, Every, Literal, PartitionBy, PartitionItem, PartitionMethod, PartitionTerm, TimeUnit,
};

use super::key_type;
use crate::clock::unit_named;
use crate::model::Table;
use crate::schedule::is_time;
use crate::shared::refusal;

/// The functions whose values can be split into ranges.
const RANGED: [&str; 5] =
    ["date_trunc", "time_slice", "str2date", "from_unixtime", "from_unixtime_ms"];
/// Functions whose value does not follow from the row alone.
const UNSTABLE: [&str; 11] = [
    "now",
    "curdate",
    "current_date",
    "rand",
    "random",
    "uuid",
    "sum",
    "count",
    "min",
    "max",
    "avg",
];

/// Checks the functions of a new table's partitioning. Other functions than those of time are not
/// known here, so `PARTITION BY expression` accepts them.
///
/// # Errors
/// Fails if StarRocks would refuse a function, or the type of its column.
pub(super) fn check(table: &Table, by: &PartitionBy) -> Result<(), Failure> {
    for key in &by.keys {
        let PartitionTerm::Call { function, .. } = key else { continue };
        let is = |name: &&str| function.eq_ignore_ascii_case(name);
        let is_batch = |item: &PartitionItem| matches!(item, PartitionItem::Batch { .. });
        let fault = match by.method {
            PartitionMethod::List => "LIST takes only columns",
            PartitionMethod::Range if !RANGED.iter().any(is) => {
                "RANGE takes columns, str2date, from_unixtime and from_unixtime_ms"
            }
            PartitionMethod::Expression
                if is(&"time_slice") && by.partitions.iter().any(is_batch) =>
            {
                "time_slice does not allow partitions in CREATE TABLE"
            }
            _ if key.columns().is_empty() => "it uses no column",
            _ => {
                check_call(table, key)?;
                continue;
            }
        };
        return Err(refused(key, fault));
    }
    Ok(())
}

fn refused(term: &PartitionTerm, reason: &str) -> Failure {
    refusal::invalid(format!("Unsupported expression {term} in PARTITION BY: {reason}"))
}

/// Checks the arguments of a function, and those of the functions in them.
fn check_call(table: &Table, term: &PartitionTerm) -> Result<(), Failure> {
    use PartitionTerm::{Call, Column, Interval, Literal as Constant};
    let Call { function, arguments } = term else { return Ok(()) };
    // The type of an inner function's value is not known, so it fits.
    let has = |argument: &PartitionTerm, fits: &dyn Fn(&DataType) -> bool| match argument {
        Column(name) => table.column(name).is_some_and(|column| fits(&column.data_type)),
        other => matches!(other, Call { .. }),
    };
    let is_text = |own: &DataType| matches!(own, DataType::Char(_) | DataType::Varchar(_));
    let is_datetime = |own: &DataType| *own == DataType::Datetime;
    let is_number = |own: &DataType| matches!(own, DataType::Int | DataType::BigInt);
    let (fits, wanted) = match (function.to_ascii_lowercase().as_str(), &arguments[..]) {
        ("date_trunc", arguments) => (
            matches!(arguments, [_, time] if step(term).is_some_and(|every| {
                let is_short = matches!(
                    every.unit,
                    Some(TimeUnit::Hour | TimeUnit::Minute | TimeUnit::Second)
                );
                has(time, &|own| *own == DataType::Datetime || !is_short && is_time(own))
            })),
            "a unit in quotes, and a DATE or DATETIME; units below 'day' need a DATETIME",
        ),
        ("time_slice", arguments) => (
            matches!(arguments, [time, Interval(every), rest @ ..]
                if every.amount > 0 && is_floor(rest) && has(time, &is_datetime)),
            "a DATETIME, a positive INTERVAL, and at most the word floor",
        ),
        ("str2date", arguments) => (
            matches!(arguments, [text, Constant(Literal::String(_))] if has(text, &is_text)),
            "a text column, and a format in quotes",
        ),
        ("from_unixtime" | "from_unixtime_ms", arguments) => (
            matches!(arguments, [number, rest @ ..] if rest.len() <= 2 && has(number, &is_number)),
            "an INT or BIGINT",
        ),
        (name, _) if UNSTABLE.contains(&name) => {
            return Err(refused(term, "its value does not follow from the row alone"));
        }
        _ => (true, ""),
    };
    if !fits {
        return Err(refused(term, &format!("{function} takes {wanted}")));
    }
    // The parser limits the depth of this recursion.
    arguments.iter().try_for_each(|argument| check_call(table, argument))
}

/// Returns whether the last arguments of `time_slice` choose the beginning of the slice.
fn is_floor(rest: &[PartitionTerm]) -> bool {
    match rest {
        [] => true,
        [PartitionTerm::Literal(Literal::String(word))] => word.eq_ignore_ascii_case("floor"),
        _ => false,
    }
}

/// Returns the length of the periods of `date_trunc` or `time_slice`.
pub fn step(term: &PartitionTerm) -> Option<Every> {
    let PartitionTerm::Call { function, arguments } = term else { return None };
    match (function.to_ascii_lowercase().as_str(), &arguments[..]) {
        ("date_trunc", [PartitionTerm::Literal(Literal::String(unit)), _]) => {
            Some(Every { amount: 1, unit: Some(unit_named(unit)?) })
        }
        ("time_slice", [_, PartitionTerm::Interval(every), ..]) => Some(*every),
        _ => None,
    }
}

/// Returns the length of the partitions that StarRocks creates by itself for a table.
pub fn automatic_step(table: &Table) -> Option<Every> {
    let by = table.partitioning.as_ref().filter(|by| by.method == PartitionMethod::Expression)?;
    let [key] = &by.keys[..] else { return None };
    step(key)
}

/// Returns the type of the bounds, if the partitions of a table are ranges of one key.
pub fn range_type(table: &Table) -> Option<DataType> {
    let by = table.partitioning.as_ref()?;
    let [key] = &by.keys[..] else { return None };
    let is_ranged = match (by.method, key) {
        (PartitionMethod::Expression, PartitionTerm::Call { function, .. }) => {
            step(key).is_some() || function.eq_ignore_ascii_case("str2date")
        }
        (method, _) => method == PartitionMethod::Range,
    };
    is_ranged.then(|| key_type(key, table))
}
