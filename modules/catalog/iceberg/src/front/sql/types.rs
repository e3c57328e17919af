//! Converts the columns of statements to fields of Iceberg.
//!
//! `CREATE TABLE` and `ALTER TABLE` call this file for each column. For example,
//! `tags ARRAY<VARCHAR(20)>` becomes a list of strings, with one id for the column and one for the
//! element. The *number* of a field is its Iceberg field id. This file also decides which changes
//! of a type `MODIFY COLUMN` accepts.

use std::collections::BTreeSet;

use quorate_guest::Failure;
use quorate_sql::{ColumnDef, DataType, DefaultValue, IcebergType, NestedType, StructField};

use super::defaults::{self, INITIAL, WRITE};
use super::{broken, unsupported};
use crate::format::metadata::{Field, Part, Primitive, Schema, Type, json};
use crate::shared::refusal;

/// The columns that Trino adds to each table.
const HIDDEN: [&str; 3] = ["$path", "$partition", "$file_modified_time"];

/// Makes the new fields of a table. Each field and each part of a nested type gets its own number.
#[derive(Debug, Clone, Copy)]
pub struct Fields {
    /// The last number that was given.
    pub last: i32,
    /// The version of the table's format.
    pub format_version: u8,
}

impl Fields {
    /// Returns the next unused field id.
    fn next(&mut self) -> Result<i32, Failure> {
        let next = self.last.checked_add(1);
        self.last = next.ok_or_else(|| refusal::invalid("the table has used all field ids"))?;
        Ok(self.last)
    }

    /// Returns the field for a column definition.
    ///
    /// # Errors
    /// Fails if Iceberg has no such type or attribute.
    pub fn column(&mut self, column: &ColumnDef) -> Result<Field, Failure> {
        check_attributes(column)?;
        check_name(&column.name)?;
        let required = column.nullable == Some(false);
        let default = column.default.as_ref();
        self.field(&column.name, &column.data_type, required, default, &column.comment)
    }

    fn field(
        &mut self,
        name: &str,
        data_type: &DataType,
        required: bool,
        default: Option<&DefaultValue>,
        comment: &Option<String>,
    ) -> Result<Field, Failure> {
        let mut field = Field::new(self.next()?, name, required, self.kind(data_type)?);
        if required && field.kind == Type::Primitive(Primitive::Unknown) {
            return Err(refusal::invalid(format!("'{name}' of type UNKNOWN cannot be NOT NULL")));
        }

        field.doc = comment.clone().filter(|comment| !comment.is_empty());
        if let Some(default) = default {
            // Iceberg has two defaults: for new rows, and for rows in files that lack the field.
            let (write, initial) = defaults::stated(default, self.format_version)?;
            defaults::set(&mut field, INITIAL, initial)?;
            defaults::set(&mut field, WRITE, write)?;
        }
        Ok(field)
    }

    /// Returns the type of Iceberg that holds the values of a type of SQL.
    ///
    /// # Errors
    /// Fails if there is none.
    pub fn kind(&mut self, data_type: &DataType) -> Result<Type, Failure> {
        let primitive = match data_type {
            DataType::Boolean => Primitive::Boolean,
            DataType::TinyInt | DataType::SmallInt | DataType::Int => Primitive::Int,
            DataType::BigInt => Primitive::Long,
            DataType::Float => Primitive::Float,
            DataType::Double => Primitive::Double,
            DataType::Decimal { precision, scale } => Primitive::Decimal(*precision, *scale),
            DataType::Date => Primitive::Date,
            DataType::Datetime => Primitive::Timestamp,
            DataType::Char(_) | DataType::Varchar(_) => Primitive::String,
            DataType::Varbinary(_) => Primitive::Binary,
            DataType::Iceberg(own) => primitive(own)?,
            DataType::LargeInt
            | DataType::Json
            | DataType::Hll
            | DataType::Bitmap
            | DataType::Percentile => {
                let name = data_type.data_type().to_ascii_uppercase();
                return Err(unsupported(&format!("the type {name}")));
            }
            // The parser limits the depth of this recursion.
            DataType::Nested(nested) => return self.kind(&nested.data_type),
            DataType::Array(item) => return Ok(Type::List(self.part(item, false)?)),
            DataType::Map(key, value) => {
                return Ok(Type::Map(self.part(key, true)?, self.part(value, false)?));
            }
            DataType::Struct(fields) => {
                let fields = fields.iter().map(|field| self.nested(field));
                let fields = fields.collect::<Result<Vec<_>, _>>()?;
                check_unique(&fields)?;
                return Ok(Type::Struct(fields));
            }
        };
        Ok(Type::Primitive(primitive))
    }

    /// Returns a field of a struct. `DataType::Nested` wraps a type that has attributes.
    fn nested(&mut self, StructField { name, data_type }: &StructField) -> Result<Field, Failure> {
        let DataType::Nested(nested) = data_type else {
            return self.field(name, data_type, false, None, &None);
        };
        let NestedType { data_type, required, default, comment } = &**nested;
        self.field(name, data_type, *required, default.as_ref(), comment)
    }

    /// Returns the element of a list, or the key or the value of a map. A key is never null.
    fn part(&mut self, data_type: &DataType, is_key: bool) -> Result<Box<Part>, Failure> {
        let required = is_key || matches!(data_type, DataType::Nested(nested) if nested.required);
        Ok(Box::new(Part { id: self.next()?, required, kind: self.kind(data_type)? }))
    }
}

fn primitive(own: &IcebergType) -> Result<Primitive, Failure> {
    // `system` is the coordinate system.
    let text = match own {
        IcebergType::Fixed(length) => return Ok(Primitive::Fixed(*length)),
        IcebergType::Geometry(Some(system)) | IcebergType::Geography(Some(system)) => {
            format!("{}({system})", own.name())
        }
        _ => own.name().to_owned(),
    };
    Primitive::parse(&text).map_err(broken)
}

/// Refuses attributes that columns of Iceberg tables do not have.
///
/// # Errors
/// Fails if the column has one.
pub fn check_attributes(column: &ColumnDef) -> Result<(), Failure> {
    let refused = [
        (column.key, "KEY"),
        (column.aggregate.is_some(), "an aggregate function"),
        (column.auto_increment, "AUTO_INCREMENT"),
        (column.generated.is_some(), "a generated column"),
    ];
    match refused.into_iter().find(|(is_set, _)| *is_set) {
        Some((_, what)) => Err(unsupported(what)),
        None => Ok(()),
    }
}

/// Checks the new name of a column.
///
/// # Errors
/// Fails if an engine has a column of its own with this name.
pub fn check_name(name: &str) -> Result<(), Failure> {
    match HIDDEN.iter().any(|hidden| hidden.eq_ignore_ascii_case(name)) {
        true => Err(refusal::invalid(format!(
            "Incorrect column name '{name}': Trino has a hidden column with this name"
        ))),
        false => Ok(()),
    }
}

/// Checks the names of columns, or of the fields of a struct.
///
/// # Errors
/// Fails if two differ only in case, because Trino and DuckDB could not tell them apart.
pub fn check_unique(fields: &[Field]) -> Result<(), Failure> {
    let mut seen = BTreeSet::new();
    match fields.iter().find(|field| !seen.insert(field.name.to_lowercase())) {
        Some(twice) => Err(refusal::duplicate_column(&twice.name)),
        None => Ok(()),
    }
}

/// Checks the depth of a schema, with the limit that applies to the JSON of a REST request.
///
/// # Errors
/// Fails if it is nested deeper than engines can read.
pub fn check_depth(schema: &Schema) -> Result<(), Failure> {
    // The brackets add the level that a request has around its schema.
    json::request(format!("[{}]", schema.to_json()).as_bytes()).map(|_| ()).map_err(broken)
}

/// Returns whether the type in a statement means the type that a column already has. A user may
/// copy the type from `DESC`, which shows several types of Iceberg as one of StarRocks, and leaves
/// out the attributes of nested fields.
pub fn is_named(old: &Type, stated: &Type) -> bool {
    use Primitive::{Binary, Fixed, Timestamp, TimestampNs, Timestamptz, TimestamptzNs, Uuid};
    let part = |old: &Part, stated: &Part| {
        (old.required || !stated.required) && is_named(&old.kind, &stated.kind)
    };
    let field = |(old, stated): (&Field, &Field)| {
        old.name == stated.name
            && (old.required || !stated.required)
            && (stated.doc.is_none() || stated.doc == old.doc)
            // `others` has the further attributes of a field, such as its defaults.
            && stated.others.iter().all(|attribute| old.others.contains(attribute))
            && is_named(&old.kind, &stated.kind)
    };

    match (old, stated) {
        (Type::Primitive(old), Type::Primitive(stated)) => match (old, stated) {
            (Timestamptz | TimestampNs | TimestamptzNs, Timestamp) | (Uuid | Fixed(_), Binary) => {
                true
            }
            _ => old == stated,
        },
        (Type::List(old), Type::List(stated)) => part(old, stated),
        (Type::Map(key, value), Type::Map(stated_key, stated_value)) => {
            part(key, stated_key) && part(value, stated_value)
        }
        (Type::Struct(old), Type::Struct(stated)) => {
            old.len() == stated.len() && old.iter().zip(stated).all(field)
        }
        _ => false,
    }
}

/// Returns whether the values of a column can be read as another type, section "Schema Evolution"
/// of the table specification. Files with the old type stay as they are. No transform gives other
/// values for the wider type, so the column may be the source of a partition field.
pub fn may_become(old: &Type, new: &Type) -> bool {
    matches!((old, new), (Type::Primitive(old), Type::Primitive(new)) if old.may_become(new))
}
