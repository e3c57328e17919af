//! Refuses a snapshot whose manifest list lies in the folder of another table. Otherwise a writer
//! of table A could point A at the files of table B, which the writer may not read. A reader who
//! may read both would then get the rows of B as rows of A.
//!
//! Each commit that adds snapshots calls [`Scope::check_lists`], also one that creates its table.
//! The check looks only at locations, and reads no file.

use super::Scope;
use crate::format::metadata::properties::METADATA_PATH;
use crate::format::metadata::{Commit, Table};
use crate::format::refusal::{Reason, Refusal};
use crate::format::{branches, folders};
use crate::state::owners::path_owners::{PathOwner, PathOwners};

impl Scope<'_> {
    /// Checks the new snapshots of a commit whose result is `table`. A new table has no `id`.
    pub(super) fn check_lists(
        &self,
        id: Option<u64>,
        table: &Table<'_>,
        commit: &Commit<'_>,
    ) -> Result<(), Refusal> {
        // `PathOwners` tells for a file whose folder it lies in, from the view of this table.
        let mut path_owners = PathOwners::of_id(self.store, id);
        // `apply` decides whether the table gets the folders that this commit names.
        for folder in named_folders(table) {
            // The forks of one table lie side by side in one parent folder, one for each
            // incarnation of a branch. This check accepts that whole parent folder. Only the check
            // of a merge refuses the files of another fork.
            path_owners.add(if branches::is_in_fork(&folder) {
                folders::parent(&folder)
            } else {
                &folder
            });
        }

        for (snapshot, _, file) in commit.named_files() {
            // The first five are folders that the table has or names, or that no table has.
            // `Unknown` means that the limit of searches was reached.
            let place = match path_owners.of_file(&file) {
                PathOwner::Exclusive
                | PathOwner::Inherited
                | PathOwner::Claimed
                | PathOwner::Shared
                | PathOwner::Unowned => continue,
                PathOwner::Unknown => "one of too many different locations",
                PathOwner::Foreign => "the location of another table",
            };
            let message = format!(
                "The manifest list of snapshot {snapshot} lies in {place}. Nothing was changed. \
                 Load the table again, and write the list into its location"
            );
            return Err(Refusal::new(Reason::Argument, message));
        }
        Ok(())
    }
}

/// Returns the folders in which a document lets engines write manifests, in normal form.
pub(super) fn named_folders(table: &Table<'_>) -> Vec<String> {
    let named = [&table.location].into_iter().chain(table.properties.get(METADATA_PATH));
    named.filter_map(|url| folders::resolve(url).ok()).collect()
}
