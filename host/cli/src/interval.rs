//! Times in the arguments of commands that become SQL.

use anyhow::anyhow;

/// A letter for a unit of time, and the keyword of SQL.
type Unit = (char, &'static str);

pub const SECONDS: Unit = ('s', "SECONDS");
pub const MINUTES: Unit = ('m', "MINUTES");
pub const HOURS: Unit = ('h', "HOURS");
pub const DAYS: Unit = ('d', "DAYS");

/// Converts a time such as `15m` to SQL, such as `15 MINUTES`. Only these units are accepted.
pub fn to_sql(time: &str, units: &[Unit]) -> anyhow::Result<String> {
    let found = units.iter().find_map(|(letter, unit)| {
        let count: u64 = time.strip_suffix(*letter)?.parse().ok()?;
        Some(format!("{count} {unit}"))
    });
    found.ok_or_else(|| {
        let letters: Vec<_> = units.iter().map(|(letter, _)| letter.to_string()).collect();
        let letters = letters.join(", ");
        anyhow!("invalid time '{time}': write a number and one of {letters}, such as 15m")
    })
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used)]
    use super::*;

    #[test]
    fn a_time_needs_a_number_and_a_known_unit() {
        let units = [SECONDS, MINUTES, HOURS];
        for wrong in ["", "m", "15", "-1s", "1.5h", "15 m", "3d", "5é"] {
            assert!(to_sql(wrong, &units).is_err(), "{wrong}");
        }
        for (time, written) in [("90s", "90 SECONDS"), ("15m", "15 MINUTES"), ("2h", "2 HOURS")] {
            assert_eq!(to_sql(time, &units).unwrap(), written);
        }
        assert_eq!(to_sql("90d", &[DAYS]).unwrap(), "90 DAYS");
    }
}
