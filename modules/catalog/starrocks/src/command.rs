//! The commands of the internal catalog.
//!
//! A command is a statement with resolved names. It holds the relevant parts of the syntax tree,
//! and a [`Ref`] for each object that must exist. `apply` looks up the name again and compares the
//! id. So a command is refused if the object was dropped, renamed or replaced after the evaluation,
//! and never changes another object.
//!
//! Never change or reuse a tag. The golden tests fix the bytes.

use quorate_guest::codec;
use quorate_sql::{
    AlterAction, CreateTable, CreateView, MaterializedAction, MaterializedLayout, Property,
    ViewColumn,
};

use super::model::Analysis;
use crate::shared::model::Ref;

/// A table or view that existed when the statement was evaluated.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Target {
    /// The database that contains the object.
    pub database: Ref,
    /// The table or view.
    pub object: Ref,
}
codec!(struct Target { database, object });

/// A change of the internal catalog.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Command {
    /// `CREATE DATABASE`.
    CreateDatabase {
        /// The name of the new database.
        name: String,
        /// True if an existing database is no error.
        if_not_exists: bool,
        /// The properties as written.
        properties: Vec<Property>,
    },
    /// `DROP DATABASE .. FORCE`, with everything in it.
    DropDatabase {
        /// The database.
        database: Ref,
        /// True if a missing database is no error.
        if_exists: bool,
    },
    /// `DROP DATABASE` without `FORCE`.
    RecycleDatabase {
        /// The database.
        database: Ref,
        /// True if a missing database is no error.
        if_exists: bool,
    },
    /// `RECOVER DATABASE`.
    RecoverDatabase {
        /// The name of the dropped database.
        name: String,
    },
    /// `ALTER DATABASE .. RENAME`.
    RenameDatabase {
        /// The database.
        database: Ref,
        /// The new name.
        to: String,
    },
    /// `ALTER DATABASE .. SET`.
    SetDatabaseProperties {
        /// The database.
        database: Ref,
        /// The properties to set.
        properties: Vec<Property>,
    },
    /// `CREATE TABLE`. Only the last part of the name in `table` is used.
    CreateTable {
        /// The database of the new table.
        database: Ref,
        /// The definition of the new table.
        table: Box<CreateTable>,
    },
    /// `CREATE TABLE .. LIKE`. The source is read when the command is applied.
    CreateTableLike {
        /// The database of the new table.
        database: Ref,
        /// The name of the new table.
        name: String,
        /// True if an existing table is no error.
        if_not_exists: bool,
        /// The table to copy.
        source: Target,
    },
    /// `ALTER TABLE`: applies all actions or none. `DROP PARTITION` keeps nothing.
    AlterTable {
        /// The table.
        target: Target,
        /// The actions, in order.
        actions: Vec<AlterAction>,
    },
    /// `ALTER TABLE` in which `DROP PARTITION` without `FORCE` keeps the partition.
    AlterTableRecycling {
        /// The table.
        target: Target,
        /// The actions, in order.
        actions: Vec<AlterAction>,
    },
    /// `RECOVER PARTITION`.
    RecoverPartition {
        /// The table.
        target: Target,
        /// The name of the dropped partition.
        name: String,
    },
    /// `TRUNCATE TABLE`.
    TruncateTable {
        /// The table.
        target: Target,
        /// The partitions to empty; an empty list means all.
        partitions: Vec<String>,
    },
    /// `DROP TABLE` without `FORCE`.
    RecycleTable {
        /// The table.
        target: Target,
        /// True if a missing table is no error.
        if_exists: bool,
    },
    /// `RECOVER TABLE`.
    RecoverTable {
        /// The database from which the table was dropped.
        database: Ref,
        /// The name of the dropped table.
        name: String,
    },
    /// `DROP TABLE .. FORCE`.
    DropTable {
        /// The table.
        target: Target,
        /// True if a missing table is no error.
        if_exists: bool,
    },
    /// `CREATE VIEW` of a catalog before schema 5. It has no analysis, and is refused.
    CreateView {
        /// The database of the new view.
        database: Ref,
        /// The definition of the new view.
        view: Box<CreateView>,
    },
    /// `ALTER VIEW` of a catalog before schema 5. It has no analysis, and is refused.
    AlterView {
        /// The view.
        target: Target,
        /// The new names of its columns.
        columns: Vec<ViewColumn>,
        /// The new query.
        query: String,
    },
    /// `CREATE VIEW`. Only the last part of the name in `view` is used.
    DefineView {
        /// The database of the new view.
        database: Ref,
        /// The definition of the new view.
        view: Box<CreateView>,
        /// The analysis of its query.
        analysis: Analysis,
    },
    /// `ALTER VIEW`.
    RedefineView {
        /// The view.
        target: Target,
        /// The new names of its columns.
        columns: Vec<ViewColumn>,
        /// The new query.
        query: String,
        /// The analysis of the query.
        analysis: Analysis,
    },
    /// `CREATE MATERIALIZED VIEW`. Only the last part of the name in `view` is used.
    CreateMaterialized {
        /// The database of the new view.
        database: Ref,
        /// The parts of the definition that a view has too.
        view: Box<CreateView>,
        /// The other parts.
        layout: Box<MaterializedLayout>,
        /// The analysis of the query.
        analysis: Analysis,
    },
    /// `ALTER MATERIALIZED VIEW`.
    AlterMaterialized {
        /// The materialized view.
        target: Target,
        /// The change.
        action: MaterializedAction,
    },
    /// `DROP MATERIALIZED VIEW` of an asynchronous view.
    DropMaterialized {
        /// The materialized view.
        target: Target,
        /// True if a missing view is no error.
        if_exists: bool,
    },
    /// `DROP MATERIALIZED VIEW` of a synchronous view.
    DropSynchronous {
        /// The table of the view.
        table: Target,
        /// The name of the view.
        name: String,
        /// True if a missing view is no error.
        if_exists: bool,
    },
    /// `DROP VIEW`.
    DropView {
        /// The view.
        target: Target,
        /// True if a missing view is no error.
        if_exists: bool,
    },
}
codec!(enum Command {
    0 = CreateDatabase { name, if_not_exists, properties },
    1 = DropDatabase { database, if_exists },
    2 = RenameDatabase { database, to },
    3 = SetDatabaseProperties { database, properties },
    4 = CreateTable { database, table },
    5 = CreateTableLike { database, name, if_not_exists, source },
    6 = AlterTable { target, actions },
    7 = TruncateTable { target, partitions },
    8 = DropTable { target, if_exists },
    9 = CreateView { database, view },
    10 = AlterView { target, columns, query },
    40 = DefineView { database, view, analysis },
    41 = RedefineView { target, columns, query, analysis },
    42 = CreateMaterialized { database, view, layout, analysis },
    43 = AlterMaterialized { target, action },
    44 = DropMaterialized { target, if_exists },
    45 = DropSynchronous { table, name, if_exists },
    11 = DropView { target, if_exists },
    // Tags 12 and 13 are taken: see `route/command.rs`.
    20 = RecycleDatabase { database, if_exists },
    21 = RecycleTable { target, if_exists },
    22 = AlterTableRecycling { target, actions },
    23 = RecoverDatabase { name },
    24 = RecoverTable { database, name },
    25 = RecoverPartition { target, name },
});

#[cfg(test)]
mod tests;
