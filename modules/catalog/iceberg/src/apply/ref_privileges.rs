//! Checks the privileges for creating and dropping the branches and tags of a catalog.
//!
//! With `ALTER` on the catalog, a user may create and drop any branch or tag. With only
//! `CREATE BRANCH`, a user may drop only the user's own, and has lower limits, so that room is left
//! for other users.
//!
//! The commands for branches and tags call these checks. The *lake* is the main catalog. The name
//! `main` needs `ALTER`, because `lake@main` otherwise means the catalog itself.

use quorate_sql::ObjectPrivilege::Alter;

use super::Change;
use super::branches::BRANCHES_MAX;
use super::moments::TAGS_MAX;
use crate::format::refusal::{Reason, Refusal};
use crate::format::versions::{MAIN, check_name};
use crate::shared::grants::Securable;
use crate::state::branches;
use crate::state::model::Warehouse;
use crate::state::moments::{JOURNALS, TAGS};
use crate::state::restore::ending::RESTORE_TAGS;

/// The maximum number of branches of one user without `ALTER`.
const USER_BRANCHES_MAX: usize = BRANCHES_MAX / 2;
/// The number of tags from which a further one needs `ALTER`.
const USERS_TAGS_MAX: u64 = TAGS_MAX / 10 * 9;

impl Change<'_> {
    fn administers(&self, lake: &Warehouse) -> bool {
        self.access().may(Alter, Securable::catalog(lake.id))
    }

    /// Checks that the caller may create a branch or tag with this name.
    pub(super) fn check_naming(&self, lake: &Warehouse, name: &str) -> Result<(), Refusal> {
        // Needs `CREATE BRANCH` or `ALTER` on the catalog.
        self.access().check_branching(lake.id, &lake.name)?;
        if name != MAIN || self.administers(lake) {
            return Ok(());
        }
        let message = format!(
            "Access denied; readers of {}@{MAIN} would no longer get the catalog. Choose another name",
            lake.name
        );
        Err(Refusal::new(Reason::Denied, message))
    }

    /// Warns if a new branch or tag is named `main`, because `lake@main` has meant the catalog
    /// itself until now.
    pub(super) fn note_name(&mut self, lake: &Warehouse, name: &str) {
        if name == MAIN {
            let catalog = &lake.name;
            self.notes.push(format!(
                "{catalog}@{MAIN} means {catalog} itself whenever no branch or tag has this name. \
                 Choose another name"
            ));
        }
    }

    /// Checks that the caller may change a branch or tag that is not the caller's own.
    pub(super) fn check_foreign(
        &self,
        lake: &Warehouse,
        what: &str,
        owner: &str,
    ) -> Result<(), Refusal> {
        if self.administers(lake) {
            return Ok(());
        }
        let message = format!(
            "Access denied; the {what} belongs to {owner}. Use another name, or ask a user with \
             the ALTER privilege on CATALOG {}",
            lake.name
        );
        Err(Refusal::new(Reason::Denied, message))
    }

    /// Checks that a caller without `ALTER` leaves room for the branches of others.
    pub(super) fn check_branch_share(&self, lake: &Warehouse) -> Result<(), Refusal> {
        let own =
            branches::all(self.store, lake.id).filter(|it| it.creator == self.context.caller.id);
        if self.administers(lake) || own.count() < USER_BRANCHES_MAX {
            return Ok(());
        }
        let message =
            format!("You have {USER_BRANCHES_MAX} branches in this catalog. Drop one first");
        Err(Refusal::new(Reason::TooLarge, message))
    }

    /// Checks that the caller may create a tag with this name.
    pub(super) fn check_new_tag(&self, warehouse: u64, name: &str) -> Result<(), Refusal> {
        let lake = self.warehouse(warehouse)?;
        self.check_naming(&lake, name)?;
        // The journal is the catalog's record of the moments that it keeps, and counts the tags.
        let tags = JOURNALS.get(self.store, &warehouse).map_or(0, |journal| journal.tags);
        if tags < USERS_TAGS_MAX || self.administers(&lake) {
            return Ok(());
        }
        let message = format!(
            "The catalog has {tags} tags, and keeps the rest for administrators. Drop one first"
        );
        Err(Refusal::new(Reason::TooLarge, message))
    }

    /// Checks that the caller may drop a tag.
    pub(super) fn check_own_tag(&self, warehouse: u64, name: &str) -> Result<(), Refusal> {
        let lake = self.warehouse(warehouse)?;
        self.access().check_branching(lake.id, &lake.name)?;
        check_name("tag", name)?;

        let Some(tag) = TAGS.get(self.store, &(warehouse, name.to_owned())) else { return Ok(()) };
        let what = format!("tag {name}");

        // The user who has merged or restored must not be able to take away the undo.
        // `RESTORE_TAGS` marks the tags that merges and restores have created.
        if RESTORE_TAGS.contains(self.store, &(warehouse, tag.user.clone(), name.to_owned())) {
            self.check_foreign(&lake, &what, "a merge or restore")?;
        } else if tag.user != self.context.caller.name {
            self.check_foreign(&lake, &what, &tag.user)?;
        }
        Ok(())
    }
}
