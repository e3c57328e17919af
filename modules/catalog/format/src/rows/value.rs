//! The values of the types whose bounds are exact: numbers, dates and timestamps.

use crate::metadata::Primitive::{
    self, Date, Decimal, Double, Float, Int, Long, Timestamp, TimestampNs, Timestamptz,
    TimestamptzNs,
};
use crate::shared::calendar::{self, datetime_text, parse_datetime};

const DAY_SECONDS: i128 = 86_400;

/// A value. Only values of the same column can be compared.
#[derive(Debug, Clone, Copy, PartialEq, PartialOrd)]
pub enum Value {
    /// A number of the type's smallest units.
    Units(i128),
    /// Any floating-point number but NaN.
    Real(f64),
}

/// Returns the number of decimal places of a timestamp's seconds.
fn places(kind: &Primitive) -> Option<u8> {
    match kind {
        Timestamp | Timestamptz => Some(6),
        TimestampNs | TimestamptzNs => Some(9),
        _ => None,
    }
}

fn power(places: u8) -> i128 {
    10_i128.pow(places.into())
}

/// Returns a decimal number in units of its last place, unless the number has further places.
fn scaled(text: &str, scale: u8) -> Option<i128> {
    let (whole, fraction) = text.split_once('.').unwrap_or((text, ""));
    let (fraction, scale) = (fraction.trim_end_matches('0'), usize::from(scale));
    let is_valid = fraction.len() <= scale && text.contains(|c: char| c.is_ascii_digit());
    format!("{whole}{fraction:0<scale$}").parse().ok().filter(|_| is_valid)
}

impl Value {
    fn real(number: f64) -> Option<Self> {
        (!number.is_nan()).then_some(Self::Real(number))
    }

    /// Reads a constant of a condition.
    pub fn parse(text: &str, kind: &Primitive) -> Option<Self> {
        Some(Self::Units(match kind {
            Int | Long => scaled(text, 0)?,
            Decimal(_, scale) => scaled(text, *scale)?,
            // The column has the nearest number of its own type.
            Float => return Self::real(text.parse::<f32>().ok()?.into()),
            Double => return Self::real(text.parse().ok()?),
            Date => calendar::Date::parse(text)?.days().into(),
            _ => {
                let (seconds, fraction) = text.split_once('.').unwrap_or((text, ""));
                let places = places(kind)?;
                let fraction = scaled(&format!("0.{fraction}"), places)?;
                i128::from(parse_datetime(seconds)?) * power(places) + fraction
            }
        }))
    }

    /// Reads a bound, as appendix D of the table specification defines them. The length tells the
    /// type that the column had before a widening.
    pub fn of_bound(bytes: &[u8], kind: &Primitive) -> Option<Self> {
        let (four, eight) = (bytes.try_into().ok(), bytes.try_into().ok());
        let narrow = four.map(|four| i128::from(i32::from_le_bytes(four)));
        let wide = eight.map(|eight| i128::from(i64::from_le_bytes(eight)));
        Some(Self::Units(match kind {
            Int | Long => narrow.or(wide)?,
            Date => narrow?,
            Float | Double => {
                let narrow = four.map(|four| f64::from(f32::from_le_bytes(four)));
                return Self::real(narrow.or(eight.map(f64::from_le_bytes))?);
            }
            Decimal(..) => {
                let (first, rest) = bytes.split_first().filter(|_| bytes.len() <= 16)?;
                let first = i128::from(first.cast_signed());
                rest.iter().fold(first, |sum, byte| (sum << 8) | i128::from(*byte))
            }
            _ => {
                let day = DAY_SECONDS * power(places(kind)?);
                wide.or(narrow.map(|days| days * day))?
            }
        }))
    }

    /// Returns a JSON number, or a JSON string in the form of RFC 3339. Infinities, and years that
    /// lack four digits, have no such form.
    pub fn json(self, kind: &Primitive) -> Option<String> {
        const SECONDS: std::ops::Range<i64> = -62_167_219_200..253_402_300_800;
        let units = match self {
            Self::Real(number) => return number.is_finite().then(|| format!("{number:?}")),
            Self::Units(units) => units,
        };
        let time = |seconds: i128| {
            let seconds = i64::try_from(seconds).ok().filter(|it| SECONDS.contains(it))?;
            Some(datetime_text(seconds).replace(' ', "T"))
        };
        Some(match (kind, places(kind)) {
            (Decimal(_, scale @ 1..), _) => {
                let (sign, width) = (if units < 0 { "-" } else { "" }, usize::from(*scale));
                let (whole, fraction) = (units / power(*scale), units % power(*scale));
                format!("{sign}{}.{:0width$}", whole.abs(), fraction.abs())
            }
            (Date, _) => format!("\"{}Z\"", time(units * DAY_SECONDS)?),
            (_, Some(places)) => {
                let (unit, width) = (power(places), usize::from(places));
                format!("\"{}.{:0width$}Z\"", time(units.div_euclid(unit))?, units.rem_euclid(unit))
            }
            _ => units.to_string(),
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn constants_and_bounds_agree_also_after_a_widening() {
        let cases: [(_, _, &[u8], _); 9] = [
            (Long, "-2.0", &(-2_i32).to_le_bytes(), "-2"),
            (Long, "9223372036854775807", &i64::MAX.to_le_bytes(), "9223372036854775807"),
            (Decimal(9, 2), "-.5", &[0xce], "-0.50"),
            (Decimal(38, 2), "1.28", &[0, 0x80], "1.28"),
            (Float, "0.1", &0.1_f32.to_le_bytes(), "0.10000000149011612"),
            (Double, "0", &(-0_f32).to_le_bytes(), "-0.0"),
            (Date, "1969-12-31", &[0xff; 4], "1969-12-31T00:00:00Z"),
            (Timestamptz, "1969-12-31 23:59:59.999999", &[0xff; 8], "1969-12-31T23:59:59.999999Z"),
            (TimestampNs, "1970-01-02", &[1, 0, 0, 0], "1970-01-02T00:00:00.000000000Z"),
        ];
        for (kind, text, bound, json) in cases {
            let value = Value::of_bound(bound, &kind).unwrap();
            assert_eq!(Value::parse(text, &kind), Some(value), "{text}");
            assert_eq!(value.json(&kind).unwrap().trim_matches('"'), json);
        }
    }

    #[test]
    fn nothing_is_rounded_or_guessed() {
        for (kind, text) in [(Int, "0.5"), (Decimal(5, 1), ""), (Double, "NaN"), (Date, "7")] {
            assert_eq!(Value::parse(text, &kind), None, "{text}");
        }
        for (kind, bytes) in [(Long, 3), (Decimal(38, 0), 17), (Double, 8), (Primitive::String, 8)]
        {
            assert_eq!(Value::of_bound(&vec![0xff; bytes], &kind), None, "{kind}");
        }
    }
}
