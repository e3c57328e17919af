//! Parses statements about tags, erasure and restores.

use crate::ast::{CatalogStatement, MomentStatement, RestoreStatement, RestoreTarget};
use crate::parser::{Parser, Result};

/// The words that can follow `RESTORE`.
const RESTORED: [&str; 4] = ["TABLE", "DATABASE", "SCHEMA", "CATALOG"];

/// The words for a moment in errors.
const MOMENT: &str = "a tag, a time or a catalog version";

impl Parser<'_> {
    /// Parses a statement about moments, if one begins here.
    pub(super) fn moment_statement(&mut self) -> Result<Option<CatalogStatement>> {
        let statement = if self.accept_words(&["CREATE", "TAG"]) {
            MomentStatement::CreateTag {
                if_not_exists: self.if_not_exists()?,
                name: self.version_name("a tag name")?,
                catalog: self.on_catalog()?,
                as_of: self.optional("AS", |p| p.expect("OF").and_then(|()| p.string(MOMENT)))?,
            }
        } else if self.accept_words(&["DROP", "TAG"]) {
            MomentStatement::DropTag {
                if_exists: self.if_exists()?,
                name: self.version_name("a tag name")?,
                catalog: self.on_catalog()?,
            }
        } else if self.accept_words(&["SHOW", "TAGS"]) {
            let named = self.accept_any(&["FROM", "IN"]).is_some();
            MomentStatement::ShowTags { catalog: named.then(|| self.catalog_name()).transpose()? }
        } else if self.accept("ERASE") {
            self.expect("TABLE")?;
            let name = self.object_name("a table name")?;
            self.expect_words(&["FROM", "HISTORY"])?;
            MomentStatement::EraseTable(name)
        } else {
            return Ok(self.restore()?.map(CatalogStatement::Restore));
        };
        Ok(Some(CatalogStatement::Moment(statement)))
    }

    fn on_catalog(&mut self) -> Result<String> {
        self.expect_words(&["ON", "CATALOG"])?;
        self.catalog_name()
    }

    fn restore(&mut self) -> Result<Option<RestoreStatement>> {
        if self.accept_words(&["RESUME", "RESTORE"]) {
            return Ok(Some(RestoreStatement::Resume(self.integer("the number of a restore")?)));
        }
        // `EXPLAIN restore [column]` describes a table of that name.
        let explain = !matches!(self.peek(3).text, "" | ";")
            && self.peek(2).is_any(&RESTORED)
            && self.accept_words(&["EXPLAIN", "RESTORE"]);
        if !explain && !self.accept("RESTORE") {
            return Ok(None);
        }
        let target = match self.expect_any(&RESTORED)? {
            "TABLE" => RestoreTarget::Table(self.object_name("a table name")?),
            "CATALOG" => RestoreTarget::Catalog(self.catalog_name()?),
            _ => RestoreTarget::Database(self.database_name()?),
        };
        self.expect("TO")?;
        Ok(Some(RestoreStatement::Begin { target, moment: self.string(MOMENT)?, explain }))
    }
}
