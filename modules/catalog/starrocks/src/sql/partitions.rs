//! `SHOW PARTITIONS`.

use quorate_guest::Value;
use quorate_sql::{DistributionMethod, Literal, PartitionTerm, PartitionValue, quote_ident};

use super::walk::Part;
use crate::define::key_type;
use crate::model::{Extent, Partition, Table};
use crate::shared::calendar::timestamp_text;
use crate::shared::sql::answer::Columns;
use crate::shared::sql::page::Row;

/// The value that StarRocks shows for partitions without a cooldown time.
const NO_COOLDOWN: &str = "9999-12-31 23:59:59";

/// Returns the columns of `SHOW PARTITIONS`. `listed` is true if the partitions hold lists of
/// values.
pub(super) fn columns(listed: bool) -> Columns {
    let columns = "PartitionId, PartitionName, VisibleVersion, VisibleVersionTime, \
                   VisibleVersionHash, State, PartitionKey, Range, DistributionKey, Buckets, \
                   ReplicationNum, StorageMedium, CooldownTime, LastConsistencyCheckTime, \
                   DataSize, StorageSize, IsInMemory, RowCount";
    let extent = if listed { "List" } else { "Range" };
    let columns = columns.split(", ").map(|name| if name == "Range" { extent } else { name });
    let numbers = ["PartitionId", "VisibleVersion", "VisibleVersionHash", "Buckets", "RowCount"];
    Columns::new(columns).integers(&numbers).timestamps(&["VisibleVersionTime"])
}

/// Returns the row of a partition in `SHOW PARTITIONS`.
pub(super) fn row(part: &Part<'_>) -> Row {
    let Part { table, partition, .. } = *part;
    let created = timestamp_text(partition.created.time_us);
    vec![
        partition.id.cast_signed().into(),
        partition.name.as_str().into(),
        Value::Int(1),
        created.into(),
        Value::Int(0),
        "NORMAL".into(),
        partition_key(table).into(),
        extent_text(table, partition).into(),
        distribution_key(table).into(),
        buckets(table, partition).into(),
        replication_num(table, partition).into(),
        medium(partition).into(),
        cooldown(partition).into(),
        Value::Null,
        "0B".into(),
        "0B".into(),
        "false".into(),
        Value::Int(0),
    ]
}

/// Returns the partition key as StarRocks prints it: names or expressions.
pub(super) fn partition_key(table: &Table) -> String {
    let keys = table.partitioning.iter().flat_map(|partitioning| &partitioning.keys);
    let texts: Vec<String> = keys
        .map(|key| match key {
            PartitionTerm::Column(name) => name.clone(),
            other => other.to_string(),
        })
        .collect();
    texts.join(", ")
}

/// Returns the columns of a hash distribution as StarRocks prints them, or `ALL KEY` for a random
/// one.
pub(super) fn distribution_key(table: &Table) -> String {
    match &table.distribution.method {
        DistributionMethod::Random => "ALL KEY".to_owned(),
        DistributionMethod::Hash(names) => {
            names.iter().map(|name| quote_ident(name)).collect::<Vec<_>>().join(", ")
        }
    }
}

/// Returns the number of buckets of a partition, or 0 if the system chooses it.
pub(super) fn buckets(table: &Table, partition: &Partition) -> i64 {
    partition.buckets.or(table.distribution.buckets).map_or(0, i64::from)
}

pub(super) fn replication_num(table: &Table, partition: &Partition) -> String {
    let own = property(partition, "replication_num");
    own.or_else(|| table.property("replication_num")).unwrap_or_default().to_owned()
}

pub(super) fn medium(partition: &Partition) -> &str {
    property(partition, "storage_medium").unwrap_or("HDD")
}

pub(super) fn cooldown(partition: &Partition) -> &str {
    property(partition, "storage_cooldown_time").unwrap_or(NO_COOLDOWN)
}

fn property<'p>(partition: &'p Partition, key: &str) -> Option<&'p str> {
    let found = partition.properties.iter().find(|property| property.key == key);
    found.map(|property| property.value.as_str())
}

/// Returns the extent of a partition as StarRocks prints it.
pub(super) fn extent_text(table: &Table, partition: &Partition) -> String {
    match &partition.extent {
        Extent::All => String::new(),
        Extent::Range { lower, upper } => {
            format!("[{}; ..{}; )", bound_text(table, lower), bound_text(table, upper))
        }
        Extent::In(rows) => {
            let text = |literal: &Literal| match literal.text() {
                Some(text) => format!("'{}'", text.replace('\'', "\\'")),
                None => "NULL".to_owned(),
            };
            let row = |row: &Vec<Literal>| match &row[..] {
                [only] => text(only),
                many => format!("({})", many.iter().map(text).collect::<Vec<_>>().join(", ")),
            };
            format!("({})", rows.iter().map(row).collect::<Vec<_>>().join(", "))
        }
    }
}

fn bound_text(table: &Table, bound: &[PartitionValue]) -> String {
    let keys = table.partitioning.iter().flat_map(|partitioning| &partitioning.keys);
    let types: Vec<String> = keys
        .map(|key| key_type(key, table).data_type().to_ascii_uppercase())
        .take(bound.len())
        .collect();
    let values: Vec<&str> = bound
        .iter()
        .map(|value| match value {
            PartitionValue::Literal(literal) => literal.text().unwrap_or("NULL"),
            PartitionValue::MaxValue => "MAXVALUE",
        })
        .collect();
    format!("types: [{}]; keys: [{}]", types.join(", "), values.join(", "))
}
