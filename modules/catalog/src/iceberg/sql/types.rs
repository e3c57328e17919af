//! Converts column types of StarRocks to those of Iceberg. Types of the other direction are in the
//! summaries of documents.

use quorate_guest::Failure;
use quorate_sql::{ColumnDef, DataType, DefaultValue, Literal, StructField};

use crate::iceberg::metadata::{Field, Part, Primitive, Type};
use crate::shared::refusal;

/// The numbers for new fields. Each field and each part of a nested type has its own.
#[derive(Debug, Clone, Copy)]
pub struct FieldIds {
    /// The last number that was given.
    pub last: i32,
}

impl FieldIds {
    fn next(&mut self) -> Result<i32, Failure> {
        let next = self.last.checked_add(1);
        self.last = next.ok_or_else(|| refusal::invalid("the table has used all field ids"))?;
        Ok(self.last)
    }
}

/// Returns the field for a column definition.
///
/// # Errors
/// Fails if Iceberg has no such type or attribute.
pub fn field(column: &ColumnDef, ids: &mut FieldIds) -> Result<Field, Failure> {
    check_attributes(column)?;
    let id = ids.next()?;
    let required = column.nullable == Some(false);
    let mut field = Field::new(id, &column.name, required, kind(&column.data_type, ids)?);
    field.doc = column.comment.clone().filter(|comment| !comment.is_empty());
    Ok(field)
}

/// Refuses attributes that columns of Iceberg tables do not have. `DEFAULT NULL` has no effect.
fn check_attributes(column: &ColumnDef) -> Result<(), Failure> {
    let default = !matches!(column.default, None | Some(DefaultValue::Literal(Literal::Null)));
    let refused = [
        (column.key, "KEY"),
        (column.aggregate.is_some(), "an aggregate function"),
        (column.auto_increment, "AUTO_INCREMENT"),
        (column.generated.is_some(), "a generated column"),
        (default, "DEFAULT"),
    ];
    match refused.into_iter().find(|(is_set, _)| *is_set) {
        Some((_, what)) => Err(super::unsupported(what)),
        None => Ok(()),
    }
}

/// Returns the type of Iceberg that holds the values of a type of StarRocks.
///
/// # Errors
/// Fails if there is none.
pub fn kind(data_type: &DataType, ids: &mut FieldIds) -> Result<Type, Failure> {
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
        DataType::LargeInt
        | DataType::Json
        | DataType::Hll
        | DataType::Bitmap
        | DataType::Percentile => {
            let name = data_type.data_type().to_ascii_uppercase();
            return Err(super::unsupported(&format!("the type {name}")));
        }
        // The parser limits the depth of this recursion.
        DataType::Array(item) => return Ok(Type::List(Box::new(part(item, false, ids)?))),
        DataType::Map(key, value) => {
            let (key, value) = (part(key, true, ids)?, part(value, false, ids)?);
            return Ok(Type::Map(Box::new(key), Box::new(value)));
        }
        DataType::Struct(fields) => {
            let field = |StructField { name, data_type }: &StructField| {
                let id = ids.next()?;
                Ok(Field::new(id, name, false, kind(data_type, ids)?))
            };
            return Ok(Type::Struct(fields.iter().map(field).collect::<Result<_, Failure>>()?));
        }
    };
    Ok(Type::Primitive(primitive))
}

fn part(data_type: &DataType, required: bool, ids: &mut FieldIds) -> Result<Part, Failure> {
    Ok(Part { id: ids.next()?, required, kind: kind(data_type, ids)? })
}

/// Returns whether the values of a column can be read as another type, section "Schema Evolution"
/// of the table specification. Files with the old type stay as they are.
pub fn may_become(old: &Type, new: &Type) -> bool {
    use Primitive::{Decimal, Double, Float, Int, Long};
    let (Type::Primitive(old), Type::Primitive(new)) = (old, new) else { return false };
    match (old, new) {
        (Int, Long) | (Float, Double) => true,
        (Decimal(precision, scale), Decimal(wider, same)) => precision <= wider && scale == same,
        _ => old == new,
    }
}
