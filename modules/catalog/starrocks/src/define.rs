//! Builds the record of a table from the syntax tree of `CREATE TABLE`, by StarRocks' rules.
//!
//! The record also contains what the statement leaves to defaults: table model, key, distribution
//! and properties. `LESS THAN` and `START .. END .. EVERY` become ranges, and all column names get
//! the spelling of their definition. `SHOW CREATE TABLE` prints a statement that defines the same
//! record again, except for ids and times.

use std::collections::{BTreeMap, BTreeSet};

use quorate_guest::Failure;
use quorate_sql::{
    CreateTable, DataType, Distribution, DistributionMethod, IndexDef, KeyKind, PartitionBy,
    PartitionTerm, Property, Rollup,
};

use crate::model::{self, Column, Partition, Partitioning, Table};
use crate::shared::model::Stamp;
use crate::shared::names::fold;
use crate::shared::refusal;

mod columns;
mod condition;
mod every;
mod expressions;
pub mod generated;
mod indexes;
pub mod listed;
mod partitions;
pub mod properties;
pub mod rollups;

pub use columns::{check_fields, column};
pub use condition::chosen;
pub use every::period_name;
pub use expressions::{automatic_step, range_type, step};
pub use partitions::{Extents, Places, key_type};

/// The maximum number of indexes of a table, and of its rollups. StarRocks has no fixed limit. Here
/// the limit keeps the record below the maximum length of a stored value.
const INDEXES_MAX: usize = 256;

/// The properties that StarRocks sets if the client does not.
const DEFAULT_PROPERTIES: [(&str, &str); 1] = [("replication_num", "3")];

/// The columns of a table by their lower-case names.
type Columns<'t> = BTreeMap<String, &'t Column>;

/// Assigns ids and times to new objects.
pub struct Origin {
    /// The next free id.
    pub next_id: u64,
    /// The LSN and time of the log entry that is being applied.
    pub stamp: Stamp,
}

impl Origin {
    /// Returns a new id. Ids are never reused.
    pub fn id(&mut self) -> u64 {
        self.next_id += 1;
        self.next_id - 1
    }
}

/// Returns the table that a statement defines, its partitions, and their ranges and values.
///
/// # Errors
/// Fails if StarRocks would refuse the statement.
pub fn table(
    statement: &CreateTable,
    origin: &mut Origin,
) -> Result<(Table, Vec<Partition>, Places), Failure> {
    if statement.external {
        return Err(refusal::unsupported("CREATE EXTERNAL TABLE"));
    }
    if let Some(engine) = statement.engine.as_ref().filter(|e| !e.eq_ignore_ascii_case("olap")) {
        return Err(refusal::unsupported(&format!("ENGINE={engine}")));
    }
    let (key, columns) = columns::columns(&statement.columns, statement.key.as_ref())?;
    let mut table = Table {
        id: origin.id(),
        name: statement.name.name.clone(),
        created: origin.stamp,
        changed: origin.stamp,
        key,
        columns,
        indexes: Vec::new(),
        comment: statement.comment.clone().unwrap_or_default(),
        partitioning: None,
        distribution: Distribution { method: DistributionMethod::Random, buckets: None },
        order_by: Vec::new(),
        rollups: Vec::new(),
        properties: properties(&statement.properties),
        partitions: 0,
    };
    table.distribution = distribution(&table, statement.distribution.as_ref())?;
    table.order_by = sort_key(&table, &statement.order_by)?;
    table.partitioning =
        statement.partition.as_ref().map(|by| partitioning(&table, by)).transpose()?;
    for definition in &statement.indexes {
        let index = index(&table, definition)?;
        table.indexes.push(index);
    }
    for definition in &statement.rollups {
        let rollup = rollup(&table, definition)?;
        table.rollups.push(rollup);
    }
    check_faults(&table, &[])?;
    let (partitions, places) = match &statement.partition {
        None => (vec![partitions::only(&table, origin)], Places::default()),
        Some(by) => {
            let mut extents = Extents::new(&table)?;
            let mut made = Vec::new();
            for item in &by.partitions {
                made.extend(extents.add(item, None, origin)?);
            }
            (made, extents.into_added())
        }
    };
    table.partitions = model::count(&partitions);
    Ok((table, partitions, places))
}

/// Returns the rules that a table breaks, among those that relate its parts to each other.
pub fn faults(table: &Table) -> Vec<Failure> {
    let mut faults = generated::faults(table);
    for (at, index) in table.indexes.iter().enumerate() {
        faults.extend(indexes::check(table, &table.indexes[..at], index).err());
    }
    faults.extend(table.properties.iter().filter_map(|own| listed::check(table, own).err()));
    faults.extend(distribution(table, Some(&table.distribution)).err());
    faults.extend(sort_key(table, &table.order_by).err());
    faults
}

/// Checks that a table has no more [`faults`] than it had `before` a change. A table of an earlier
/// release may have some, and can still be changed.
///
/// # Errors
/// Returns a new fault.
pub fn check_faults(table: &Table, before: &[Failure]) -> Result<(), Failure> {
    let faults = faults(table);
    if faults.len() <= before.len() {
        return Ok(());
    }
    Err(faults.iter().find(|fault| !before.contains(fault)).unwrap_or(&faults[0]).clone())
}

fn by_name(table: &Table) -> Columns<'_> {
    table.columns.iter().map(|column| (fold(&column.name), column)).collect()
}

/// Returns whether only key columns may decide the partition and bucket of a row.
fn places_by_key(table: &Table) -> bool {
    table.key != KeyKind::Duplicate
}

/// Returns the column with this name. Case does not matter.
fn find<'t>(table: &'t Table, name: &str) -> Result<&'t Column, Failure> {
    table.column(name).ok_or_else(|| refusal::unknown_column(name, &table.name))
}

/// Returns the column names in the spelling of their definitions. Fails if a column is unknown or
/// named twice.
pub fn resolve_all(table: &Table, names: &[String]) -> Result<Vec<String>, Failure> {
    let mut seen = BTreeSet::new();
    names
        .iter()
        .map(|name| match seen.insert(fold(name)) {
            true => find(table, name).map(|column| column.name.clone()),
            false => Err(refusal::duplicate_column(name)),
        })
        .collect()
}

/// Checks that these columns exist and can decide the partition or bucket of a row. `what` is the
/// word for them in messages.
fn check_placing<'n>(
    table: &Table,
    names: impl IntoIterator<Item = &'n str>,
    what: &str,
) -> Result<(), Failure> {
    for name in names {
        let column = find(table, name)?;
        if !column.data_type.may_be_key() {
            let kind = column.data_type.data_type();
            return Err(refusal::invalid(format!(
                "{what} column[{name}] cannot be of type {kind}"
            )));
        }
        if places_by_key(table) && !column.key {
            return Err(refusal::invalid(format!("{what} column[{name}] is not key column")));
        }
    }
    Ok(())
}

fn partitioning(table: &Table, by: &PartitionBy) -> Result<Partitioning, Failure> {
    let columns = by.keys.iter().flat_map(PartitionTerm::columns);
    check_placing(table, columns, "Partition")?;
    expressions::check(table, by)?;
    let mut keys = by.keys.clone();
    for key in &mut keys {
        // Gives the columns in the key the spelling of their definitions.
        table.columns.iter().for_each(|column| partitions::rename(key, &column.name, &column.name));
    }
    Ok(Partitioning { method: by.method, keys })
}

/// Returns the requested distribution, or StarRocks' default for the table model.
///
/// # Errors
/// Fails if a column cannot decide the bucket of a row.
pub fn distribution(table: &Table, asked: Option<&Distribution>) -> Result<Distribution, Failure> {
    let Some(asked) = asked else {
        let keys = table.key_columns().map(|column| column.name.clone()).collect();
        let method = match places_by_key(table) {
            true => DistributionMethod::Hash(keys),
            false => DistributionMethod::Random,
        };
        return Ok(Distribution { method, buckets: None });
    };
    let method = match &asked.method {
        DistributionMethod::Hash(names) => {
            let names = resolve_all(table, names)?;
            check_placing(table, names.iter().map(String::as_str), "Distribution")?;
            DistributionMethod::Hash(names)
        }
        DistributionMethod::Random => {
            let allowed = match table.key {
                KeyKind::Duplicate => true,
                KeyKind::Aggregate => !table.replaces(),
                KeyKind::Primary | KeyKind::Unique => false,
            };
            if !allowed {
                let model = table.key.table_model();
                let message = format!("Random distribution is not supported for {model} tables");
                return Err(refusal::invalid(message));
            }
            DistributionMethod::Random
        }
    };
    Ok(Distribution { method, buckets: asked.buckets })
}

/// Returns the columns of the sort key, in the spelling of their definitions.
///
/// # Errors
/// Fails if a column is unknown or named twice, or if its type is not allowed in a key. An
/// aggregate or unique key table must be sorted by exactly its key columns.
pub fn sort_key(table: &Table, names: &[String]) -> Result<Vec<String>, Failure> {
    let names = resolve_all(table, names)?;
    let keys = table.key_columns().count();
    for name in &names {
        let column = find(table, name)?;
        if !column.data_type.may_be_key() {
            let message = format!("Sort key column[{name}] type not supported");
            return Err(refusal::invalid(message));
        }
        if table.merges() && (!column.key || names.len() != keys) {
            let message =
                "The sort columns of aggregate and unique key tables must be the key columns";
            return Err(refusal::invalid(message));
        }
    }
    Ok(names)
}

/// Returns the normalised definition of an index.
///
/// # Errors
/// Fails if the name is in use or a column is unknown.
pub fn index(table: &Table, definition: &IndexDef) -> Result<IndexDef, Failure> {
    let taken = table.indexes.iter().any(|index| index.name.eq_ignore_ascii_case(&definition.name));
    if taken {
        return Err(refusal::duplicate_index(&definition.name));
    }
    if table.indexes.len() >= INDEXES_MAX {
        return Err(refusal::invalid(format!("a table has at most {INDEXES_MAX} indexes")));
    }
    let mut index = definition.clone();
    index.columns = resolve_all(table, &definition.columns)?;
    index.using = Some(definition.using.as_deref().unwrap_or("BITMAP").to_ascii_uppercase());
    index.properties = sorted(&definition.properties);
    index.comment = definition.comment.clone().filter(|comment| !comment.is_empty());
    Ok(index)
}

/// Returns the normalised definition of a rollup.
///
/// # Errors
/// Fails if the name is in use, or if a column or the source is unknown.
pub fn rollup(table: &Table, definition: &Rollup) -> Result<Rollup, Failure> {
    let named = |name: &str| table.rollups.iter().any(|r| r.name.eq_ignore_ascii_case(name));
    if named(&definition.name) || table.name == definition.name {
        return Err(rollups::duplicate(&definition.name));
    }
    if table.rollups.len() >= INDEXES_MAX {
        return Err(refusal::invalid(format!("a table has at most {INDEXES_MAX} rollups")));
    }
    if let Some(from) = definition.from.as_deref().filter(|from| !named(from))
        && from != table.name
    {
        return Err(refusal::invalid(format!("Rollup index {from} does not exist")));
    }
    let mut rollup = definition.clone();
    rollup.columns = resolve_all(table, &definition.columns)?;
    rollup.duplicate_key = resolve_all(table, &definition.duplicate_key)?;
    rollup.properties = sorted(&definition.properties);
    Ok(rollup)
}

/// Returns the properties of a table: the defaults, overridden by the given ones.
fn properties(given: &[Property]) -> Vec<Property> {
    let defaults = DEFAULT_PROPERTIES
        .map(|(key, value)| Property { key: key.to_owned(), value: value.to_owned() });
    let mut all = sorted(&defaults);
    model::set_properties(&mut all, given);
    all
}

/// Checks the properties of a partition.
///
/// # Errors
/// Fails if a known property has a wrong value.
pub fn check_properties(given: &[Property]) -> Result<(), Failure> {
    properties::check(properties::Owner::Partition, given).map(drop)
}

/// Returns the properties sorted by key. The last value of each key wins.
pub fn sorted(properties: &[Property]) -> Vec<Property> {
    let mut all = Vec::new();
    model::set_properties(&mut all, properties);
    all
}

/// Renames a column in the whole record of a table.
pub fn rename_column(table: &mut Table, from: &str, to: &str) {
    generated::rename(table, from, to);
    listed::follow(table, from, Some(to));
    let mut lists: Vec<&mut Vec<String>> = vec![&mut table.order_by];
    if let DistributionMethod::Hash(names) = &mut table.distribution.method {
        lists.push(names);
    }
    lists.extend(table.indexes.iter_mut().map(|index| &mut index.columns));
    for rollup in &mut table.rollups {
        lists.push(&mut rollup.columns);
        lists.push(&mut rollup.duplicate_key);
    }
    for name in lists.into_iter().flatten().filter(|name| name.eq_ignore_ascii_case(from)) {
        to.clone_into(name);
    }
    for key in table.partitioning.iter_mut().flat_map(|partitioning| &mut partitioning.keys) {
        partitions::rename(key, from, to);
    }
    for column in table.columns.iter_mut().filter(|c| c.name.eq_ignore_ascii_case(from)) {
        to.clone_into(&mut column.name);
    }
}

/// Returns `Distribution` or `Partition` if this column decides the bucket or partition of a row.
/// Such a column can be neither dropped nor changed.
pub fn places_rows(table: &Table, name: &str) -> Option<&'static str> {
    let is = |other: &str| other.eq_ignore_ascii_case(name);
    if matches!(&table.distribution.method, DistributionMethod::Hash(names)
        if names.iter().any(|n| is(n)))
    {
        return Some("Distribution");
    }
    let mut keys = table.partitioning.iter().flat_map(|partitioning| &partitioning.keys);
    keys.any(|key| key.columns().into_iter().any(is)).then_some("Partition")
}

/// Returns the size of a value in a sort key, as StarRocks calculates it for the short key.
fn key_bytes(data_type: &DataType) -> u32 {
    match data_type {
        DataType::Boolean | DataType::TinyInt => 1,
        DataType::SmallInt => 2,
        DataType::Int | DataType::Date => 4,
        DataType::BigInt | DataType::Datetime => 8,
        DataType::Char(length) => *length,
        DataType::Varchar(_) => 20,
        _ => 16,
    }
}
