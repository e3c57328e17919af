//! Ends a shadow run that reads a state.

use std::sync::Arc;

use bytes::Bytes;

use super::ShouldContinue;
use crate::types::{Range, Scan, View, ViewError};

/// A view whose reads fail as soon as `goes_on` returns false. This also ends a whole migration
/// soon.
pub struct Stoppable {
    pub inner: Arc<dyn View>,
    pub goes_on: ShouldContinue,
}

impl Stoppable {
    fn check(&self) -> Result<(), ViewError> {
        if (self.goes_on)() { Ok(()) } else { Err(ViewError("the run was stopped".to_owned())) }
    }
}

impl View for Stoppable {
    fn get(&self, key: &[u8]) -> Result<Option<Bytes>, ViewError> {
        self.check()?;
        self.inner.get(key)
    }

    fn scan(&self, range: Range<'_>, rows_max: usize, bytes_max: usize) -> Result<Scan, ViewError> {
        self.check()?;
        self.inner.scan(range, rows_max, bytes_max)
    }
}
