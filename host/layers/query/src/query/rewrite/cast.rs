//! The types that a value can be cast to.

use sqlparser::ast::{DataType, ExactNumberInfo};

/// The result type of `CAST` and `CONVERT`.
pub(in crate::query) enum Target {
    Text,
    Bytes,
    Int,
    UInt,
    Double,
    /// A decimal with this number of decimal places.
    Decimal(i64),
    Date,
    DateTime,
}

/// Returns the target for a type name of MySQL or StarRocks, or `None` if the type is not
/// supported.
pub(in crate::query) fn target(data_type: &DataType) -> Option<Target> {
    use DataType::*;
    Some(match data_type {
        Char(_) | Character(_) | Varchar(_) | Nvarchar(_) | Text | String(_) | JSON => Target::Text,
        Binary(_) | Varbinary(_) => Target::Bytes,
        Signed | SignedInteger | TinyInt(_) | SmallInt(_) | Int(_) | Integer(_) | BigInt(_)
        | Bool | Boolean => Target::Int,
        Unsigned | UnsignedInteger => Target::UInt,
        Float(_) | Real | Double(_) | DoublePrecision => Target::Double,
        Decimal(scale) | Numeric(scale) | Dec(scale) => match scale {
            ExactNumberInfo::PrecisionAndScale(_, scale) => Target::Decimal(*scale),
            _ => Target::Decimal(0),
        },
        Date => Target::Date,
        Datetime(_) | Timestamp(..) => Target::DateTime,
        _ => return None,
    })
}
