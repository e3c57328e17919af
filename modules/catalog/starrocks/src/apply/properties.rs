//! Checks and sets the properties that statements give.

use quorate_guest::{Failure, Warning};
use quorate_sql::{AlterAction, CreateTable, PartitionItem, Property};

use super::Change;
use crate::colocation::{self, COLOCATE_WITH};
use crate::define::properties::{self, Owner, WARNINGS_MAX};
use crate::define::{self, listed};
use crate::model::{self, Table};

impl Change<'_> {
    /// Returns the properties of a statement sorted by key, and warns of unknown ones. Fails if a
    /// known one has a wrong value.
    pub(super) fn checked(
        &mut self,
        owner: Owner,
        given: &[Property],
    ) -> Result<Vec<Property>, Failure> {
        properties::check(owner, given)?.into_iter().for_each(|warning| self.warn(warning));
        Ok(define::sorted(given))
    }

    fn warn(&mut self, warning: Warning) {
        if self.warnings.len() < WARNINGS_MAX && !self.warnings.contains(&warning) {
            self.warnings.push(warning);
        }
    }

    /// Turns an objection into a warning, for a statement that does no harm here.
    pub(super) fn tolerate(&mut self, Failure { code, message, .. }: Failure) {
        self.warn(Warning { code, message });
    }

    /// Checks the properties of a new table and of all its parts.
    pub(super) fn check_statement(&mut self, statement: &CreateTable) -> Result<(), Failure> {
        self.checked(Owner::Table, &statement.properties)?;
        for index in &statement.indexes {
            self.checked(Owner::Index, &index.properties)?;
        }
        for rollup in &statement.rollups {
            self.checked(Owner::Rollup, &rollup.properties)?;
        }
        for item in statement.partition.iter().flat_map(|by| &by.partitions) {
            self.checked(Owner::Partition, of_item(item))?;
        }
        Ok(())
    }

    /// Checks the properties of the part that an action adds to the table at `place`.
    pub(super) fn check_action(
        &mut self,
        place: (u64, u64),
        action: &AlterAction,
    ) -> Result<(), Failure> {
        match action {
            AlterAction::AddIndex(index) => self.checked(Owner::Index, &index.properties).map(drop),
            AlterAction::AddRollup(rollup) => {
                self.checked(Owner::Rollup, &rollup.properties).map(drop)
            }
            AlterAction::AddPartition { partition, distribution, properties, .. } => {
                let all =
                    self.checked(Owner::Partition, &[of_item(partition), properties].concat())?;
                let buckets = distribution.as_ref().and_then(|own| own.buckets);
                colocation::check_partition(self.store, place, buckets, &all)
            }
            _ => Ok(()),
        }
    }

    /// `ALTER TABLE .. SET`.
    pub(super) fn set_table_properties(
        &mut self,
        database: u64,
        table: &mut Table,
        given: &[Property],
    ) -> Result<(), Failure> {
        let mut given = self.checked(Owner::Table, given)?;
        properties::check_related(&given).unwrap_or_else(|why| self.tolerate(why));
        for property in &mut given {
            listed::check(table, property)?;
            if let Some(own @ ("replication_num" | "storage_medium")) =
                property.key.strip_prefix("default.")
            {
                property.key = own.to_owned();
            }
        }
        model::set_properties(&mut table.properties, &given);
        if given.iter().any(|property| property.key == COLOCATE_WITH) {
            colocation::change(self.store, &mut self.origin, database, table)?;
        }
        Ok(())
    }
}

fn of_item(item: &PartitionItem) -> &[Property] {
    match item {
        PartitionItem::One(partition) => &partition.properties,
        PartitionItem::Batch { .. } => &[],
    }
}
