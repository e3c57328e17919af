//! The proof that the properties of a document steer no client of another user.

use quorate_guest::versioned;
use quorate_sql::limits::NEAR_CHARS_MAX;

/// The number of properties that were left out and that an answer names.
const NAMED_MAX: usize = 32;
/// The reason why such a property is not stored.
pub const WHY: &str = "the clients of other users would take it for a setting of their connections, \
                   credentials or code";

/// The proof that a document was checked.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Checked {
    /// The first names of the properties that were left out.
    pub left_out: Vec<String>,
}
versioned!(struct Checked { 1 = { left_out } });

impl Checked {
    pub fn without(names: &[String]) -> Self {
        Self { left_out: names.iter().take(NAMED_MAX).map(|name| short(name)).collect() }
    }

    pub fn warnings(self) -> impl Iterator<Item = String> {
        self.left_out.into_iter().map(|name| format!("Property '{name}' was removed: {WHY}"))
    }
}

/// Returns the part of a name that a message shows.
pub fn short(name: &str) -> String {
    name.chars().take(NEAR_CHARS_MAX).collect()
}
