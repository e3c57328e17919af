//! Dates of the proleptic Gregorian calendar, years 0 to 9999, without a time zone.

use std::fmt::Write as _;

use quorate_guest::calendar::{civil_from_days, days_from_civil};

const DAY_SECONDS: i64 = 86_400;

/// A date.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub struct Date {
    /// The year; 0 to 9999 if parsed from text.
    pub year: i64,
    /// The month, 1 to 12.
    pub month: i64,
    /// The day, 1 to 31.
    pub day: i64,
}

impl Date {
    /// Returns the date `days` days after 1 January 1970.
    pub fn from_days(days: i64) -> Self {
        let (year, month, day) = civil_from_days(days);
        Self { year, month, day }
    }

    /// Returns the days since 1 January 1970.
    pub fn days(self) -> i64 {
        days_from_civil(self.year, self.month, self.day)
    }

    /// Returns the first day of the month that is `months` later.
    pub fn month_start_after(self, months: i64) -> Self {
        let month = self.year * 12 + self.month - 1 + months;
        Self { year: month.div_euclid(12), month: month.rem_euclid(12) + 1, day: 1 }
    }

    /// Returns the weekday. Monday is 0.
    pub fn weekday(self) -> i64 {
        (self.days() + 3).rem_euclid(7)
    }

    /// Returns the week of the year. Weeks begin on Monday, and the first week contains 1 January.
    pub fn week(self) -> i64 {
        let first = Self { month: 1, day: 1, ..self };
        (self.days() - first.days() + first.weekday()) / 7 + 1
    }

    /// Parses `YYYY-MM-DD` (month and day may have one digit) or `YYYYMMDD`.
    pub fn parse(text: &str) -> Option<Self> {
        let digits = |part: &str| match part.bytes().all(|byte| byte.is_ascii_digit()) {
            true => part.parse::<i64>().ok(),
            false => None,
        };
        let mut parts = text.split('-');
        let (year, month, day) = match (parts.next()?, parts.next(), parts.next(), parts.next()) {
            (year, Some(month), Some(day), None) if year.len() == 4 => (year, month, day),
            (all, None, None, None) if all.len() == 8 && all.is_ascii() => {
                (&all[..4], &all[4..6], &all[6..])
            }
            _ => return None,
        };
        let date = Self { year: digits(year)?, month: digits(month)?, day: digits(day)? };
        let valid = (1..=12).contains(&date.month) && Self::from_days(date.days()) == date;
        valid.then_some(date)
    }
}

impl std::fmt::Display for Date {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str(&self.text("-"))
    }
}

impl Date {
    /// Returns year, month and day, separated by `separator`. The digits are written one by one,
    /// because formatting is many times slower and a table may have thousands of dates.
    pub fn text(self, separator: &str) -> String {
        let mut text = String::with_capacity(12);
        push_digits(&mut text, self.year, 4);
        text.push_str(separator);
        push_digits(&mut text, self.month, 2);
        text.push_str(separator);
        push_digits(&mut text, self.day, 2);
        text
    }
}

/// Appends a non-negative number with leading zeros up to `width` digits.
fn push_digits(text: &mut String, number: i64, width: u32) {
    let mut unit = 10_i64.pow(width - 1);
    while number / unit >= 10 {
        unit *= 10;
    }
    while unit > 0 {
        let digit = u8::try_from(number / unit % 10).unwrap_or_default();
        text.push(char::from(b'0' + digit));
        unit /= 10;
    }
}

/// Parses `date[ HH:MM:SS[.000000]]` to seconds since 1970. A fraction must be zero, because
/// partition bounds have none.
pub fn parse_datetime(text: &str) -> Option<i64> {
    let (date, time) = text.split_once([' ', 'T']).unwrap_or((text, ""));
    let start = Date::parse(date)?.days() * DAY_SECONDS;
    if time.is_empty() {
        return Some(start);
    }
    let (clock, fraction) = time.split_once('.').unwrap_or((time, ""));
    let mut seconds = 0;
    let mut parts = clock.split(':');
    for limit in [24, 60, 60] {
        let part = parts.next()?;
        let digits = (1..=2).contains(&part.len()) && part.bytes().all(|b| b.is_ascii_digit());
        let value = part.parse::<i64>().ok().filter(|value| digits && *value < limit)?;
        seconds = seconds * 60 + value;
    }
    let whole = parts.next().is_none() && fraction.bytes().all(|byte| byte == b'0');
    whole.then_some(start + seconds)
}

/// Formats seconds since 1970 as `YYYY-MM-DD HH:MM:SS`.
pub fn datetime_text(seconds: i64) -> String {
    let (date, clock) = split(seconds);
    let mut text = date.to_string();
    // Writing to a string cannot fail.
    let _ = write!(text, " {:02}:{:02}:{:02}", clock / 3_600, clock / 60 % 60, clock % 60);
    text
}

/// Returns the date, and the seconds since its midnight.
pub fn split(seconds: i64) -> (Date, i64) {
    (Date::from_days(seconds.div_euclid(DAY_SECONDS)), seconds.rem_euclid(DAY_SECONDS))
}

/// Formats microseconds since 1970 as `YYYY-MM-DD HH:MM:SS`, in UTC.
pub fn timestamp_text(time_us: u64) -> String {
    datetime_text(i64::try_from(time_us / 1_000_000).unwrap_or(i64::MAX / 1_000_000))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn text_that_is_no_date_is_refused() {
        for text in [
            "",
            "2024",
            "2024-13-01",
            "2024-02-30",
            "2023-02-29",
            "24-01-01",
            "2024-1-1-1",
            "2024-+1-01",
            "20240230",
            "x2024-01-01",
            "2024-00-10",
        ] {
            assert_eq!(Date::parse(text), None, "{text}");
        }
        for text in ["2024-01-01 24:00:00", "2024-01-01 1:2", "2024-01-01 00:00:00.5", "x 1:1:1"] {
            assert_eq!(parse_datetime(text), None, "{text}");
        }
    }

    #[test]
    fn times_print_as_they_were_read() {
        assert_eq!(
            datetime_text(parse_datetime("2024-2-29 23:5:09.000").unwrap()),
            "2024-02-29 23:05:09"
        );
        assert_eq!(timestamp_text(1_767_268_800_000_000), "2026-01-01 12:00:00");
        assert_eq!(Date::parse("20240229").unwrap().to_string(), "2024-02-29");
    }

    #[test]
    fn weeks_begin_on_monday_and_months_on_the_first() {
        let date = Date::parse("2024-01-31").unwrap();
        assert_eq!((date.weekday(), date.week()), (2, 5));
        assert_eq!(date.month_start_after(1).to_string(), "2024-02-01");
        assert_eq!(date.month_start_after(-1).to_string(), "2023-12-01");
    }
}
