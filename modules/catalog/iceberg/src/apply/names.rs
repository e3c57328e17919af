//! Applies the commands that create, alter and drop catalogs (*warehouses*) and databases
//! (*namespaces*). `Change::run` calls these methods after the check of privileges.
//!
//! A drop removes the name at once, and records the place in `DROPPED_PLACES`. The content may be
//! too large for one command, so `content::remove` drops a first part, and jobs drop the rest.
//!
//! `levels` are the names of a namespace and its parents, outermost first. A top-level namespace
//! has the id of its warehouse as its parent, which gives the pairs `(warehouse.id, warehouse.id)`.

use quorate_guest::{HttpAnswer, ReadStore};

use super::{Change, Details, Event, Place};
use crate::format::names::{check_levels, dotted};
use crate::format::refusal::{Reason, Refusal};
use crate::shared::grants::{self, Securable};
use crate::shared::model::Ref;
use crate::shared::names::fold;
use crate::state::keys::{
    self, DROPPED_PLACES, NAMESPACE_NAMES, NAMESPACES, OBJECT_NAMES, WAREHOUSE_NAMES, WAREHOUSES,
};
use crate::state::lifecycle::content;
use crate::state::maintenance::{due, settings};
use crate::state::model::{Namespace, Properties, Warehouse};
use crate::state::owners::databases::{self, LOCATION};
use crate::state::owners::{check_warehouse, migration};
use crate::state::rules::{Switches, bindings, guards};
use crate::state::{answer, rules};

/// The maximum size of the properties of a warehouse or namespace, in bytes.
const PROPERTIES_BYTES_MAX: usize = 256 << 10;

impl Change<'_> {
    pub(super) fn create_warehouse(
        &mut self,
        name: String,
        location: String,
        properties: Properties,
    ) -> Result<(), Refusal> {
        if keys::warehouse_id(self.store, &name).is_some() {
            let message = format!("Catalog already exists: {name}");
            return Err(Refusal::new(Reason::NamespaceExists, message));
        }
        check_warehouse(self.store, &location)?;
        check(&properties)?;
        settings::check_catalog(&properties, &properties)?;

        let warehouse = Warehouse {
            id: keys::new_id(self.store),
            name,
            location,
            properties,
            created: self.stamp,
        };
        let names: Vec<_> = warehouse.properties.keys().cloned().collect();
        self.set_retention(&warehouse, &names)?;
        // A migration fills the index of folders for the tables of earlier releases. In a new
        // state, this call records that there is nothing to migrate.
        migration::advance(self.store);

        WAREHOUSES.put(self.store, &warehouse.id, &warehouse);
        let key = (fold(&warehouse.name), warehouse.name.clone());
        WAREHOUSE_NAMES.put(self.store, &key, &warehouse.id);
        self.configure((warehouse.id, warehouse.id), &warehouse.properties, &[]);
        self.tell_of_catalog(&warehouse, "create catalog");
        Ok(())
    }

    pub(super) fn alter_warehouse(
        &mut self,
        wanted: &Ref,
        set: Properties,
        remove: &[String],
    ) -> Result<(), Refusal> {
        let mut warehouse = self.warehouse(wanted.id)?;
        rules::check_changes(&warehouse.properties, &set)?;
        warehouse.properties.retain(|name, _| !remove.contains(name));
        let names: Vec<_> = set.keys().chain(remove).cloned().collect();
        warehouse.properties.extend(set.clone());
        settings::check_catalog(&set, &warehouse.properties)?;
        check_size(&warehouse.properties)?;
        self.set_retention(&warehouse, &names)?;

        WAREHOUSES.put(self.store, &warehouse.id, &warehouse);
        self.configure((warehouse.id, warehouse.id), &set, remove);
        let event = Event { action: "alter catalog", ..Event::default() };
        let details = Details::of_properties(names.iter().map(String::as_str));
        self.tell_details(Securable::catalog(warehouse.id), &warehouse, "", &event, &details);
        Ok(())
    }

    /// Drops a warehouse. With `force`, it may have namespaces.
    pub(super) fn drop_warehouse(&mut self, wanted: &Ref, force: bool) -> Result<(), Refusal> {
        let warehouse = self.warehouse(wanted.id)?;
        if !force && has_keys(self.store, &NAMESPACE_NAMES.prefix(&(warehouse.id, warehouse.id))) {
            let message = format!("Catalog {} is not empty", warehouse.name);
            return Err(Refusal::new(Reason::NotEmpty, message));
        }

        // The commit rules judge the drop of each table and view. Then branches and tags end.
        self.hear_of_content(&warehouse, None)?;
        self.end_history(&warehouse, force)?;

        bindings::forget(self.store, warehouse.id, warehouse.id);
        WAREHOUSES.delete(self.store, &warehouse.id);
        // Remove the catalog's rows of maintenance.
        due::forgotten(self.store, warehouse.id, warehouse.id);
        WAREHOUSE_NAMES.delete(self.store, &(fold(&warehouse.name), warehouse.name.clone()));
        grants::removal::begin(self.store, &Securable::catalog(warehouse.id).content());
        self.tell_of_catalog(&warehouse, "drop catalog");

        // The content is dropped in steps, which need the name of the catalog after its row is
        // gone.
        let (id, dropped) = (warehouse.id, self.dropped(warehouse, Vec::new()));
        DROPPED_PLACES.put(self.store, &id, &dropped);
        content::remove(self.store, self.stamp, Some(id));
        Ok(())
    }

    pub(super) fn create_namespace(
        &mut self,
        warehouse: u64,
        levels: Vec<String>,
        properties: Properties,
    ) -> Result<Namespace, Refusal> {
        check_levels(&levels)?;
        let warehouse = self.warehouse(warehouse)?;
        let (name, parents) = levels.split_last().expect("the levels were checked");
        let parent = keys::below(self.store, (warehouse.id, warehouse.id), parents)
            .ok_or_else(|| Refusal::no_namespace(parents))?;
        let key = (warehouse.id, parent, name.clone());
        if NAMESPACE_NAMES.contains(self.store, &key) {
            let message = format!("Namespace already exists: {}", dotted(&levels, None));
            return Err(Refusal::new(Reason::NamespaceExists, message));
        }
        check(&properties)?;

        let (id, created) = (keys::new_id(self.store), self.stamp);
        let mut namespace =
            Namespace { id, warehouse: warehouse.id, parent, levels, properties, created };
        self.check_exceptions(&warehouse, &namespace, None)?;
        settings::check_database(&self.access(), &warehouse, &namespace.properties)?;
        // Give the database a folder. On a branch, its parent may need one first.
        self.inherit_database(&warehouse, parent);
        self.place_database(&warehouse, &namespace)?;

        NAMESPACES.put(self.store, &id, &namespace);
        self.note_guards(&namespace);
        NAMESPACE_NAMES.put(self.store, &key, &id);
        self.configure((warehouse.id, id), &namespace.properties, &[]);

        let event = Event { action: "create namespace", ..Event::default() };
        let on = Securable::database(warehouse.id, id);
        self.note_rules(&warehouse, on, (Some(&Properties::new()), &namespace.properties));
        self.tell(on, &warehouse, &namespace.levels, None, &event);

        // Only the answer shows the default location. The stored properties do not have it.
        databases::show_location(self.store, &warehouse, &mut namespace);
        Ok(namespace)
    }

    /// Tells maintenance of the new properties of a warehouse, or of a namespace in it.
    fn configure(&mut self, ids: (u64, u64), set: &Properties, removed: &[String]) {
        due::configured(self.store, self.stamp.time_us, ids, (set, removed));
    }

    /// Updates the index of the namespaces whose own properties forbid drops.
    fn note_guards(&mut self, Namespace { id, warehouse, levels, properties, .. }: &Namespace) {
        guards::note(self.store, (*warehouse, levels, *id), Some(properties));
    }

    /// Checks that the caller may set the properties with which a namespace weakens the commit
    /// rules around it.
    fn check_exceptions(
        &self,
        warehouse: &Warehouse,
        namespace: &Namespace,
        before: Option<&Properties>,
    ) -> Result<(), Refusal> {
        let parent = NAMESPACES.get(self.store, &namespace.parent);
        let switches = Switches::of(self.store, warehouse, parent);
        switches.check_namespace(&self.access(), before, &namespace.properties)
    }

    /// Sets and removes properties of a namespace. Returns the answer, which lists them.
    pub(super) fn set_properties(
        &mut self,
        namespace: u64,
        set: Properties,
        remove: &[String],
    ) -> Result<HttpAnswer, Refusal> {
        let Place { warehouse, mut namespace } = self.place(namespace)?;
        let before = namespace.properties.clone();

        let (mut removed, mut missing) = (Vec::new(), Vec::new());
        for name in remove {
            match namespace.properties.remove(name) {
                Some(_) => removed.push(name.as_str()),
                None => missing.push(name.as_str()),
            }
        }
        let answer = answer::changed_properties(set.keys().map(String::as_str), &removed, &missing);
        if set.is_empty() && removed.is_empty() {
            return Ok(answer);
        }

        rules::check_changes(&before, &set)?;
        settings::check_database(&self.access(), &warehouse, &set)?;
        // A user who has `ALTER` only as the creator of the database must not remove a maintenance
        // setting which that user could not set.
        self.check_removed(&warehouse, namespace.id, &removed)?;
        let is_moved = set.contains_key(LOCATION) || removed.contains(&LOCATION);
        namespace.properties.extend(set.clone());
        check_size(&namespace.properties)?;
        self.check_exceptions(&warehouse, &namespace, Some(&before))?;
        if is_moved {
            self.place_database(&warehouse, &namespace)?;
        }

        NAMESPACES.put(self.store, &namespace.id, &namespace);
        self.note_guards(&namespace);
        self.configure((warehouse.id, namespace.id), &set, remove);

        let event = Event { action: "alter namespace", ..Event::default() };
        let on = Securable::database(warehouse.id, namespace.id);
        self.note_rules(&warehouse, on, (Some(&before), &namespace.properties));
        let details = Details::of_properties(set.keys().map(String::as_str).chain(removed));
        self.tell_details(on, &warehouse, &dotted(&namespace.levels, None), &event, &details);
        Ok(answer)
    }

    /// Drops a namespace. With `force`, it may have content.
    pub(super) fn drop_namespace(&mut self, id: u64, force: bool) -> Result<(), Refusal> {
        let Place { warehouse, namespace } = self.place(id)?;
        if force {
            self.hear_of_content(&warehouse, Some(&namespace))?;
        } else {
            self.check_empty(&namespace)?;
        }

        let is_on_branch = self.is_on_branch(&warehouse);
        let dropped = self.dropped(warehouse, namespace.levels);
        content::detach(self.store, self.stamp, id, &dropped);
        content::remove(self.store, self.stamp, Some(id));

        // A branch has no jobs that could drop the rest later.
        if is_on_branch { self.drop_content() } else { Ok(()) }
    }

    pub(super) fn check_empty(&self, namespace: &Namespace) -> Result<(), Refusal> {
        let nested = NAMESPACE_NAMES.prefix(&(namespace.warehouse, namespace.id));
        let what = match has_keys(self.store, &OBJECT_NAMES.prefix(&namespace.id)) {
            true => "tables or views",
            false if has_keys(self.store, &nested) => "namespaces",
            false => return Ok(()),
        };
        let name = dotted(&namespace.levels, None);
        let message = format!("Namespace {name} is not empty. It contains {what}");
        Err(Refusal::new(Reason::NotEmpty, message))
    }
}

fn has_keys(store: &dyn ReadStore, prefix: &[u8]) -> bool {
    quorate_guest::store::prefix(store, prefix).next().is_some()
}

fn check(properties: &Properties) -> Result<(), Refusal> {
    rules::check_properties(properties)?;
    check_size(properties)
}

fn check_size(properties: &Properties) -> Result<(), Refusal> {
    let bytes: usize = properties.iter().map(|(name, value)| name.len() + value.len()).sum();
    if bytes > PROPERTIES_BYTES_MAX {
        let message = format!(
            "the properties have {bytes} bytes, at most {PROPERTIES_BYTES_MAX} can be stored"
        );
        return Err(Refusal::new(Reason::TooLarge, message));
    }
    Ok(())
}
