//! The verdict of the expressions on a commit, on its way from the evaluation to `apply`.

use quorate_guest::codec;

/// Says that all expressions have accepted a commit during its evaluation.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Accepted {
    /// The digest of all that the verdict depends on, besides the command and its table.
    pub grounds: [u8; 16],
}
codec!(struct Accepted { grounds });
