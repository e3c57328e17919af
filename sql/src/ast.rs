//! The syntax tree: the content of a statement without its spelling.
//!
//! There is one file per family of statements, and one struct per statement that has parts. Names
//! keep the case in which the client wrote them. The code that runs a statement decides how names
//! compare.

/// Defines an enum whose variants are single keywords or operators of SQL.
macro_rules! keywords {
    ($(#[$about:meta])* $name:ident {
        $($(#[$more:meta])* $variant:ident = $keyword:literal,)+
    }) => {
        $(#[$about])*
        #[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
        pub enum $name {
            $(
                #[doc = concat!("`", $keyword, "`.")]
                $(#[$more])*
                $variant,
            )+
        }

        impl $name {
            /// All variants.
            pub const ALL: [Self; [$($keyword),+].len()] = [$(Self::$variant),+];

            /// Returns the variant as it is written in SQL.
            pub fn keyword(self) -> &'static str {
                match self {
                    $(Self::$variant => $keyword,)+
                }
            }
        }
    };
}

mod account;
mod alter;
mod cluster;
mod database;
mod external;
mod filter;
mod iceberg;
mod integration;
mod materialized;
mod module;
mod moment;
mod name;
mod partition;
mod partition_change;
mod rule;
mod session;
mod show;
mod table;
mod task;
mod types;
mod view;

pub use account::{
    Account, AccountList, AccountStatement, AuthMethod, GrantObject, GrantTarget, Grantee,
    NewPassword, ObjectPrivilege, PlaceGrant, PlacePrivileges, RoleChoice, SystemPrivilege,
};
pub use alter::{AlterAction, AlterTable, ColumnPosition, FieldPath};
pub use cluster::{AbortStatement, ClusterStatement, FrontendKind, ModuleRemedy};
pub use database::{AlterDatabase, CreateDatabase, DatabaseAction, DropDatabase};
pub use external::{AlterCatalog, CreateCatalog, DropCatalog};
pub use filter::{Comparison, Filter, Operand};
pub use iceberg::{
    IcebergTable, IcebergType, NestedType, PartitionColumn, SortColumn, Transformed,
    UnsetProperties,
};
pub use integration::{IntegrationStatement, PUBLIC_INTEGRATION_PROPERTIES};
pub use materialized::{MaterializedAction, MaterializedLayout, MaterializedStatement, Refresh};
pub use module::{
    ActivateModule, ModuleFrom, ModuleGate, ModuleStatement, ModuleTime, ModuleVersion,
    RollbackModule,
};
pub use moment::{MomentStatement, RestoreStatement, RestoreTarget};
pub use name::{AliasedCatalog, DatabaseName, Literal, ObjectName, Property};
pub use partition::{
    Every, Partition, PartitionBy, PartitionItem, PartitionMethod, PartitionTerm, PartitionValue,
    PartitionValues, TimeUnit,
};
pub use partition_change::{PartitionChange, PartitionChoice, RelativeTime};
pub use rule::{RuleStatement, RuleTarget, RuleUse};
pub use session::{
    Assignment, Completion, KillTarget, Scope, SessionStatement, SetValue, TransactionMode,
};
pub use show::{
    AlterJob, CreateOf, Describe, EmptyList, Limit, OrderBy, Show, ShowColumns, ShowFilter,
    ShowTables, Tail,
};
pub use table::{
    AggregateType, ColumnDef, CreateTable, CreateTableLike, DefaultValue, Distribution,
    DistributionMethod, DropTable, IndexDef, KeyKind, Rollup, TableKey, TruncateTable,
};
pub use task::{Cutoff, Procedure, TaskLease, TaskStatement};
pub use types::{DataType, StructField};
pub use view::{AlterView, CreateView, DropView, ViewColumn};

/// A statement that the host runs itself, whichever module is active.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum HostStatement {
    /// Changes or shows the session of the client.
    Session(SessionStatement),
    /// Changes or shows the frontends and their configuration.
    Cluster(ClusterStatement),
    /// Changes or shows users, roles, tokens and privileges on the cluster.
    Account(AccountStatement),
    /// Installs, shows, activates or retires modules. The active module runs the statements that
    /// the host does not run itself.
    Module(ModuleStatement),
}

/// A statement of the catalog module.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum CatalogStatement {
    /// `CREATE EXTERNAL CATALOG`.
    CreateCatalog(CreateCatalog),
    /// `DROP CATALOG`.
    DropCatalog(DropCatalog),
    /// `ALTER CATALOG`.
    AlterCatalog(AlterCatalog),
    /// `CREATE DATABASE`.
    CreateDatabase(CreateDatabase),
    /// `DROP DATABASE`.
    DropDatabase(DropDatabase),
    /// `ALTER DATABASE`.
    AlterDatabase(AlterDatabase),
    /// `CREATE TABLE` with its columns.
    CreateTable(Box<CreateTable>),
    /// `CREATE TABLE` in an external catalog. Only [`crate::catalog_statement_in`] returns it.
    CreateIcebergTable(Box<IcebergTable>),
    /// `CREATE TABLE .. LIKE`.
    CreateTableLike(Box<CreateTableLike>),
    /// `ALTER TABLE`.
    AlterTable(AlterTable),
    /// `ALTER TABLE .. UNSET TBLPROPERTIES`.
    UnsetProperties(UnsetProperties),
    /// `DROP TABLE`.
    DropTable(DropTable),
    /// `RECOVER TABLE`: makes a dropped table exist again.
    RecoverTable(ObjectName),
    /// `RECOVER DATABASE`.
    RecoverDatabase(DatabaseName),
    /// `RECOVER PARTITION name FROM table`.
    RecoverPartition {
        /// The name of the dropped partition.
        name: String,
        /// Its table.
        table: ObjectName,
    },
    /// `TRUNCATE TABLE`.
    TruncateTable(TruncateTable),
    /// `CREATE VIEW`.
    CreateView(Box<CreateView>),
    /// `ALTER VIEW`.
    AlterView(AlterView),
    /// `DROP VIEW`.
    DropView(DropView),
    /// `CREATE`, `ALTER`, `DROP` or `SHOW CREATE` of a materialized view.
    Materialized(Box<MaterializedStatement>),
    /// `USE [catalog.]database`.
    Use(DatabaseName),
    /// `SET CATALOG name`.
    SetCatalog(String),
    /// `GRANT` or `REVOKE` of privileges on objects of the catalog.
    Grant(Box<GrantObject>),
    /// `GRANT` or `REVOKE` with `READER`, `WRITER` or `IN CATALOG`.
    PlaceGrant(Box<PlaceGrant>),
    /// `SHOW ..` of an object in the catalog.
    Show(Show),
    /// `DESC table`.
    Describe(Describe),
    /// `CREATE TAG`, `DROP TAG`, `SHOW TAGS` or `ERASE TABLE`.
    Moment(MomentStatement),
    /// `[EXPLAIN] RESTORE` or `RESUME RESTORE`.
    Restore(RestoreStatement),
    /// `ALTER TABLE .. EXECUTE`, or another statement about maintenance.
    Task(TaskStatement),
    /// `CREATE`, `ALTER`, `DROP`, `SHOW` or `CHECK` of commit rules.
    Rule(Box<RuleStatement>),
}
