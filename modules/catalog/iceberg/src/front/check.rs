//! Finds contradictions in the stored rows of the Iceberg catalog, such as a name without a record.
//!
//! The module's check (`route/check.rs`), which `CHECK MODULE` runs, reads all rows in the order of
//! their keys, and passes those of this catalog to [`Check::row`]. The first byte of a key is its
//! *tag*, which tells the kind of the row. Each row must decode, and must agree with the rows to
//! which it refers. A `Verdict` is `Ok`, or the description of the contradiction.
//!
//! This file checks catalogs, namespaces, tables, views and snapshots. Each submodule checks the
//! rows of one feature. All reads go through `Audit`, because the SDK's `Table` panics on damaged
//! data.
//!
//! A *warehouse* is a catalog, and an *object* a table or view. Its *definition* is the summary of
//! its columns and properties. A *history* is the numbered list of a table's snapshots. `audit.id`
//! checks that an id was assigned, and `owned` that the index of locations (*folders*) has the id.
//! `switches` checks that the commit rules which properties turn on exist.

use quorate_guest::Table;

use crate::format::metadata::structure::Structure;
use crate::format::names::dotted;
use crate::shared::check::{Audit, Verdict, decoded, decoded_key, ensure, unknown_tag};
use crate::shared::keys::tag;
use crate::shared::names::fold;
use crate::state::appends::Counts;
use crate::state::client_settings::Mark;
use crate::state::history::notes::{Branches, SnapshotNote};
use crate::state::keys::{
    DEFINITIONS, DROPPED_PLACES, HISTORY, Levels, NAMESPACE_NAMES, NAMESPACES, OBJECT_NAMES,
    OBJECTS, OUTCOME_TIMES, SNAPSHOTS, WAREHOUSE_NAMES, WAREHOUSES, name_key, namespace_key,
};
use crate::state::maintenance::declines::Declines;
use crate::state::model::{
    Commit, Definition, Dropped, DroppedPlace, Entry, Namespace, Object, Recent, Warehouse,
};
use crate::state::outcome::Outcome;
use crate::state::restore::footprints::Footprint;
use crate::state::restore::model::{RESTORES, Restore, Stored};
use crate::state::rules::refusals::Kept;
use crate::state::webhooks::Webhook;
use crate::state::webhooks::parts::PartRange;

mod branches;
mod holds;
mod maintenance;
mod moments;
mod owners;
mod publication;
mod rules;

/// The outcomes without their index, for look-ups that do not panic on damaged data.
const OUTCOMES: Table<(u64, u64), Outcome> = Table::new(tag::OUTCOMES);

/// Checks the rows of one page of the state.
pub struct Check<'a> {
    audit: &'a Audit<'a>,
}

impl<'a> Check<'a> {
    /// Begins a page.
    pub fn new(audit: &'a Audit<'a>) -> Self {
        Self { audit }
    }

    /// Checks one row. `stored` is its whole key, which begins with `tag`. For kinds of rows that
    /// end in `.map(drop)` here, it is enough that they decode.
    pub fn row(&self, tag: u8, stored: &[u8], value: &[u8]) -> Verdict {
        let key = &stored[1..];
        match tag {
            tag::WAREHOUSES => self.warehouse(decoded_key(key)?, &decoded(value)?),
            tag::WAREHOUSE_NAMES => self.warehouse_name(decoded_key(key)?, decoded(value)?),
            tag::NAMESPACES => self.namespace(decoded_key(key)?, &decoded(value)?),
            tag::NAMESPACE_NAMES => self.namespace_name(&decoded_key(key)?, decoded(value)?),
            tag::LAKE_OBJECTS => self.object(decoded_key(key)?, &decoded(value)?),
            tag::LAKE_OBJECT_NAMES => self.object_name(decoded_key(key)?, decoded(value)?),
            // The definition of a dropped object stays until it can no longer be recovered.
            tag::DEFINITIONS => {
                let (id, definition): (u64, Definition) = (decoded_key(key)?, decoded(value)?);
                self.switches_of(id, &definition.properties)
            }
            tag::HISTORY => self.commit(decoded_key(key)?, &decoded(value)?),
            tag::SNAPSHOTS => self.snapshot(decoded_key(key)?, decoded(value)?),
            tag::FOLDERS | tag::OWNERS | tag::FOLDER_OWNERS | tag::STAGED | tag::MIGRATION => {
                self.row_of_folders(tag, key, value)
            }
            // Facts about the last commits of a table, and below, the counts of its appends.
            tag::RECENT => decoded_key::<u64>(key).and_then(|_| decoded::<Recent>(value)).map(drop),
            tag::APPENDS => {
                decoded_key::<u64>(key).and_then(|_| decoded::<Counts>(value)).map(drop)
            }
            tag::DROPPED => {
                let row: Dropped = decoded(value)?;
                dropped(&decoded_key(key)?, &row)?;
                self.owned(row.object.id, &row.object.name)
            }
            // A dropped catalog or namespace whose content jobs still remove.
            tag::DROPPED_PLACES => {
                decoded_key::<u64>(key).and_then(|_| decoded::<DroppedPlace>(value)).map(drop)
            }
            // The recorded answers for `Idempotency-Key`, and their index by time.
            tag::OUTCOMES => {
                self.audit.indexed(&OUTCOME_TIMES, &decoded_key(key)?, &decoded(value)?)
            }
            tag::OUTCOME_TIMES => self.audit.index_key(&OUTCOME_TIMES, &OUTCOMES, stored),
            // Points in time.
            tag::JOURNALS..=tag::ERASED | tag::RESTORE_TAGS => {
                self.row_of_moments(tag, stored, value)
            }
            // The trace of a merge or restore on one object, by which it can be undone.
            tag::FOOTPRINTS => {
                decoded_key::<(u64, u64, u64)>(key).and(decoded::<Footprint>(value)).map(drop)
            }
            tag::MERGED_OBJECTS => {
                decoded_key::<(u64, u64)>(key).and(decoded::<u64>(value)).map(drop)
            }
            tag::RESTORES => {
                decoded_key::<u64>(key).and_then(|_| decoded::<Restore>(value)).map(drop)
            }
            // Atomic publishes, by which large restores and merges become visible at one LSN.
            tag::LOCKS..=tag::LOCK_LEASES => self.row_of_publications(tag, key, value),
            tag::LAKE_BRANCHES..=tag::BRANCH_LAYERS => self.row_of_branches(tag, stored, value),
            tag::RESTORE_DRAFTS => self.draft(decoded_key(key)?, &decoded(value)?),
            tag::MAINTENANCE..=tag::ROUNDS | tag::TASK_ORDERS | tag::OFFERS => {
                self.row_of_tasks(tag, stored, value)
            }
            tag::BINDINGS..=tag::DEPARTURES => self.row_of_rules(tag, stored, value),
            tag::WEBHOOKS => decoded_key::<String>(key).and(decoded::<Webhook>(value)).map(drop),
            // `CHANGE_WHOLES` has the number of the event that tells webhooks of a whole atomic
            // publish. `REVOKED_BRANCHES` has the time at which a user last lost the right on a
            // branch.
            tag::CHANGE_WHOLES | tag::REVOKED_BRANCHES => {
                decoded_key::<u64>(key).and(decoded::<u64>(value)).map(drop)
            }
            // A run of changes that belong to one merge or restore.
            tag::CHANGE_PARTS => decoded_key::<u64>(key).and(decoded::<PartRange>(value)).map(drop),
            // Two kinds of rows for commit rules: the schema, partitioning and sort order of a
            // table, and the last refusals of the rules.
            tag::STRUCTURES => decoded_key::<u64>(key).and(decoded::<Structure>(value)).map(drop),
            tag::REFUSALS => decoded_key::<u64>(key).and(decoded::<Kept>(value)).map(drop),
            // For compactions that left a table as it was: the reason, and their count.
            tag::DECLINED => decoded::<String>(value).map(drop),
            tag::DECLINES => decoded::<Declines>(value).map(drop),
            // The mark that a metadata file was checked for properties that configure clients.
            tag::CHECKED => decoded_key::<u64>(key).and(decoded::<Mark>(value)).map(drop),
            tag::SNAPSHOT_NOTES => decoded::<SnapshotNote>(value).and(self.note(decoded_key(key)?)),
            tag::TABLE_REFS => decoded_key::<u64>(key).and(decoded::<Branches>(value)).map(drop),
            // Pins (*holds*): the reasons to keep snapshots or files.
            tag::BACKUPS..=tag::RETIRED
            | tag::UNREGISTERED
            | tag::ENDED_LIVES
            | tag::SAVED_LIVES => self.row_of_holds(tag, key, value),
            _ => unknown_tag(tag),
        }
    }

    /// Checks the record of a catalog: its id, its entry in the index of names, and its rules.
    fn warehouse(&self, id: u64, warehouse: &Warehouse) -> Verdict {
        self.audit.id(id)?;
        let name = &warehouse.name;
        ensure(warehouse.id == id, || format!("catalog '{name}' is stored under id {id}"))?;
        let named = self.audit.read(&WAREHOUSE_NAMES.stored_key(&(fold(name), name.clone())))?;
        ensure(named == Some(id), || format!("the index of names lacks catalog '{name}'"))?;
        rules::switches(&warehouse.properties, &format!("catalog '{name}'"))
    }

    /// Checks an entry of the index of catalog names. `folded` is the name without regard to case.
    fn warehouse_name(&self, (folded, name): (String, String), id: u64) -> Verdict {
        ensure(folded == fold(&name), || format!("name '{name}' is indexed as '{folded}'"))?;
        let warehouse: Option<Warehouse> = self.audit.read(&WAREHOUSES.stored_key(&id))?;
        let matches = warehouse.is_some_and(|warehouse| warehouse.name == name);
        ensure(matches, || format!("the index has '{name}', but there is no such catalog"))
    }

    /// Checks the record of a namespace: its id, parent, name, rules and location.
    fn namespace(&self, id: u64, namespace: &Namespace) -> Verdict {
        self.audit.id(id)?;
        let name = dotted(&namespace.levels, None);
        ensure(namespace.id == id, || format!("namespace '{name}' is stored under id {id}"))?;

        let parent_levels =
            self.levels(namespace.parent, namespace.warehouse)?.ok_or_else(|| {
                format!("namespace '{name}' belongs to no catalog and no other namespace")
            })?;
        let matches = namespace.levels.split_last().is_some_and(|(_, own)| own == parent_levels);
        ensure(matches, || format!("namespace '{name}' has other levels than its parent"))?;

        let named = self.audit.read(&NAMESPACE_NAMES.stored_key(&namespace_key(namespace)))?;
        ensure(named == Some(id), || format!("the index of names lacks namespace '{name}'"))?;
        rules::switches(&namespace.properties, &format!("namespace '{name}'"))?;

        let warehouse = WAREHOUSES.stored_key(&namespace.warehouse);
        match self.audit.read::<Warehouse>(&warehouse)? {
            Some(_) => self.owned(id, &name),
            None => Ok(()),
        }
    }

    fn namespace_name(&self, key: &(u64, u64, String), id: u64) -> Verdict {
        let namespace: Option<Namespace> = self.audit.read(&NAMESPACES.stored_key(&id))?;
        let matches = namespace.is_some_and(|found| namespace_key(&found) == *key);
        ensure(matches, || format!("the index has '{}', but there is no such namespace", key.2))
    }

    /// Checks the record of a table or view: its id, namespace, name, definition and location.
    fn object(&self, id: u64, object: &Object) -> Verdict {
        self.audit.id(id)?;
        let name = &object.name;
        ensure(object.id == id, || format!("object '{name}' is stored under id {id}"))?;

        // A dropped namespace keeps its tables until a job has dropped them.
        let namespace: Option<Namespace> =
            self.audit.read(&NAMESPACES.stored_key(&object.namespace))?;
        ensure(namespace.is_some() || self.is_dropped(object.namespace)?, || {
            format!("object '{name}' belongs to no namespace")
        })?;

        let entry = self.audit.read(&OBJECT_NAMES.stored_key(&name_key(object.namespace, name)))?;
        ensure(
            // An atomic publish writes its rows in batches, so the name may come with a later one.
            entry == Some(Entry { id, kind: object.kind }) || self.is_being_settled(id)?,
            || format!("the index of names lacks object '{name}'"),
        )?;

        let definition: Option<Definition> = self.audit.read(&DEFINITIONS.stored_key(&id))?;
        ensure(definition.is_some(), || format!("object '{name}' has no definition"))?;
        self.owned(id, name)
    }

    fn object_name(
        &self,
        (namespace, folded, name): (u64, String, String),
        entry: Entry,
    ) -> Verdict {
        ensure(folded == fold(&name), || format!("name '{name}' is indexed as '{folded}'"))?;
        let object: Option<Object> = self.audit.read(&OBJECTS.stored_key(&entry.id))?;
        let matches = object.is_some_and(|object| {
            object.name == name && object.namespace == namespace && object.kind == entry.kind
        });
        ensure(matches, || format!("the index has '{name}', but there is no such object"))
    }

    /// Checks that the index of snapshots leads to this row of a table's history.
    fn commit(&self, (history, number): (u64, u64), commit: &Commit) -> Verdict {
        let id = commit.snapshot.id;
        let indexed: Option<u64> = self.audit.read(&SNAPSHOTS.stored_key(&(history, id)))?;
        ensure(indexed == Some(number), || format!("the index of snapshots lacks snapshot {id}"))
    }

    /// Checks that an entry of the index of snapshots leads to that snapshot.
    fn snapshot(&self, (history, id): (u64, i64), number: u64) -> Verdict {
        let commit: Option<Commit> = self.audit.read(&HISTORY.stored_key(&(history, number)))?;
        let matches = commit.is_some_and(|commit| commit.snapshot.id == id);
        ensure(matches, || format!("the index has snapshot {id}, which is in no history"))
    }

    /// Checks that a note belongs to a snapshot of a history.
    fn note(&self, key: (u64, i64)) -> Verdict {
        let number: Option<u64> = self.audit.read(&SNAPSHOTS.stored_key(&key))?;
        ensure(number.is_some(), || format!("a note on snapshot {}, which is in no history", key.1))
    }

    /// Checks that the metadata which a restore has prepared for a table belongs to that restore.
    fn draft(&self, (number, id): (u64, u64), draft: &Stored) -> Verdict {
        let restore: Option<Restore> = self.audit.read(&RESTORES.stored_key(&number))?;
        // `rewound` is the metadata file that gives the object its earlier content.
        let matches = restore.is_some() && draft.rewound.id == id;
        ensure(matches, || format!("the draft for object {id} does not belong to restore {number}"))
    }

    /// Returns the levels of a warehouse, which has none, or of a namespace in it. `None` if there
    /// is neither, not even a dropped one with content.
    fn levels(&self, place: u64, warehouse: u64) -> Result<Option<Vec<String>>, String> {
        let found = match place == warehouse {
            true => {
                self.audit.read::<Warehouse>(&WAREHOUSES.stored_key(&place))?.map(|_| Vec::new())
            }
            false => self
                .audit
                .read::<Namespace>(&NAMESPACES.stored_key(&place))?
                .map(|namespace| namespace.levels),
        };
        if found.is_some() {
            return Ok(found);
        }

        let dropped: Option<DroppedPlace> = self.audit.read(&DROPPED_PLACES.stored_key(&place))?;
        Ok(dropped.map(|dropped| dropped.levels))
    }

    /// Returns whether a warehouse or namespace was dropped and still has content.
    fn is_dropped(&self, place: u64) -> Result<bool, String> {
        let dropped: Option<DroppedPlace> = self.audit.read(&DROPPED_PLACES.stored_key(&place))?;
        Ok(dropped.is_some())
    }
}

/// Checks that a dropped table or view is stored under its own name and id.
fn dropped((.., name, id): &(u64, Levels, String, u64), dropped: &Dropped) -> Verdict {
    let matches = dropped.object.id == *id && dropped.object.name == *name;
    ensure(matches, || format!("dropped object '{name}' is stored under another name or id"))
}
