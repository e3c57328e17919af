//! The effect of a command on a disk that is nearly full.

/// The effect of a module's command on a disk that is nearly full.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Room {
    /// The command may need space, so it is refused.
    Takes,
    /// The command takes a right, a task or a pin away.
    Frees,
    /// The command takes state away, which needs room at first.
    Removes,
}
