//! The kinds of values that properties have.

use std::fmt::{self, Display, Formatter};

use crate::shared::calendar::parse_datetime;

/// The maximum length of a name in a property, in bytes. A name can be part of a key of the store.
const NAME_BYTES_MAX: usize = 256;
/// The units of durations. An `s` may follow each.
const UNITS: [&str; 7] = ["year", "month", "week", "day", "hour", "minute", "second"];
/// The methods of compression.
const COMPRESSIONS: &str = "LZ4, LZ4_FRAME, ZSTD, ZLIB, SNAPPY";
/// The highest level of ZSTD.
const ZSTD_LEVEL_MAX: i64 = 22;

/// The values that a property can have. `Display` describes them for a message.
#[derive(Debug, Clone, Copy)]
pub enum Values {
    /// Any text.
    Text,
    /// The name of something. It can be empty.
    Name,
    /// `true` or `false`, in any case.
    Boolean,
    /// One of these words, in any case.
    Words(&'static str),
    /// A whole number from the first to the second.
    Integer(i64, i64),
    /// A positive whole number, or -1 for no limit.
    Limit,
    /// A number from the first to the second.
    Fraction(f64, f64),
    /// A date with or without a time.
    Datetime,
    /// Numbers with units, such as `1 year 6 months`. It can be empty.
    Duration,
    /// A method of compression, or `zstd(level)`.
    Compression,
    /// Labels of nodes, such as `rack:a, zone:*`. It can be empty.
    Labels,
}

impl Values {
    /// Returns whether a text is one of the values.
    pub fn admit(self, text: &str) -> bool {
        match self {
            Self::Text => true,
            Self::Name => text.len() <= NAME_BYTES_MAX,
            Self::Boolean => Self::Words("true, false").admit(text),
            Self::Words(words) => words.split(", ").any(|word| word.eq_ignore_ascii_case(text)),
            Self::Integer(low, high) => text.parse().is_ok_and(|n| (low..=high).contains(&n)),
            Self::Limit => text.parse().is_ok_and(|n: i32| n > 0 || n == -1),
            Self::Fraction(low, high) => {
                text.trim().parse().is_ok_and(|n| (low..=high).contains(&n))
            }
            Self::Datetime => parse_datetime(text).is_some(),
            Self::Duration => is_duration(&text.to_ascii_lowercase()),
            Self::Compression => {
                let text = text.to_ascii_lowercase();
                match text.strip_prefix("zstd(").and_then(|rest| rest.strip_suffix(')')) {
                    Some(level) => Self::Integer(1, ZSTD_LEVEL_MAX).admit(level),
                    None => Self::Words(COMPRESSIONS).admit(&text),
                }
            }
            Self::Labels => text.is_empty() || text.split(',').all(is_label),
        }
    }
}

fn is_duration(text: &str) -> bool {
    let mut rest = text.trim();
    // Each round consumes a number and a unit, so the loop ends.
    while !rest.is_empty() {
        let digits = rest.bytes().take_while(u8::is_ascii_digit).count();
        let unit = UNITS.iter().find_map(|unit| rest[digits..].trim_start().strip_prefix(unit));
        let Some(after) = unit.filter(|_| digits > 0) else { return false };
        rest = after.strip_prefix('s').unwrap_or(after).trim_start();
    }
    true
}

fn is_label(text: &str) -> bool {
    let is_word = |word: &str| {
        let allowed = |byte: u8| matches!(byte, b'a'..=b'z' | b'0'..=b'9' | b'_');
        !word.is_empty() && word.bytes().all(allowed)
    };
    match text.split_once(':') {
        Some((key, value)) => is_word(key.trim()) && (value.trim() == "*" || is_word(value.trim())),
        None => text.trim() == "*",
    }
}

impl Display for Values {
    fn fmt(&self, f: &mut Formatter<'_>) -> fmt::Result {
        match self {
            Self::Text => f.write_str("any text"),
            Self::Name => write!(f, "a name of at most {NAME_BYTES_MAX} bytes"),
            Self::Boolean => f.write_str("true or false"),
            Self::Words(words) => write!(f, "one of {words}"),
            Self::Integer(i64::MIN, _) => f.write_str("a whole number"),
            Self::Integer(low, i64::MAX) => write!(f, "a whole number of at least {low}"),
            Self::Integer(low, high) => write!(f, "a whole number from {low} to {high}"),
            Self::Limit => f.write_str("a positive whole number, or -1 for no limit"),
            Self::Fraction(low, high) => write!(f, "a number from {low} to {high}"),
            Self::Datetime => f.write_str("a time such as 2030-01-31 12:00:00"),
            Self::Duration => f.write_str("a duration such as 7 days"),
            Self::Compression => {
                write!(f, "one of {COMPRESSIONS}, or ZSTD(1) to ZSTD({ZSTD_LEVEL_MAX})")
            }
            Self::Labels => f.write_str("labels such as rack:a, zone:*"),
        }
    }
}
