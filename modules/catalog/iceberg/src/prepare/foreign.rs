//! Refuses a snapshot whose manifest list lies in the folder of another table. A reader with more
//! privileges than the writer would take the rows of that table for those of this one.

use std::collections::BTreeSet;

use super::Scope;
use crate::format::branches;
use crate::format::folders::{self, is_in};
use crate::format::metadata::properties::METADATA_PATH;
use crate::format::metadata::{Commit, Table};
use crate::format::refusal::{Reason, Refusal};
use crate::state::keys::OWNERS;
use crate::state::owners::{self, Holder, Part};

impl Scope<'_> {
    /// Checks the new snapshots of a commit whose result is `table`. A new table has no `id`.
    pub(super) fn check_lists(
        &self,
        id: Option<u64>,
        table: &Table<'_>,
        commit: &Commit<'_>,
    ) -> Result<(), Refusal> {
        // `apply` decides whether the table gets the folders that this commit names.
        let named = [&table.location].into_iter().chain(table.properties.get(METADATA_PATH));
        let mut own: Vec<_> = named.filter_map(|url| folders::resolve(url).ok()).collect();
        let owner = id.and_then(|id| OWNERS.get(self.store, &id));
        own.extend(owner.into_iter().flat_map(|owner| owner.folders).map(|one| one.url));
        // Forks have no owners. A writer may have begun in an earlier life of its branch.
        let forks =
            own.first().filter(|url| branches::is_in_fork(url)).map(|it| folders::parent(it));
        let is_foreign = |url: &str| {
            let mut all = own.iter().map(String::as_str).chain(forks);
            self.is_foreign(url, &own)
                || branches::is_in_fork(url) && !all.any(|one| is_in(url, one))
        };
        let mut seen = BTreeSet::new();
        for (snapshot, _, file) in commit.named_files() {
            let folder = folder_of(&file).filter(|folder| seen.insert(folder.clone()));
            if folder.is_some_and(|folder| is_foreign(&format!("{folder}/"))) {
                let message = format!(
                    "The manifest list of snapshot {snapshot} lies in the folder of another table. \
                     Nothing was changed. Load the table again, and write the list into its folder"
                );
                return Err(Refusal::new(Reason::Argument, message));
            }
        }
        Ok(())
    }

    /// Returns whether another table has a folder around a URL that is nearer than all in `own`.
    pub(super) fn is_foreign(&self, url: &str, own: &[String]) -> bool {
        let nearest = own.iter().filter(|one| is_in(url, one)).max_by_key(|one| one.len());
        let around = |part| owners::around(self.store, part, url, nearest.map_or("", |one| one));
        [Part::Locations, Part::Paths].into_iter().flat_map(around).any(|(folder, id)| {
            let Some(other) = owners::find(self.store, id) else { return false };
            // A staged table may be this one, and any table can name an unchecked path.
            let mut same = other.folders.iter().filter(|one| one.url == folder);
            !matches!(other.holder, Holder::Staged { .. })
                && same.any(|one| !one.is_path() || one.is_checked)
        })
    }
}

/// Returns the folder of a file in normal form, as an engine finds it that follows `.` and `..`.
pub(super) fn folder_of(file: &str) -> Option<String> {
    let file = file.split(['?', '#']).next()?;
    let (start, path) = file.split_at(file.find("://").map_or(0, |at| at + "://".len()));
    let mut parts = Vec::new();
    for (at, part) in folders::parent(path).split('/').enumerate() {
        match part {
            _ if at == 0 => parts.push(part),
            "" | "." => {}
            ".." => parts.truncate((parts.len() - 1).max(1)),
            _ => parts.push(part),
        }
    }
    // A folder that no table could have lies in one that a table may have.
    let url = format!("{start}{}", parts.join("/"));
    let around = std::iter::successors(Some(&*url), |inner| Some(folders::parent(inner)));
    around.take_while(|it| !it.is_empty()).find_map(|it| folders::resolve(it).ok())
}
