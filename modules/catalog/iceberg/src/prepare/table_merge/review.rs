//! Finds those conflicts of a reviewed merge that only the documents of a table show. The merge
//! applies the branch to the main catalog (the *lake*) of today, so a change there can give a
//! result that the reviewer has not seen. `state/merge/plan/review.rs` has the checks that need no
//! document.
//!
//! A *review* is a merge with `IF VERSION`: a user has read the diff of the branch, and the main
//! catalog must get just that. The diff leads from the *base*, the table when the branch began, to
//! the *fork*. *Documents* are metadata files.

use super::MergeInterruption;
use crate::format::metadata::Table;
use crate::format::metadata::properties::is_guard;
use crate::format::metadata::table_merge::{ColumnChanges, MergeDocuments};
use crate::format::refusal::{Reason, Refusal};
use crate::prepare::Scope;
use crate::prepare::appends::Halt;
use crate::prepare::commit::damaged;
use crate::prepare::meaning::remaps;
use crate::state::branches::Branch;
use crate::state::merge::plan::review::{CHANGED_SOURCE, CURE};
use crate::state::model::{Object, Properties};
use crate::state::moments::{Past, table_at};

/// Fails if the columns of one side would give the rows of the other side values that the diff has
/// not shown. A plain new column does not.
pub(super) fn check_columns(sides: MergeDocuments<'_, '_>) -> Result<(), MergeInterruption> {
    let MergeDocuments { lake, base, fork, has_lake_written, .. } = sides;

    let of_lake = ColumnChanges::between(base, lake)?;
    // `remaps` finds a new name mapping that gives older files other values.
    if of_lake.changes_values || of_lake.changes_names || remaps(base, lake) {
        return Err(outdated("main has changed its columns").into());
    }

    // `has_lake_written` means that the lake has changed rows since the base.
    if has_lake_written
        && (ColumnChanges::between(base, fork)?.changes_values || remaps(base, fork))
    {
        let why = "the branch has changed the values of a column, and main the rows";
        return Err(outdated(why).into());
    }
    Ok(())
}

impl Scope<'_> {
    /// Checks that a table which the branch has renamed still has the definition of the base. The
    /// state cannot tell: for the state, a column that is dropped and added again is the same.
    ///
    /// # Errors
    /// Fails with a conflict, or if the document is unread, gone or damaged.
    pub(in crate::prepare) fn check_renamed(
        &self,
        branch: &Branch,
        [then, now]: [&Object; 2],
    ) -> Result<(), Halt> {
        self.need_documents(&[now])?;
        let json = self.content(now).map_err(Halt::Refused)?;
        let lake = Table::parse(&json).map_err(|why| Halt::Refused(damaged(now, &why.into())))?;

        // The base has no file. It is the lake's metadata, set back to the moment at which the
        // branch began.
        let past = Past::new(self.store, branch.warehouse, branch.at.lsn);
        let base = table_at(&past, then, lake.clone()).map_err(Halt::Refused)?;
        if definition(&base) == definition(&lake) {
            return Ok(());
        }
        Err(Halt::Refused(outdated(CHANGED_SOURCE)))
    }
}

/// Returns all that a diff shows of a table, apart from its rows, branches and tags.
fn definition(table: &Table<'_>) -> ([i32; 3], u8, Properties) {
    let layout = [table.current_schema_id, table.default_spec_id, table.default_sort_order_id];
    let mut properties = table.properties.clone();
    properties.retain(|name, _| !is_guard(name));
    (layout, table.format_version, properties)
}

fn outdated(why: &str) -> Refusal {
    Refusal::new(Reason::Conflict, format!("{why}, {CURE}"))
}
