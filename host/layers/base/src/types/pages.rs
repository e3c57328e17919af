//! Reads the pairs of a long range from a view, page by page.

use bytes::Bytes;

use crate::types::view::{Range, Scan, View, ViewError};

/// Pages grow up to this number of pairs.
const GROWN_ROWS_MAX: usize = 1024;

/// The pairs of a range, in scan order. Holds one page of the range in memory. After an error,
/// nothing follows.
pub struct Pages<'a> {
    view: &'a dyn View,
    low: Bytes,
    high: Bytes,
    reverse: bool,
    rows_max: usize,
    bytes_max: usize,
    page: std::vec::IntoIter<(Bytes, Bytes)>,
    done: bool,
}

impl<'a> Pages<'a> {
    /// Creates the iterator. The first page has at most `rows_max` pairs. Each further page may
    /// have twice as many as the one before, up to 1024, because a caller that needs a second page
    /// often needs many more pairs. Each page has at most `bytes_max` bytes, as in [`View::scan`].
    pub fn new(view: &'a dyn View, range: Range<'_>, rows_max: usize, bytes_max: usize) -> Self {
        let Range { low, high, reverse } = range;
        let (low, high) = (Bytes::copy_from_slice(low), Bytes::copy_from_slice(high));
        let page = Vec::new().into_iter();
        Self { view, low, high, reverse, rows_max, bytes_max, page, done: false }
    }

    fn read_page(&mut self) -> Result<(), ViewError> {
        let range = Range { low: &self.low, high: &self.high, reverse: self.reverse };
        // No page follows an error.
        self.done = true;
        let Scan { pairs, done } = self.view.scan(range, self.rows_max, self.bytes_max)?;
        match pairs.last() {
            Some((last, _)) if self.reverse => self.high = last.clone(),
            Some((last, _)) => self.low = [&last[..], &[0]].concat().into(),
            None if done => {}
            None => return Err(ViewError("a page of an unfinished range is empty".into())),
        }
        self.rows_max = self.rows_max.max(self.rows_max.saturating_mul(2).min(GROWN_ROWS_MAX));
        self.done = done;
        self.page = pairs.into_iter();
        Ok(())
    }
}

impl Iterator for Pages<'_> {
    type Item = Result<(Bytes, Bytes), ViewError>;

    fn next(&mut self) -> Option<Self::Item> {
        loop {
            if let Some(pair) = self.page.next() {
                return Some(Ok(pair));
            }
            if self.done {
                return None;
            }
            if let Err(error) = self.read_page() {
                return Some(Err(error));
            }
        }
    }
}
