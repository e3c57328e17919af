//! `ALTER TABLE`: applies the actions in order to a table in memory and stores it at the end.
//!
//! Partitions and names are written by each action, so that later actions see them. A refusal drops
//! these writes. StarRocks runs some of the actions as background jobs. This catalog has no data to
//! move, so all actions are done when the statement returns, and `SHOW ALTER TABLE` is always
//! empty.

use quorate_guest::{Codec, Failure, Reply, errors};
use quorate_sql::{AlterAction, Distribution, ObjectPrivilege, PartitionItem};

use super::{Change, Event, Fate, columns, fields};
use crate::colocation;
use crate::command::Target;
use crate::define::{self, Extents, rollups};
use crate::keys::{self, PARTITIONS};
use crate::model::{self, Database, Object, Partition, Table};
use crate::shared::grants::{INTERNAL, ObjectType, Securable};
use crate::shared::names::fold;
use crate::shared::refusal;

impl Change<'_> {
    pub(super) fn alter_table(
        &mut self,
        target: &Target,
        actions: &[AlterAction],
    ) -> Result<Reply, Failure> {
        let (database, mut table) = self.table(ObjectPrivilege::Alter, target)?;
        let faults = define::faults(&table);
        for action in actions {
            self.mind_schedule(database.id, &table, action)?;
            self.check_action((database.id, table.id), action)?;
            self.alter(&database, &mut table, action)?;
        }
        self.check_synchronous(database.id, &table)?;
        define::check_faults(&table, &faults)?;
        colocation::check_table(self.store, database.id, &table)?;
        table.changed = self.origin.stamp;
        let object = Object::Table(Box::new(table));
        self.put_object(database.id, &object)?;
        for (on, name) in std::mem::take(&mut self.swapped) {
            self.emit(Event::Altered, on, &format!("{}.{name}", database.name));
        }
        self.emit_object(Event::Altered, &database, &object);
        Ok(Reply::done())
    }

    fn alter(
        &mut self,
        database: &Database,
        table: &mut Table,
        action: &AlterAction,
    ) -> Result<(), Failure> {
        match action {
            AlterAction::AddColumn { column, position } => {
                columns::add(table, column, position.as_ref())?;
            }
            AlterAction::AddColumns(added) => columns::add_all(table, added)?,
            AlterAction::DropColumn(name) => columns::drop(table, name)?,
            AlterAction::ModifyColumn { column, position } => {
                columns::modify(table, column, position.as_ref())?;
            }
            AlterAction::ModifyColumnComment { name, comment } => {
                columns::find(table, name)?.comment.clone_from(comment);
            }
            AlterAction::AddField { field, data_type, position } => {
                fields::add(table, field, data_type, position.as_ref())?;
            }
            AlterAction::DropField(field) => fields::drop(table, field)?,
            AlterAction::RenameColumn { from, to } => columns::rename(table, from, to)?,
            AlterAction::OrderBy(names) => columns::order(table, names)?,
            AlterAction::Rename(to) => self.rename_table(database, table, to)?,
            AlterAction::SwapWith(other) => self.swap_tables(database, table, other)?,
            AlterAction::SetProperties(properties) => {
                self.set_table_properties(database.id, table, properties)?;
                self.set_schedule(database.id, table, properties)?;
            }
            AlterAction::SetComment(comment) => table.comment.clone_from(comment),
            AlterAction::SetDistribution(distribution) => {
                table.distribution = define::distribution(table, Some(distribution))?;
            }
            AlterAction::AddPartition { temporary, partition, distribution, properties } => {
                let mut item = partition.clone();
                if let PartitionItem::One(partition) = &mut item {
                    partition.properties.extend_from_slice(properties);
                }
                let place = (database.id, table.id);
                self.add_partition(place, table, *temporary, &item, distribution.as_ref())?;
            }
            AlterAction::DropPartition { temporary, if_exists, name, force } => {
                let (place, fate) = ((database.id, table.id), Fate::of(*force));
                self.drop_partition(place, table, *temporary, name, *if_exists, fate)?;
            }
            AlterAction::RenamePartition { from, to } => {
                self.rename_partition((database.id, table.id), table, from, to)?;
            }
            AlterAction::Partitions(change) => {
                self.change_partitions((database.id, table.id), table, change)?;
            }
            AlterAction::AddIndex(index) => {
                let index = define::index(table, index)?;
                table.indexes.push(index);
            }
            AlterAction::DropIndex(name) => {
                let at = table.indexes.iter().position(|i| i.name.eq_ignore_ascii_case(name));
                table.indexes.remove(at.ok_or_else(|| refusal::nothing_to_drop(name))?);
            }
            AlterAction::AddRollup(rollup) => {
                let rollup = define::rollup(table, rollup)?;
                table.rollups.push(rollup);
            }
            AlterAction::RenameRollup { from, to } => rollups::rename(table, from, to)?,
            AlterAction::DropRollup(name) => {
                let at = table.rollups.iter().position(|r| r.name.eq_ignore_ascii_case(name));
                table.rollups.remove(at.ok_or_else(|| refusal::nothing_to_drop(name))?);
                rollups::mend_sources(table);
            }
        }
        Ok(())
    }

    fn rename_table(
        &mut self,
        database: &Database,
        table: &mut Table,
        to: &str,
    ) -> Result<(), Failure> {
        let taken = keys::entry(self.store, database.id, to).is_some();
        if taken || table.rollups.iter().any(|rollup| rollup.name == to) {
            return Err(refusal::table_exists(to));
        }
        self.delete_name(database.id, &table.name);
        self.name_table(database, table, to)
    }

    /// Exchanges the names of two tables. Stores the record of the other table; `alter_table`
    /// stores that of `table`, and tells of each table once.
    fn swap_tables(
        &mut self,
        database: &Database,
        table: &mut Table,
        other: &str,
    ) -> Result<(), Failure> {
        let full = format!("{}.{other}", database.name);
        let mut swapped = match keys::object(self.store, database.id, other) {
            Some(Object::Table(swapped)) => *swapped,
            Some(Object::View(_)) => return Err(refusal::wrong_object(&full, "BASE TABLE")),
            None => return Err(refusal::no_table(&full)),
        };
        let on = Securable::object(INTERNAL, database.id, ObjectType::Table, swapped.id);
        self.access().check(ObjectPrivilege::Alter, on, other)?;
        if swapped.id == table.id {
            return Err(refusal::table_exists(other));
        }
        let mine = table.name.clone();
        self.name_table(database, table, other)?;
        self.name_table(database, &mut swapped, &mine)?;
        swapped.changed = self.origin.stamp;
        let object = Object::Table(Box::new(swapped));
        self.produce(object.pack().len())?;
        self.put_object(database.id, &object)?;
        self.swapped.insert(on, mine);
        Ok(())
    }

    /// Sets the name of a table in `table` and in the index of names. The caller stores the record.
    /// The only partition of an unpartitioned table gets the same name.
    fn name_table(
        &mut self,
        database: &Database,
        table: &mut Table,
        name: &str,
    ) -> Result<(), Failure> {
        let place = (database.id, table.id);
        if table.partitioning.is_none() {
            for mut partition in keys::partitions(self.store, place, false) {
                self.delete_partition(place, false, &partition.name);
                name.clone_into(&mut partition.name);
                self.put_partition(place, false, &partition)?;
            }
        }
        rollups::name_table(table, name)?;
        let object = Object::Table(Box::new(table.clone()));
        self.put_name(database.id, &object);
        Ok(())
    }

    pub(super) fn add_partition(
        &mut self,
        place: (u64, u64),
        table: &mut Table,
        temporary: bool,
        item: &PartitionItem,
        distribution: Option<&Distribution>,
    ) -> Result<(), Failure> {
        // The number of buckets may differ between partitions, but not the method that assigns rows
        // to buckets.
        if let Some(own) = distribution
            && define::distribution(table, Some(own))?.method != table.distribution.method
        {
            return Err(refusal::invalid("Cannot assign different distribution columns"));
        }
        let own = (place.0, place.1, u8::from(temporary));
        let mut extents = Extents::stored(table, self.store, own)?;
        let added = extents.add(item, distribution, &mut self.origin)?;
        let places = extents.into_added();
        table.partitions += model::count(&added);
        for partition in &added {
            self.put_partition(place, temporary, partition)?;
        }
        self.put_places(own, places);
        Ok(())
    }

    pub(super) fn drop_partition(
        &mut self,
        place: (u64, u64),
        table: &mut Table,
        temporary: bool,
        name: &str,
        if_exists: bool,
        fate: Fate,
    ) -> Result<(), Failure> {
        if table.partitioning.is_none() {
            return Err(refusal::not_partitioned(&table.name));
        }
        match self.partition(place, temporary, name) {
            Some(partition) => self.remove_partition(place, table, temporary, partition, fate)?,
            None if if_exists => {}
            None => {
                let message = format!("Error in list of partitions to DROP: {name}");
                return Err(Failure::of(errors::NO_PARTITION_TO_DROP, message));
            }
        }
        Ok(())
    }

    fn rename_partition(
        &mut self,
        place: (u64, u64),
        table: &Table,
        from: &str,
        to: &str,
    ) -> Result<(), Failure> {
        if table.partitioning.is_none() {
            return Err(refusal::not_partitioned(&table.name));
        }
        let unknown = || refusal::unknown_partition(from, &table.name);
        let mut partition = self.partition(place, false, from).ok_or_else(unknown)?;
        if fold(from) != fold(to) && self.partition(place, false, to).is_some() {
            return Err(refusal::duplicate_partition(to));
        }
        self.delete_partition(place, false, from);
        to.clone_into(&mut partition.name);
        self.put_partition(place, false, &partition)?;
        // The ranges and values refer to the partition by name.
        let places = Extents::places(table, &[partition])?;
        self.put_places((place.0, place.1, 0), places);
        Ok(())
    }

    fn partition(&self, place: (u64, u64), temporary: bool, name: &str) -> Option<Partition> {
        PARTITIONS.get(self.store, &(place.0, place.1, u8::from(temporary), fold(name)))
    }

    pub(super) fn delete_partition(&mut self, place: (u64, u64), temporary: bool, name: &str) {
        let key = (place.0, place.1, u8::from(temporary), fold(name));
        PARTITIONS.delete(self.store, &key);
    }
}
