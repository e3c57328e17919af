//! `SHOW` and `DESC` of objects in the catalog.

use crate::ast::{DatabaseName, Filter, ObjectName};

/// `SHOW ..` of an object in the catalog.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Show {
    /// `SHOW CATALOGS`.
    Catalogs(Option<ShowFilter>),
    /// `SHOW DATABASES [FROM catalog]`.
    Databases {
        /// The catalog; `None` means the current one.
        catalog: Option<String>,
        /// The condition on the rows.
        filter: Option<ShowFilter>,
    },
    /// `SHOW [FULL] TABLES`.
    Tables(ShowTables),
    /// `SHOW TABLE STATUS`.
    TableStatus {
        /// The database; `None` means the current one.
        database: Option<DatabaseName>,
        /// The condition on the rows.
        filter: Option<ShowFilter>,
    },
    /// `SHOW DATA [IN database]`: the sizes of the tables in a database. `None` means the current
    /// one. StarRocks lacks the clause `IN`.
    Data(Option<DatabaseName>),
    /// `SHOW DATA FROM table`: the sizes of a table and its rollups.
    DataOf(ObjectName),
    /// `SHOW MATERIALIZED VIEWS`.
    Materialized {
        /// The database; `None` means the current one or, without one, all.
        database: Option<DatabaseName>,
        /// The condition on the rows, their order and limit.
        tail: Tail,
    },
    /// `SHOW [FULL] COLUMNS`.
    Columns(ShowColumns),
    /// `SHOW CREATE ..`.
    Create(CreateOf),
    /// `SHOW INDEX FROM table [FROM database] [WHERE]`.
    Index {
        /// The table. The database in a `FROM database` is part of its name.
        table: ObjectName,
        /// The condition on the rows.
        filter: Option<ShowFilter>,
    },
    /// `SHOW [TEMPORARY] PARTITIONS FROM table`.
    Partitions {
        /// True to show only temporary partitions, false to show only the others.
        temporary: bool,
        /// The table.
        table: ObjectName,
        /// The condition on the rows, their order and limit.
        tail: Tail,
    },
    /// `SHOW DYNAMIC PARTITION TABLES [FROM database]`. `None` means the current database.
    DynamicPartitions(Option<DatabaseName>),
    /// `SHOW ALTER TABLE kind`.
    Alter {
        /// The kind of job.
        job: AlterJob,
        /// The database; `None` means the current one.
        database: Option<DatabaseName>,
        /// The condition on the rows, their order and limit.
        tail: Tail,
    },
    /// `SHOW CATALOG RECYCLE BIN`: the dropped objects that can be recovered. Only Doris has this
    /// statement.
    RecycleBin(Option<ShowFilter>),
    /// A list of objects that cannot exist here, so it is always empty.
    Nothing(EmptyList),
}

/// A list that is always empty, such as `SHOW LOAD`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct EmptyList {
    /// The statement as written.
    pub statement: String,
    /// The database that the statement names, which must exist.
    pub database: Option<DatabaseName>,
    /// The table that the statement names, which must exist.
    pub table: Option<ObjectName>,
    /// The column names, separated by `, `.
    pub columns: &'static str,
}

/// `SHOW [FULL] TABLES [FROM database] [LIKE | WHERE]`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ShowTables {
    /// `FULL`: shows the kind of each table too.
    pub full: bool,
    /// The database; `None` means the current one.
    pub database: Option<DatabaseName>,
    /// The condition on the rows.
    pub filter: Option<ShowFilter>,
}

/// `SHOW [FULL] COLUMNS FROM table [FROM database] [LIKE | WHERE]`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ShowColumns {
    /// `FULL`: shows collation, privileges and comment too.
    pub full: bool,
    /// The table. The database in a `FROM database` is part of its name.
    pub table: ObjectName,
    /// The condition on the rows.
    pub filter: Option<ShowFilter>,
}

/// The object of `SHOW CREATE`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum CreateOf {
    /// `SHOW CREATE TABLE`.
    Table(ObjectName),
    /// `SHOW CREATE VIEW`.
    View(ObjectName),
    /// `SHOW CREATE DATABASE`.
    Database(DatabaseName),
    /// `SHOW CREATE DATABASE IF NOT EXISTS`, whose answer has these words too.
    DatabaseIfNotExists(DatabaseName),
    /// `SHOW CREATE CATALOG`.
    Catalog(String),
}

keywords! {
    /// The kinds of jobs that `SHOW ALTER TABLE` can list.
    AlterJob {
        /// Changes of the columns.
        Column = "COLUMN",
        /// Creation of rollups.
        Rollup = "ROLLUP",
        /// Changes of distribution, partitioning or sort key.
        Optimize = "OPTIMIZE",
    }
}

/// The condition on the rows of a `SHOW`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum ShowFilter {
    /// `LIKE pattern`, applied to the first column. See [`crate::like_match`].
    Like(String),
    /// `WHERE condition`, applied to the columns of the answer.
    Where(Filter),
}

/// `[WHERE ..] [ORDER BY ..] [LIMIT ..]`.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Tail {
    /// The condition on the rows.
    pub filter: Option<Filter>,
    /// The sort columns, the most significant first.
    pub order_by: Vec<OrderBy>,
    /// The limit on the number of rows.
    pub limit: Option<Limit>,
}

/// `column [ASC | DESC]`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct OrderBy {
    /// A column of the answer.
    pub column: String,
    /// True if the greatest value comes first.
    pub descending: bool,
}

/// `LIMIT [offset,] count` or `LIMIT count OFFSET offset`.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub struct Limit {
    /// The number of rows to skip.
    pub offset: u64,
    /// The maximum number of rows to return.
    pub count: u64,
}

/// `DESC table [ALL | column]`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Describe {
    /// The table.
    pub table: ObjectName,
    /// `ALL`: shows the table's rollups too.
    pub all: bool,
    /// The only column to show; `None` means all.
    pub column: Option<String>,
}
