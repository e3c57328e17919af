//! The names of scheduled backups, and the choices that follow from the names in a folder.
//!
//! ```text
//! quorate-<cluster>-<generation>-<tag>-<time>-<last LSN>.qbk
//! ```
//!
//! The LSN orders the backups of a series. The time does not, because a clock can be wrong.

use std::collections::BTreeMap;
use std::fmt;

use quorate_wire::calendar::days_from_civil;

use crate::types::format_time;

/// The end of the name of a backup.
const EXTENSION: &str = ".qbk";
/// The end of the name of a file on a disk that is being written.
pub(super) const UNFINISHED: &str = ".part";

/// The backups that one generation of one cluster takes.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub struct Series {
    /// The id of the cluster.
    pub cluster: u64,
    /// The generation of the cluster.
    pub generation: u64,
    /// A random number. Two restores of one backup have the same cluster and generation.
    pub tag: u32,
}

/// The name of a scheduled backup.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Name {
    /// The series that it belongs to.
    pub series: Series,
    /// The time at which it was begun, in seconds since 1970.
    pub time: i64,
    /// The last LSN in it.
    pub lsn: u64,
}

/// A file in a folder.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Stored {
    /// The name, without the folder.
    pub name: String,
    /// The size in bytes.
    pub bytes: u64,
    /// The time at which it was written, by the clock of the store, in microseconds since 1970.
    pub written_us: i64,
}

impl fmt::Display for Name {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Series { cluster, generation, tag } = self.series;
        let time = format_time(self.time.saturating_mul(1_000_000));
        let time = time.replace(['-', ':'], "").replace(' ', "T");
        write!(f, "quorate-{cluster}-{generation}-{tag:08x}-{time}Z-{}{EXTENSION}", self.lsn)
    }
}

impl Name {
    /// Parses a name. Accepts only the spelling that this program writes.
    pub fn parse(text: &str) -> Option<Self> {
        let parts: Vec<_> = text.strip_suffix(EXTENSION)?.split('-').collect();
        let ["quorate", cluster, generation, tag, time, lsn] = parts[..] else { return None };
        let series = Series {
            cluster: cluster.parse().ok()?,
            generation: generation.parse().ok()?,
            tag: u32::from_str_radix(tag, 16).ok()?,
        };
        let fields = [0..4, 4..6, 6..8, 9..11, 11..13, 13..15];
        let [year, month, day, hour, minute, second] =
            fields.map(|at| time.get(at).and_then(|digits| digits.parse::<u16>().ok()));
        let month = month.filter(|month| (1..=12).contains(month))?;
        let days = days_from_civil(year?.into(), month.into(), day.filter(|day| *day > 0)?.into());
        let time =
            ((days * 24 + i64::from(hour?)) * 60 + i64::from(minute?)) * 60 + i64::from(second?);
        let name = Self { series, time, lsn: lsn.parse().ok()? };
        (name.to_string() == text).then_some(name)
    }

    /// Returns the backups of this series with their sizes, the newest first. Returns `None` if the
    /// listing is doubtful: this backup, with so many bytes, must be the newest one in it.
    pub fn series_in(&self, bytes: u64, files: &[Stored]) -> Option<Vec<(Self, u64)>> {
        let named = files.iter().filter_map(|file| Some((Self::parse(&file.name)?, file.bytes)));
        let mut own: Vec<_> = named.filter(|(name, _)| name.series == self.series).collect();
        own.sort_by_key(|(name, _)| std::cmp::Reverse((name.lsn, name == self)));
        (own.first() == Some(&(*self, bytes))).then_some(own)
    }

    /// Returns whether a file is the rest of an earlier backup of this series that was interrupted.
    pub fn supersedes(&self, file: &str) -> bool {
        let begun = file.strip_suffix(UNFINISHED).and_then(|rest| rest.rsplit_once('.'));
        let begun = begun.and_then(|(name, _random)| Self::parse(name));
        begun.is_some_and(|begun| begun.series == self.series && begun.lsn < self.lsn)
    }
}

/// Returns the newest backup among the files of a folder, if there is one.
///
/// # Errors
/// If several clusters have written to the folder, the newest backup of each.
pub(super) fn newest(files: &[Stored]) -> Result<Option<&Stored>, Vec<&str>> {
    let mut candidates = Vec::new();
    let mut all: BTreeMap<Series, Vec<(Name, &Stored)>> = BTreeMap::new();
    for file in files.iter().filter(|file| file.name.ends_with(EXTENSION)) {
        match Name::parse(&file.name) {
            Some(name) => all.entry(name.series).or_default().push((name, file)),
            None => candidates.push(file),
        }
    }
    for series in all.values_mut() {
        series.sort_by_key(|(name, _)| name.lsn);
    }
    let lasts: Vec<_> = all.values().filter_map(|series| series.last().copied()).collect();
    if let Some((latest, file)) = lasts.iter().copied().max_by_key(|(name, _)| name.time) {
        // A generation ends before the next one begins, unless one of them is a copy for a test.
        let began = all[&latest.series][0].0.time;
        let is_rival = |name: &Name| {
            name.series != latest.series
                && (name.series.cluster != latest.series.cluster || name.time > began)
        };
        if lasts.iter().any(|(name, _)| is_rival(name)) {
            return Err(lasts.into_iter().map(|(_, file)| file.name.as_str()).collect());
        }
        candidates.push(file);
    }
    Ok(candidates.into_iter().max_by_key(|file| file.written_us))
}

#[cfg(test)]
mod tests {
    use super::*;

    const OWN: Series = Series { cluster: 7, generation: 2, tag: 0xab };

    fn name(series: Series, time: i64, lsn: u64) -> Name {
        Name { series, time, lsn }
    }

    fn files(names: &[Name]) -> Vec<Stored> {
        names
            .iter()
            .map(|name| Stored { name: name.to_string(), bytes: 9, written_us: 5 })
            .collect()
    }

    #[test]
    fn only_the_exact_spelling_is_the_name_of_a_scheduled_backup() {
        let text = "quorate-7-2-000000ab-20240718T085048Z-41.qbk";
        assert_eq!(Name::parse(text), Some(name(OWN, 1_721_292_648, 41)));
        for (from, to) in [("-41", "-041"), ("-41", "-41-copy"), (".qbk", ".qbk.1"), ("ab", "AB")] {
            assert_eq!(Name::parse(&text.replace(from, to)), None, "{to}");
        }
        let rest = format!("{text}.x1y2z3.part");
        assert!(name(OWN, 0, 42).supersedes(&rest) && !name(OWN, 0, 42).supersedes(text));
        assert!(!name(OWN, 0, 41).supersedes(&rest));
        assert!(!name(Series { tag: 1, ..OWN }, 0, 42).supersedes(&rest));
    }

    #[test]
    fn a_series_is_ordered_by_the_log_and_has_no_backups_of_others() {
        let (old, early, new) = (name(OWN, 9000, 1), name(OWN, 5, 2), name(OWN, 70, 3));
        let others = [
            Series { cluster: 8, ..OWN },
            Series { generation: 1, ..OWN },
            Series { tag: 1, ..OWN },
        ];
        let others = others.map(|series| name(series, 1, 1));
        let listed = files(&[&[early, new, old][..], &others[..]].concat());
        assert_eq!(new.series_in(9, &listed), Some(vec![(new, 9), (early, 9), (old, 9)]));
        assert_eq!(new.series_in(10, &listed), None, "the size differs");
        assert_eq!(early.series_in(9, &listed), None, "a later one exists");
        assert_eq!(name(OWN, 80, 4).series_in(9, &listed), None, "the listing lacks it");
    }

    #[test]
    fn the_newest_backup_is_chosen_only_if_one_history_wrote_the_folder() {
        let chosen = |names: &[Name]| {
            let listed = files(names);
            let found = newest(&listed).map_err(|rivals| rivals.len());
            found.map(|file| file.and_then(|file| Name::parse(&file.name)))
        };
        let (first, last) = (name(OWN, 100, 1), name(OWN, 200, 2));
        assert_eq!(chosen(&[]), Ok(None));
        assert_eq!(chosen(&[name(OWN, 9000, 1), last]), Ok(Some(last)));
        let earlier = Series { generation: 1, ..OWN };
        assert_eq!(chosen(&[name(earlier, 50, 99), first, last]), Ok(Some(last)));
        assert_eq!(chosen(&[name(earlier, 150, 99), first, last]), Err(2));
        assert_eq!(chosen(&[name(Series { cluster: 8, ..OWN }, 50, 1), last]), Err(2));
    }
}
