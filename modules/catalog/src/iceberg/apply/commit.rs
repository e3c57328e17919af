//! The exchange of pointers to metadata documents.

use super::{Change, Event, Place};
use crate::iceberg::command::{Swap, Target};
use crate::iceberg::keys::{DEFINITIONS, OBJECT_NAMES, OBJECTS, name_key};
use crate::iceberg::metadata::{PropertyChange, Summary};
use crate::iceberg::model::{Commit, Definition, Entry, Kind, Object, Pointer};
use crate::iceberg::refusal::{Reason, Refusal};
use crate::iceberg::removal::{self, Removal};
use crate::iceberg::rules::{self, Case};
use crate::iceberg::{folders, history, names};

/// The number of expired snapshots that a commit removes from the history at once. Jobs remove the
/// others.
const REMOVED_MAX: usize = 256;

/// The number of earlier locations of a table or view.
const MOVES_MAX: usize = 8;
/// The properties that name other folders for the files of a table.
const PATHS: [&str; 4] = [
    "write.data.path",
    "write.metadata.path",
    "write.object-storage.path",
    "write.folder-storage.path",
];

impl Change<'_> {
    /// Sets the pointer of a table or view to a new document. Returns the object as it is then.
    pub(super) fn commit(&mut self, swap: Swap) -> Result<Object, Refusal> {
        let Swap { target, metadata, uuid, location, summary } = swap;
        let is_replaced = matches!(target, Target::Replaced { .. });
        let (mut object, place, before) = self.aim(target, metadata)?;
        let base = before.clone().filter(|_| !is_replaced).unwrap_or_default();
        let after = defined(base, &summary);
        let set = summary
            .properties
            .iter()
            .filter_map(|change| change.value.as_ref().map(|value| (&change.name, value)));
        rules::check_properties(set)?;
        rules::check(&Case {
            warehouse: &place.warehouse,
            namespace: &place.namespace,
            object: &object,
            before: before.as_ref(),
            after: &after,
            summary: Some(&summary),
        })?;
        if before.as_ref() != Some(&after) {
            DEFINITIONS.put(self.store, &object.id, &after);
        }

        if object.location != location {
            folders::place(self.store, &place.warehouse.location, object.id, &location)?;
            let old = std::mem::replace(&mut object.location, location);
            object.left.retain(|folder| *folder != object.location);
            object.left.extend(Some(old).filter(|old| !old.is_empty()));
            check_moves(&object)?;
        }
        for PropertyChange { name, value } in &summary.properties {
            if let Some(folder) = value.as_ref().filter(|_| PATHS.contains(&name.as_str())) {
                folders::check_shared(self.store, object.id, folder)?;
            }
        }
        object.uuid = uuid;
        object.format = summary.format_version;
        object.current = summary.current;
        if is_replaced {
            removal::begin(self.store, &Removal::History { history: object.history.0 });
            object.history = (self.new_id(), 0);
        }
        self.extend_history(&mut object, &summary);
        OBJECTS.put(self.store, &object.id, &object);

        let action = match (object.kind, summary.operation.as_str()) {
            (Kind::Table, "create") if before.is_none() => "create table",
            (Kind::View, "create") if before.is_none() => "create view",
            (_, "create") => "replace",
            (_, operation) => operation,
        };
        let event =
            Event { action, object: Some(&object), summary: Some(&summary), ..Event::default() };
        let on = object.securable(place.warehouse.id);
        self.tell(on, &place.warehouse, &place.namespace.levels, Some(&object.name), &event);
        Ok(object)
    }

    /// Returns the object with its new pointer, its place, and its present definition. Fails if the
    /// name of a new object is taken, or if an existing one has changed.
    fn aim(
        &mut self,
        target: Target,
        metadata: Pointer,
    ) -> Result<(Object, Place, Option<Definition>), Refusal> {
        let (id, old_version) = match target {
            Target::Existing { id, version } | Target::Replaced { id, version } => (id, version),
            Target::New { kind, namespace, name, version } => {
                let place = self.place(namespace)?;
                self.check_free(&place.namespace, &name, |taken, full| {
                    Refusal::taken(kind, taken, &full)
                })?;
                let id = self.new_id();
                let entry = Entry { id, kind };
                OBJECT_NAMES.put(self.store, &name_key(namespace, &name), &entry);
                let object = Object {
                    id,
                    kind,
                    namespace,
                    name,
                    version,
                    metadata,
                    uuid: String::new(),
                    location: String::new(),
                    left: Vec::new(),
                    format: 0,
                    current: None,
                    history: (id, 0),
                    created: self.stamp,
                    changed: self.stamp,
                };
                return Ok((object, place, None));
            }
        };
        let object = self.at_version(id, old_version)?;
        let (place, definition) = (self.place(object.namespace)?, DEFINITIONS.get(self.store, &id));
        // A registered document may have a higher number than the last one.
        let number = names::document_number(&metadata.location).unwrap_or(0);
        let version = number.max(old_version + 1);
        Ok((Object { version, metadata, changed: self.stamp, ..object }, place, definition))
    }

    /// Returns a table or view. Fails if it has changed since the evaluation saw this version.
    pub(super) fn at_version(&self, id: u64, version: u64) -> Result<Object, Refusal> {
        let object = OBJECTS.get(self.store, &id).filter(|object| object.version == version);
        object.ok_or_else(|| Refusal::new(Reason::Conflict, "the table has changed meanwhile"))
    }

    /// Adds new snapshots to the history of a table and removes expired ones.
    fn extend_history(&mut self, object: &mut Object, summary: &Summary) {
        let (id, next) = &mut object.history;
        for snapshot in &summary.added {
            let (user, at) = (self.context.caller.name.clone(), self.stamp);
            let commit = Commit { snapshot: snapshot.clone(), user, at };
            history::add(self.store, *id, *next, &commit);
            *next += 1;
        }
        let (now, later) = summary.removed.split_at(summary.removed.len().min(REMOVED_MAX));
        history::remove(self.store, *id, now, *next);
        removal::expire(self.store, (*id, *next), later);
    }
}

fn check_moves(object: &Object) -> Result<(), Refusal> {
    match object.left.len() > MOVES_MAX {
        true => {
            let message = format!(
                "Invalid location: {} has files in {MOVES_MAX} other folders, more are not possible",
                object.name
            );
            Err(Refusal::new(Reason::Argument, message))
        }
        false => Ok(()),
    }
}

/// Returns a definition after a change.
fn defined(mut definition: Definition, summary: &Summary) -> Definition {
    if let Some(columns) = &summary.columns {
        definition.columns.clone_from(columns);
    }
    if let Some(partition) = &summary.partition {
        definition.partition.clone_from(partition);
    }
    if let Some(sort) = &summary.sort {
        definition.sort.clone_from(sort);
    }
    for change in &summary.properties {
        match &change.value {
            Some(value) => {
                definition.properties.insert(change.name.clone(), value.clone());
            }
            None => {
                definition.properties.remove(&change.name);
            }
        }
    }
    definition.dialects.clone_from(&summary.dialects);
    definition
}
