//! Commands that rename, drop and recover tables and views.

use super::{Change, Event, Place};
use crate::iceberg::format::metadata::properties::may_delete_files;
use crate::iceberg::format::names::{check_name, dotted};
use crate::iceberg::format::refusal::{Reason, Refusal};
use crate::iceberg::state::command::Named;
use crate::iceberg::state::keys::{DEFINITIONS, DROPPED, Levels, OBJECT_NAMES, OBJECTS, name_key};
use crate::iceberg::state::maintenance::due;
use crate::iceberg::state::model::{Dropped, Entry, Kind, Object};
use crate::iceberg::state::owners::{self, Holder};
use crate::iceberg::state::removal::{self, content};
use crate::iceberg::state::rules::{FullCase, Operation, Side, Switches, guards};
use crate::shared::grants;

impl Change<'_> {
    pub(super) fn rename(
        &mut self,
        wanted: &Named,
        namespace: u64,
        name: String,
    ) -> Result<(), Refusal> {
        check_name(&name)?;
        let object = self.named(wanted)?;
        let old_place = self.place(object.namespace)?;
        let old_name = old_place.full_name(&object.name);
        let from = object.securable(old_place.warehouse.id);
        let place = self.place(namespace)?;
        self.check_free(&place.namespace, &name, |taken, full| {
            let taken = if taken == Kind::Table { "Table" } else { "View" };
            let message = format!("Cannot rename {old_name} to {full}. {taken} already exists");
            Refusal::new(Reason::Exists, message)
        })?;
        let entry = Entry { id: object.id, kind: object.kind };
        // In a restore, another object may have the old name already.
        let old_key = name_key(object.namespace, &object.name);
        if OBJECT_NAMES.get(self.store, &old_key) == Some(entry) {
            OBJECT_NAMES.delete(self.store, &old_key);
        }
        OBJECT_NAMES.put(self.store, &name_key(namespace, &name), &entry);
        let version = object.version + 1;
        let old = object.clone();
        let object = Object { namespace, name, version, changed: self.stamp, ..object };
        self.judge_rename((&old_place, &old), (&place, &object))?;
        let Place { warehouse, namespace: to } = place;
        OBJECTS.put(self.store, &object.id, &object);
        due::arrived(self.store, self.stamp.time_us, object.id);
        let old_name = format!("{}.{old_name}", warehouse.name);
        let event = Event {
            action: "rename",
            object: Some(&object),
            old_name: Some(&old_name),
            ..Event::default()
        };
        let on = object.securable(warehouse.id);
        grants::relocate(self.store, from, on);
        self.tell(on, &warehouse, &to.levels, Some(&object.name), &event);
        Ok(())
    }

    /// Lets the rules of both places judge a rename, and records the move for those that guard.
    fn judge_rename(
        &mut self,
        (from, old): (&Place, &Object),
        (to, new): (&Place, &Object),
    ) -> Result<(), Refusal> {
        let definition = DEFINITIONS.get(self.store, &new.id).unwrap_or_default();
        let (warehouse, own) = (&to.warehouse, &definition.properties);
        let [left, switches] = [from, to]
            .map(|it| Switches::of(self.store, &it.warehouse, Some(it.namespace.clone())));
        if old.namespace != new.namespace {
            switches.check_object(&self.access(), None, own)?;
            left.check_departure(&self.access(), own, &switches)?;
        }
        let before = Some(Side::of(&from.namespace.levels, old, &definition));
        let after = Side::of(&to.namespace.levels, new, &definition);
        let case = FullCase::of(self.store, Operation::Rename, (warehouse, new), after);
        self.hear(&FullCase { before, ..case }, (&switches, Some(&left)))?;
        guards::note(self.store, (warehouse.id, &from.namespace.levels, new.id), None);
        guards::note(self.store, (warehouse.id, &to.namespace.levels, new.id), Some(own));
        Ok(())
    }

    pub(super) fn drop(&mut self, wanted: &Named, purge: bool) -> Result<(), Refusal> {
        let object = self.named(wanted)?;
        let Place { warehouse, namespace } = self.place(object.namespace)?;
        let definition = DEFINITIONS.get(self.store, &object.id).unwrap_or_default();
        let switches = Switches::of(self.store, &warehouse, Some(namespace.clone()));
        let side = Side::of(&namespace.levels, &object, &definition);
        let case = FullCase::of(self.store, Operation::Drop, (&warehouse, &object), side);
        self.hear(&case, (&switches, None))?;
        let purge = purge && may_delete_files(&definition.properties);
        OBJECT_NAMES.delete(self.store, &name_key(object.namespace, &object.name));
        let dropped = self.dropped(warehouse, namespace.levels);
        content::retire(self.store, self.stamp, &dropped, object, purge);
        Ok(())
    }

    /// Recovers a dropped object under the name and in the namespace `to`.
    pub(super) fn recover(
        &mut self,
        id: u64,
        warehouse: u64,
        (levels, old_name): (Vec<String>, String),
        (namespace, name): (u64, String),
    ) -> Result<(), Refusal> {
        let full = dotted(&levels, Some(&old_name));
        let key = (warehouse, Levels(levels), old_name, id);
        let dropped = DROPPED.get(self.store, &key);
        // The definition is removed when the time for recovery is over.
        let dropped = dropped.filter(|_| DEFINITIONS.contains(self.store, &id));
        let Some(Dropped { object, .. }) = dropped else {
            let message = format!("Cannot recover {full}: it was dropped more than a day ago");
            return Err(Refusal::new(Reason::NoTable, message));
        };
        let Place { warehouse, namespace: to } = self.place(namespace)?;
        self.check_free(&to, &name, |_, taken| {
            Refusal::new(Reason::Exists, format!("Cannot recover {full}: {taken} already exists"))
        })?;
        self.check_recovery(id)?;
        owners::set_holder(self.store, id, Holder::Live);
        DROPPED.delete(self.store, &key);
        removal::cancel(self.store, id);
        OBJECT_NAMES.put(self.store, &name_key(namespace, &name), &Entry { id, kind: object.kind });
        let (version, from) = (object.version + 1, object.securable(warehouse.id));
        let object = Object { namespace, name, version, changed: self.stamp, ..object };
        let definition = DEFINITIONS.get(self.store, &id).unwrap_or_default();
        let switches = Switches::of(self.store, &warehouse, Some(to.clone()));
        if from.database != namespace {
            switches.check_object(&self.access(), None, &definition.properties)?;
        }
        let side = Side::of(&to.levels, &object, &definition);
        let case = FullCase::of(self.store, Operation::Recover, (&warehouse, &object), side);
        self.hear(&case, (&switches, None))?;
        guards::note(self.store, (warehouse.id, &to.levels, id), Some(&definition.properties));
        OBJECTS.put(self.store, &id, &object);
        due::arrived(self.store, self.stamp.time_us, id);
        let on = object.securable(warehouse.id);
        grants::relocate(self.store, from, on);
        let event = Event { action: "recover", object: Some(&object), ..Event::default() };
        self.tell(on, &warehouse, &to.levels, Some(&object.name), &event);
        Ok(())
    }
}
