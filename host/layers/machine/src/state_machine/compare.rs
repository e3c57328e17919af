//! Compares two states at the same LSN, row by row.
//!
//! State digests cover what was written, but not later damage on a disk. This comparison reads all
//! stored rows.

use bytes::Bytes;

use super::{keys, words};
use crate::types::{Pages, Range, View, ViewError};

/// Rows and bytes that are read at once from each state.
const PAGE_ROWS: usize = 4096;
const PAGE_BYTES: usize = 4 << 20;

/// Maximum number of differences that are listed. Further ones are only counted.
pub const DIFFERENCES_MAX: usize = 16;

/// The result of a comparison.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Compared {
    /// The number of rows that are equal in both states.
    pub equal: u64,
    /// The number of rows that differ or are missing in one state.
    pub different: u64,
    /// The first differences, at most [`DIFFERENCES_MAX`].
    pub first: Vec<Difference>,
}

/// A row that differs between two states.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Difference {
    /// The key of the row.
    pub key: Bytes,
    /// The value in the first state.
    pub one: Option<Bytes>,
    /// The value in the second state.
    pub other: Option<Bytes>,
}

/// Compares all rows except those that are local to a frontend: the change feed and the quarantine
/// mark. Calls `progress` with the number of rows compared so far.
///
/// # Errors
/// Fails if one of the states cannot be read.
pub fn compare(
    one: &dyn View,
    other: &dyn View,
    mut progress: impl FnMut(u64),
) -> Result<Compared, ViewError> {
    let mut compared = Compared::default();
    // The local rows lie between these two ranges.
    let own = Bytes::copy_from_slice(&keys::CHANGES_BEGIN[..1]);
    let ranges = [(Bytes::new(), own.clone()), (keys::end(&own), Bytes::from_static(&[0xff]))];
    for (low, high) in ranges {
        let range = Range { low: &low, high: &high, reverse: false };
        let [mut ones, mut others] =
            [one, other].map(|view| Pages::new(view, range, PAGE_ROWS, PAGE_BYTES));
        let (mut one, mut other) = (ones.next().transpose()?, others.next().transpose()?);
        while let Some(key) = one.iter().chain(&other).map(|(key, _)| key).min().cloned() {
            let [in_one, in_other] =
                [&mut one, &mut other].map(|row| row.take_if(|(head, _)| *head == key));
            if in_one.is_some() {
                one = ones.next().transpose()?;
            }
            if in_other.is_some() {
                other = others.next().transpose()?;
            }
            if in_one == in_other || differ_in_words(&in_one, &in_other) {
                compared.equal += 1;
            } else {
                compared.different += 1;
                if compared.first.len() < DIFFERENCES_MAX {
                    let [one, other] = [in_one, in_other].map(|row| row.map(|(_, value)| value));
                    compared.first.push(Difference { key, one, other });
                }
            }
            progress(compared.equal + compared.different);
        }
    }
    Ok(compared)
}

/// Returns whether two rows are equal but for the words of a refusal.
fn differ_in_words(one: &Option<(Bytes, Bytes)>, other: &Option<(Bytes, Bytes)>) -> bool {
    let [one, other] =
        [one, other].map(|row| row.as_ref().and_then(|(key, row)| words::row_without(key, row)));
    one.is_some() && one == other
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used)]
    use std::sync::Arc;

    use super::*;
    use crate::storage::state::{MemoryState, StateStore};

    fn state(rows: impl Iterator<Item = (Vec<u8>, u8)>) -> Arc<dyn View> {
        let state = MemoryState::new();
        let rows = rows.map(|(key, value)| (Bytes::from(key), Some(Bytes::from(vec![value]))));
        state.commit(rows.collect()).unwrap();
        state.view()
    }

    /// Returns more rows than a page has, before, among and after the local rows.
    fn rows() -> impl Iterator<Item = (Vec<u8>, u8)> {
        let areas = [4u8, 0x0c, 0x10];
        let row =
            |area: u8| (0..5000u32).map(move |n| ([&[area][..], &n.to_be_bytes()].concat(), 7));
        areas.into_iter().flat_map(row)
    }

    #[test]
    fn rows_that_are_missing_on_either_side_or_differ_are_found_and_a_frontends_own_are_not() {
        let key = |area: u8, n: u32| [&[area][..], &n.to_be_bytes()].concat();
        let one = state(rows().filter(|(found, _)| *found != key(4, 4999)));
        let spoilt = rows().map(|(found, value)| {
            let differs = found == key(0x10, 3) || found == key(0x0c, 8);
            (found, if differs { 8 } else { value })
        });
        let other = state(spoilt.filter(|(found, _)| *found != key(4, 0)));
        let compared = compare(&*one, &*other, |_| {}).unwrap();
        assert_eq!((compared.equal, compared.different), (9_997, 3));
        let value = |value: u8| Some(Bytes::from(vec![value]));
        let difference = |key: Vec<u8>, one, other| Difference { key: key.into(), one, other };
        let expected = [
            difference(key(4, 0), value(7), None),
            difference(key(4, 4999), None, value(7)),
            difference(key(0x10, 3), value(7), value(8)),
        ];
        assert_eq!(compared.first, expected);
        let same = compare(&*one, &*one, |_| {}).unwrap();
        assert_eq!((same.equal, same.different), (9_999, 0));
    }

    #[test]
    fn no_more_differences_are_told_than_a_person_reads() {
        let compared = compare(&*state(rows()), &*state(std::iter::empty()), |_| {}).unwrap();
        assert_eq!((compared.different, compared.first.len()), (10_000, DIFFERENCES_MAX));
    }
}
