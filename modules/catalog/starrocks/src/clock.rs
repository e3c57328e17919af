//! Local times of tables, in seconds since 1970 as the clocks of a time zone show them.

use quorate_sql::TimeUnit;

use crate::shared::calendar::{Date, split};
pub use crate::shared::zone::Zone;

/// The length of a day on the clock.
pub const DAY_SECONDS: i64 = 86_400;

/// Returns the time that is `amount` units later. A day that the later month lacks becomes its last
/// day.
pub fn shift(time: i64, amount: i64, unit: TimeUnit) -> i64 {
    let months = match unit {
        TimeUnit::Year => 12 * amount,
        TimeUnit::Quarter => 3 * amount,
        TimeUnit::Month => amount,
        TimeUnit::Week => return time + amount * 7 * DAY_SECONDS,
        TimeUnit::Day => return time + amount * DAY_SECONDS,
        TimeUnit::Hour => return time + amount * 3_600,
        TimeUnit::Minute => return time + amount * 60,
        TimeUnit::Second => return time + amount,
    };
    let (date, clock) = split(time);
    let last = date.month_start_after(months + 1).days() - 1;
    last.min(date.month_start_after(months).days() + date.day - 1) * DAY_SECONDS + clock
}

/// Returns the beginning of the unit that contains a time. Weeks begin on Monday.
pub fn floor(time: i64, unit: TimeUnit) -> i64 {
    let (date, clock) = split(time);
    let first_of = |month: i64| Date { month, day: 1, ..date }.days() * DAY_SECONDS;
    match unit {
        TimeUnit::Year => first_of(1),
        TimeUnit::Quarter => first_of(date.month - (date.month - 1) % 3),
        TimeUnit::Month => first_of(date.month),
        TimeUnit::Week => time - clock - date.weekday() * DAY_SECONDS,
        TimeUnit::Day => time - clock,
        TimeUnit::Hour => time - clock % 3_600,
        TimeUnit::Minute => time - clock % 60,
        TimeUnit::Second => time,
    }
}

/// Returns the unit with this name, in any case.
pub fn unit_named(name: &str) -> Option<TimeUnit> {
    TimeUnit::ALL.into_iter().find(|unit| unit.keyword().eq_ignore_ascii_case(name))
}
