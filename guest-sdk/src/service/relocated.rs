//! Reads and deletes ranges while the host moves converted tables into their place.

use quorate_wire::migration::{Relocation, Segment};

use crate::store::{Deletion, Page, ReadStore, WriteStore};

/// Returns the two ends of a segment in the store.
fn stored_ends(Segment { prefix, low, high }: &Segment) -> (Vec<u8>, Vec<u8>) {
    ([prefix, &low[..]].concat(), [prefix, &high[..]].concat())
}

/// Works as [`ReadStore::scan`].
pub(super) fn scan(
    store: &(impl ReadStore + ?Sized),
    relocation: &Relocation,
    (low, high): (&[u8], &[u8]),
    reverse: bool,
    max_rows: u32,
) -> Page {
    let mut segments = relocation.segments(low, high);
    if reverse {
        segments.reverse();
    }

    let mut pairs = Vec::new();
    for segment in segments {
        // After a full page, one more row tells whether the range goes on.
        let wanted = max_rows - pairs.len() as u32;
        let (low, high) = stored_ends(&segment);
        let page = store.scan(&low, &high, reverse, wanted.max(1));
        if wanted == 0 && !page.pairs.is_empty() {
            return Page { pairs, next: Some(if reverse { segment.high } else { segment.low }) };
        }

        let plain = |key: Vec<u8>| key[segment.prefix.len()..].to_vec();
        pairs.extend(page.pairs.into_iter().map(|(key, value)| (plain(key), value)));
        if page.next.is_some() {
            return Page { pairs, next: page.next.map(plain) };
        }
    }
    Page { pairs, next: None }
}

/// Works as [`WriteStore::delete_some`].
pub(super) fn delete_some(
    store: &mut (impl WriteStore + ?Sized),
    relocation: &Relocation,
    (low, high): (&[u8], &[u8]),
    rows_max: u32,
) -> Deletion {
    let mut rows = 0;
    for segment in relocation.segments(low, high) {
        let (low, high) = stored_ends(&segment);
        let wanted = rows_max - rows as u32;
        if wanted == 0 {
            if store.scan(&low, &high, false, 1).pairs.is_empty() {
                continue;
            }
            return Deletion { rows, next: Some(segment.low) };
        }

        let deletion = store.delete_some(&low, &high, wanted);
        rows += deletion.rows;
        if let Some(next) = deletion.next {
            return Deletion { rows, next: Some(next[segment.prefix.len()..].to_vec()) };
        }
    }
    Deletion { rows, next: None }
}
