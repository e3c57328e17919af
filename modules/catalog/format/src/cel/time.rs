//! Timestamps and durations, in microseconds.

use super::{Error, Result};
use crate::shared::calendar::{self, Date};
use crate::shared::zone::Zone;

pub(super) const SECOND_US: i64 = 1_000_000;
/// The methods that return a part of a timestamp.
pub(super) const PARTS: &[&str] = &[
    "getFullYear",
    "getMonth",
    "getDate",
    "getDayOfMonth",
    "getDayOfWeek",
    "getDayOfYear",
    "getHours",
    "getMinutes",
    "getSeconds",
];

pub(super) fn zone(name: &str) -> Result<Zone> {
    Zone::find(name)
        .ok_or_else(|| Error::new("the text is no time zone like Europe/Berlin or +08:00"))
}

/// Returns a part of a timestamp. In CEL only `getDate` counts from 1, and Sunday is day 0.
pub(super) fn part(name: &str, us: i64, zone: Option<Zone>) -> Option<i64> {
    let utc = us.div_euclid(SECOND_US);
    let (date, clock) = calendar::split(utc + zone.map_or(0, |zone| zone.offset(utc)));
    Some(match name {
        "getFullYear" => date.year,
        "getMonth" => date.month - 1,
        "getDate" => date.day,
        "getDayOfMonth" => date.day - 1,
        "getDayOfWeek" => (date.weekday() + 1) % 7,
        "getDayOfYear" => date.days() - Date { month: 1, day: 1, ..date }.days(),
        "getHours" => clock / 3600,
        "getMinutes" => clock / 60 % 60,
        "getSeconds" => clock % 60,
        _ => return None,
    })
}

/// Reads a time of RFC 3339.
pub(super) fn timestamp(text: &str) -> Option<i64> {
    let (local, rest) = text.split_at_checked("2030-12-31T23:59:00".len())?;
    let local = calendar::parse_datetime(local)?;
    let (fraction, offset) = rest.split_at(rest.find(['Z', '+', '-'])?);
    let offset = if offset == "Z" { 0 } else { Zone::find(offset)?.offset(local) };
    let digits = if fraction.is_empty() { "" } else { fraction.strip_prefix('.')? };
    Some((local - offset) * SECOND_US + millionths(digits)?)
}

/// Reads a duration such as `1h30m` or `-1.5s`.
pub(super) fn duration(text: &str) -> Option<i64> {
    let (sign, mut rest) = text.strip_prefix('-').map_or((1, text), |rest| (-1, rest));
    let mut sum = 0_i64;
    loop {
        let (number, tail) = rest.split_at(rest.find(|c: char| !c.is_ascii_digit() && c != '.')?);
        let (unit, tail) = tail.split_at(tail.bytes().take_while(u8::is_ascii_lowercase).count());
        let unit = match unit {
            "h" => 3600 * SECOND_US,
            "m" => 60 * SECOND_US,
            "s" => SECOND_US,
            "ms" => 1000,
            "us" => 1,
            _ => return None,
        };
        let (whole, fraction) = number.split_once('.').unwrap_or((number, ""));
        sum = sum.checked_add(whole.parse::<i64>().ok()?.checked_mul(unit)?)?;
        sum = sum.checked_add(millionths(fraction)? * unit / 1_000_000)?;
        if tail.is_empty() {
            return Some(sign * sum);
        }
        rest = tail;
    }
}

/// Reads the digits after a decimal point.
fn millionths(digits: &str) -> Option<i64> {
    let six = digits.bytes().chain([b'0'; 6]).take(6);
    let is_number = digits.bytes().all(|byte| byte.is_ascii_digit());
    is_number.then(|| six.fold(0, |sum, digit| sum * 10 + i64::from(digit - b'0')))
}
