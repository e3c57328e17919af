//! Applies commands at their position in the log.
//!
//! The state may have changed since the statement was evaluated. So `apply` checks everything
//! again: that names exist and still have the same ids, that new names are free, that the caller
//! still has the privileges, and that columns and partitions fit the statement. If it refuses a
//! command, the host drops all writes of the command. So an `ALTER TABLE` with several actions is
//! applied as a whole or not at all.
//!
//! Ids come from a counter in the state, times from the log entry. Each change of an object emits
//! one event for the change feed and adds one row to `quorate.changes`.

use std::collections::BTreeMap;

use quorate_guest::{Codec, Context, Failure, Reply, Warning, WriteStore, Writer};
use quorate_sql::ObjectPrivilege;

use self::bin::Fate;
use super::command::{Command, Target};
use super::define::properties::Owner;
use super::define::{Origin, Places};
use super::keys::{self, DATABASES, OBJECT_NAMES, OBJECTS, PARTITIONS, ROWS, SPANS};
use super::model::{Database, Entry, Extent, Kind, Object, Partition, Table};
use crate::shared::check::decoded_key;
use crate::shared::grants::{Access, INTERNAL, ObjectType, Securable};
use crate::shared::keys::{FIRST_ID, ID_COUNTER, NEXT_ID, Tail, tag};
use crate::shared::model::{Ref, Stamp};
use crate::shared::names::fold;
use crate::shared::refusal;

mod alter;
mod bin;
mod columns;
mod database;
mod fields;
mod materialized;
mod partitions;
mod properties;
mod record;
mod schedule;
mod table;
mod view;

/// The maximum size of the stored definition of a table, view or partition, in bytes. A statement
/// that would make one larger is refused. The host accepts values of at most 1 MiB in the store.
const RECORD_BYTES_MAX: usize = 1_000_000;

/// The maximum bytes of partitions and swapped tables that one statement stores. A short text can
/// ask for thousands of copies. A usual partition takes about 100 bytes.
const PRODUCED_BYTES_MAX: usize = 8 << 20;

/// The initial capacity for the record of a partition.
const PARTITION_BYTES: usize = 128;

/// The kind of a change, for the change feed. Never change or reuse a tag.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Event {
    Created = 0,
    Altered = 1,
    Dropped = 2,
    Recovered = 3,
}

/// The kind of the changed object. Never change or reuse a tag.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Subject {
    Database = 0,
    Table = 1,
    View = 2,
    Materialized = 3,
}

/// Runs one command.
///
/// # Errors
/// Returns the reason if the current state does not allow the command.
pub fn run(
    context: &Context,
    store: &mut dyn WriteStore,
    command: Command,
) -> Result<Reply, Failure> {
    let details = record::details(&command);
    change(context, store, details, |change| change.run(command))
}

/// Runs the job that creates and drops the partitions of a table. Returns `None` if the key is that
/// of another job.
pub fn run_schedule(
    context: &Context,
    store: &mut dyn WriteStore,
    key: &[u8],
) -> Option<Result<(), Failure>> {
    let place = decoded_key(key.strip_prefix(&[tag::SCHEDULES])?).ok()?;
    let run = |change: &mut Change<'_>| change.run_schedule(place).map(|()| Reply::done());
    Some(change(context, store, String::new(), run).map(drop))
}

/// Runs a command or job, and stores the counter of ids.
fn change(
    context: &Context,
    store: &mut dyn WriteStore,
    details: String,
    run: impl FnOnce(&mut Change<'_>) -> Result<Reply, Failure>,
) -> Result<Reply, Failure> {
    let first_id = NEXT_ID.get(store, &ID_COUNTER).unwrap_or(FIRST_ID);
    let stamp = Stamp::of(context);
    let origin = Origin { next_id: first_id, stamp };
    let mut change = Change {
        context,
        store,
        origin,
        details,
        warnings: Vec::new(),
        produced_bytes: 0,
        examined: 0,
        swapped: BTreeMap::new(),
    };
    let mut reply = run(&mut change)?;
    reply.warnings.append(&mut change.warnings);
    if change.origin.next_id != first_id {
        NEXT_ID.put(change.store, &ID_COUNTER, &change.origin.next_id);
    }
    Ok(reply)
}

/// The command that is being applied.
struct Change<'a> {
    context: &'a Context,
    store: &'a mut dyn WriteStore,
    origin: Origin,
    /// The details of the command for `quorate.changes`, as JSON.
    details: String,
    /// The warnings that are added to the reply.
    warnings: Vec<Warning>,
    /// The bytes that count towards [`PRODUCED_BYTES_MAX`].
    produced_bytes: usize,
    /// The number of partitions among which the actions have chosen.
    examined: usize,
    /// The last names of the other tables of `SWAP WITH`.
    swapped: BTreeMap<Securable, String>,
}

impl Change<'_> {
    fn run(&mut self, command: Command) -> Result<Reply, Failure> {
        match command {
            Command::CreateDatabase { name, if_not_exists, properties } => {
                self.create_database(name, if_not_exists, &properties)
            }
            Command::DropDatabase { database, if_exists } => {
                self.drop_database(&database, if_exists, Fate::Removed)
            }
            Command::RecycleDatabase { database, if_exists } => {
                self.drop_database(&database, if_exists, Fate::Kept)
            }
            Command::RecoverDatabase { name } => self.recover_database(&name),
            Command::RenameDatabase { database, to } => self.rename_database(&database, to),
            Command::SetDatabaseProperties { database, properties } => {
                self.set_database_properties(&database, &properties)
            }
            Command::CreateTable { database, table } => self.create_table(&database, &table),
            Command::CreateTableLike { database, name, if_not_exists, source } => {
                self.create_table_like(&database, name, if_not_exists, &source)
            }
            Command::AlterTable { target, actions } => {
                self.alter_table(&target, &bin::forced(actions))
            }
            Command::AlterTableRecycling { target, actions } => self.alter_table(&target, &actions),
            Command::RecoverPartition { target, name } => self.recover_partition(&target, &name),
            Command::TruncateTable { target, partitions } => {
                self.truncate_table(&target, &partitions)
            }
            Command::DropTable { target, if_exists } => {
                self.drop_object(&target, Kind::Table, if_exists, Fate::Removed)
            }
            Command::RecycleTable { target, if_exists } => {
                self.drop_object(&target, Kind::Table, if_exists, Fate::Kept)
            }
            Command::RecoverTable { database, name } => self.recover_table(&database, &name),
            Command::CreateView { .. } | Command::AlterView { .. } => {
                Err(refusal::stale("catalog"))
            }
            Command::DefineView { database, view, analysis } => {
                self.define_view(&database, *view, analysis)
            }
            Command::RedefineView { target, columns, query, analysis } => {
                self.redefine_view(&target, columns, query, analysis)
            }
            Command::CreateMaterialized { database, view, layout, analysis } => {
                self.create_materialized(&database, *view, *layout, analysis)
            }
            Command::AlterMaterialized { target, action } => {
                self.alter_materialized(&target, action)
            }
            Command::DropMaterialized { target, if_exists } => {
                self.drop_object(&target, Kind::Materialized, if_exists, Fate::Removed)
            }
            Command::DropSynchronous { table, name, if_exists } => {
                self.drop_synchronous(&table, name, if_exists)
            }
            Command::DropView { target, if_exists } => {
                self.drop_object(&target, Kind::View, if_exists, Fate::Removed)
            }
        }
    }

    fn access(&self) -> Access<'_> {
        Access::new(self.context, self.store, crate::names_of)
    }

    /// Returns the database that was resolved at evaluation. Fails if it was dropped, renamed or
    /// replaced since.
    fn database(&self, wanted: &Ref) -> Result<Database, Failure> {
        match keys::database(self.store, &wanted.name) {
            None => Err(refusal::unknown_database(&wanted.name)),
            Some(database) if database.id != wanted.id => Err(refusal::stale(&wanted.name)),
            Some(database) => Ok(database),
        }
    }

    /// Returns the database like [`database`](Self::database). Also fails if the caller lacks a
    /// privilege on it.
    fn database_for(&self, needed: ObjectPrivilege, wanted: &Ref) -> Result<Database, Failure> {
        let database = self.database(wanted)?;
        let on = Securable::database(INTERNAL, database.id);
        self.access().check(needed, on, &database.name)?;
        Ok(database)
    }

    /// Returns the table or view that was resolved at evaluation, or `None` if it was dropped or
    /// renamed since. Fails if another object has its name now, if its database was dropped,
    /// renamed or replaced, or if the caller lacks a privilege on it.
    fn find(
        &self,
        needed: ObjectPrivilege,
        target: &Target,
    ) -> Result<Option<(Database, Object)>, Failure> {
        let database = self.database(&target.database)?;
        let Some(object) = keys::object(self.store, database.id, &target.object.name) else {
            return Ok(None);
        };
        if object.id() != target.object.id {
            return Err(refusal::stale(&target.object.name));
        }
        self.access().check(needed, securable(&database, &object), object.name())?;
        Ok(Some((database, object)))
    }

    fn table(
        &self,
        needed: ObjectPrivilege,
        target: &Target,
    ) -> Result<(Database, Table), Failure> {
        match self.find(needed, target)? {
            Some((database, Object::Table(table))) => Ok((database, *table)),
            Some((_, object)) if object.kind() == Kind::Materialized => {
                Err(refusal::unsupported("statements for tables on a materialized view"))
            }
            Some((_, Object::View(_))) => {
                Err(refusal::wrong_object(&full_name(target), "BASE TABLE"))
            }
            None => Err(refusal::no_table(&full_name(target))),
        }
    }

    /// Stores the record of an object and its entry in the index of names.
    fn put_object(&mut self, database: u64, object: &Object) -> Result<(), Failure> {
        let bytes = object.pack();
        if bytes.len() > RECORD_BYTES_MAX {
            let message = format!(
                "the definition of '{}' takes {} bytes, at most {RECORD_BYTES_MAX} can be stored",
                object.name(),
                bytes.len()
            );
            return Err(refusal::invalid(message));
        }
        self.store.put(&OBJECTS.stored_key(&(database, object.id())), &bytes);
        self.put_name(database, object);
        Ok(())
    }

    /// Stores the entry of an object in the index of names.
    fn put_name(&mut self, database: u64, object: &Object) {
        OBJECT_NAMES.put(self.store, &name_key(database, object.name()), &Entry::of(object));
    }

    fn delete_name(&mut self, database: u64, name: &str) {
        OBJECT_NAMES.delete(self.store, &name_key(database, name));
    }

    /// Counts bytes before they are stored. Fails beyond [`PRODUCED_BYTES_MAX`].
    fn produce(&mut self, bytes: usize) -> Result<(), Failure> {
        self.produced_bytes = self.produced_bytes.saturating_add(bytes);
        if self.produced_bytes <= PRODUCED_BYTES_MAX {
            return Ok(());
        }
        Err(refusal::invalid(format!(
            "The statement would store more than {} MiB of definitions: change fewer partitions or \
             tables at once, or give them shorter properties",
            PRODUCED_BYTES_MAX >> 20
        )))
    }

    fn put_partition(
        &mut self,
        (database, table): (u64, u64),
        temporary: bool,
        partition: &Partition,
    ) -> Result<(), Failure> {
        let mut out = Writer::with_capacity(PARTITION_BYTES);
        partition.encode(&mut out);
        let bytes = out.finish();
        if bytes.len() > RECORD_BYTES_MAX {
            let message = format!("the definition of partition '{}' is too long", partition.name);
            return Err(refusal::invalid(message));
        }
        // Each value of a list has a row with the name.
        let values = if let Extent::In(rows) = &partition.extent { rows.len() } else { 0 };
        self.produce(values.saturating_mul(partition.name.len()).saturating_add(bytes.len()))?;
        let key = (database, table, u8::from(temporary), fold(&partition.name));
        self.store.put(&PARTITIONS.stored_key(&key), &bytes);
        Ok(())
    }

    /// Stores the ranges and values of partitions.
    fn put_places(&mut self, (database, table, temporary): (u64, u64, u8), places: Places) {
        for (lower, span) in places.spans {
            SPANS.put(self.store, &(database, table, temporary, Tail(lower)), &span);
        }
        for (row, name) in places.rows {
            ROWS.put(self.store, &(database, table, temporary, Tail(row)), &name);
        }
    }

    fn delete_places(&mut self, (database, table, temporary): (u64, u64, u8), places: Places) {
        for lower in places.spans.into_keys() {
            SPANS.delete(self.store, &(database, table, temporary, Tail(lower)));
        }
        for row in places.rows.into_keys() {
            ROWS.delete(self.store, &(database, table, temporary, Tail(row)));
        }
    }

    fn put_database(&mut self, database: &Database) {
        DATABASES.put(self.store, &database.id, database);
    }

    /// Adds a row to `quorate.changes` and emits an event with the topic `catalog`. The key is
    /// `database` or `database.object`. The body holds the version of its format (1), the kind of
    /// change, the kind of object and its id.
    fn emit(&mut self, event: Event, on: Securable, key: &str) {
        let (subject, id) = match on.object_type {
            ObjectType::Table => (Subject::Table, on.object),
            ObjectType::View => (Subject::View, on.object),
            ObjectType::Materialized => (Subject::Materialized, on.object),
            ObjectType::Catalog | ObjectType::Database => (Subject::Database, on.database),
        };
        let body = ([1, event as u8, subject as u8], id).pack();
        self.store.emit("catalog", key.as_bytes(), &body);
        self.record(event, subject, on, key);
    }

    fn emit_object(&mut self, event: Event, database: &Database, object: &Object) {
        let key = format!("{}.{}", database.name, object.name());
        self.emit(event, securable(database, object), &key);
    }
}

/// Returns a table or view as the object of privileges.
fn securable(database: &Database, object: &Object) -> Securable {
    Securable::object(INTERNAL, database.id, object.kind(), object.id())
}

/// Returns `database.object`, for messages.
fn full_name(target: &Target) -> String {
    format!("{}.{}", target.database.name, target.object.name)
}

fn name_key(database: u64, name: &str) -> (u64, String, String) {
    (database, fold(name), name.to_owned())
}
