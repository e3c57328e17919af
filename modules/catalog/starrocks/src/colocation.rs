//! Colocation groups: the tables of a database with the same `colocate_with`.
//!
//! All members have the same buckets, replicas and types of distribution columns. A group has no
//! row of its own, so it goes with its last member. A table in the recycle bin stays a member, as
//! in StarRocks, so it still fits when it is recovered.
//!
//! A table of an earlier release may have the property without being a member. It joins when the
//! property is set again.

use quorate_guest::{Failure, ReadStore, WriteStore, versioned};
use quorate_sql::{DataType, DistributionMethod, Property};

use super::define::Origin;
use super::keys::{GROUPS, MEMBERS, PARTITIONS};
use super::model::{Partition, Table};
use crate::shared::refusal;

pub mod relation;

/// The property with the name of the group.
pub const COLOCATE_WITH: &str = "colocate_with";

/// The maximum number of partitions of an existing table that joins a group. All are read at once.
const JOINING_PARTITIONS_MAX: u32 = 20_000;

/// The group of a table. All members of a group have the same value.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Group {
    /// The id. It is never reused.
    pub id: u64,
    /// The name. It is case-sensitive.
    pub name: String,
    /// The number of buckets; `None` if the system chooses.
    pub buckets: Option<u32>,
    /// The number of replicas.
    pub replicas: u32,
    /// The types of the distribution columns.
    pub types: Vec<DataType>,
}
versioned!(struct Group { 1 = { id, name, buckets, replicas, types } });

impl Group {
    /// Checks that a table can be a member.
    ///
    /// # Errors
    /// Says what differs.
    pub fn admit(&self, table: &Table) -> Result<(), Failure> {
        let types = types(table)?;
        let matches = |(one, other): (&DataType, &DataType)| {
            one == other || matches!((one, other), (DataType::Varchar(_), DataType::Varchar(_)))
        };
        if types.len() != self.types.len() || !types.iter().zip(&self.types).all(matches) {
            return Err(self.refused("types of distribution columns", &self.type_names()));
        }
        self.admit_numbers(table.distribution.buckets, &table.properties)
    }

    /// Checks the buckets of a table or partition, and the replicas among its properties.
    fn admit_numbers(&self, buckets: Option<u32>, properties: &[Property]) -> Result<(), Failure> {
        if buckets != self.buckets {
            let own = self.buckets.map_or("no BUCKETS clause".to_owned(), |own| own.to_string());
            return Err(self.refused("bucket num", &own));
        }
        match replicas(properties).is_none_or(|replicas| replicas == self.replicas) {
            true => Ok(()),
            false => Err(self.refused("replication num", &self.replicas.to_string())),
        }
    }

    /// Returns the types of the distribution columns as a list.
    fn type_names(&self) -> String {
        self.types.iter().map(DataType::to_string).collect::<Vec<_>>().join(", ")
    }

    fn refused(&self, what: &str, own: &str) -> Failure {
        let name = &self.name;
        refusal::invalid(format!("Colocate tables must have same {what}: group '{name}' has {own}"))
    }
}

fn replicas(properties: &[Property]) -> Option<u32> {
    properties.iter().find(|property| property.key == "replication_num")?.value.parse().ok()
}

fn types(table: &Table) -> Result<Vec<DataType>, Failure> {
    let DistributionMethod::Hash(names) = &table.distribution.method else {
        return Err(needs_hash());
    };
    let columns = names.iter().filter_map(|name| table.column(name));
    Ok(columns.map(|column| column.data_type.clone()).collect())
}

/// A table with `colocate_with` does not name its distribution columns.
pub fn needs_hash() -> Failure {
    refusal::invalid("A table with colocate_with needs DISTRIBUTED BY HASH")
}

/// Returns the name of the group that the properties of a table ask for.
pub fn wanted(table: &Table) -> Option<&str> {
    table.property(COLOCATE_WITH).filter(|name| !name.is_empty())
}

/// Adds a table to the group that its properties name, if any. The first member makes the group. A
/// table without a number of buckets gets that of the group.
///
/// # Errors
/// Fails if the table or one of its partitions does not match the group.
pub fn join(
    store: &mut dyn WriteStore,
    origin: &mut Origin,
    database: u64,
    table: &mut Table,
    partitions: &[Partition],
) -> Result<(), Failure> {
    let Some(name) = wanted(table).map(str::to_owned) else { return Ok(()) };
    let first = GROUPS.scan_prefix(store, &(database, name.clone())).next();
    let group = match first.and_then(|((.., first), _)| MEMBERS.get(store, &(database, first))) {
        Some(group) => group,
        None => Group {
            id: origin.id(),
            name: name.clone(),
            buckets: table.distribution.buckets,
            replicas: replicas(&table.properties).unwrap_or_default(),
            types: types(table)?,
        },
    };
    table.distribution.buckets = table.distribution.buckets.or(group.buckets);
    group.admit(table)?;
    for partition in partitions {
        group.admit_numbers(partition.buckets.or(group.buckets), &partition.properties)?;
    }
    GROUPS.put(store, &(database, name, table.id), &group.id);
    MEMBERS.put(store, &(database, table.id), &group);
    Ok(())
}

/// Moves a stored table to the group that its properties name now. An empty name is removed.
///
/// # Errors
/// Fails like [`join`], and if the table has too many partitions.
pub fn change(
    store: &mut dyn WriteStore,
    origin: &mut Origin,
    database: u64,
    table: &mut Table,
) -> Result<(), Failure> {
    let place = (database, table.id);
    let Some(name) = wanted(table) else {
        table.properties.retain(|property| property.key != COLOCATE_WITH);
        leave(store, place);
        return Ok(());
    };
    if MEMBERS.get(store, &place).is_some_and(|group| group.name == name) {
        return Ok(());
    }
    if table.partitions > JOINING_PARTITIONS_MAX {
        let what =
            format!("another {COLOCATE_WITH} for more than {JOINING_PARTITIONS_MAX} partitions");
        return Err(refusal::unsupported(&what));
    }
    leave(store, place);
    let partitions = PARTITIONS.scan_prefix(store, &place).map(|(_, partition)| partition);
    let own = partitions.filter(|own| own.buckets.is_some() || !own.properties.is_empty());
    let own: Vec<_> = own.collect();
    join(store, origin, database, table, &own)
}

/// Removes a table from its group, if it has one.
pub fn leave(store: &mut dyn WriteStore, (database, table): (u64, u64)) {
    if let Some(group) = MEMBERS.get(store, &(database, table)) {
        GROUPS.delete(store, &(database, group.name, table));
        MEMBERS.delete(store, &(database, table));
    }
}

/// Checks that a changed table still matches its group, if it has one.
///
/// # Errors
/// Says what differs.
pub fn check_table(store: &dyn ReadStore, database: u64, table: &Table) -> Result<(), Failure> {
    let group = wanted(table).and_then(|_| MEMBERS.get(store, &(database, table.id)));
    group.map_or(Ok(()), |group| group.admit(table))
}

/// Checks the own buckets and properties of a partition against the group of the table at `place`.
///
/// # Errors
/// Says what differs.
pub fn check_partition(
    store: &dyn ReadStore,
    place: (u64, u64),
    buckets: Option<u32>,
    properties: &[Property],
) -> Result<(), Failure> {
    if buckets.is_none() && properties.is_empty() {
        return Ok(());
    }
    let group = MEMBERS.get(store, &place);
    group.map_or(Ok(()), |group| group.admit_numbers(buckets.or(group.buckets), properties))
}

#[cfg(test)]
mod tests {
    use quorate_guest::testing::assert_golden;

    use super::*;

    #[test]
    fn a_member_is_stored_in_these_bytes() {
        let types = vec![DataType::Int];
        let group = Group { id: 7, name: "g".into(), buckets: Some(8), replicas: 3, types };
        assert_golden(&group, b"\x01\x07\x01g\x01\x08\x03\x01\x03");
        assert_eq!(MEMBERS.stored_key(&(1, 2)), b"\x5e\0\0\0\0\0\0\0\x01\0\0\0\0\0\0\0\x02");
        let name = GROUPS.prefix(&(1_u64, "g".to_owned()));
        assert!(name.starts_with(b"\x5f\0\0\0\0\0\0\0\x01g"));
        assert_eq!(
            GROUPS.stored_key(&(1, "g".into(), 2)),
            [name, 2_u64.to_be_bytes().into()].concat()
        );
    }
}
