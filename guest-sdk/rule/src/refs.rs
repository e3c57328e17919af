//! The branches and tags that a change moves, and the size of the table.

use crate::Change;
use crate::json::{known, object, word};

/// A branch or tag that changes.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
#[non_exhaustive]
pub struct Ref {
    /// The name, such as `main`.
    pub name: String,
    /// `branch` or `tag`.
    pub ref_type: String,
    /// The kind of the change.
    pub action: RefAction,
    /// The id of the snapshot before the change.
    pub from: Option<String>,
    /// The id of the snapshot after the change.
    pub to: Option<String>,
    /// The number of rows before the change, if the writers have stated it.
    pub rows_before: Option<u64>,
    /// The same after the change.
    pub rows_after: Option<u64>,
}
object!(Ref {
    "name": name, "type": ref_type, "action": action, "from": from, "to": to,
    "rows-before": rows_before, "rows-after": rows_after,
});

/// The kind of change of a branch or tag.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
#[non_exhaustive]
pub enum RefAction {
    /// Creates the branch or tag. The first snapshot of a table creates `main`.
    Create,
    /// Adds new snapshots at the head of a branch.
    Advance,
    /// Sets any other snapshot, as a rollback or a fast-forward does.
    Move,
    /// Changes only the limits for expiry.
    Alter,
    /// Removes the branch or tag.
    Drop,
    /// An action of a later release.
    #[default]
    Other,
}
word!(RefAction {
    "create": Create, "advance": Advance, "move": Move, "alter": Alter, "drop": Drop,
});

/// The sizes of `main`.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
#[non_exhaustive]
pub struct Totals {
    /// The size before the change.
    pub before: Size,
    /// The size after the change.
    pub after: Size,
}
object!(Totals { "before": before, "after": after, });

/// The size of a branch, as far as its writers have stated it.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
#[non_exhaustive]
pub struct Size {
    /// The number of rows, without those that position deletes and deletion vectors remove.
    pub rows: Option<u64>,
    /// The number of data files.
    pub files: Option<u64>,
    /// The size of all files.
    pub bytes: Option<u64>,
    /// The number of position deletes.
    pub position_deletes: Option<u64>,
    /// The number of equality deletes.
    pub equality_deletes: Option<u64>,
}
object!(Size {
    "rows": rows, "files": files, "bytes": bytes, "position-deletes": position_deletes,
    "equality-deletes": equality_deletes,
});

impl Change {
    /// Returns the branches and tags that change.
    ///
    /// # Errors
    /// Returns a reason to refuse the change if the catalog has left the list out.
    pub fn refs(&self) -> Result<&[Ref], String> {
        known(self.refs.as_deref(), "branches and tags")
    }

    /// Adds the change of a `branch` or `tag`.
    #[must_use]
    pub fn with_ref(mut self, action: RefAction, ref_type: &str, name: &str) -> Self {
        let one = Ref { name: name.into(), ref_type: ref_type.into(), action, ..Ref::default() };
        self.refs.get_or_insert_default().push(one);
        self
    }
}
