//! The special cases of a restore's plan in which a table has left the catalog since the point in
//! time (the *moment*), or its location (*folder*) has passed to another owner.
//!
//! A table is *forgotten* if it has no definition any more, and so cannot be recovered. The plan
//! skips such a table with a warning that says how to get it back. Earlier releases gave a dropped
//! table a new id when its file was registered; `then` and `new_id` connect the two ids.
//!
//! `self.now` reads the present, and `self.past` the moment. An *unregistered* table has left for
//! another catalog. `plan.erased` collects warnings, each with its table.

use super::{Item, Placed, Plan, RestoreSides};
use crate::format::folders;
use crate::state::holds::former::former_ids;
use crate::state::keys::{self, DEFINITIONS, OWNERS, WAREHOUSES};
use crate::state::model::Namespace;
use crate::state::moments::newest;
use crate::state::owners::{self, Part, databases};
use crate::state::removal;
use crate::state::rules::lost;

impl RestoreSides<'_> {
    /// Returns the record of a table at the moment. Earlier releases have given a dropped table a
    /// new id when it was registered.
    pub(super) fn then(&self, id: u64) -> Option<Placed> {
        let then = |id| Placed::live(self.past, self.warehouse, id);
        let is_forgotten = |id: &u64| !DEFINITIONS.contains(self.now, id);
        then(id)
            .or_else(|| former_ids(self.now, id).into_iter().filter(is_forgotten).find_map(then))
    }

    /// Returns the present id of a forgotten table of the moment, if it was registered under a new
    /// id.
    pub(super) fn new_id(&self, id: u64) -> Option<u64> {
        if DEFINITIONS.contains(self.now, &id) {
            return None;
        }

        let then = Placed::live(self.past, self.warehouse, id)?;
        owners::at(self.now, Part::Locations, &then.object.location).find(|other| {
            DEFINITIONS.contains(self.now, other)
                && self.then(*other).is_some_and(|it| it.object.id == id)
        })
    }

    /// Returns the folder that a dropped database has chosen, if something else has it now.
    pub(super) fn taken_folder(&self, database: &Namespace) -> Option<String> {
        let url = folders::resolve(database.properties.get(databases::LOCATION)?).ok()?;
        let warehouse = WAREHOUSES.get(self.now, &self.warehouse)?;
        databases::obstacle(self.now, &warehouse, database, &url).map(|_| url)
    }

    /// Returns the text that says why the restore cannot bring back an unregistered or forgotten
    /// table, and how the user can.
    pub(super) fn way_back(&self, then: &Placed) -> String {
        match removal::dropped(self.now, then.object.id) {
            Some((_, left)) => format!(
                "it was unregistered, and another catalog may have it now. If not, register {} \
                 and restore again",
                left.object.metadata.location
            ),
            None => format!(
                "it was dropped, and its files were registered as another table. Copy its rows \
                 from that point in time, or register {} with overwrite",
                newest(self.now, &then.object).metadata.location
            ),
        }
    }

    /// Removes the forgotten tables from a plan. With `warns`, adds a warning for each, and for
    /// each table that comes back without the rules or grants of its name, or into a folder that it
    /// then shares. `goes` says whether the restore drops the table with an id.
    pub(super) fn spare(&self, plan: &mut Plan, warns: bool, goes: impl Fn(u64) -> bool) {
        let is_forgotten = |item: &mut Item| {
            item.is_dropped
                && item.obstacle.is_some()
                && !DEFINITIONS.contains(self.now, &item.id())
        };
        let lost = Vec::from_iter(plan.items.extract_if(.., is_forgotten));
        if !warns {
            return;
        }

        plan.erased
            .extend(lost.into_iter().map(|item| (item.now, item.obstacle.unwrap_or_default())));
        for item in plan.items.iter().filter(|item| item.is_dropped) {
            // The table that has the name now may have rules or grants that the returning one
            // lacks.
            plan.erased.extend(item.then.as_ref().and_then(|then| {
                let namespace = keys::namespace_id(self.now, self.warehouse, &then.levels)?;
                let present = keys::object(self.now, namespace, &then.object.name)?;
                Some((
                    then.clone(),
                    lost::with_name(self.now, self.warehouse, &present, &item.now.object)?,
                ))
            }));

            // A table that was created again under the same name may have taken over the folder.
            let folders = OWNERS.get(self.now, &item.id()).into_iter().flat_map(|it| it.folders);
            // A table's location loses the mark `is_checked` when a new table shares it. Folders
            // from properties such as `write.data.path` (`is_path`) are not considered here.
            let mut shared =
                folders.filter(|folder| !folder.is_path() && !folder.is_checked).map(|it| it.url);
            let stays =
                |id: &u64| Placed::live(self.now, self.warehouse, *id).is_some() && !goes(*id);
            let url = shared.find(|url| {
                owners::overlapping(self.now, Part::Locations, url, "").iter().any(stays)
            });
            plan.erased.extend(url.map(|url| {
                let text = format!(
                    "it shares its location {url} with another table, and the users of each reach \
                     the files of both. See quorate.warehouse_folders, and drop the other one"
                );
                (item.then.clone().unwrap_or_else(|| item.now.clone()), text)
            }));
        }
    }
}
