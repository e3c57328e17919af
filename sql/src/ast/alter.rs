//! `ALTER TABLE` and its actions.

use crate::ast::{
    ColumnDef, DataType, Distribution, IndexDef, ObjectName, PartitionChange, PartitionItem,
    Property, Rollup,
};

/// `ALTER TABLE name action [, action ..]`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct AlterTable {
    /// The table.
    pub name: ObjectName,
    /// The actions. They are applied in order, and either all or none. `DISABLE KEYS` and
    /// `ENABLE KEYS`, which `mysqldump` writes around the rows of a table, have none.
    pub actions: Vec<AlterAction>,
}

/// One change of a table.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum AlterAction {
    /// `ADD COLUMN definition [FIRST | AFTER column]`.
    AddColumn {
        /// The new column.
        column: Box<ColumnDef>,
        /// The position of the new column; `None` means at the end.
        position: Option<ColumnPosition>,
    },
    /// `ADD COLUMN (definition, ..)`.
    AddColumns(Vec<ColumnDef>),
    /// `DROP COLUMN name`.
    DropColumn(String),
    /// `MODIFY COLUMN definition [FIRST | AFTER column]`.
    ModifyColumn {
        /// The column's new definition.
        column: Box<ColumnDef>,
        /// The new position; `None` keeps the present one.
        position: Option<ColumnPosition>,
    },
    /// `MODIFY COLUMN name COMMENT ..`.
    ModifyColumnComment {
        /// The column's name.
        name: String,
        /// The new comment.
        comment: String,
    },
    /// `MODIFY COLUMN column ADD FIELD path type [FIRST | AFTER field]`.
    AddField {
        /// The new field.
        field: FieldPath,
        /// Its type.
        data_type: DataType,
        /// Its position in the struct; `None` means at the end.
        position: Option<ColumnPosition>,
    },
    /// `MODIFY COLUMN column DROP FIELD path`.
    DropField(FieldPath),
    /// `RENAME COLUMN from TO to`.
    RenameColumn {
        /// The present name.
        from: String,
        /// The new name.
        to: String,
    },
    /// `ORDER BY (columns)`: a new order of the columns, or a new sort key.
    OrderBy(Vec<String>),
    /// `RENAME new_name`.
    Rename(String),
    /// `SWAP WITH other`: both tables exchange their names.
    SwapWith(String),
    /// `SET ("key" = "value", ..)`.
    SetProperties(Vec<Property>),
    /// `COMMENT = ..`.
    SetComment(String),
    /// `DISTRIBUTED BY ..`.
    SetDistribution(Distribution),
    /// `ADD [TEMPORARY] PARTITION ..`, or `ADD PARTITIONS START .. END .. EVERY ..`.
    AddPartition {
        /// True if the partition stays invisible until it replaces another.
        temporary: bool,
        /// The partition, or the batch of partitions.
        partition: PartitionItem,
        /// The partition's own `DISTRIBUTED BY ..`.
        distribution: Option<Distribution>,
        /// The properties after the distribution.
        properties: Vec<Property>,
    },
    /// `DROP [TEMPORARY] PARTITION [IF EXISTS] name [FORCE]`.
    DropPartition {
        /// True to drop a temporary partition.
        temporary: bool,
        /// True if a missing partition is no error.
        if_exists: bool,
        /// The partition.
        name: String,
        /// `FORCE`: the partition is not kept for `RECOVER`.
        force: bool,
    },
    /// `RENAME PARTITION from to`.
    RenamePartition {
        /// The present name.
        from: String,
        /// The new name.
        to: String,
    },
    /// A change of several partitions.
    Partitions(Box<PartitionChange>),
    /// `ADD INDEX ..`.
    AddIndex(IndexDef),
    /// `DROP INDEX name`.
    DropIndex(String),
    /// `ADD ROLLUP ..`.
    AddRollup(Rollup),
    /// `DROP ROLLUP name`.
    DropRollup(String),
    /// `RENAME ROLLUP from to`.
    RenameRollup {
        /// The present name.
        from: String,
        /// The new name.
        to: String,
    },
}

/// A field of a struct in a column, such as `stops.[*].city`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct FieldPath {
    /// The column.
    pub column: String,
    /// The way from the column to the struct: names of fields, and `None` for `[*]`, the items of
    /// an array.
    pub parents: Vec<Option<String>>,
    /// The name of the field.
    pub name: String,
}

/// The position of a column.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum ColumnPosition {
    /// `FIRST`.
    First,
    /// `AFTER column`.
    After(String),
}
