//! The further conflicts of a merge with a [`Review`], as far as the state tells them.
//!
//! A diff compares the branch with its base, but a merge applies the branch to the lake of now.
//! So the reviewer has seen the result only if no change of the lake since the base alters what the
//! branch's changes do. Nothing is stored at the review: it does not matter whether the lake has
//! changed before or after. `prepare/table_merge/review.rs` has the checks that need documents.
//!
//! The *lake* is the main catalog, the *fork* the branch, and the *base* the state at which the
//! branch began. An object *arrives* if it takes a new name in the lake. `is_at` compares full
//! names, and `holder` finds the object that has a name.

use super::{ChangedObject, MergeSides, is_only_maintained};
use crate::state::history::notes::have_same_rows;
use crate::state::merge::Review;
use crate::state::model::Kind;
use crate::state::restore::plan::Placed;
use crate::state::restore::plan::parts::RestorePass;

/// The advice for each such conflict.
pub const CURE: &str = "so main would not get what the diff of the branch shows. Repeat the work \
                        on a new branch, or merge without a version";
/// The reason for a table or view that the branch has renamed.
pub const CHANGED_SOURCE: &str = "the branch has renamed it, and main has changed it";

impl MergeSides<'_> {
    /// Returns the reason why the lake would not get the reviewed change of an object.
    pub(super) fn review_conflict(&self, item: &ChangedObject) -> Option<String> {
        let review = self.review?;
        // Any merge refuses to drop an object that the lake has changed.
        let (Some(base), Some(lake), Some(_)) = (&item.base, &item.lake, &item.fork) else {
            return None;
        };
        let (then, now) = (&base.object, &lake.object);

        // The change would reach the readers of another name.
        if !lake.is_at(base) {
            return Some(format!("main has renamed {} to {}, {CURE}", base.name(), lake.name()));
        }

        // A rename publishes the lake's content under the new name, and not that of the base.
        if item.arrives && !is_only_maintained(&self.fork.past, then, now) {
            return Some(format!("{CHANGED_SOURCE}, {CURE}"));
        }

        let needs_rows = review == Review::ChangesAndRows && now.kind == Kind::Table;
        // `history.0` is the id of the table's list of snapshots, and `current` its head.
        if needs_rows && !have_same_rows(self.lake, now.history.0, then.current, now.current) {
            let why = "main has changed its rows, and the review relies on a number of rows from \
                       before. Repeat the work on a new branch, or check only added and deleted";
            return Some(why.to_owned());
        }
        None
    }

    /// Returns the conflict of an object for which the merge has no work, because the lake has
    /// dropped or renamed the object as the branch has. The diff still shows that change.
    pub(super) fn overtaken(
        &self,
        pass: RestorePass,
        id: u64,
    ) -> Option<(ChangedObject, Option<String>)> {
        if self.review.is_none() || pass == RestorePass::Arrivals {
            return None;
        }
        let warehouse = self.branch.warehouse;
        let base = Placed::live(self.base, warehouse, id)?;
        let lake = Placed::live(self.lake, warehouse, id);
        let fork = Placed::live(self.fork, warehouse, id);
        let why = match &fork {
            Some(fork) if !fork.is_at(&base) => "main has renamed it too",
            None if self.holder(self.lake, &base).is_some()
                && self.holder(self.fork, &base).is_none() =>
            {
                "the branch has dropped it, and main has another table or view with its name"
            }
            _ => return None,
        };
        let item = ChangedObject { base: Some(base), lake, fork, ..ChangedObject::default() };
        Some((item, Some(format!("{why}, {CURE}"))))
    }
}
