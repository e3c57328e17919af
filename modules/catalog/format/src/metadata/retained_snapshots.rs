//! The snapshots that a commit wants to remove, and that stay because moments need them.

use std::collections::BTreeSet;

use quorate_guest::codec;

use super::{Commit, Table};

/// The number of snapshots that a command names.
const NAMED_MAX: usize = 100;

/// The ids of the first such snapshots.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct RetainedSnapshots {
    pub ids: Vec<i64>,
}
codec!(struct RetainedSnapshots { ids });

impl RetainedSnapshots {
    /// Compares a commit with its result.
    pub fn of(commit: &Commit<'_>, new: &Table<'_>) -> Self {
        let named: BTreeSet<_> = commit.removed_snapshots().collect();
        let ids = new.snapshots.iter().map(|one| one.id).filter(|id| named.contains(id));
        Self { ids: ids.take(NAMED_MAX).collect() }
    }
}
