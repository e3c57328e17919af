//! Calculates the partitions of `START .. END .. EVERY`.

use quorate_guest::{Failure, errors};
use quorate_sql::{DataType, Every, Literal, TimeUnit};

use super::expressions::automatic_step;
use super::partitions::wrong_value;
use crate::clock::{DAY_SECONDS, floor};
use crate::model::Table;
use crate::scalar::Scalar;
use crate::shared::calendar::{Date, split};
use crate::shared::refusal;

/// The maximum number of partitions that one `EVERY` creates, as in StarRocks
/// (`max_partitions_in_one_batch`).
const BATCH_MAX: usize = 4_096;

/// Returns the start of a batch, and the names and upper bounds of its ranges. `types` are those of
/// the table's partition keys.
pub(super) fn batch(
    table: &Table,
    types: &[DataType],
    [start, end]: [&Literal; 2],
    every: Every,
) -> Result<(Scalar, Vec<(String, Scalar)>), Failure> {
    let [data_type] = types else {
        return Err(refusal::invalid("EVERY needs exactly one partition column"));
    };
    let scalar = |literal: &Literal| {
        let text = literal.text().unwrap_or("NULL");
        Scalar::parse(text, data_type).ok_or_else(|| wrong_value(text, data_type))
    };
    let (start, end) = (scalar(start)?, scalar(end)?);
    if start >= end {
        return Err(refusal::invalid("START must be less than END"));
    }
    if every.amount == 0 {
        return Err(Failure::of(
            errors::NO_PARTITION_STEP,
            "The step after EVERY must be positive",
        ));
    }
    if let Some(own) = automatic_step(table) {
        check_automatic(own, every, [&start, &end])?;
    }
    let (mut at, mut ranges) = (start.clone(), Vec::new());
    while at < end {
        if ranges.len() >= BATCH_MAX {
            let message = format!("The number of batch partitions should not exceed:{BATCH_MAX}");
            return Err(refusal::invalid(message));
        }
        let (name, next) = step(&at, every).ok_or_else(|| {
            refusal::invalid(format!("EVERY ({every}) does not fit type {data_type}"))
        })?;
        at = next.min(end.clone());
        ranges.push((name, at.clone()));
    }
    Ok((start, ranges))
}

/// Checks that a batch consists of whole periods of a partition expression with the step `own`.
fn check_automatic(own: Every, every: Every, ends: [&Scalar; 2]) -> Result<(), Failure> {
    if own != every {
        let is_amount = own.unit == every.unit;
        let code = if is_amount { errors::OTHER_PARTITION_STEP } else { errors::SYNTAX };
        let message = format!("The partition expression of the table needs EVERY ({own})");
        return Err(Failure::of(code, message));
    }
    let Some(unit) = own.unit else { return Ok(()) };
    match ends.into_iter().find(|end| seconds(end).is_some_and(|time| floor(time, unit) != time)) {
        Some(end) => {
            Err(refusal::invalid(format!("'{end}' is not the beginning of a {}", unit.keyword())))
        }
        None => Ok(()),
    }
}

fn seconds(time: &Scalar) -> Option<i64> {
    match time {
        Scalar::Day(days) => Some(days * DAY_SECONDS),
        Scalar::Second(seconds) => Some(*seconds),
        Scalar::Number(_) | Scalar::Text(_) => None,
    }
}

/// Returns StarRocks' name for the partition of a unit of time that begins at `seconds`.
pub fn period_name(prefix: &str, seconds: i64, unit: TimeUnit) -> String {
    let (date, clock) = split(seconds);
    let Date { year, month, .. } = date;
    match unit {
        TimeUnit::Year => format!("{prefix}{year:04}"),
        TimeUnit::Quarter | TimeUnit::Month => format!("{prefix}{year:04}{month:02}"),
        TimeUnit::Week => format!("{prefix}{year:04}_{:02}", date.week()),
        TimeUnit::Day => format!("{prefix}{}", date.text("")),
        TimeUnit::Hour => format!("{prefix}{}{:02}", date.text(""), clock / 3_600),
        TimeUnit::Minute | TimeUnit::Second => {
            format!("{prefix}{}{:02}{:02}", date.text(""), clock / 3_600, clock / 60 % 60)
        }
    }
}

/// Returns the name of the partition that begins at `at`, and its end. A partition of weeks, months
/// or years ends at a calendar boundary, wherever it begins. Returns `None` if the step does not
/// fit the type of `at`.
fn step(at: &Scalar, every: Every) -> Option<(String, Scalar)> {
    let amount =
        i64::try_from(every.amount).ok().filter(|amount| (1..=1_000_000).contains(amount))?;
    let seconds = match (at, every.unit) {
        (Scalar::Number(number), None) => {
            let next = number.checked_add(i128::from(amount))?;
            return Some((format!("p{at}").replace('-', "_"), Scalar::Number(next)));
        }
        _ => seconds(at)?,
    };
    let (date, _) = split(seconds);
    let name = period_name("p", seconds, every.unit?);
    let midnight = |date: Date| date.days() * DAY_SECONDS;
    let next = match every.unit? {
        TimeUnit::Year => midnight(Date { year: date.year + amount, month: 1, day: 1 }),
        TimeUnit::Quarter => midnight(date.month_start_after(3 * amount)),
        TimeUnit::Month => midnight(date.month_start_after(amount)),
        TimeUnit::Week => midnight(date) + (7 * amount - date.weekday()) * DAY_SECONDS,
        TimeUnit::Day => seconds + amount * DAY_SECONDS,
        TimeUnit::Hour => seconds + amount * 3_600,
        TimeUnit::Minute => seconds + amount * 60,
        TimeUnit::Second => return None,
    };
    match at {
        Scalar::Day(_) if next % DAY_SECONDS == 0 => Some((name, Scalar::Day(next / DAY_SECONDS))),
        Scalar::Second(_) => Some((name, Scalar::Second(next))),
        _ => None,
    }
}
