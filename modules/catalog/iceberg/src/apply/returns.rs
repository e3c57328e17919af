//! Brings a dropped or unregistered table or view back when its metadata file is registered.
//!
//! `commit` asks `returning` whether a new table is such a case: the file has the UUID and the
//! location of a dropped one. The table then comes back under its old id, as by `RECOVER`, and the
//! file replaces its history, as a registration with `overwrite` does. So the table's rules judge
//! the file, and a restore to an earlier point in time still finds the table.
//!
//! A *swap* is the part of a command that points a table or view at a metadata file. A `DroppedKey`
//! has the warehouse, the levels of the namespace, the name and the id of a dropped object.

use quorate_sql::ObjectPrivilege;

use super::{Change, Place};
use crate::format::refusal::Refusal;
use crate::shared::grants::{ALL, Securable};
use crate::state::command::{Swap, Target};
use crate::state::holds::UNREGISTERED;
use crate::state::keys::{self, DEFINITIONS};
use crate::state::maintenance::settings::is_registered;
use crate::state::model::{Dropped, Kind, Object};
use crate::state::owners::{self, Part};
use crate::state::removal::DroppedKey;
use crate::state::{lifecycle, removal};

impl Change<'_> {
    /// Returns the dropped table or view whose file a swap registers under a free name.
    pub(super) fn returning(&self, swap: &Swap) -> Option<(DroppedKey, Dropped)> {
        let Target::New { kind, namespace, .. } = swap.target else { return None };
        if !is_registered(&swap.summary) {
            return None;
        }

        let place = self.place(namespace).ok()?;
        // Look among the dropped owners of this location. Only one that still has its definition
        // can be recovered.
        let owners = owners::overlapping(self.store, Part::Locations, &swap.location, "");
        let dropped = owners.into_iter().filter_map(|id| removal::dropped(self.store, id));
        let same = dropped.filter(|(key, dropped)| {
            dropped.object.kind == kind
                && self.may_take(&place, kind, &swap.uuid, (key, dropped))
                && DEFINITIONS.contains(self.store, &dropped.object.id)
        });
        same.max_by_key(|(_, dropped)| dropped.at.lsn)
    }

    /// Returns whether the caller may register a file with this UUID in the folder of a dropped
    /// table or view. The registration can show the dropped table's data to the users of the new
    /// place, so the caller needs `SELECT` on the dropped table.
    pub(super) fn may_take(
        &self,
        Place { warehouse, namespace }: &Place,
        kind: Kind,
        uuid: &str,
        ((warehouse_id, levels, ..), Dropped { object, .. }): (&DroppedKey, &Dropped),
    ) -> bool {
        // Into another database, only a user who may read and write all tables can bring the table.
        let access = self.access();
        *warehouse_id == warehouse.id
            && object.uuid.eq_ignore_ascii_case(uuid)
            && (levels.0 == namespace.levels || self.uses_tables(warehouse.id, ALL))
            && access.may(kind.creation(), Securable::database(warehouse.id, namespace.id))
            && access.may(ObjectPrivilege::Select, object.securable(warehouse.id))
    }

    /// Gives a dropped table or view the name of `new`, and returns its record.
    pub(super) fn bring_back(
        &mut self,
        (key, Dropped { object: old, .. }): (DroppedKey, Dropped),
        place: &Place,
        new: &Object,
    ) -> Result<Object, Refusal> {
        // Fail if a live table has taken one of its locations.
        self.check_recovery(old.id)?;
        let (namespace, name) = (new.namespace, new.name.clone());
        let back = Object { namespace, name, changed: self.stamp, ..old.clone() };

        let definition = keys::definition(self.store, &back);
        UNREGISTERED.delete(self.store, &old.id);
        lifecycle::recovered(self.store, &key, &old, place, &back, &definition);
        Ok(back)
    }
}
