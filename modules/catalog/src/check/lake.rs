//! Checks the rows of the Iceberg catalog.

use quorate_guest::store::prefix_end;
use quorate_guest::{Codec, Indexing, Key, Table};

use super::{Check, Verdict, decoded, decoded_key, ensure};
use crate::iceberg::keys::{
    DEFINITIONS, DROPPED_PLACES, FOLDERS, HISTORY, Levels, NAMESPACE_NAMES, NAMESPACES,
    OBJECT_NAMES, OBJECTS, OUTCOME_TIMES, SNAPSHOTS, WAREHOUSE_NAMES, WAREHOUSES, name_key,
    namespace_key,
};
use crate::iceberg::model::{
    Change, Commit, Definition, Dropped, DroppedPlace, Entry, Namespace, Object, Warehouse,
};
use crate::iceberg::names::dotted;
use crate::iceberg::outcome::Outcome;
use crate::starrocks::keys::{CHANGE_COUNTER, NEXT_ID, Tail, fold, tag};

/// The outcomes without their index, for look-ups that do not panic on damaged data.
const OUTCOMES: Table<(u64, u64), Outcome> = Table::new(tag::OUTCOMES);

impl Check<'_> {
    /// Checks a row of one of the tables in [`crate::iceberg::keys`]. `stored` is its key with the
    /// tag, `key` the same without.
    pub(super) fn lake(&mut self, stored: &[u8], key: &[u8], value: &[u8]) -> Verdict {
        match stored.first().copied().unwrap_or_default() {
            tag::WAREHOUSES => self.warehouse(decoded_key(key)?, &decoded(value)?),
            tag::WAREHOUSE_NAMES => self.warehouse_name(decoded_key(key)?, decoded(value)?),
            tag::NAMESPACES => self.namespace(decoded_key(key)?, &decoded(value)?),
            tag::NAMESPACE_NAMES => self.namespace_name(&decoded_key(key)?, decoded(value)?),
            tag::LAKE_OBJECTS => self.lake_object(decoded_key(key)?, &decoded(value)?),
            tag::LAKE_OBJECT_NAMES => self.lake_object_name(decoded_key(key)?, decoded(value)?),
            // The definition of a dropped object stays until it can no longer be recovered.
            tag::DEFINITIONS => {
                decoded_key::<u64>(key).and_then(|_| decoded::<Definition>(value)).map(drop)
            }
            tag::HISTORY => self.commit(decoded_key(key)?, &decoded(value)?),
            tag::SNAPSHOTS => self.snapshot(decoded_key(key)?, decoded(value)?),
            tag::FOLDERS => self.folder(&decoded_key(key)?, decoded(value)?),
            tag::DROPPED => dropped(&decoded_key(key)?, &decoded(value)?),
            tag::DROPPED_PLACES => {
                decoded_key::<u64>(key).and_then(|_| decoded::<DroppedPlace>(value)).map(drop)
            }
            tag::CHANGES => self.change(decoded_key(key)?, &decoded(value)?),
            tag::OUTCOMES => self.indexed(&OUTCOME_TIMES, &decoded_key(key)?, &decoded(value)?),
            tag::OUTCOME_TIMES => self.index_key(&OUTCOME_TIMES, &OUTCOMES, stored),
            tag => Err(format!("a key with unknown tag {tag}")),
        }
    }

    fn warehouse(&mut self, id: u64, warehouse: &Warehouse) -> Verdict {
        self.id(id)?;
        let name = &warehouse.name;
        ensure(warehouse.id == id, || format!("catalog '{name}' is stored under id {id}"))?;
        let named = self.read(&WAREHOUSE_NAMES.stored_key(&(fold(name), name.clone())))?;
        ensure(named == Some(id), || format!("the index of names lacks catalog '{name}'"))
    }

    fn warehouse_name(&mut self, (folded, name): (String, String), id: u64) -> Verdict {
        ensure(folded == fold(&name), || format!("name '{name}' is indexed as '{folded}'"))?;
        let warehouse: Option<Warehouse> = self.read(&WAREHOUSES.stored_key(&id))?;
        let matches = warehouse.is_some_and(|warehouse| warehouse.name == name);
        ensure(matches, || format!("the index has '{name}', but there is no such catalog"))
    }

    fn namespace(&mut self, id: u64, namespace: &Namespace) -> Verdict {
        self.id(id)?;
        let name = dotted(&namespace.levels, None);
        ensure(namespace.id == id, || format!("namespace '{name}' is stored under id {id}"))?;
        let above = self.levels(namespace.parent, namespace.warehouse)?.ok_or_else(|| {
            format!("namespace '{name}' belongs to no catalog and no other namespace")
        })?;
        let matches = namespace.levels.split_last().is_some_and(|(_, own)| own == above);
        ensure(matches, || format!("namespace '{name}' has other levels than its parent"))?;
        let named = self.read(&NAMESPACE_NAMES.stored_key(&namespace_key(namespace)))?;
        ensure(named == Some(id), || format!("the index of names lacks namespace '{name}'"))
    }

    fn namespace_name(&mut self, key: &(u64, u64, String), id: u64) -> Verdict {
        let namespace: Option<Namespace> = self.read(&NAMESPACES.stored_key(&id))?;
        let matches = namespace.is_some_and(|found| namespace_key(&found) == *key);
        ensure(matches, || format!("the index has '{}', but there is no such namespace", key.2))
    }

    fn lake_object(&mut self, id: u64, object: &Object) -> Verdict {
        self.id(id)?;
        let name = &object.name;
        ensure(object.id == id, || format!("object '{name}' is stored under id {id}"))?;
        let namespace: Option<Namespace> = self.read(&NAMESPACES.stored_key(&object.namespace))?;
        ensure(namespace.is_some() || self.is_dropped(object.namespace)?, || {
            format!("object '{name}' belongs to no namespace")
        })?;
        let entry = self.read(&OBJECT_NAMES.stored_key(&name_key(object.namespace, name)))?;
        ensure(entry == Some(Entry { id, kind: object.kind }), || {
            format!("the index of names lacks object '{name}'")
        })?;
        let definition: Option<Definition> = self.read(&DEFINITIONS.stored_key(&id))?;
        ensure(definition.is_some(), || format!("object '{name}' has no definition"))?;
        let folder = Tail(format!("{}/", object.location).into_bytes());
        let owner = self.read(&FOLDERS.stored_key(&folder))?;
        // A new object may have the folder of one that was dropped with its namespace.
        ensure(owner == Some(id) || self.is_left_over(object)?, || {
            format!("the index of folders lacks object '{name}'")
        })
    }

    fn lake_object_name(
        &mut self,
        (namespace, folded, name): (u64, String, String),
        entry: Entry,
    ) -> Verdict {
        ensure(folded == fold(&name), || format!("name '{name}' is indexed as '{folded}'"))?;
        let object: Option<Object> = self.read(&OBJECTS.stored_key(&entry.id))?;
        let matches = object.is_some_and(|object| {
            object.name == name && object.namespace == namespace && object.kind == entry.kind
        });
        ensure(matches, || format!("the index has '{name}', but there is no such object"))
    }

    fn folder(&mut self, folder: &Tail, id: u64) -> Verdict {
        let name = String::from_utf8_lossy(&folder.0).into_owned();
        let object: Option<Object> = self.read(&OBJECTS.stored_key(&id))?;
        let object = object.filter(|object| {
            object.left.iter().chain([&object.location]).any(|own| format!("{own}/") == name)
        });
        let object = object.ok_or_else(|| format!("folder {name} belongs to no object"))?;
        let stored = FOLDERS.stored_key(folder);
        let inner = self.first(&[&stored[..], &[0]].concat(), &prefix_end(&stored));
        let owner: Option<u64> = inner.map(|value| decoded(&value)).transpose()?;
        let Some(owner) = owner.filter(|owner| *owner != id) else { return Ok(()) };
        let owner: Option<Object> = self.read(&OBJECTS.stored_key(&owner))?;
        // A new object may have a folder in or around that of one that was dropped.
        let is_left_over = self.is_left_over(&object)?
            || owner.map_or(Ok(false), |owner| self.is_left_over(&owner))?;
        ensure(is_left_over, || format!("folder {name} contains that of another object"))
    }

    fn commit(&mut self, (history, number): (u64, u64), commit: &Commit) -> Verdict {
        let id = commit.snapshot.id;
        let indexed: Option<u64> = self.read(&SNAPSHOTS.stored_key(&(history, id)))?;
        ensure(indexed == Some(number), || format!("the index of snapshots lacks snapshot {id}"))
    }

    fn snapshot(&mut self, (history, id): (u64, i64), number: u64) -> Verdict {
        let commit: Option<Commit> = self.read(&HISTORY.stored_key(&(history, number)))?;
        let matches = commit.is_some_and(|commit| commit.snapshot.id == id);
        ensure(matches, || format!("the index has snapshot {id}, which is in no history"))
    }

    /// Returns the levels of a warehouse, which has none, or of a namespace in it. `None` if there
    /// is neither, not even a dropped one with content.
    fn levels(&mut self, place: u64, warehouse: u64) -> Result<Option<Vec<String>>, String> {
        let found = match place == warehouse {
            true => self.read::<Warehouse>(&WAREHOUSES.stored_key(&place))?.map(|_| Vec::new()),
            false => self.read::<Namespace>(&NAMESPACES.stored_key(&place))?.map(|one| one.levels),
        };
        if found.is_some() {
            return Ok(found);
        }
        let dropped: Option<DroppedPlace> = self.read(&DROPPED_PLACES.stored_key(&place))?;
        Ok(dropped.map(|dropped| dropped.levels))
    }

    /// Returns whether a warehouse or namespace was dropped and still has content.
    fn is_dropped(&mut self, place: u64) -> Result<bool, String> {
        let dropped: Option<DroppedPlace> = self.read(&DROPPED_PLACES.stored_key(&place))?;
        Ok(dropped.is_some())
    }

    /// Returns whether a table or view was dropped with its namespace or warehouse, and a job will
    /// remove it.
    fn is_left_over(&mut self, object: &Object) -> Result<bool, String> {
        let mut place = object.namespace;
        // Parents are older than their children. So the loop ends, whatever the records say.
        while let Some(Namespace { parent, .. }) = self.read(&NAMESPACES.stored_key(&place))?
            && parent < place
        {
            place = parent;
        }
        self.is_dropped(place)
    }

    fn change(&mut self, number: u64, Change { object, .. }: &Change) -> Verdict {
        let next: Option<u64> = self.read(&NEXT_ID.stored_key(&CHANGE_COUNTER))?;
        let given = next.is_some_and(|next| number < next);
        ensure(given, || format!("change {number} of {object} has a number that was never given"))
    }

    /// Checks that an index has the key of an entry.
    pub(super) fn indexed<K: Key, V>(
        &mut self,
        index: &dyn Indexing<K, V>,
        key: &K,
        value: &V,
    ) -> Verdict {
        let Some(stored) = index.stored(key, value) else { return Ok(()) };
        let exists = self.store.get(&stored).is_some();
        ensure(exists, || format!("index {} lacks an entry of its table", stored[0]))
    }

    /// Checks that a key of an index belongs to an entry.
    pub(super) fn index_key<K: Key, V: Codec>(
        &mut self,
        index: &dyn Indexing<K, V>,
        table: &Table<K, V>,
        stored: &[u8],
    ) -> Verdict {
        let key = index.key(stored).ok_or_else(|| "a corrupt key of an index".to_owned())?;
        let value: Option<V> = self.read(&table.stored_key(&key))?;
        let own = value.and_then(|value| index.stored(&key, &value));
        ensure(own.as_deref() == Some(stored), || {
            format!("index {} has a key that belongs to no entry", stored[0])
        })
    }
}

fn dropped((.., name, id): &(u64, Levels, String, u64), dropped: &Dropped) -> Verdict {
    let matches = dropped.object.id == *id && dropped.object.name == *name;
    ensure(matches, || format!("dropped object '{name}' is stored under another name or id"))
}
