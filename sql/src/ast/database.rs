//! Statements that manage databases.

use crate::ast::{DatabaseName, Property};

/// `CREATE DATABASE [IF NOT EXISTS] name ..`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct CreateDatabase {
    /// The new database.
    pub name: DatabaseName,
    /// True if an existing database is no error.
    pub if_not_exists: bool,
    /// `[DEFAULT] CHARACTER SET`, which StarRocks ignores.
    pub charset: Option<String>,
    /// `[DEFAULT] COLLATE`, which StarRocks ignores.
    pub collation: Option<String>,
    /// The `PROPERTIES`, in the order written.
    pub properties: Vec<Property>,
}

/// `DROP DATABASE [IF EXISTS] name [FORCE]`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct DropDatabase {
    /// The database to drop.
    pub name: DatabaseName,
    /// `IF EXISTS`: a missing database is no error.
    pub if_exists: bool,
    /// `FORCE`: the database is not kept for `RECOVER`. In an Iceberg catalog: it need not be
    /// empty.
    pub force: bool,
}

/// `ALTER DATABASE name ..`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct AlterDatabase {
    /// The database to change.
    pub name: DatabaseName,
    /// The change.
    pub action: DatabaseAction,
}

/// The change that `ALTER DATABASE` makes.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum DatabaseAction {
    /// `RENAME new_name`.
    Rename(String),
    /// `SET ("key" = "value", ..)` or `SET PROPERTIES (..)`.
    SetProperties(Vec<Property>),
    /// `SET DATA QUOTA size`, in bytes.
    SetDataQuota(u64),
    /// `SET REPLICA QUOTA number`.
    SetReplicaQuota(u64),
}
