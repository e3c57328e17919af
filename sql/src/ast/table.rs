//! `CREATE TABLE`, and the statements that work on a whole table.

use crate::ast::{DataType, Literal, ObjectName, PartitionBy, Property};

/// `CREATE [EXTERNAL] TABLE [IF NOT EXISTS] name (..) ..`. The fields are in StarRocks' order of
/// clauses.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct CreateTable {
    /// The new table.
    pub name: ObjectName,
    /// `EXTERNAL`.
    pub external: bool,
    /// `IF NOT EXISTS`: an existing table is no error.
    pub if_not_exists: bool,
    /// The columns in the order written, at least one.
    pub columns: Vec<ColumnDef>,
    /// The `INDEX` definitions in the list of columns.
    pub indexes: Vec<IndexDef>,
    /// `ENGINE = ..`, in the case written.
    pub engine: Option<String>,
    /// `[DEFAULT] CHARACTER SET`.
    pub charset: Option<String>,
    /// `[DEFAULT] COLLATE`.
    pub collation: Option<String>,
    /// `PRIMARY | DUPLICATE | UNIQUE | AGGREGATE KEY (..)`.
    pub key: Option<TableKey>,
    /// `COMMENT`.
    pub comment: Option<String>,
    /// `PARTITION BY ..`.
    pub partition: Option<PartitionBy>,
    /// `DISTRIBUTED BY ..`.
    pub distribution: Option<Distribution>,
    /// `ORDER BY (..)`, the sort key; empty if not given.
    pub order_by: Vec<String>,
    /// `ROLLUP (..)`.
    pub rollups: Vec<Rollup>,
    /// `PROPERTIES (..)`, in the order written.
    pub properties: Vec<Property>,
}

/// `CREATE TABLE [IF NOT EXISTS] name LIKE source`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct CreateTableLike {
    /// The new table.
    pub name: ObjectName,
    /// `EXTERNAL`.
    pub external: bool,
    /// `IF NOT EXISTS`: an existing table is no error.
    pub if_not_exists: bool,
    /// The table whose definition is copied.
    pub source: ObjectName,
}

/// `name type [attributes]`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ColumnDef {
    /// The name of the column.
    pub name: String,
    /// The type of the column.
    pub data_type: DataType,
    /// `CHARACTER SET`, which StarRocks ignores.
    pub charset: Option<String>,
    /// `KEY`: the column belongs to the table's key.
    pub key: bool,
    /// The function that merges values of the same key.
    pub aggregate: Option<AggregateType>,
    /// `NULL` is `Some(true)`, `NOT NULL` is `Some(false)`.
    pub nullable: Option<bool>,
    /// `AUTO_INCREMENT`.
    pub auto_increment: bool,
    /// `DEFAULT ..`.
    pub default: Option<DefaultValue>,
    /// `AS expression`: the expression of a generated column, as written.
    pub generated: Option<String>,
    /// `COMMENT`.
    pub comment: Option<String>,
}

keywords! {
    /// The function by which an AGGREGATE KEY table merges a value column.
    AggregateType {
        Sum = "SUM",
        Max = "MAX",
        Min = "MIN",
        /// Keeps the value that was loaded last.
        Replace = "REPLACE",
        /// Keeps the non-null value that was loaded last.
        ReplaceIfNotNull = "REPLACE_IF_NOT_NULL",
        HllUnion = "HLL_UNION",
        BitmapUnion = "BITMAP_UNION",
        PercentileUnion = "PERCENTILE_UNION",
    }
}

/// The value of a column if a row gives none.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub enum DefaultValue {
    /// A constant.
    Literal(Literal),
    /// `CURRENT_TIMESTAMP [(digits)]`, with the number of fractional digits of the second.
    CurrentTimestamp(Option<u32>),
    /// `(expression)`: the expression as written, without the parentheses.
    Expression(String),
    /// `constant INITIAL constant`, in Iceberg tables: the value for new rows, and the one for rows
    /// in files without the column.
    WithInitial(Literal, Literal),
}

/// `INDEX name (columns) [USING type] [(properties)] [COMMENT ..]`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct IndexDef {
    /// The name of the index.
    pub name: String,
    /// The indexed columns.
    pub columns: Vec<String>,
    /// `USING`: `BITMAP`, `NGRAMBF`, `GIN`, .., in the case written.
    pub using: Option<String>,
    /// Properties of the index.
    pub properties: Vec<Property>,
    /// `COMMENT`.
    pub comment: Option<String>,
}

/// The key clause of a table, such as `PRIMARY KEY (a, b)`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct TableKey {
    /// The table model that the key selects.
    pub kind: KeyKind,
    /// The key columns in order.
    pub columns: Vec<String>,
}

keywords! {
    /// The table models of StarRocks, each with the keyword before `KEY`.
    KeyKind {
        /// Rows have unique keys and are updated in place.
        Primary = "PRIMARY",
        /// All loaded rows are kept.
        Duplicate = "DUPLICATE",
        /// Reads return the last row of each key.
        Unique = "UNIQUE",
        /// Rows with the same key are merged.
        Aggregate = "AGGREGATE",
    }
}

impl KeyKind {
    /// Returns the `TABLE_MODEL` of `information_schema.tables_config`.
    pub fn table_model(self) -> &'static str {
        match self {
            KeyKind::Primary => "PRI_KEYS",
            KeyKind::Duplicate => "DUP_KEYS",
            KeyKind::Unique => "UNQ_KEYS",
            KeyKind::Aggregate => "AGG_KEYS",
        }
    }
}

/// `DISTRIBUTED BY .. [BUCKETS n]`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Distribution {
    /// The method that assigns rows to buckets.
    pub method: DistributionMethod,
    /// The number of buckets; `None` if the system chooses.
    pub buckets: Option<u32>,
}

/// The method that assigns rows to buckets.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum DistributionMethod {
    /// `HASH (columns)`.
    Hash(Vec<String>),
    /// `RANDOM`.
    Random,
}

/// A pre-aggregated or re-sorted copy of a table.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Rollup {
    /// The name of the rollup.
    pub name: String,
    /// The columns of the rollup.
    pub columns: Vec<String>,
    /// `DUPLICATE KEY (..)`; empty if not given.
    pub duplicate_key: Vec<String>,
    /// `FROM rollup`: the rollup from which this one is built; `None` means the table itself.
    pub from: Option<String>,
    /// `PROPERTIES (..)`.
    pub properties: Vec<Property>,
}

/// `DROP TABLE [IF EXISTS] name [FORCE]`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct DropTable {
    /// The table.
    pub name: ObjectName,
    /// `IF EXISTS`: a missing table is no error.
    pub if_exists: bool,
    /// `FORCE`: the table is not kept for `RECOVER`. In an Iceberg catalog: its files are to be
    /// deleted.
    pub force: bool,
}

/// `TRUNCATE TABLE name [PARTITION (..)]`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct TruncateTable {
    /// The table.
    pub name: ObjectName,
    /// The partitions to empty; an empty list means all.
    pub partitions: Vec<String>,
}
