//! Rows of the relations about partitions.

use quorate_guest::Value;

use super::DEF;
use crate::model::Extent;
use crate::shared::calendar::timestamp_text;
use crate::shared::sql::page::Row;
use crate::sql::partitions::{
    buckets, cooldown, distribution_key, extent_text, medium, partition_key, replication_num,
};
use crate::sql::walk::Part;

pub(super) fn partitions_meta(part: &Part<'_>) -> Row {
    let Part { schema, table, partition, temporary } = *part;
    let replicas = replication_num(table, partition).parse::<i64>().ok();
    vec![
        schema.into(),
        table.name.as_str().into(),
        partition.name.as_str().into(),
        partition.id.cast_signed().into(),
        Value::Int(0),
        Value::Int(1),
        timestamp_text(partition.created.time_us).into(),
        Value::Int(2),
        partition_key(table).into(),
        extent_text(table, partition).into(),
        distribution_key(table).into(),
        buckets(table, partition).into(),
        replicas.into(),
        medium(partition).into(),
        cooldown(partition).into(),
        Value::Null,
        Value::Int(0),
        temporary.into(),
        "0B".into(),
        Value::Int(0),
        Value::Int(1),
        Value::Int(0),
        "TXN_NORMAL".into(),
        Value::Int(0),
        Value::Double(0.0),
        Value::Double(0.0),
        Value::Double(0.0),
        "".into(),
        Value::Int(0),
        Value::Int(1),
    ]
}

/// Returns the row of a partition in MySQL's relation. As there, the row of a table without
/// partitions has no name.
pub(super) fn partitions(part: &Part<'_>) -> Row {
    let Part { schema, table, partition, .. } = *part;
    let method = match partition.extent {
        Extent::All => None,
        Extent::Range { .. } => Some("RANGE"),
        Extent::In(_) => Some("LIST"),
    };
    let mut row = vec![
        DEF.into(),
        schema.into(),
        table.name.as_str().into(),
        method.map(|_| partition.name.as_str()).into(),
        Value::Null,
        Value::Null,
        method.into(),
        Value::Null,
        method.map(|_| partition_key(table)).into(),
        Value::Null,
        method.map(|_| extent_text(table, partition)).into(),
    ];
    // The numbers of rows and bytes.
    row.extend(std::iter::repeat_n(Value::Int(0), 6));
    row.extend([timestamp_text(partition.created.time_us).into(), Value::Null, Value::Null]);
    row.extend([Value::Null, "".into(), "".into(), Value::Null, Value::Null]);
    row
}
