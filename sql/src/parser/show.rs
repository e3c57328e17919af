//! Parses `SHOW` and `DESC` of objects in the catalog.

use crate::ast::{
    AlterJob, CatalogStatement, CreateOf, Describe, Show, ShowColumns, ShowFilter, ShowTables,
};
use crate::parser::{Parser, Result};

/// The objects that the catalog can show, for the error message.
const SHOWN: &str = "CATALOGS, DATABASES, TABLES, TABLE STATUS, COLUMNS, CREATE, INDEX, \
                     PARTITIONS or ALTER TABLE";

impl Parser<'_> {
    /// Parses the rest of `SHOW`.
    pub(super) fn show(&mut self) -> Result<CatalogStatement> {
        let show = if self.accept("CATALOGS") {
            Show::Catalogs(self.show_filter()?)
        } else if self.accept_words(&["CATALOG", "RECYCLE", "BIN"]) {
            Show::RecycleBin(self.show_filter()?)
        } else if self.accept_any(&["DATABASES", "SCHEMAS", "NAMESPACES"]).is_some() {
            self.show_databases()?
        } else if self.accept_words(&["TABLE", "STATUS"]) {
            Show::TableStatus { database: self.in_database()?, filter: self.show_filter()? }
        } else if self.accept_words(&["DATA", "FROM"]) {
            Show::DataOf(self.object_name("a table name")?)
        } else if self.accept("DATA") {
            Show::Data(self.in_database()?)
        } else if self.accept_words(&["MATERIALIZED", "VIEWS"]) {
            self.show_materialized()?
        } else if self.accept("CREATE") {
            Show::Create(self.show_create()?)
        } else if self.accept_any(&["INDEX", "INDEXES", "KEY", "KEYS"]).is_some() {
            Show::Index { table: self.of_table()?, filter: self.show_filter()? }
        } else if self.accept("PARTITIONS") {
            self.show_partitions(false)?
        } else if self.accept_words(&["DYNAMIC", "PARTITION", "TABLES"]) {
            Show::DynamicPartitions(self.in_database()?)
        } else if self.accept_words(&["TEMPORARY", "PARTITIONS"]) {
            self.show_partitions(true)?
        } else if self.accept_words(&["TEMPORARY", "TABLES"]) {
            // There are no temporary tables. The statement is handled as SHOW TABLES with an empty
            // pattern, which no name matches.
            let filter = Some(ShowFilter::Like(String::new()));
            let tables = ShowTables { full: false, database: self.in_database()?, filter };
            self.show_filter()?;
            Show::Tables(tables)
        } else if self.accept_words(&["ALTER", "TABLE"]) {
            self.show_alter()?
        } else {
            self.show_tables_or_columns()?
        };
        Ok(CatalogStatement::Show(show))
    }

    fn show_tables_or_columns(&mut self) -> Result<Show> {
        let full = self.accept("FULL");
        match self.accept_any(&["TABLES", "COLUMNS", "FIELDS"]) {
            Some("TABLES") => Ok(Show::Tables(ShowTables {
                full,
                database: self.in_database()?,
                filter: self.show_filter()?,
            })),
            Some(_) => Ok(Show::Columns(ShowColumns {
                full,
                table: self.of_table()?,
                filter: self.show_filter()?,
            })),
            None if full => Err(self.expected("TABLES or COLUMNS")),
            None => Err(self.expected(SHOWN)),
        }
    }

    fn show_databases(&mut self) -> Result<Show> {
        let named = self.accept_any(&["FROM", "IN"]).is_some();
        let catalog = named.then(|| self.catalog_name()).transpose()?;
        Ok(Show::Databases { catalog, filter: self.show_filter()? })
    }

    fn show_create(&mut self) -> Result<CreateOf> {
        match self.expect_any(&["TABLE", "VIEW", "DATABASE", "SCHEMA", "CATALOG"])? {
            "CATALOG" => Ok(CreateOf::Catalog(self.catalog_name()?)),
            "TABLE" => Ok(CreateOf::Table(self.object_name("a table name")?)),
            "VIEW" => Ok(CreateOf::View(self.object_name("a view name")?)),
            _ if self.if_not_exists()? => Ok(CreateOf::DatabaseIfNotExists(self.database_name()?)),
            _ => Ok(CreateOf::Database(self.database_name()?)),
        }
    }

    fn show_partitions(&mut self, temporary: bool) -> Result<Show> {
        Ok(Show::Partitions { temporary, table: self.of_table()?, tail: self.tail()? })
    }

    fn show_alter(&mut self) -> Result<Show> {
        match AlterJob::ALL.into_iter().find(|job| self.accept(job.keyword())) {
            Some(job) => Ok(Show::Alter { job, database: self.in_database()?, tail: self.tail()? }),
            None => Err(self.expected("COLUMN, ROLLUP or OPTIMIZE")),
        }
    }

    /// Parses the rest of `DESC`.
    pub(super) fn describe(&mut self) -> Result<CatalogStatement> {
        if self.peek(0).is_any(&["SELECT", "WITH", "INSERT", "UPDATE", "DELETE"]) {
            return Err(self.unsupported("EXPLAIN of a statement"));
        }
        // `DESC PIPE x` and `DESC STORAGE VOLUME x` are statements of their own in StarRocks, so
        // the first word does not name a table here.
        let other = self.is_word(0, "PIPE") || self.are_words(&["STORAGE", "VOLUME"]);
        if other && !matches!(self.peek(1).text, "" | ";") {
            return Err(self.expected("a table name"));
        }
        self.accept("TABLE");
        let table = self.object_name("a table name")?;
        let all = self.accept("ALL");
        let column = match all || self.is_end() {
            true => None,
            false => Some(self.identifier_or_string("a column name")?),
        };
        Ok(CatalogStatement::Describe(Describe { table, all, column }))
    }
}
