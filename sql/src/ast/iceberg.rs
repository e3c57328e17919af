//! The parts of a table's definition that only Iceberg tables have.

use crate::ast::{CreateTable, DataType, DefaultValue};

/// `CREATE TABLE` in an external catalog.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct IcebergTable {
    /// All clauses but those below. The names in its key may be those of nested fields.
    pub table: CreateTable,
    /// `PARTITION BY ..` without `RANGE` or `LIST`; empty if not given.
    pub partition: Vec<PartitionColumn>,
    /// `ORDER BY (..)`; empty if not given.
    pub order_by: Vec<SortColumn>,
}

/// `column`, `function(column)` or `function(column, width)`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Transformed {
    /// The column, or the names of a nested field and of those around it, joined with dots.
    pub column: String,
    /// The function, in the case written.
    pub function: Option<String>,
    /// The second argument of the function.
    pub width: Option<u64>,
}

/// `value [AS name]` in `PARTITION BY`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct PartitionColumn {
    /// The value that the rows of a partition share.
    pub value: Transformed,
    /// The name of the partition field.
    pub name: Option<String>,
}

/// `value [ASC | DESC] [NULLS FIRST | LAST]` in `ORDER BY`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct SortColumn {
    /// The value by which rows are sorted.
    pub value: Transformed,
    /// `DESC`.
    pub descending: bool,
    /// `NULLS FIRST`, which is the default unless the order is descending.
    pub nulls_first: bool,
}

/// `type [NOT NULL] [DEFAULT ..] [COMMENT ..]` inside `ARRAY`, `MAP` or `STRUCT`, with at least one
/// attribute. Only a field of a `STRUCT` can have the last two.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct NestedType {
    /// The type.
    pub data_type: DataType,
    /// `NOT NULL`.
    pub required: bool,
    /// `DEFAULT ..`.
    pub default: Option<DefaultValue>,
    /// `COMMENT`.
    pub comment: Option<String>,
}

/// A type of Iceberg that StarRocks' own tables do not have.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub enum IcebergType {
    /// `STRING`, without a maximum length.
    String,
    /// `TIME`.
    Time,
    /// `TIMESTAMPTZ`.
    Timestamptz,
    /// `TIMESTAMP_NS`.
    TimestampNs,
    /// `TIMESTAMPTZ_NS`.
    TimestamptzNs,
    /// `UUID`.
    Uuid,
    /// `FIXED(bytes)`.
    Fixed(u32),
    /// `VARIANT`.
    Variant,
    /// `UNKNOWN`.
    Unknown,
    /// `GEOMETRY [('system')]`.
    Geometry(Option<String>),
    /// `GEOGRAPHY [('system, algorithm')]`.
    Geography(Option<String>),
}

impl IcebergType {
    /// Returns the type without its arguments, in lower case.
    pub fn name(&self) -> &'static str {
        match self {
            Self::String => "string",
            Self::Time => "time",
            Self::Timestamptz => "timestamptz",
            Self::TimestampNs => "timestamp_ns",
            Self::TimestamptzNs => "timestamptz_ns",
            Self::Uuid => "uuid",
            Self::Fixed(_) => "fixed",
            Self::Variant => "variant",
            Self::Unknown => "unknown",
            Self::Geometry(_) => "geometry",
            Self::Geography(_) => "geography",
        }
    }
}

/// `ALTER TABLE name UNSET TBLPROPERTIES [IF EXISTS] ('key', ..)`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct UnsetProperties {
    /// The table.
    pub table: super::ObjectName,
    /// True if a missing property is no error.
    pub if_exists: bool,
    /// The names of the properties.
    pub keys: Vec<String>,
}
