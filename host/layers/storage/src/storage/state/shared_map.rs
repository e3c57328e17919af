//! A sorted map whose copies share memory. A copy costs little, also of a large map.

use std::collections::BTreeMap;
use std::ops::Bound::{Excluded, Included, Unbounded};
use std::sync::Arc;

use bytes::Bytes;

/// The maximum number of pairs in a page. A change of a shared page copies the page.
const PAGE_PAIRS_MAX: usize = 64;

type Page = BTreeMap<Bytes, Bytes>;

/// Keys and values, sorted by key.
#[derive(Debug, Default, Clone)]
pub struct SharedMap {
    /// The pages, by the lowest key that each of them may contain.
    pages: Arc<BTreeMap<Bytes, Arc<Page>>>,
}

impl SharedMap {
    pub fn get(&self, key: &[u8]) -> Option<&Bytes> {
        let (_, page) = self.pages.range::<[u8], _>((Unbounded, Included(key))).next_back()?;
        page.get(key)
    }

    pub fn insert(&mut self, key: Bytes, value: Bytes) {
        let at = self.page_of(&key);
        let pages = Arc::make_mut(&mut self.pages);
        let page = Arc::make_mut(pages.entry(at).or_default());
        page.insert(key, value);
        if page.len() > PAGE_PAIRS_MAX
            && let Some(middle) = page.keys().nth(PAGE_PAIRS_MAX / 2).cloned()
        {
            let upper = page.split_off(&middle);
            pages.insert(middle, Arc::new(upper));
        }
    }

    pub fn remove(&mut self, key: &[u8]) {
        let at = self.page_of(key);
        let pages = Arc::make_mut(&mut self.pages);
        if let Some(page) = pages.get_mut(&at)
            && page.contains_key(key)
        {
            Arc::make_mut(page).remove(key);
            if page.is_empty() {
                pages.remove(&at);
            }
        }
    }

    /// Returns the pairs from `low` to `high`, without `high`. `low` must not be greater.
    pub fn range<'a>(
        &'a self,
        low: &'a [u8],
        high: &'a [u8],
    ) -> impl DoubleEndedIterator<Item = (&'a Bytes, &'a Bytes)> {
        let first = self.page_of(low);
        let pages = self.pages.range::<[u8], _>((Included(&*first), Excluded(high)));
        pages.flat_map(move |(_, page)| page.range::<[u8], _>((Included(low), Excluded(high))))
    }

    pub fn iter(&self) -> impl Iterator<Item = (&Bytes, &Bytes)> {
        self.pages.values().flat_map(|page| page.iter())
    }

    /// Returns the lowest possible key of the page to which a key belongs.
    fn page_of(&self, key: &[u8]) -> Bytes {
        let below = self.pages.range::<[u8], _>((Unbounded, Included(key))).next_back();
        below.map(|(lowest, _)| lowest.clone()).unwrap_or_default()
    }
}

impl FromIterator<(Bytes, Bytes)> for SharedMap {
    fn from_iter<T: IntoIterator<Item = (Bytes, Bytes)>>(pairs: T) -> Self {
        let mut map = Self::default();
        pairs.into_iter().for_each(|(key, value)| map.insert(key, value));
        map
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_map_behaves_like_a_sorted_map_and_its_copies_do_not_change() {
        let (mut map, mut expected) = (SharedMap::default(), Page::new());
        let mut copies = Vec::new();
        for step in 0..5_000_u32 {
            // Visits 997 keys in a scattered order, several times.
            let key = Bytes::copy_from_slice(&(step * 613 % 997).to_be_bytes());
            if step % 3 == 2 {
                map.remove(&key);
                expected.remove(&key);
            } else {
                map.insert(key.clone(), Bytes::copy_from_slice(&step.to_be_bytes()));
                expected.insert(key.clone(), Bytes::copy_from_slice(&step.to_be_bytes()));
            }
            assert_eq!(map.get(&key), expected.get(&key));
            if step % 500 == 0 {
                copies.push((map.clone(), expected.clone()));
            }
        }
        copies.push((map, expected));
        for (map, expected) in &copies {
            assert!(map.iter().eq(expected));
            for (low, high) in [(0_u32, 1_u32), (5, 5), (70, 800), (996, 2_000)] {
                let (low, high) = (low.to_be_bytes(), high.to_be_bytes());
                let same = expected.range::<[u8], _>((Included(&low[..]), Excluded(&high[..])));
                assert!(map.range(&low, &high).rev().eq(same.rev()));
            }
        }
    }

    #[test]
    fn a_map_without_pairs_has_no_pages() {
        let mut map: SharedMap =
            (0..200_u8).map(|key| (Bytes::copy_from_slice(&[key]), Bytes::new())).collect();
        (0..200_u8).for_each(|key| map.remove(&[key]));
        assert!(map.pages.is_empty());
    }
}
