//! Finds new fields with numbers that were given before. A client that has missed a column which
//! came and went takes its number, and would read its data: the current schema is the one that the
//! client knows, so its requirement holds.

use std::collections::BTreeSet;

use super::{Change, Numbered, Requirement, Result, Table};
use crate::metadata::commit::outdated;
use crate::metadata::schema::{Index, Schema};
use crate::metadata::table::find;
use crate::metadata::{PartitionField, PartitionSpec, Transform, Type};

/// The numbers of a table before a commit.
pub(super) struct Base {
    schema_id: i32,
    /// The last numbers of columns and partition fields, unless the client asserts them.
    last_column_id: Option<i32>,
    last_partition_id: Option<i32>,
}

impl Base {
    pub(super) fn of(table: &Table<'_>, requirements: &[Requirement]) -> Self {
        let (column, partition) = (table.last_column_id, table.last_partition_id);
        let lacks = |requirement| !requirements.contains(&requirement);
        Self {
            schema_id: table.current_schema_id,
            last_column_id: lacks(Requirement::LastColumn(column)).then_some(column),
            last_partition_id: lacks(Requirement::LastPartition(partition)).then_some(partition),
        }
    }
}

impl Change<'_> {
    /// Fails if a new schema or partition spec has an old number for another field.
    pub(super) fn check_reuse(&self) -> Result<()> {
        let Table { schemas, partition_specs: specs, format_version, .. } = &self.table;
        let (old, new) = schemas.split_at(schemas.len() - self.schemas.new.len());
        if let Some(last) = self.base.last_column_id.filter(|_| !new.is_empty()) {
            check_columns(old, new, find(old, self.base.schema_id, "schema")?, last)?;
        }
        // In format version 1, the number of a partition field is its position.
        let (old, new) = specs.split_at(specs.len() - self.specs.new.len());
        match self.base.last_partition_id.filter(|_| !new.is_empty() && *format_version > 1) {
            Some(last) => check_partition_fields(old, new, last),
            None => Ok(()),
        }
    }
}

fn check_columns(
    old: &[Numbered<'_>],
    new: &[Numbered<'_>],
    current: &str,
    last: i32,
) -> Result<()> {
    let present: BTreeSet<_> =
        Index::new(&Schema::parse(current)?)?.names().map(|(id, _)| id).collect();
    // Returns number, name and primitive type of the fields that the current schema has lost.
    let dropped = |json: &str| -> Result<Vec<(i32, String, Option<String>)>> {
        let schema = Schema::parse(json)?;
        let index = Index::new(&schema)?;
        let kind = |id| match index.get(id)?.kind {
            Type::Primitive(kind) => Some(kind.to_string()),
            _ => None,
        };
        let fields = index.names().filter(|(id, _)| *id <= last && !present.contains(id));
        Ok(fields.map(|(id, name)| (id, name.to_owned(), kind(id))).collect())
    };
    let mut unknown = BTreeSet::new();
    for schema in new {
        unknown.extend(dropped(&schema.json)?);
    }
    for schema in old {
        if unknown.is_empty() {
            break;
        }
        for field in dropped(&schema.json)? {
            unknown.remove(&field);
        }
    }
    unknown.first().map_or(Ok(()), |(id, name, _)| {
        outdated(format!("the id {id} of the new field {name} was given to another one before"))
    })
}

fn check_partition_fields(old: &[Numbered<'_>], new: &[Numbered<'_>], last: i32) -> Result<()> {
    let mut known = BTreeSet::new();
    let key = |field: &PartitionField, transform: &Transform| {
        (field.field_id, field.source_id, transform.to_string())
    };
    for spec in old {
        for field in PartitionSpec::parse(&spec.json)?.fields {
            // A field that is dropped may stay in its place without values.
            known.extend([key(&field, &field.transform), key(&field, &Transform::Void)]);
        }
    }
    for spec in new {
        for field in PartitionSpec::parse(&spec.json)?.fields {
            if field.field_id <= Some(last) && !known.contains(&key(&field, &field.transform)) {
                return outdated(format!(
                    "the id of the new partition field {field} was given to another one before"
                ));
            }
        }
    }
    Ok(())
}
