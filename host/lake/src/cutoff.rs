//! The time before which a cleanup may delete an unused file. Workers and `quorate lake clean`
//! both compute that time here, from an age that the catalog gives them.

use std::time::Duration;

use anyhow::Context;

use crate::Place;
use crate::rows::uncut;
use crate::statements::Statements;

/// Returns the time before which files have an age, in microseconds since 1970. The age counts from
/// the earliest of the clocks, so one clock that is ahead makes no file older. During a pause after
/// a leap of the time, the last trusted time is one of the clocks.
///
/// # Panics
/// If there is no clock.
pub fn before_us(clocks_us: impl IntoIterator<Item = i64>, age: Duration) -> i64 {
    let now_us = clocks_us.into_iter().min().expect("a caller has a clock of its own");
    now_us.saturating_sub(i64::try_from(age.as_micros()).unwrap_or(i64::MAX))
}

/// The protection that a catalog gives to young files.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Protection {
    /// The age below which the catalog keeps all files.
    pub min_age: Duration,
    /// The last trusted time while deletion is paused, in microseconds since 1970.
    pub paused_at_us: Option<i64>,
    /// The folders whose age of files is unknown.
    pub unclear: Vec<Unclear>,
}

/// A folder of a catalog or table with a property that may be meant to keep files, but is not
/// understood.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Unclear {
    /// The name of the catalog or table.
    pub owner: String,
    /// The folder.
    pub place: Place,
}

impl Protection {
    /// Asks for the protection of the files in the `warehouse` of a catalog. Tables of other
    /// catalogs may have folders there too.
    ///
    /// # Errors
    /// If the frontend refuses the query, or does not tell the age.
    pub async fn read(
        client: &dyn Statements,
        catalog: &str,
        warehouse: &Place,
    ) -> anyhow::Result<Self> {
        let query = "SELECT Name, Location, COALESCE(MinAgeMs, '') AS Age, \
                     COALESCE(PausedAtMs, '') AS Pause FROM quorate.warehouse_ages";
        let rows = uncut(client, query, ["Name", "Location", "Age", "Pause"]).await?;
        anyhow::ensure!(rows.iter().any(|[name, ..]| name == catalog), "the catalog was dropped");
        let mut protection = Self::default();
        for [owner, location, age_ms, paused_at_ms] in rows {
            if !paused_at_ms.is_empty() {
                let paused_at_ms: i64 = paused_at_ms.parse().context("the time of a pause")?;
                protection.paused_at_us = Some(paused_at_ms.saturating_mul(1000));
            }
            if age_ms.is_empty() {
                // No file is listed at what is no place.
                let place = Place::parse(&location).ok().filter(|place| place.is_in(warehouse));
                protection.unclear.extend(place.map(|place| Unclear { owner, place }));
            } else if owner == catalog {
                protection.min_age = Duration::from_millis(age_ms.parse().context("an age")?);
            }
        }
        Ok(protection)
    }

    /// Returns whether the catalog now keeps files that it did not keep `before`.
    pub fn has_grown(&self, before: &Self) -> bool {
        self.min_age > before.min_age
            || self.paused_at_us.is_some() && before.paused_at_us.is_none()
            || self.unclear.iter().any(|folder| !before.unclear.contains(folder))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_age_counts_from_the_earliest_clock() {
        assert_eq!(before_us([900, 500, 700], Duration::from_micros(100)), 400);
        assert!(before_us([900], Duration::MAX) < 0);
    }

    #[test]
    fn a_higher_age_a_pause_and_an_unclear_folder_each_keep_more() {
        let before = Protection::default();
        let place = Place::parse("s3://bucket/t").expect("this is a place");
        for now in [
            Protection { min_age: Duration::from_secs(1), ..before.clone() },
            Protection { paused_at_us: Some(1), ..before.clone() },
            Protection { unclear: vec![Unclear { owner: "t".into(), place }], ..before.clone() },
        ] {
            assert!(now.has_grown(&before) && !before.has_grown(&now) && !now.has_grown(&now));
        }
    }
}
