//! Adds and drops fields of structs.

use quorate_guest::Failure;
use quorate_sql::limits::{DEPTH_MAX, LIST_ITEMS_MAX};
use quorate_sql::{ColumnPosition, DataType, FieldPath, StructField};

use super::columns;
use crate::define;
use crate::model::Table;
use crate::shared::refusal;

/// `MODIFY COLUMN .. ADD FIELD`. The type of the column stays within the limits of the parser, so
/// that its definition can be read again.
pub(super) fn add(
    table: &mut Table,
    path: &FieldPath,
    data_type: &DataType,
    position: Option<&ColumnPosition>,
) -> Result<(), Failure> {
    define::check_fields(data_type)?;
    let fields = siblings(table, path)?;
    if find(fields, path, &path.name).is_ok() {
        return Err(refused(path, &format!("has the field '{}' already", path.name)));
    }
    if path.parents.len() + 1 + depth(data_type) > DEPTH_MAX {
        return Err(refused(path, &format!("would be nested more than {DEPTH_MAX} deep")));
    }
    if fields.len() >= LIST_ITEMS_MAX {
        return Err(refused(path, &format!("would have more than {LIST_ITEMS_MAX} fields")));
    }
    let at = match position {
        None => fields.len(),
        Some(ColumnPosition::First) => 0,
        Some(ColumnPosition::After(name)) => find(fields, path, name)? + 1,
    };
    fields.insert(at, StructField { name: path.name.clone(), data_type: data_type.clone() });
    Ok(())
}

/// `MODIFY COLUMN .. DROP FIELD`.
pub(super) fn drop(table: &mut Table, path: &FieldPath) -> Result<(), Failure> {
    let fields = siblings(table, path)?;
    let at = find(fields, path, &path.name)?;
    if fields.len() == 1 {
        return Err(refused(path, "would have a struct without fields: drop the struct instead"));
    }
    fields.remove(at);
    Ok(())
}

/// Returns the fields of the struct to which a path leads.
fn siblings<'t>(
    table: &'t mut Table,
    path: &FieldPath,
) -> Result<&'t mut Vec<StructField>, Failure> {
    let no_struct = || {
        refused(path, &format!("has no struct for {path}; [*] stands for the items of an array"))
    };
    let mut data_type = &mut columns::find(table, &path.column)?.data_type;
    for parent in &path.parents {
        data_type = match (data_type, parent) {
            (DataType::Array(item), None) => item,
            (DataType::Struct(fields), Some(name)) => {
                let at = find(fields, path, name)?;
                &mut fields[at].data_type
            }
            _ => return Err(no_struct()),
        };
    }
    match data_type {
        DataType::Struct(fields) => Ok(fields),
        _ => Err(no_struct()),
    }
}

fn find(fields: &[StructField], path: &FieldPath, name: &str) -> Result<usize, Failure> {
    let at = fields.iter().position(|field| field.name.eq_ignore_ascii_case(name));
    at.ok_or_else(|| refused(path, &format!("has no field '{name}'")))
}

/// Returns the number of levels of a type. The parser limits it.
fn depth(data_type: &DataType) -> usize {
    1 + match data_type {
        DataType::Array(inner) | DataType::Map(_, inner) => depth(inner),
        DataType::Struct(fields) => fields.iter().map(|f| depth(&f.data_type)).max().unwrap_or(0),
        _ => 0,
    }
}

fn refused(path: &FieldPath, why: &str) -> Failure {
    refusal::invalid(format!("Column '{}' {why}", path.column))
}
