//! Converts between the clauses `PARTITION BY` and `ORDER BY` and the partition specs and sort
//! orders of Iceberg, which together are a table's *layout*.
//!
//! For example, `PARTITION BY day(ts)` is the partition field `ts_day`, with the *transform* `day`
//! of the column `ts`. `create.rs` converts from SQL, and `definition.rs` back to SQL. `paths` are
//! all fields of the schema, also nested ones.
//!
//! `Transformed` is such an expression in a statement: a column, with an optional function and
//! width.

use quorate_guest::Failure;
use quorate_sql::{PartitionColumn, SortColumn, Transformed};

use super::broken;
use super::paths::{self, FieldPath};
use crate::format::metadata::{PartitionField, SortField, Transform};
use crate::shared::refusal;

/// Returns the partition field that a statement defines.
///
/// # Errors
/// Fails if the column or the transform is unknown, or if another column has the name.
pub fn partition_field(
    column: &PartitionColumn,
    paths: &[FieldPath<'_>],
) -> Result<PartitionField, Failure> {
    let transform = transform(&column.value)?;
    let source = paths::find(paths, &column.value.column, "partition clause")?;
    let name = column.name.clone().unwrap_or_else(|| usual_name(&source.full, &transform));
    let field = PartitionField { source_id: source.id, field_id: None, name, transform };

    // `full` is a field's name with those around it, and `is_alike` ignores case.
    for path in paths.iter().filter(|path| paths::is_alike(&path.full, &field.name)) {
        check_namesake(&field, path)?;
    }
    Ok(field)
}

/// Checks a partition field and a column with the same name.
///
/// # Errors
/// Fails unless the field is that column itself.
pub fn check_namesake(field: &PartitionField, column: &FieldPath<'_>) -> Result<(), Failure> {
    // `Void` is the transform that always gives null.
    let is_plain = matches!(field.transform, Transform::Identity | Transform::Void);
    match is_plain && field.source_id == column.id {
        true => Ok(()),
        false => Err(refusal::invalid(format!(
            "Column '{}' has the name of a present or earlier partition field. Choose another name",
            column.full
        ))),
    }
}

/// Returns the sort field that a statement defines.
///
/// # Errors
/// Fails if the column or the transform is unknown.
pub fn sort_field(column: &SortColumn, paths: &[FieldPath<'_>]) -> Result<SortField, Failure> {
    let transform = transform(&column.value)?;
    let descending = column.descending;
    let source_id = paths::find(paths, &column.value.column, "order clause")?.id;
    Ok(SortField { source_id, transform, descending, nulls_first: column.nulls_first })
}

/// Returns the transform of an expression. SQL's `bucket(id, 16)` is Iceberg's `bucket[16]`.
fn transform(value: &Transformed) -> Result<Transform, Failure> {
    let Some(function) = &value.function else { return Ok(Transform::Identity) };
    let width = value.width.map_or(String::new(), |width| format!("[{width}]"));
    match Transform::parse(&format!("{function}{width}")).map_err(broken)? {
        Transform::Other(_) => Err(refusal::invalid(format!(
            "'{value}' is no transform. Use a column, year(column), month(column), day(column), \
             hour(column), bucket(column, number) or truncate(column, width)"
        ))),
        known => Ok(known),
    }
}

/// Returns the expression that applies a transform to a column, unless the transform is unknown.
pub fn transformed(column: &str, transform: &Transform) -> Option<Transformed> {
    let (function, width) = match transform {
        Transform::Other(_) => return None,
        Transform::Identity => (None, None),
        Transform::Bucket(width) => (Some("bucket".to_owned()), Some((*width).into())),
        Transform::Truncate(width) => (Some("truncate".to_owned()), Some((*width).into())),
        plain => (Some(plain.to_string()), None),
    };
    Some(Transformed { column: column.to_owned(), function, width })
}

/// Returns the name that other clients of Iceberg choose for a partition field.
pub fn usual_name(column: &str, transform: &Transform) -> String {
    match transform {
        Transform::Identity => column.to_owned(),
        Transform::Bucket(_) => format!("{column}_bucket"),
        Transform::Truncate(_) => format!("{column}_trunc"),
        Transform::Void => format!("{column}_null"),
        other => format!("{column}_{other}"),
    }
}
