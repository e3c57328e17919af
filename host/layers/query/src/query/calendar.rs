//! Dates and times of the Gregorian calendar, without time zones.

use quorate_wire::calendar::{civil_from_days, days_from_civil};

/// Microseconds per day.
const DAY_US: i64 = 86_400_000_000;
/// The years that MySQL can represent.
const YEARS: std::ops::RangeInclusive<i64> = 0..=9999;

/// A date with a time of day.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct CivilTime {
    /// Microseconds since 1970-01-01 00:00:00.
    us: i64,
}

impl CivilTime {
    /// Creates the time `us` microseconds after the start of 1970.
    pub(super) fn at(us: i64) -> Self {
        Self { us }
    }

    /// Returns the microseconds since the start of 1970.
    pub(super) fn us(self) -> i64 {
        self.us
    }

    /// Parses a date with or without a time: `2024-02-29`, `2024-02-29 12:30:00.5`,
    /// `2024-02-29T12:30`.
    pub(super) fn parse(text: &str) -> Option<Self> {
        let text = text.trim();
        let (date, time) = text.split_once([' ', 'T']).unwrap_or((text, ""));
        let mut parts = date.split(['-', '/']).map(|part| part.parse::<i64>().ok());
        let (year, month, day) = (parts.next()??, parts.next()??, parts.next()??);
        if parts.next().is_some() || day > days_in(year, month) || day < 1 {
            return None;
        }
        Some(Self { us: Self::civil(year, month, day)?.us + time_us(time)? })
    }

    /// Returns midnight of a day, or `None` if month or year is out of range. Does not check `day`.
    fn civil(year: i64, month: i64, day: i64) -> Option<Self> {
        if !(1..=12).contains(&month) || !YEARS.contains(&year) {
            return None;
        }
        Some(Self { us: days_from_civil(year, month, day) * DAY_US })
    }

    /// Returns the days since 1970-01-01.
    pub(super) fn days(self) -> i64 {
        self.us.div_euclid(DAY_US)
    }

    /// Returns year, month and day.
    pub(super) fn ymd(self) -> (i64, i64, i64) {
        civil_from_days(self.days())
    }

    /// Returns hour, minute, second and microsecond.
    pub(super) fn clock(self) -> (i64, i64, i64, i64) {
        let us = self.us.rem_euclid(DAY_US);
        (us / 3_600_000_000, us / 60_000_000 % 60, us / 1_000_000 % 60, us % 1_000_000)
    }

    /// Returns the weekday. 0 is Sunday.
    pub(super) fn weekday(self) -> i64 {
        (self.days() + 4).rem_euclid(7)
    }

    /// Returns the day of the year. 1 is the first of January.
    pub(super) fn day_of_year(self) -> i64 {
        let (year, ..) = self.ymd();
        Self::civil(year, 1, 1).map_or(0, |first| self.days() - first.days() + 1)
    }

    /// Returns the time `amount` units later, or `None` if MySQL cannot represent its year. If the
    /// new month is too short for the day, the result is the last day of that month.
    pub(super) fn plus(self, amount: i64, unit: Unit) -> Option<Self> {
        let moved = match unit {
            Unit::Months(months) => {
                let (year, month, day) = self.ymd();
                let months = (year * 12 + month - 1).checked_add(amount.checked_mul(months)?)?;
                let (year, month) = (months.div_euclid(12), months.rem_euclid(12) + 1);
                let midnight = Self::civil(year, month, day.min(days_in(year, month)))?;
                Self { us: midnight.us + self.us.rem_euclid(DAY_US) }
            }
            Unit::Microseconds(us) => Self { us: self.us.checked_add(amount.checked_mul(us)?)? },
        };
        YEARS.contains(&moved.ymd().0).then_some(moved)
    }

    /// Formats the date: `2024-02-29`.
    pub(super) fn date(self) -> String {
        let (year, month, day) = self.ymd();
        format!("{year:04}-{month:02}-{day:02}")
    }

    /// Formats the time: `12:30:00`.
    pub(super) fn time(self) -> String {
        let (hour, minute, second, _) = self.clock();
        format!("{hour:02}:{minute:02}:{second:02}")
    }

    /// Formats date and time: `2024-02-29 12:30:00`.
    pub(super) fn date_time(self) -> String {
        format!("{} {}", self.date(), self.time())
    }
}

/// The unit of an interval: a number of calendar months or of microseconds.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Unit {
    Months(i64),
    Microseconds(i64),
}

impl Unit {
    /// Parses the name of a unit, in any case, singular or plural.
    pub(super) fn parse(name: &str) -> Option<Self> {
        let name = name.to_ascii_lowercase();
        Some(match name.strip_suffix('s').unwrap_or(&name) {
            "year" => Self::Months(12),
            "quarter" => Self::Months(3),
            "month" => Self::Months(1),
            "week" => Self::Microseconds(7 * DAY_US),
            "day" => Self::Microseconds(DAY_US),
            "hour" => Self::Microseconds(3_600_000_000),
            "minute" => Self::Microseconds(60_000_000),
            "second" => Self::Microseconds(1_000_000),
            "millisecond" => Self::Microseconds(1000),
            "microsecond" => Self::Microseconds(1),
            _ => return None,
        })
    }
}

/// Returns the number of days of a month, or 0 if `month` is not between 1 and 12.
pub(super) fn days_in(year: i64, month: i64) -> i64 {
    let leap = year % 4 == 0 && (year % 100 != 0 || year % 400 == 0);
    match month {
        1 | 3 | 5 | 7 | 8 | 10 | 12 => 31,
        4 | 6 | 9 | 11 => 30,
        2 => 28 + i64::from(leap),
        _ => 0,
    }
}

fn time_us(text: &str) -> Option<i64> {
    if text.is_empty() {
        return Some(0);
    }
    let (clock, fraction) = text.split_once('.').unwrap_or((text, ""));
    let mut us = 0;
    for (scale, (part, bound)) in
        [3_600_000_000, 60_000_000, 1_000_000].into_iter().zip(clock.split(':').zip([24, 60, 60]))
    {
        let value: i64 = part.parse().ok().filter(|value| (0..bound).contains(value))?;
        us += value * scale;
    }
    if clock.split(':').count() > 3 || !fraction.chars().all(|c| c.is_ascii_digit()) {
        return None;
    }
    let fraction: String = fraction.chars().chain("000000".chars()).take(6).collect();
    Some(us + fraction.parse::<i64>().ok()?)
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used)]
    use super::*;

    #[test]
    fn every_day_of_four_centuries_comes_back() {
        for days in -10_000..146_097 {
            let day = CivilTime::at(days * DAY_US);
            assert_eq!(CivilTime::parse(&day.date()), Some(day));
        }
    }

    #[test]
    fn impossible_dates_are_none() {
        for text in
            ["2023-02-29", "2024-13-01", "2024-00-10", "2024-01-00", "x", "2024-01-01 25:00"]
        {
            assert_eq!(CivilTime::parse(text), None, "{text}");
        }
    }

    #[test]
    fn a_month_later_is_never_beyond_that_month() {
        let plus = |text: &str, n, unit| {
            CivilTime::parse(text).unwrap().plus(n, Unit::parse(unit).unwrap()).unwrap().date_time()
        };
        assert_eq!(plus("2024-01-31", 1, "MONTH"), "2024-02-29 00:00:00");
        assert_eq!(plus("2024-02-29 01:02:03", -1, "year"), "2023-02-28 01:02:03");
        assert_eq!(plus("2023-12-31 23:59:59", 1, "SECOND"), "2024-01-01 00:00:00");
        assert_eq!(CivilTime::parse("9999-12-31").unwrap().plus(1, Unit::Months(1)), None);
    }
}
