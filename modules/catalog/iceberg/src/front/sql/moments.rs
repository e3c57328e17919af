//! SQL for points in time (*moments*): `CREATE TAG`, `DROP TAG`, `SHOW TAGS` and `ERASE TABLE`, and
//! reads of a catalog such as `lake@month_end`.
//!
//! A *tag* gives a name to a point in time of a whole catalog, and keeps it. `ERASE TABLE` removes
//! a table also from all kept points in time. `Lake` evaluates these statements. For a catalog name
//! with a point in time, the router opens a [`LakeAt`] instead, which reads the past and refuses
//! changes.
//!
//! A `Lake` is an Iceberg catalog (*warehouse*) as SQL sees it. `Shown` is the store of a point in
//! time. *Levels* are the parts of a namespace's name. `log` tries a command on a draft, and
//! returns it.

use std::collections::BTreeSet;

use quorate_guest::{Codec, Evaluation, Failure, ReadStore, errors, requests};
use quorate_sql::{CatalogStatement, MomentStatement, ObjectName, Show};

use super::catalogs::log;
use super::{Lake, erasure, names};
use crate::format::names::is_possible;
use crate::shared::calendar::timestamp_text;
use crate::shared::grants::Securable;
use crate::shared::keys::Tail;
use crate::shared::refusal::{self, noted_if};
use crate::shared::sql::answer::{Answer, Columns};
use crate::shared::sql::columns::Described;
use crate::shared::sql::{Catalog, Scope};
use crate::state::branches;
use crate::state::command::{Action, Command};
use crate::state::keys::{self, DROPPED, Levels, OBJECT_NAMES, name_key};
use crate::state::model::{Entry, Kind};
use crate::state::moments::shown::{Shown, read_only};
use crate::state::moments::{self, HELD, TAG_ORDER, TAGS, UNDO};

/// The number of tables with one name that a command erases. Each adds up to 20 jobs.
const ERASED_MAX: usize = 32;

impl Lake<'_> {
    /// Evaluates a statement about tags or erasure.
    pub(super) fn moment(
        &self,
        statement: MomentStatement,
    ) -> Result<Evaluation<Command>, Failure> {
        let (store, warehouse) = (self.store(), self.warehouse.id);
        // A branch of the catalog is stored with a tag of the same name. These statements do not
        // count such a tag as existing.
        let exists = |name: &str| {
            // A name that nothing can have cannot be looked up.
            is_possible(&[], name)
                && TAGS.contains(store, &(warehouse, name.into()))
                && branches::find(store, warehouse, name).is_none()
        };

        match statement {
            MomentStatement::CreateTag { name, if_not_exists: true, .. } if exists(&name) => {
                let note =
                    Failure::of(errors::ALREADY_EXISTS, format!("Tag '{name}' already exists"));
                // The statement succeeds, with `note` as a warning.
                noted_if(true, note).map(Evaluation::Reply)
            }
            MomentStatement::DropTag { name, if_exists: true, .. } if !exists(&name) => {
                let note = Failure::of(errors::UNKNOWN_DATABASE, format!("Unknown tag '{name}'"));
                noted_if(true, note).map(Evaluation::Reply)
            }
            MomentStatement::CreateTag { name, as_of, .. } => {
                let at = moments::as_of(self.scope.context, store, &self.warehouse, as_of)?;
                log(self.scope, Action::CreateTag { warehouse, name, at })
            }
            MomentStatement::DropTag { name, .. } => {
                log(self.scope, Action::DropTag { warehouse, name })
            }
            MomentStatement::ShowTags { .. } => self.show_tags(),
            MomentStatement::EraseTable(name) => self.erase(&name),
        }
    }

    /// Lists the tags, the oldest moment first.
    fn show_tags(&self) -> Result<Evaluation<Command>, Failure> {
        let store = self.store();
        // The column `Position` names a log entry as `generation:lsn`. The generation changes when
        // the cluster is restored.
        let generation = requests::generation(store);
        let columns = Columns::new(["Tag", "Position", "Time", "User", "CreateTime", "TimeMicros"]);
        let mut answer =
            Answer::from(columns.timestamps(&["Time", "CreateTime"]).integers(&["TimeMicros"]));

        let branches =
            BTreeSet::from_iter(branches::all(store, self.warehouse.id).map(|branch| branch.name));
        for ((warehouse, lsn, name), time_us) in TAG_ORDER.scan_prefix(store, &self.warehouse.id) {
            // The index also has the points in time that only backups keep.
            let Some(tag) = TAGS.get(store, &(warehouse, name.clone())) else { continue };
            if branches.contains(&name) {
                continue;
            }
            let (time, created) = (timestamp_text(time_us), timestamp_text(tag.created.time_us));
            let texts = [name, format!("{generation}:{lsn}"), time, tag.user, created];
            answer.push(
                texts.into_iter().map(Into::into).chain([time_us.cast_signed().into()]).collect(),
            );
        }
        answer.reply(None).map(Evaluation::Reply)
    }

    /// Erases the live table with the wanted name, and all tables that were dropped under that
    /// name. If there is no such table, erases the tables that had the name at a kept moment, such
    /// as one that has been renamed since.
    fn erase(&self, wanted: &ObjectName) -> Result<Evaluation<Command>, Failure> {
        let store = self.store();
        let warehouse = self.warehouse.id;
        let name = wanted.name.clone();
        let database = self.scope.database_name(wanted.database.as_deref())?;
        let namespace = names::namespace(store, warehouse, &database);
        let levels =
            namespace.as_ref().map_or(names::levels(&database), |found| found.levels.clone());

        let mut tables = BTreeSet::new();
        if is_possible(&levels, &name) {
            let live = namespace.as_ref().and_then(|found| keys::entry(store, found.id, &name));
            let dropped =
                DROPPED.scan_prefix(store, &(warehouse, Levels(levels.clone()), name.clone()));
            let dropped = dropped.map(|(_, dropped)| dropped.object);
            // A dropped table loses its definition when the time for recovery is over.
            let is_purged = |id: &u64| !keys::DEFINITIONS.contains(store, id);
            let dropped = dropped.filter(|object| !is_purged(&object.id));
            let entries =
                dropped.map(|object| Entry { id: object.id, kind: object.kind }).chain(live);
            tables.extend(entries.filter(|entry| entry.kind == Kind::Table).map(|entry| entry.id));
            tables.extend(forgotten_tables(store, warehouse, &levels, &name));
            if let Some(namespace) = namespace
                && tables.is_empty()
            {
                tables = earlier_tables(store, namespace.id, &name);
            }

            if keys::is_in_dropped(store, warehouse, &levels, &name) {
                let message = "The database of the table is still being dropped. Try again soon";
                return Err(Failure::of(errors::BUSY, message));
            }
        }

        // Only a caller with all privileges may learn that no table has this name. Any other caller
        // goes on to the command, which refuses that caller whether or not the table exists.
        if tables.is_empty() && self.scope.access().is_full() {
            return Err(refusal::no_table(&self.full_name(wanted)));
        }

        // The warnings of the erasure need the live table's metadata file.
        if let Some(location) = erasure::unread_metadata(self.scope, &tables) {
            return Ok(Evaluation::Read(vec![location]));
        }

        // The host repeats the statement for the remaining tables.
        if tables.len() > ERASED_MAX {
            requests::continue_with(store, &self.erasure(&database, &name));
        }
        let tables = tables.into_iter().take(ERASED_MAX).collect();
        log(self.scope, Action::Erase { warehouse, levels, name, tables })
    }

    /// Returns the statement that erases a table of this catalog.
    fn erasure(&self, database: &str, name: &str) -> String {
        let (catalog, database) = (Some(self.warehouse.name.clone()), Some(database.to_owned()));
        MomentStatement::EraseTable(ObjectName { catalog, database, name: name.into() }).to_string()
    }
}

/// Returns the ids of the dropped tables with this name that only moments still have. Registering a
/// dropped table again gives it a new id, while earlier moments keep it under the old one.
fn forgotten_tables(
    store: &dyn ReadStore,
    warehouse: u64,
    levels: &[String],
    name: &str,
) -> BTreeSet<u64> {
    // `HELD` has the records of tables and views that only points in time still need.
    let held = HELD.iter(store).map(|(_, held)| held);
    let held = held.filter(|held| held.warehouse == warehouse && held.levels == levels);
    let tables = held
        .map(|held| held.object)
        .filter(|object| object.kind == Kind::Table && object.name == name);
    tables.map(|table| table.id).filter(|id| !keys::DEFINITIONS.contains(store, id)).collect()
}

/// Returns the ids of the tables that had a name at a kept moment from which they are not erased.
fn earlier_tables(store: &dyn ReadStore, namespace: u64, name: &str) -> BTreeSet<u64> {
    let warehouse = keys::NAMESPACES.get(store, &namespace).map_or(0, |found| found.warehouse);
    let key = Tail(OBJECT_NAMES.stored_key(&name_key(namespace, name)));
    // An undo row has the entry that the name had before a change. Its key ends with the LSN of
    // that change.
    let rows = UNDO.scan_prefix(store, &key).filter_map(|(Tail(key), undo)| {
        let entry = Entry::unpack(&undo.value?).ok()?;
        let lsn = u64::from_be_bytes(*key.last_chunk()?);
        // `ERASED` has the LSN before which no point in time has the table.
        let is_erased =
            moments::ERASED.get(store, &(warehouse, entry.id)).is_some_and(|erased| erased >= lsn);
        (entry.kind == Kind::Table && !is_erased).then_some(entry.id)
    });
    rows.collect()
}

/// An external catalog at a moment.
pub struct LakeAt<'a> {
    scope: &'a Scope<'a>,
    shown: Shown<'a>,
}

impl<'a> LakeAt<'a> {
    /// Returns the moment with this name, or `None` if the name is not that of a moment.
    ///
    /// # Errors
    /// Fails if the moment is not kept.
    pub fn open(scope: &'a Scope<'a>, name: &str) -> Result<Option<Self>, Failure> {
        Ok(Shown::open(scope.context, scope.store, name)?.map(|shown| Self { scope, shown }))
    }

    /// Runs `read` with a `Lake` that reads the point in time.
    fn read<T>(&self, read: impl FnOnce(&Lake<'_>) -> T) -> T {
        let scope = Scope { store: &self.shown, ..*self.scope };
        let (warehouse, moment) = (self.shown.warehouse.clone(), Some(&self.shown));
        read(&Lake { scope: &scope, warehouse, moment })
    }

    fn refuse<T>(&self) -> Result<T, Failure> {
        let name = &self.shown.warehouse.name;
        Err(read_only(self.scope.store, name).map_or(refusal::unknown_catalog(name), Into::into))
    }
}

impl Catalog for LakeAt<'_> {
    type Command = Command;

    fn identity(&self) -> (u64, &str) {
        (self.shown.warehouse.id, &self.shown.warehouse.name)
    }

    fn write(&self, statement: CatalogStatement) -> Result<Evaluation<Command>, Failure> {
        match statement {
            CatalogStatement::Moment(MomentStatement::ShowTags { .. }) => {
                let warehouse = self.shown.warehouse.clone();
                Lake { scope: self.scope, warehouse, moment: None }.show_tags()
            }
            _ => self.refuse(),
        }
    }

    fn show(&self, show: Show) -> Result<Evaluation<Command>, Failure> {
        self.read(|lake| lake.show(show))
    }

    fn describe(&self, name: &ObjectName) -> Result<Described, Failure> {
        self.read(|lake| lake.describe(name))
    }

    fn use_database(&self, name: &str) -> Result<String, Failure> {
        self.read(|lake| lake.use_database(name))
    }

    fn find_database(&self, _name: &str) -> Result<Securable, Failure> {
        self.refuse()
    }

    fn find_object(&self, _name: &ObjectName) -> Result<Securable, Failure> {
        self.refuse()
    }
}
