//! The wall clock, and the format of times in UTC.

use std::time::{SystemTime, UNIX_EPOCH};

use quorate_wire::calendar::civil_from_days;

const DAY_SECONDS: i64 = 86_400;

/// Returns this machine's clock in microseconds since 1970, or 0 if it shows an earlier time.
pub fn wall_clock_us() -> i64 {
    let since = SystemTime::now().duration_since(UNIX_EPOCH).unwrap_or_default();
    i64::try_from(since.as_micros()).unwrap_or(i64::MAX)
}

/// Formats microseconds since 1970 as `yyyy-MM-dd HH:mm:ss` in UTC, as StarRocks shows times.
pub fn format_time(us: i64) -> String {
    let seconds = us.div_euclid(1_000_000);
    let (year, month, day) = civil_from_days(seconds.div_euclid(DAY_SECONDS));
    let of_day = seconds.rem_euclid(DAY_SECONDS);
    let (hour, minute, second) = (of_day / 3600, of_day / 60 % 60, of_day % 60);
    format!("{year:04}-{month:02}-{day:02} {hour:02}:{minute:02}:{second:02}")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn times_print_as_a_calendar_shows_them() {
        for (seconds, text) in [
            (0, "1970-01-01 00:00:00"),
            (951_782_399, "2000-02-28 23:59:59"),
            (951_782_400, "2000-02-29 00:00:00"),
            (1_721_292_648, "2024-07-18 08:50:48"),
            (4_107_542_400, "2100-03-01 00:00:00"),
            (-1, "1969-12-31 23:59:59"),
        ] {
            assert_eq!(format_time(seconds * 1_000_000), text);
        }
    }
}
