//! Reads a store as if the rows of some layers had been written to the store.
//!
//! A *layer* is a numbered set of changed rows that is stored apart from the catalog's own rows.
//! Branches and atomic publishes have layers, and their stores scan through this file. If the store
//! has `a` and `b`, and a layer deletes `b` and adds `c`, a scan returns `a` and `c`.
//!
//! A `Tail` is the last part of a stored key, as plain bytes. The *tag* is the first byte, which
//! names the kind of row.

use std::collections::BTreeMap;

use quorate_guest::store::{KEY_BYTES_MAX, PAGE_ROWS_MAX};
use quorate_guest::{Codec, Page, Table};

use crate::shared::keys::Tail;

/// Rows by the number of their layer and their key. `None` hides a row below the layer.
pub type Layers = Table<(u64, Tail), Option<Vec<u8>>>;
/// A function that works as [`quorate_guest::ReadStore::scan`].
type Scan<'a> = &'a dyn Fn(&[u8], &[u8], bool, u32) -> Page;

/// The length of the tag and the number before the key of a row.
pub const PREFIX_BYTES: usize = 9;
/// The maximum length of a key in a layer.
pub const LAYERED_BYTES_MAX: usize = KEY_BYTES_MAX - PREFIX_BYTES - 1;

/// Some layers above other rows.
pub struct Overlay<'a> {
    pub layers: Layers,
    pub numbers: &'a [u64],
    /// Reads the store that has the layers.
    pub stored: Scan<'a>,
    /// Reads the rows below the layers.
    pub below: Scan<'a>,
}

impl Overlay<'_> {
    /// Returns at most `max_rows` rows, and none only at the end of the range.
    pub fn scan(&self, low: &[u8], high: &[u8], reverse: bool, max_rows: u32) -> Page {
        let mut rows = max_rows;
        let mut page = self.merged(low, high, reverse, rows);

        // A layer may hide all rows of a page. Larger pages get past such a range in fewer reads.
        while page.pairs.is_empty()
            && let Some(next) = page.next.as_deref()
        {
            rows = PAGE_ROWS_MAX.min(2 * rows);
            let (low, high) = if reverse { (low, next) } else { (next, high) };
            page = self.merged(low, high, reverse, rows);
        }

        let kept = max_rows as usize;
        if page.pairs.len() > kept {
            // `next` is an inclusive lower bound, or in reverse an exclusive upper bound.
            let bound = if reverse { kept - 1 } else { kept };
            page.next = Some(page.pairs[bound].0.clone());
            page.pairs.truncate(kept);
        }
        page
    }

    /// Merges a page from below with one of each layer, as far as all of them reach.
    fn merged(&self, low: &[u8], high: &[u8], reverse: bool, max_rows: u32) -> Page {
        let page = (self.below)(low, high, reverse, max_rows);
        let mut rows = BTreeMap::from_iter(page.pairs);
        let mut ends = Vec::from_iter(page.next);

        for number in self.numbers {
            let [low, high] = [low, high].map(|end| {
                // With the layer's prefix, a long bound would exceed the limit on keys.
                let end = &end[..end.len().min(LAYERED_BYTES_MAX + 1)];
                self.layers.stored_key(&(*number, Tail(end.to_vec())))
            });
            let page = (self.stored)(&low, &high, reverse, max_rows);
            ends.extend(page.next.map(|next| next[PREFIX_BYTES..].to_vec()));
            for (key, value) in page.pairs {
                match Codec::unpack(&value).expect("stored values decode") {
                    Some(value) => rows.insert(key[PREFIX_BYTES..].to_vec(), value),
                    None => rows.remove(&key[PREFIX_BYTES..]),
                };
            }
        }

        // Beyond the end of the shortest page, an unread row could hide or precede those read.
        let next = if reverse { ends.into_iter().max() } else { ends.into_iter().min() };
        let mut pairs = Vec::from_iter(rows);
        pairs.retain(|(key, _)| next.as_ref().is_none_or(|next| (key < next) != reverse));
        if reverse {
            pairs.reverse();
        }
        Page { pairs, next }
    }
}
