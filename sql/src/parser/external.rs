//! Parses statements that manage external catalogs, and `RECOVER`.

use crate::ast::{AlterCatalog, CatalogStatement, CreateCatalog, DropCatalog};
use crate::parser::{Parser, Result};

/// The properties that every catalog needs, for the error message.
const CATALOG_PROPERTIES: &str = "PROPERTIES ('type' = 'iceberg', 'iceberg.catalog.warehouse' = \
                                  's3://bucket/folder' or 'file:///folder')";

impl Parser<'_> {
    /// Parses the rest of `CREATE EXTERNAL CATALOG`.
    pub(super) fn create_catalog(&mut self) -> Result<CatalogStatement> {
        let if_not_exists = self.if_not_exists()?;
        let name = self.catalog_name()?;
        let comment = self.comment()?;
        if !self.accept("PROPERTIES") {
            return Err(self.expected(CATALOG_PROPERTIES));
        }
        let properties = self.properties()?;
        Ok(CatalogStatement::CreateCatalog(CreateCatalog {
            name,
            if_not_exists,
            comment,
            properties,
        }))
    }

    /// Parses the rest of `DROP CATALOG`.
    pub(super) fn drop_catalog(&mut self) -> Result<CatalogStatement> {
        Ok(CatalogStatement::DropCatalog(DropCatalog {
            if_exists: self.if_exists()?,
            name: self.catalog_name()?,
            force: self.accept("FORCE"),
        }))
    }

    /// Parses the rest of `ALTER CATALOG`.
    pub(super) fn alter_catalog(&mut self) -> Result<CatalogStatement> {
        let name = self.catalog_name()?;
        self.expect("SET")?;
        let properties = self.properties()?;
        Ok(CatalogStatement::AlterCatalog(AlterCatalog { name, properties }))
    }

    /// Parses the rest of `RECOVER`.
    pub(super) fn recover(&mut self) -> Result<CatalogStatement> {
        Ok(match self.expect_any(&["DATABASE", "SCHEMA", "TABLE", "PARTITION"])? {
            "TABLE" => CatalogStatement::RecoverTable(self.object_name("a table name")?),
            "PARTITION" => {
                let name = self.identifier("a partition name")?;
                self.expect("FROM")?;
                let table = self.object_name("a table name")?;
                CatalogStatement::RecoverPartition { name, table }
            }
            _ => CatalogStatement::RecoverDatabase(self.database_name()?),
        })
    }

    pub(super) fn catalog_name(&mut self) -> Result<String> {
        match self.peek(0).text.contains('@') {
            true => self.version_name("a catalog name"),
            false => self.identifier_or_string("a catalog name"),
        }
    }
}
