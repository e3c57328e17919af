//! The positions that a module can ask for. This layer does not know how the state holds them, so
//! the caller of a module passes a lookup with the context.

use std::collections::BTreeMap;
use std::fmt;

use crate::types::ViewError;

/// The generations that led to the state which a read-only call sees.
pub trait History: Send + Sync {
    /// Returns the present generation.
    fn generation(&self) -> u64;

    /// Returns, by generation, the last LSN that is known to be part of this history. Blocks.
    ///
    /// # Errors
    /// Fails if storage cannot be read.
    fn ends(&self) -> Result<BTreeMap<u64, u64>, ViewError>;
}

impl fmt::Debug for dyn History {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("History").field("generation", &self.generation()).finish_non_exhaustive()
    }
}
