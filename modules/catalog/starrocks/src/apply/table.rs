//! Creates, truncates and drops tables.

use quorate_guest::{Failure, Reply};
use quorate_sql::{CreateTable, ObjectPrivilege};

use super::{Change, Event, Fate, full_name, securable};
use crate::bin::Kept;
use crate::colocation;
use crate::command::Target;
use crate::define::{self, Extents, Places};
use crate::keys::{self, MEMBERS, OBJECTS, PARTITIONS};
use crate::model::{self, Database, Kind, Object, Partition, Table};
use crate::removal;
use crate::schedule;
use crate::shared::model::Ref;
use crate::shared::names::fold;
use crate::shared::refusal::noted_if;
use crate::shared::{grants, refusal};

/// The maximum number of partitions that `CREATE TABLE LIKE` copies, or that `TRUNCATE TABLE`
/// without a list of partitions changes. With more, other statements would wait too long.
const COPIED_MAX: u32 = 5_000;

impl Change<'_> {
    pub(super) fn create_table(
        &mut self,
        database: &Ref,
        statement: &CreateTable,
    ) -> Result<Reply, Failure> {
        let database = self.database_for(ObjectPrivilege::CreateTable, database)?;
        let name = &statement.name.name;
        if keys::entry(self.store, database.id, name).is_some() {
            return noted_if(statement.if_not_exists, refusal::table_exists(name));
        }
        let (mut table, partitions, places) = define::table(statement, &mut self.origin)?;
        self.check_statement(statement)?;
        if statement.distribution.is_none() && table.merges() {
            self.tolerate(refusal::invalid(format!(
                "The table is distributed by its key. In StarRocks, {} KEY tables have no default \
                 distribution: add DISTRIBUTED BY HASH",
                table.key.keyword()
            )));
        }
        colocation::join(self.store, &mut self.origin, database.id, &mut table, &partitions)?;
        self.insert_table(&database, table, &partitions, places)
    }

    /// Creates a table with the definition and all partitions of the source, except its temporary
    /// partitions.
    pub(super) fn create_table_like(
        &mut self,
        database: &Ref,
        name: String,
        if_not_exists: bool,
        source: &Target,
    ) -> Result<Reply, Failure> {
        let database = self.database_for(ObjectPrivilege::CreateTable, database)?;
        if keys::entry(self.store, database.id, &name).is_some() {
            return noted_if(if_not_exists, refusal::table_exists(&name));
        }
        let (source_database, mut table) = self.table(ObjectPrivilege::Select, source)?;
        if table.partitions > COPIED_MAX {
            let message = format!(
                "'{}' has {} partitions, CREATE TABLE LIKE copies at most {COPIED_MAX}",
                full_name(source),
                table.partitions
            );
            return Err(refusal::invalid(message));
        }
        let mut partitions = keys::partitions(self.store, (source_database.id, table.id), false);
        schedule::mark_idle(self.store, source_database.id, &mut table);
        let is_member = MEMBERS.contains(self.store, &(source_database.id, table.id));
        table.id = self.origin.id();
        define::rollups::name_table(&mut table, &name)?;
        if is_member {
            colocation::join(self.store, &mut self.origin, database.id, &mut table, &partitions)?;
        }
        table.created = self.origin.stamp;
        table.changed = self.origin.stamp;
        for partition in &mut partitions {
            partition.id = self.origin.id();
            partition.created = self.origin.stamp;
            if table.partitioning.is_none() {
                partition.name.clone_from(&table.name);
            }
        }
        table.partitions = model::count(&partitions);
        let places = match table.partitioning {
            Some(_) => Extents::places(&table, &partitions)?,
            None => Places::default(),
        };
        self.insert_table(&database, table, &partitions, places)
    }

    fn insert_table(
        &mut self,
        database: &Database,
        mut table: Table,
        partitions: &[Partition],
        places: Places,
    ) -> Result<Reply, Failure> {
        for partition in partitions {
            self.put_partition((database.id, table.id), false, partition)?;
        }
        self.put_places((database.id, table.id, 0), places);
        self.begin_schedule(database.id, &mut table)?;
        let object = Object::Table(Box::new(table));
        self.put_object(database.id, &object)?;
        self.emit_object(Event::Created, database, &object);
        Ok(Reply::done())
    }

    /// Truncates the partitions with these names, or all except temporary ones if there are no
    /// names. Gives each a new id, as StarRocks does. So a system that stores data for the old id
    /// can see that the data is gone.
    pub(super) fn truncate_table(
        &mut self,
        target: &Target,
        names: &[String],
    ) -> Result<Reply, Failure> {
        let (database, table) = self.table(ObjectPrivilege::Delete, target)?;
        let place = (database.id, table.id);
        let mut seen = std::collections::BTreeSet::new();
        let truncated = match names {
            [] if table.partitions > COPIED_MAX => {
                let message = format!(
                    "'{}' has {} partitions, one statement truncates at most {COPIED_MAX}: truncate \
                     them in several statements of the form TRUNCATE TABLE {} PARTITION (..)",
                    full_name(target),
                    table.partitions,
                    table.name
                );
                return Err(refusal::invalid(message));
            }
            [] => keys::partitions(self.store, place, false),
            names => names
                .iter()
                .filter(|name| seen.insert(fold(name)))
                .map(|name| {
                    let key = (place.0, place.1, 0, fold(name));
                    let found = PARTITIONS.get(self.store, &key);
                    found.ok_or_else(|| refusal::unknown_partition(name, &table.name))
                })
                .collect::<Result<_, _>>()?,
        };
        for mut partition in truncated {
            partition.id = self.origin.id();
            partition.created = self.origin.stamp;
            self.put_partition(place, false, &partition)?;
        }
        self.emit_object(Event::Altered, &database, &Object::Table(Box::new(table)));
        Ok(Reply::done())
    }

    pub(super) fn drop_object(
        &mut self,
        target: &Target,
        kind: Kind,
        if_exists: bool,
        fate: Fate,
    ) -> Result<Reply, Failure> {
        let Some((database, object)) = self.find(ObjectPrivilege::Drop, target)? else {
            return noted_if(if_exists, refusal::unknown_table(&full_name(target)));
        };
        if object.kind() != kind {
            return Err(refusal::wrong_object(&full_name(target), kind.keyword()));
        }
        let place = (database.id, object.id());
        self.delete_name(database.id, object.name());
        OBJECTS.delete(self.store, &place);
        self.emit_object(Event::Dropped, &database, &object);
        if fate == Fate::Kept {
            self.keep((database.id, 0), &Kept::Object(object));
            return Ok(Reply::done());
        }
        if kind == Kind::Table {
            removal::remove_partitions(self.store, place);
        }
        grants::removal::begin(self.store, &securable(&database, &object).content());
        Ok(Reply::done())
    }
}
