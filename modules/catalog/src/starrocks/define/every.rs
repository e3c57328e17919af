//! Calculates the partitions of `START .. END .. EVERY`.

use quorate_sql::{Every, TimeUnit};

use crate::shared::calendar::{Date, split};
use crate::starrocks::scalar::Scalar;

const DAY_SECONDS: i64 = 86_400;

/// Returns the name of the partition that begins at `at`, and its end. A partition of weeks, months
/// or years ends at a calendar boundary, wherever it begins. Returns `None` if the step does not
/// fit the type of `at`.
pub(super) fn step(at: &Scalar, every: Every) -> Option<(String, Scalar)> {
    let amount =
        i64::try_from(every.amount).ok().filter(|amount| (1..=1_000_000).contains(amount))?;
    let seconds = match (at, every.unit) {
        (Scalar::Number(number), None) => {
            let next = number.checked_add(i128::from(amount))?;
            return Some((format!("p{at}").replace('-', "_"), Scalar::Number(next)));
        }
        (Scalar::Day(days), Some(_)) => days * DAY_SECONDS,
        (Scalar::Second(seconds), Some(_)) => *seconds,
        _ => return None,
    };
    let (date, clock) = split(seconds);
    let Date { year, month, day } = date;
    let name = match every.unit? {
        TimeUnit::Year => format!("p{year:04}"),
        TimeUnit::Quarter | TimeUnit::Month => format!("p{year:04}{month:02}"),
        TimeUnit::Week => format!("p{year:04}_{:02}", date.week()),
        TimeUnit::Day => format!("p{}", date.text("")),
        TimeUnit::Hour => format!("p{year:04}{month:02}{day:02}{:02}", clock / 3_600),
        TimeUnit::Minute => {
            format!("p{year:04}{month:02}{day:02}{:02}{:02}", clock / 3_600, clock / 60 % 60)
        }
        TimeUnit::Second => return None,
    };
    let midnight = |date: Date| date.days() * DAY_SECONDS;
    let next = match every.unit? {
        TimeUnit::Year => midnight(Date { year: year + amount, month: 1, day: 1 }),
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
