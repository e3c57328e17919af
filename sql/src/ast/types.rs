//! Column types, and their values in `information_schema.columns`.
//!
//! The types are those that StarRocks stores, not those that the client wrote: `STRING` becomes
//! `VARCHAR(65533)`, and display widths are dropped. `Display` prints the form of `SHOW CREATE
//! TABLE` and `DESC`.

use quorate_wire::ColumnType;

use crate::ast::{IcebergType, NestedType};

/// The type of a column.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub enum DataType {
    /// `BOOLEAN`.
    Boolean,
    /// `TINYINT`, 8 bits.
    TinyInt,
    /// `SMALLINT`, 16 bits.
    SmallInt,
    /// `INT`, 32 bits.
    Int,
    /// `BIGINT`, 64 bits.
    BigInt,
    /// `LARGEINT`, 128 bits.
    LargeInt,
    /// `FLOAT`.
    Float,
    /// `DOUBLE`.
    Double,
    /// `DECIMAL(precision, scale)`.
    Decimal {
        /// The total number of digits, 1 to 38.
        precision: u8,
        /// The number of decimal places, at most the precision.
        scale: u8,
    },
    /// `DATE`.
    Date,
    /// `DATETIME`.
    Datetime,
    /// `CHAR(bytes)`, 1 to 255.
    Char(u32),
    /// `VARCHAR(bytes)`, 1 to 1 048 576.
    Varchar(u32),
    /// `VARBINARY`, with its length if given.
    Varbinary(Option<u32>),
    /// `JSON`.
    Json,
    /// `HLL`.
    Hll,
    /// `BITMAP`.
    Bitmap,
    /// `PERCENTILE`.
    Percentile,
    /// `ARRAY<item>`.
    Array(Box<DataType>),
    /// `MAP<key, value>`.
    Map(Box<DataType>, Box<DataType>),
    /// `STRUCT<name type, ..>`.
    Struct(Vec<StructField>),
    /// A type that only Iceberg tables have.
    Iceberg(IcebergType),
    /// A type inside another one, with attributes. Only Iceberg tables have it.
    Nested(Box<NestedType>),
}

/// A field of a `STRUCT`.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct StructField {
    /// The name of the field.
    pub name: String,
    /// The type of the field.
    pub data_type: DataType,
}

impl From<ColumnType> for DataType {
    /// Returns the type that a client sees for a column of a relation.
    fn from(column_type: ColumnType) -> Self {
        match column_type {
            ColumnType::Int | ColumnType::UInt => Self::BigInt,
            ColumnType::Double => Self::Double,
            ColumnType::Decimal => Self::Decimal { precision: 38, scale: 0 },
            ColumnType::Bytes => Self::Varbinary(None),
            ColumnType::Date => Self::Date,
            ColumnType::DateTime | ColumnType::Timestamp => Self::Datetime,
            ColumnType::Text | ColumnType::Json => Self::STRING,
        }
    }
}

impl DataType {
    /// The maximum length of a `CHAR`, in bytes.
    pub const CHAR_BYTES_MAX: u32 = 255;
    /// The maximum length of a `VARCHAR` or `VARBINARY`, in bytes.
    pub const VARCHAR_BYTES_MAX: u32 = 1_048_576;
    /// The type that `STRING` and `TEXT` stand for.
    pub const STRING: DataType = DataType::Varchar(65_533);
    /// The maximum number of digits of a `DECIMAL`.
    pub const DECIMAL_PRECISION_MAX: u8 = 38;

    /// Returns the `DATA_TYPE` of `information_schema.columns`: the type without its arguments.
    pub fn data_type(&self) -> &'static str {
        match self {
            DataType::Boolean => "boolean",
            DataType::TinyInt => "tinyint",
            DataType::SmallInt => "smallint",
            DataType::Int => "int",
            DataType::BigInt => "bigint",
            DataType::LargeInt => "largeint",
            DataType::Float => "float",
            DataType::Double => "double",
            DataType::Decimal { .. } => "decimal",
            DataType::Date => "date",
            DataType::Datetime => "datetime",
            DataType::Char(_) => "char",
            DataType::Varchar(_) => "varchar",
            DataType::Varbinary(_) => "varbinary",
            DataType::Json => "json",
            DataType::Hll => "hll",
            DataType::Bitmap => "bitmap",
            DataType::Percentile => "percentile",
            DataType::Array(_) => "array",
            DataType::Map(..) => "map",
            DataType::Struct(_) => "struct",
            DataType::Iceberg(own) => own.name(),
            DataType::Nested(nested) => nested.data_type.data_type(),
        }
    }

    /// Returns the `NUMERIC_PRECISION`: the number of decimal digits of a numeric type.
    pub fn numeric_precision(&self) -> Option<u32> {
        match self {
            DataType::TinyInt => Some(3),
            DataType::SmallInt => Some(5),
            DataType::Int => Some(10),
            DataType::BigInt => Some(19),
            DataType::LargeInt => Some(39),
            DataType::Float => Some(7),
            DataType::Double => Some(15),
            DataType::Decimal { precision, .. } => Some(u32::from(*precision)),
            _ => None,
        }
    }

    /// Returns the `NUMERIC_SCALE`: the number of decimal places of an exact numeric type.
    pub fn numeric_scale(&self) -> Option<u32> {
        match self {
            DataType::TinyInt
            | DataType::SmallInt
            | DataType::Int
            | DataType::BigInt
            | DataType::LargeInt => Some(0),
            DataType::Decimal { scale, .. } => Some(u32::from(*scale)),
            _ => None,
        }
    }

    /// Returns the `CHARACTER_MAXIMUM_LENGTH`, in bytes as StarRocks counts it.
    pub fn character_length(&self) -> Option<u32> {
        match self {
            DataType::Char(length) | DataType::Varchar(length) => Some(*length),
            DataType::Varbinary(length) => *length,
            _ => None,
        }
    }

    /// Returns the `DATETIME_PRECISION`: the number of fractional digits of a second.
    pub fn datetime_precision(&self) -> Option<u32> {
        matches!(self, DataType::Datetime).then_some(0)
    }

    /// Returns whether a column of this type can be part of a key: numbers, dates and strings can.
    pub fn may_be_key(&self) -> bool {
        matches!(
            self,
            DataType::Boolean
                | DataType::TinyInt
                | DataType::SmallInt
                | DataType::Int
                | DataType::BigInt
                | DataType::LargeInt
                | DataType::Decimal { .. }
                | DataType::Date
                | DataType::Datetime
                | DataType::Char(_)
                | DataType::Varchar(_)
        )
    }
}
