//! The names of the properties that steer maintenance, and their misspellings.

use super::metadata::properties::{CHECK_APPENDS, MERGE_APPENDS};

/// The property of a catalog with the time for which it keeps all moments.
pub const RETENTION: &str = "history.retention";
/// The property that switches maintenance on or off.
pub const SWITCH: &str = "maintenance";
/// The property with the time that the slowest writer takes.
pub const LONGEST_WRITE: &str = "maintenance.longest-write";
pub const INTERVAL: &str = "maintenance.interval";
pub const CLEAN_INTERVAL: &str = "maintenance.clean-interval";
pub const SEARCH_INTERVAL: &str = "maintenance.search-interval";
pub const FILE_AGE: &str = "maintenance.min-file-age";
pub const SMALL_FILES: &str = "maintenance.min-small-files";
pub const LONGEST_PAUSE: &str = "maintenance.longest-pause";
pub const SNAPSHOT_AGE: &str = "history.expire.max-snapshot-age-ms";
pub const SNAPSHOTS_KEPT: &str = "history.expire.min-snapshots-to-keep";
pub const REF_AGE: &str = "history.expire.max-ref-age-ms";
/// The properties that only a catalog has, because a clean is for all of it.
pub const OF_CATALOG: [&str; 4] = [CLEAN_INTERVAL, SEARCH_INTERVAL, FILE_AGE, LONGEST_WRITE];
/// The properties that decide which snapshots expire.
pub const OF_EXPIRY: [&str; 4] = [SNAPSHOT_AGE, SNAPSHOTS_KEPT, REF_AGE, LONGEST_PAUSE];
/// The number of wrong letters up to which a name is taken for that of a setting.
pub const SLIPS_MAX: usize = 2;

/// Returns the setting that a name spells or misspells.
pub fn resembled(name: &str) -> Option<&'static str> {
    let start = name.get(..3)?;
    let others = [SWITCH, INTERVAL, SMALL_FILES, RETENTION, CHECK_APPENDS, MERGE_APPENDS];
    others.into_iter().chain(OF_CATALOG).chain(OF_EXPIRY).find(|right| {
        start.eq_ignore_ascii_case(&right[..3])
            && is_near(name.as_bytes(), right.as_bytes(), SLIPS_MAX)
    })
}

/// Returns whether at most so many wrong, missing, extra or swapped letters make the difference.
/// Each commit asks this many times, and the whole edit distance would cost more than the commit.
pub fn is_near(name: &[u8], right: &[u8], slips: usize) -> bool {
    if name.len().abs_diff(right.len()) > slips {
        return false;
    }
    let same = name.iter().zip(right).take_while(|(a, b)| a.to_ascii_lowercase() == **b).count();
    let (name, right) = (&name[same..], &right[same..]);
    let rest = |own: usize, other: usize| is_near(&name[own..], &right[other..], slips - 1);
    match (name, right) {
        ([], _) | (_, []) => true,
        _ if slips == 0 => false,
        ([a, b, ..], [c, d, ..]) if [*b, *a].eq_ignore_ascii_case(&[*c, *d]) && rest(2, 2) => true,
        _ => rest(1, 1) || rest(1, 0) || rest(0, 1),
    }
}

#[cfg(test)]
proptest::proptest! {
    #[test]
    fn nearness_is_that_of_the_edit_distance(name in "[abcA]{0,6}", right in "[abc]{0,6}") {
        let distance = strsim::osa_distance(&name.to_ascii_lowercase(), &right);
        for slips in 0..=SLIPS_MAX {
            assert_eq!(is_near(name.as_bytes(), right.as_bytes(), slips), distance <= slips);
        }
    }
}
