//! Durations in properties, for example `7d`.

/// The units with their microseconds, the longest first.
const UNITS: [(&str, u64); 6] = [
    ("w", 604_800_000_000),
    ("d", 86_400_000_000),
    ("h", 3_600_000_000),
    ("m", 60_000_000),
    ("s", 1_000_000),
    ("ms", 1000),
];
/// The longest duration in microseconds, about 1000 years. Adding it to a time cannot overflow.
const MAX_US: u64 = 366_000 * 86_400_000_000;

/// Returns the microseconds of a whole number with a unit. `0` and `off` are 0. `name` is that of
/// the property.
///
/// # Errors
/// Returns the message for the user.
pub fn parse(name: &str, text: &str) -> Result<u64, String> {
    let plain = text.trim().to_ascii_lowercase();
    if plain == "0" || plain == "off" {
        return Ok(0);
    }
    let (number, unit) = plain.split_at(plain.bytes().take_while(u8::is_ascii_digit).count());
    let unit = UNITS.iter().find(|(known, _)| *known == unit.trim_start());
    let us = unit.zip(number.parse::<u64>().ok()).and_then(|((_, us), n)| n.checked_mul(*us));
    us.filter(|us| *us <= MAX_US).ok_or_else(|| {
        let shown: String = text.chars().take(100).collect();
        format!(
            "'{name}' = '{shown}' is no duration: write a whole number with ms, s, m, h, d or w, \
             for example 7d, up to 1000 years"
        )
    })
}

/// Returns a duration in the longest unit, up to days, in which it is a whole number.
pub fn text(us: u64) -> String {
    let fitting = UNITS[1..].iter().find(|(_, unit)| us.is_multiple_of(*unit));
    let (name, unit) = fitting.unwrap_or(&UNITS[5]);
    if us == 0 { "0".to_owned() } else { format!("{}{name}", us / unit) }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_duration_is_a_whole_number_with_a_unit() {
        for (given, shown) in
            [("7d", "7d"), ("2W", "14d"), ("90 m", "90m"), ("1500ms", "1500ms"), ("Off", "0")]
        {
            assert_eq!(text(parse("p", given).unwrap()), shown);
        }
        for wrong in ["", "7", "d", "-1d", "+1d", "1.5h", "1d2h", "1y", "99999999999999w", "٣d"] {
            assert!(parse("p", wrong).unwrap_err().contains("is no duration"), "{wrong}");
        }
    }
}
