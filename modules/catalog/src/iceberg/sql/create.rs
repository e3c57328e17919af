//! Turns `CREATE TABLE` into the request that clients of Iceberg send for a new table.

use quorate_guest::Failure;
use quorate_sql::{
    CreateTable, KeyKind, Literal, PartitionBy, PartitionMethod, PartitionTerm, Property, TableKey,
};

use super::types::{FieldIds, field};
use crate::iceberg::metadata::{
    Field, NewTable, PartitionField, PartitionSpec, Schema, SortField, SortOrder, Transform,
};
use crate::shared::model::COLUMNS_MAX;
use crate::shared::refusal;

/// The property that holds the comment of a table.
pub const COMMENT: &str = "comment";
/// The property in `CREATE TABLE` that is the table's folder.
pub const LOCATION: &str = "location";
/// Names of properties in StarRocks, and the names in Iceberg.
const PROPERTY_NAMES: [(&str, &str); 2] = [
    ("file_format", "write.format.default"),
    ("compression_codec", "write.parquet.compression-codec"),
];

/// Returns the request for the table that a statement defines.
///
/// # Errors
/// Fails if the statement has a clause that Iceberg tables do not have, or names an unknown column.
pub fn new_table(table: &CreateTable) -> Result<NewTable, Failure> {
    check_clauses(table)?;
    if table.columns.len() > COLUMNS_MAX {
        return Err(refusal::too_many_columns(COLUMNS_MAX));
    }
    let mut ids = FieldIds { last: 0 };
    let fields = table.columns.iter().map(|column| field(column, &mut ids));
    let fields = fields.collect::<Result<Vec<_>, _>>()?;
    if let Some(twice) = duplicate(&fields) {
        return Err(refusal::duplicate_column(twice));
    }
    let identifier_field_ids = match &table.key {
        None => Vec::new(),
        Some(key) => identifier(key, &fields)?,
    };
    let mut properties = table.properties.clone();
    let location = properties.iter().position(|property| property.key == LOCATION);
    let location = location.map(|at| properties.remove(at).value);
    if let Some(comment) = &table.comment {
        properties.push(Property { key: COMMENT.to_owned(), value: comment.clone() });
    }
    Ok(NewTable {
        name: table.name.name.clone(),
        location,
        is_staged: false,
        partition_spec: partition_spec(table.partition.as_ref(), &fields)?,
        sort_order: sort_order(&table.order_by, &fields)?,
        schema: Schema { id: 0, identifier_field_ids, fields },
        properties: properties.iter().map(renamed).collect(),
    })
}

/// Returns name and value of a property in Iceberg.
pub fn renamed(property: &Property) -> (String, String) {
    let known = PROPERTY_NAMES.iter().find(|(name, _)| property.key.eq_ignore_ascii_case(name));
    let key = known.map_or(property.key.as_str(), |(_, name)| name);
    (key.to_owned(), property.value.clone())
}

fn check_clauses(table: &CreateTable) -> Result<(), Failure> {
    let engine = table.engine.as_deref().unwrap_or("iceberg");
    let refused = [
        (table.external, "CREATE EXTERNAL TABLE"),
        (!engine.eq_ignore_ascii_case("iceberg"), "another ENGINE than iceberg"),
        (!table.indexes.is_empty(), "INDEX"),
        (table.distribution.is_some(), "DISTRIBUTED BY; use PARTITION BY bucket(column, number)"),
        (!table.rollups.is_empty(), "ROLLUP"),
    ];
    match refused.into_iter().find(|(is_set, _)| *is_set) {
        Some((_, what)) => Err(super::unsupported(what)),
        None => Ok(()),
    }
}

/// Returns the name of the first column that an earlier column has too. Case does not matter, as in
/// StarRocks.
fn duplicate(fields: &[Field]) -> Option<&str> {
    let mut seen = std::collections::BTreeSet::new();
    let twice = fields.iter().find(|field| !seen.insert(field.name.to_lowercase()));
    twice.map(|field| field.name.as_str())
}

/// Returns the column with this name. Case does not matter.
fn find<'f>(fields: &'f [Field], name: &str, clause: &str) -> Result<&'f Field, Failure> {
    let found = fields.iter().find(|field| field.name.eq_ignore_ascii_case(name));
    found.ok_or_else(|| refusal::unknown_column(name, clause))
}

/// Returns the identifier fields of a table: Iceberg's primary key, which no client enforces.
fn identifier(key: &TableKey, fields: &[Field]) -> Result<Vec<i32>, Failure> {
    if key.kind != KeyKind::Primary {
        return Err(super::unsupported(&format!("{} KEY", key.kind.keyword())));
    }
    let ids = key.columns.iter().map(|name| find(fields, name, "key").map(|field| field.id));
    ids.collect()
}

fn sort_order(columns: &[String], fields: &[Field]) -> Result<SortOrder, Failure> {
    let sorted = columns.iter().map(|name| {
        let source_id = find(fields, name, "order clause")?.id;
        let transform = Transform::Identity;
        Ok(SortField { source_id, transform, descending: false, nulls_first: true })
    });
    Ok(SortOrder { id: 0, fields: sorted.collect::<Result<_, Failure>>()? })
}

fn partition_spec(
    partition: Option<&PartitionBy>,
    fields: &[Field],
) -> Result<PartitionSpec, Failure> {
    let Some(partition) = partition else { return Ok(PartitionSpec::default()) };
    if partition.method != PartitionMethod::Expression || !partition.partitions.is_empty() {
        let what = "PARTITION BY RANGE or LIST; partitions follow from the rows: \
                    PARTITION BY day(column)";
        return Err(super::unsupported(what));
    }
    let terms = partition.keys.iter().map(|term| partition_field(term, fields));
    Ok(PartitionSpec { id: 0, fields: terms.collect::<Result<_, _>>()? })
}

/// Returns the partition field for a column or for a transform such as `bucket(id, 16)`. Its name
/// is the one that other clients of Iceberg choose.
fn partition_field(term: &PartitionTerm, fields: &[Field]) -> Result<PartitionField, Failure> {
    let unknown = || {
        let message = format!(
            "'{term}' is no partition transform. Use a column, year(column), month(column), \
             day(column), hour(column), bucket(column, number) or truncate(column, width)"
        );
        refusal::invalid(message)
    };
    let (column, transform, suffix) = match term {
        PartitionTerm::Column(column) => (column, Transform::Identity, ""),
        PartitionTerm::Call { function, arguments } => {
            let function = function.to_ascii_lowercase();
            match (function.as_str(), &arguments[..]) {
                ("year", [PartitionTerm::Column(column)]) => (column, Transform::Year, "_year"),
                ("month", [PartitionTerm::Column(column)]) => (column, Transform::Month, "_month"),
                ("day", [PartitionTerm::Column(column)]) => (column, Transform::Day, "_day"),
                ("hour", [PartitionTerm::Column(column)]) => (column, Transform::Hour, "_hour"),
                (
                    name @ ("bucket" | "truncate"),
                    [PartitionTerm::Column(column), PartitionTerm::Literal(Literal::Number(width))],
                ) => {
                    let transform = Transform::parse(&format!("{name}[{width}]"));
                    let transform = transform.map_err(|error| refusal::invalid(error.message()))?;
                    (column, transform, if name == "bucket" { "_bucket" } else { "_trunc" })
                }
                _ => return Err(unknown()),
            }
        }
        PartitionTerm::Literal(_) | PartitionTerm::Interval(_) => return Err(unknown()),
    };
    let source = find(fields, column, "partition clause")?;
    let name = format!("{}{suffix}", source.name);
    Ok(PartitionField { source_id: source.id, field_id: None, name, transform })
}
