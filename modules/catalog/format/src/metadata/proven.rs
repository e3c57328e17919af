//! The catalog's word for a compaction, on its way from the evaluation to `apply`.

use quorate_guest::codec;

/// Says that a worker has committed a snapshot under the lease of a task, after the compactor had
/// compared the old rows with the new ones. No client of the REST protocol can say that.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Proven {
    pub task: u64,
}
codec!(struct Proven { task });
