//! The steps in which a commit on a branch differs from a commit in the main catalog (the *lake*).
//!
//! A table on a branch shares its older files with the lake, and engines delete files without
//! asking the catalog. So [`fence`] refuses each commit after which an engine could delete those
//! files. A *fork* is the table on the branch once it has had a commit there. An *incarnation* is
//! the branch from one merge to the next, and has its own locations.

use std::borrow::Cow;

use super::Scope;
use super::metadata::Metadata;
use crate::apply::branches::run::check_properties;
use crate::format::branches::incarnation_of;
use crate::format::folders;
use crate::format::metadata::Commit;
use crate::format::metadata::properties::PATHS;
use crate::format::refusal::{Reason, Refusal};
use crate::state::branches::{self, Branch, layer};
use crate::state::keys::SNAPSHOTS;
use crate::state::model::{Object, Properties, Warehouse};

pub(super) mod deletes;
mod uploads;

impl<'a> Scope<'a> {
    /// Works as [`metadata`](Self::metadata), also for a table or view that a branch inherits.
    pub(crate) fn shown_metadata(
        &self,
        warehouse: &Warehouse,
        object: &Object,
    ) -> Result<Option<Cow<'a, [u8]>>, Refusal> {
        // Until its first commit on the branch, a table's metadata is derived from the lake's file.
        let shown = |document| branches::shown(self.store, (warehouse, object), document);
        self.metadata(&object.metadata)?.map(shown).transpose()
    }

    /// Removes each location in the lake's folders from the request for a new table or view on a
    /// branch. The new object then gets a folder of the branch, which the client learns from the
    /// answer.
    pub(super) fn keep_to_branch(
        &self,
        warehouse: &Warehouse,
        location: &mut Option<String>,
        properties: &mut Properties,
    ) {
        let Some(branch) = branches::of(self.store, warehouse) else { return };
        location.take_if(|location| branch.is_of_lake(location));
        // `PATHS` are the properties `write.*.path`.
        properties.retain(|name, url| !(PATHS.contains(&&**name) && branch.is_of_lake(url)));
    }

    /// Returns whether a commit repeats one that a merge has already brought into the lake. That
    /// happens if a client retries its commit after the branch was merged. The table's document on
    /// the branch cannot tell, because of the lake's snapshots it has only the heads of Iceberg
    /// branches and tags.
    pub(super) fn was_merged(&self, branch: &Branch, table: &Object, commit: &Commit<'_>) -> bool {
        let added = commit.valid_snapshots();
        let is_known = |id| SNAPSHOTS.contains(self.store, &(table.history.0, id));
        // `branch.incarnation` is the name of the present incarnation's folders.
        let is_earlier = |list: &String| !list.contains(&branch.incarnation);

        // The location of a manifest list tells in which incarnation its writer has worked.
        let list = added.first().and_then(|(_, list)| list.as_deref());
        let incarnation =
            list.and_then(|it| incarnation_of(&branch.name, it)).filter(|it| *it != branch.number);

        // If the merge has rebased the commit, its rows now have another snapshot id. The commit
        // can then be recognised only by its fingerprint, which the earlier incarnation has
        // recorded.
        let requests = incarnation.and_then(|number| layer::requests(self.store, number, table.id));
        if requests.is_some_and(|all| all.contains(&commit.fingerprint(self.context.caller.id))) {
            return true;
        }

        // Otherwise the merge has kept the ids, so the table's history has them. `previous` is set
        // once the branch has been merged.
        branch.previous.or(incarnation).is_some()
            && !added.is_empty()
            && added
                .iter()
                .all(|(snapshot, list)| list.iter().any(is_earlier) && is_known(snapshot.id))
    }
}

/// Checks that engines can delete no file of the lake after a commit on a branch. Also empties the
/// metadata log of a fork's first document. That log would name the lake's metadata file, and
/// engines delete the files of old log entries.
pub(super) fn fence<'m>(
    (branch, object): (&Branch, &Object),
    old: &Metadata<'m>,
    new: &mut Metadata<'m>,
) -> Result<(), Refusal> {
    if folders::resolve(new.location())? != object.location {
        let message = format!(
            "Cannot move {} on a branch. Name no location, or load the {} again",
            object.name,
            object.kind.name()
        );
        return Err(Refusal::new(Reason::Argument, message));
    }

    check_properties(object.kind, new.properties())?;
    let (Metadata::Table(old), Metadata::Table(new)) = (old, new) else { return Ok(()) };
    if new.lacks_parts_of(old) {
        return Err(no_removal(object));
    }

    if !branch.has_written(object) {
        new.clear_metadata_log();
    }
    Ok(())
}

/// Returns the refusal of an expiry on a branch.
pub(super) fn no_removal(table: &Object) -> Refusal {
    let message = format!(
        "Cannot remove snapshots, schemas or partition specs of {} on a branch: main needs their \
         files. Expire snapshots in main, after the merge",
        table.name
    );
    Refusal::new(Reason::Argument, message)
}
