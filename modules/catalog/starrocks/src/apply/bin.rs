//! Moves objects into the [recycle bin](crate::bin), and recovers them.
//!
//! The privileges are those of StarRocks: `CREATE DATABASE` for a database, `CREATE TABLE` for a
//! table, `INSERT` and `ALTER` for a partition. The caller gains none on what it recovers.

use quorate_guest::errors::{self, ErrorCode};
use quorate_guest::{Failure, Reply};
use quorate_sql::{AlterAction, ObjectPrivilege};

use super::{Change, Event, full_name};
use crate::bin::{self, Kept, Parent, TOP};
use crate::colocation;
use crate::command::Target;
use crate::define::Extents;
use crate::keys;
use crate::model::{Object, Partition, Table};
use crate::shared::grants::{INTERNAL, Securable};
use crate::shared::model::Ref;
use crate::shared::names::CATALOG;
use crate::shared::refusal;

/// The effect of a drop on the object.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Fate {
    /// It can be recovered for a day.
    Kept,
    /// It is gone for good.
    Removed,
}

impl Fate {
    /// Returns the fate after a `DROP` with or without `FORCE`.
    pub(super) fn of(force: bool) -> Self {
        if force { Self::Removed } else { Self::Kept }
    }
}

/// Adds `FORCE` to each `DROP PARTITION`.
pub(super) fn forced(mut actions: Vec<AlterAction>) -> Vec<AlterAction> {
    for action in &mut actions {
        if let AlterAction::DropPartition { force, .. } = action {
            *force = true;
        }
    }
    actions
}

impl Change<'_> {
    pub(super) fn keep(&mut self, parent: Parent, kept: &Kept) {
        bin::keep(self.store, parent, kept, self.origin.stamp, &self.context.caller.name);
    }

    /// Takes a partition from its table, whose record the caller stores. A temporary one is never
    /// kept, as in StarRocks.
    pub(super) fn remove_partition(
        &mut self,
        place: (u64, u64),
        table: &mut Table,
        temporary: bool,
        partition: Partition,
        fate: Fate,
    ) -> Result<(), Failure> {
        let places = Extents::places(table, std::slice::from_ref(&partition))?;
        self.delete_places((place.0, place.1, u8::from(temporary)), places);
        self.delete_partition(place, temporary, &partition.name);
        table.partitions = table.partitions.saturating_sub(1);
        if fate == Fate::Kept && !temporary {
            self.keep(place, &Kept::Partition(partition));
        }
        Ok(())
    }

    pub(super) fn recover_database(&mut self, name: &str) -> Result<Reply, Failure> {
        let catalog = Securable::catalog(INTERNAL);
        self.access().check(ObjectPrivilege::CreateDatabase, catalog, CATALOG)?;
        if let Some(failure) = self.taken(name) {
            return Err(in_the_way(failure));
        }
        let Some(Kept::Database(database)) = bin::take(self.store, TOP, name) else {
            return Err(not_kept(errors::UNKNOWN_DATABASE, &format!("Unknown database '{name}'")));
        };
        self.put_database(&database);
        self.put_database_name(&database);
        self.emit(Event::Recovered, Securable::database(INTERNAL, database.id), name);
        Ok(Reply::done())
    }

    pub(super) fn recover_table(&mut self, database: &Ref, name: &str) -> Result<Reply, Failure> {
        let database = self.database_for(ObjectPrivilege::CreateTable, database)?;
        if keys::entry(self.store, database.id, name).is_some() {
            return Err(in_the_way(refusal::table_exists(name)));
        }
        let Some(Kept::Object(object)) = bin::take(self.store, (database.id, 0), name) else {
            let unknown = format!("Unknown table '{}.{name}'", database.name);
            return Err(not_kept(errors::NO_TABLE_TO_DROP, &unknown));
        };
        self.put_object(database.id, &object)?;
        self.wake_schedule((database.id, object.id()));
        self.emit_object(Event::Recovered, &database, &object);
        Ok(Reply::done())
    }

    pub(super) fn recover_partition(
        &mut self,
        target: &Target,
        name: &str,
    ) -> Result<Reply, Failure> {
        let (database, mut table) = self.table(ObjectPrivilege::Insert, target)?;
        let place = (database.id, table.id);
        self.access().check(
            ObjectPrivilege::Alter,
            bin::table_on(place.0, place.1),
            &table.name,
        )?;
        let Some(Kept::Partition(partition)) = bin::take(self.store, place, name) else {
            let unknown = format!("No partition named '{name}' in table '{}'", full_name(target));
            return Err(not_kept(errors::SYNTAX, &unknown));
        };
        colocation::check_partition(self.store, place, partition.buckets, &partition.properties)
            .and_then(|()| self.put_in(place, &mut table, &[partition]))
            .map_err(|failure| {
                let message = format!("Can not recover partition '{name}': {}", failure.message);
                Failure { message, ..failure }
            })?;
        self.wake_schedule(place);
        table.changed = self.origin.stamp;
        let object = Object::Table(Box::new(table));
        self.put_object(database.id, &object)?;
        self.emit_object(Event::Altered, &database, &object);
        Ok(Reply::done())
    }
}

/// Returns the refusal for a name that the bin does not have.
fn not_kept(code: ErrorCode, unknown: &str) -> Failure {
    let message = format!(
        "{unknown}: it was not dropped, or with FORCE, or more than a day ago. SHOW CATALOG \
         RECYCLE BIN lists what can be recovered"
    );
    Failure::of(code, message)
}

/// Adds advice to the refusal for a name that is in use.
fn in_the_way(failure: Failure) -> Failure {
    let message = format!("{}. Rename it, or drop it with FORCE, before RECOVER", failure.message);
    Failure { message, ..failure }
}
