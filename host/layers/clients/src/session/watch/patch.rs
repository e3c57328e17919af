//! Describes a result by the parts that it shares with an earlier one.
//!
//! Both texts are split at each comma, also within strings. A patch is a JSON array whose items,
//! joined by commas, give the new text. An item is new text, or a range of the old pieces.

use std::time::Instant;

use serde::Serialize;
use similar::algorithms::{Capture, Replace, diff_slices_deadline};
use similar::{Algorithm, DiffTag};

/// Maximum number of pieces of either text. It bounds the memory of a comparison.
const PIECES_MAX: usize = 250_000;

#[derive(Serialize)]
#[serde(untagged)]
enum Item {
    /// The start and the exclusive end of some old pieces.
    Kept([usize; 2]),
    New(String),
}

/// Returns a patch from `old` to `new`, if that is shorter than `new`. At the deadline, the search
/// ends, and all that it has not matched counts as new.
pub(super) fn between(old: &str, new: &str, deadline: Instant) -> Option<Vec<u8>> {
    let (old_pieces, new_pieces) = (pieces(old)?, pieces(new)?);
    let mut edits = Replace::new(Capture::new());
    let Ok(()) = diff_slices_deadline(
        Algorithm::Myers,
        &mut edits,
        &old_pieces,
        &new_pieces,
        Some(deadline),
    );

    let mut items = Vec::new();
    for edit in edits.into_inner().into_ops() {
        match edit.as_tag_tuple() {
            (DiffTag::Equal, kept, _) if !kept.is_empty() => {
                items.push(Item::Kept([kept.start, kept.end]));
            }
            (_, _, added) if !added.is_empty() => {
                items.push(Item::New(new_pieces[added].join(",")));
            }
            _ => {}
        }
    }
    serde_json::to_vec(&items).ok().filter(|patch| patch.len() < new.len())
}

fn pieces(text: &str) -> Option<Vec<&str>> {
    let pieces: Vec<_> = text.split(',').take(PIECES_MAX + 1).collect();
    if pieces.len() <= PIECES_MAX { Some(pieces) } else { None }
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used)]
    use std::time::Duration;

    use proptest::prelude::*;
    use proptest::sample::Index;
    use proptest::test_runner::RngSeed;
    use serde_json::Value;

    use super::*;

    fn never() -> Instant {
        Instant::now() + Duration::from_secs(3600)
    }

    /// Applies a patch as the manual tells a client to.
    fn applied(old: &str, patch: &[u8]) -> String {
        let pieces: Vec<_> = old.split(',').collect();
        let text_of = |item: Value| match item {
            Value::String(text) => text,
            range => {
                let [start, end]: [usize; 2] = serde_json::from_value(range).unwrap();
                pieces[start..end].join(",")
            }
        };
        let items: Vec<Value> = serde_json::from_slice(patch).unwrap();
        items.into_iter().map(text_of).collect::<Vec<_>>().join(",")
    }

    /// Returns a result with a list inside an object.
    fn seats(ids: impl IntoIterator<Item = u32>, taken: &[u32]) -> String {
        let row =
            |id: u32| format!(r#"{{"id":{id},"row":{},"taken":{}}}"#, id / 40, taken.contains(&id));
        let rows: Vec<_> = ids.into_iter().map(row).collect();
        format!(r#"{{"result":{{"count":{},"seats":[{}]}}}}"#, rows.len(), rows.join(","))
    }

    #[test]
    fn a_small_change_among_4000_rows_has_a_small_patch() {
        let old = seats(10..4010, &[]);
        let without = |gone: u32| seats((10..4010).filter(|id| *id != gone), &[]);
        let cases = [
            ("a changed row", seats(10..4010, &[2000])),
            ("two changes far apart", seats(10..4010, &[11, 4008])),
            ("a new first row", seats(9..4010, &[])),
            ("a new row in the middle", seats((10..2000).chain([9]).chain(2000..4010), &[])),
            ("no first row", without(10)),
            ("no row in the middle", without(2000)),
            ("a window that slides", seats(15..4015, &[])),
            ("a row that moves to the end", seats((11..4010).chain([10]), &[])),
        ];
        for (case, new) in cases {
            let patch = between(&old, &new, never()).unwrap();
            assert!(patch.len() < 1000, "{case}: {}", String::from_utf8_lossy(&patch));
            assert_eq!(applied(&old, &patch), new, "{case}");
        }
    }

    #[test]
    fn a_result_that_shares_little_or_has_too_many_pieces_has_no_patch() {
        assert_eq!(between("[1,2,3,4]", "[5,2,6,4]", never()), None);
        let zeros = "0,".repeat(PIECES_MAX);
        assert_eq!(between(&format!("{zeros}1"), &format!("{zeros}2"), never()), None);
    }

    proptest! {
        #![proptest_config(ProptestConfig {
            rng_seed: RngSeed::Fixed(1),
            failure_persistence: None,
            ..ProptestConfig::default()
        })]

        #[test]
        fn a_patch_gives_the_new_text_also_if_time_has_run_out(
            old in prop::collection::vec(r#"[01]?|[0-9]{20}|[,"\\é😀]{0,4}|\PC{0,8}"#, 0..200),
            edits in prop::collection::vec((any::<Index>(), 0..4_usize, r"[01,]{0,3}|\PC{0,8}"), 0..8),
            is_late in any::<bool>(),
        ) {
            let mut new = old.clone();
            for (place, removed, added) in edits {
                let start = place.index(new.len() + 1);
                new.drain(start..new.len().min(start + removed));
                new.insert(start, added);
            }
            // The shared beginning is so long that each patch is worth sending.
            let text_of = |pieces: &[String]| format!("{},{}", "x".repeat(20_000), pieces.join(","));
            let (old, new) = (text_of(&old), text_of(&new));

            let deadline = if is_late { Instant::now() } else { never() };
            prop_assert_eq!(applied(&old, &between(&old, &new, deadline).unwrap()), new);
        }
    }
}
