//! Parses the statements of the catalog module. The first words decide which statement it is.

use crate::ast::{AlterAction, AlterTable, CatalogStatement, Show};
use crate::error::{ErrorKind, ParseError};
use crate::parser::{Parser, Result};

/// The possible first words of a catalog statement, for the error message.
const STARTS: &str = "CREATE, DROP, ALTER, TRUNCATE, RECOVER, RESTORE, USE, SET CATALOG, GRANT, REVOKE, SHOW or DESC";

/// Parses a statement of the catalog module.
///
/// # Errors
///
/// Fails if the text does not follow the grammar. The [`ParseError`] says what was expected, what
/// was found and where. For a statement of StarRocks that is not supported, it says what is
/// missing.
pub fn catalog_statement(text: &str) -> std::result::Result<CatalogStatement, ParseError> {
    Parser::whole(text, Parser::catalog)
}

/// Parses a statement of the catalog module for a session whose current catalog is `catalog`.
/// Unlike [`catalog_statement`], it accepts the types and clauses of Iceberg in `CREATE TABLE` and
/// `ALTER TABLE`, if the table is in an external catalog.
///
/// # Errors
///
/// As [`catalog_statement`].
pub fn catalog_statement_in(
    catalog: &str,
    text: &str,
) -> std::result::Result<CatalogStatement, ParseError> {
    Parser::whole(text, |p| {
        p.catalog = Some(catalog);
        p.catalog()
    })
}

impl Parser<'_> {
    fn catalog(&mut self) -> Result<CatalogStatement> {
        if self.tokens.is_empty() {
            return Err(self.error(ErrorKind::Empty, "expected a statement".to_owned()));
        }
        if let Some(list) = self.empty_list()? {
            Ok(CatalogStatement::Show(Show::Nothing(list)))
        } else if let Some(statement) = self.moment_statement()? {
            Ok(statement)
        } else if let Some(statement) = self.task_statement()? {
            Ok(CatalogStatement::Task(statement))
        } else if let Some(statement) = self.rule_statement()? {
            Ok(CatalogStatement::Rule(Box::new(statement)))
        } else if let Some(statement) = self.materialized_statement()? {
            Ok(CatalogStatement::Materialized(Box::new(statement)))
        } else if self.accept_words(&["CREATE", "NAMESPACE"]) {
            self.create_database()
        } else if self.accept_words(&["ALTER", "NAMESPACE"]) {
            self.alter_database()
        } else if self.accept_words(&["DROP", "NAMESPACE"]) {
            self.drop_database()
        } else if self.accept_words(&["CREATE", "CATALOG"]) {
            self.create_catalog()
        } else if self.accept("CREATE") {
            self.create()
        } else if self.accept("DROP") {
            match self.expect_any(&["DATABASE", "SCHEMA", "TABLE", "VIEW", "INDEX", "CATALOG"])? {
                "CATALOG" => self.drop_catalog(),
                "TABLE" => self.drop_table(),
                "VIEW" => self.drop_view(),
                "INDEX" => self.drop_index(),
                _ => self.drop_database(),
            }
        } else if self.accept("ALTER") {
            match self.expect_any(&["DATABASE", "SCHEMA", "TABLE", "VIEW", "CATALOG"])? {
                "CATALOG" => self.alter_catalog(),
                "TABLE" => self.alter_table(),
                "VIEW" => self.alter_view(),
                _ => self.alter_database(),
            }
        } else if self.accept("TRUNCATE") {
            self.truncate_table()
        } else if self.accept("RECOVER") {
            self.recover()
        } else if self.accept("USE") {
            self.use_database()
        } else if self.accept("SET") {
            self.set_catalog()
        } else if let Some(verb) = self.accept_any(&["GRANT", "REVOKE"]) {
            self.grant_on_objects(verb == "REVOKE")
        } else if self.accept("SHOW") {
            self.show()
        } else if self.accept_any(&["DESC", "DESCRIBE", "EXPLAIN"]).is_some() {
            self.describe()
        } else {
            Err(self.expected(STARTS))
        }
    }

    fn create(&mut self) -> Result<CatalogStatement> {
        let or_replace = self.accept_words(&["OR", "REPLACE"]);
        if self.view_attributes()? || or_replace {
            self.expect("VIEW")?;
            return self.create_view(or_replace);
        }
        if self.accept("EXTERNAL") {
            return match self.expect_any(&["TABLE", "CATALOG"])? {
                "TABLE" => self.create_table(true),
                _ => self.create_catalog(),
            };
        }
        let external = "EXTERNAL TABLE or CATALOG";
        let kinds = ["DATABASE", "SCHEMA", "TABLE", "VIEW", "INDEX", external];
        match self.expect_any(&kinds)? {
            "TABLE" => self.create_table(false),
            "INDEX" => self.create_index(),
            "VIEW" => self.create_view(false),
            _ => self.create_database(),
        }
    }

    /// Parses the rest of `CREATE INDEX`, which is another form of `ALTER TABLE .. ADD INDEX`.
    fn create_index(&mut self) -> Result<CatalogStatement> {
        let name = self.identifier("an index name")?;
        self.expect("ON")?;
        let table = self.object_name("a table name")?;
        let actions = vec![AlterAction::AddIndex(self.index_columns(name)?)];
        Ok(CatalogStatement::AlterTable(AlterTable { name: table, actions }))
    }

    /// Parses the rest of `DROP INDEX`, which is another form of `ALTER TABLE .. DROP INDEX`.
    fn drop_index(&mut self) -> Result<CatalogStatement> {
        let actions = vec![AlterAction::DropIndex(self.identifier("an index name")?)];
        self.expect("ON")?;
        let table = self.object_name("a table name")?;
        Ok(CatalogStatement::AlterTable(AlterTable { name: table, actions }))
    }
}
