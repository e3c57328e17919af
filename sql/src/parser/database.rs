//! Parses statements that manage databases, `USE` and `SET CATALOG`.

use crate::ast::{AlterDatabase, CatalogStatement, CreateDatabase, DatabaseAction, DropDatabase};
use crate::limits::{IDENTIFIER_CHARS_MAX, OBJECT_CHARS_MAX};
use crate::parser::{Parser, Result};
use crate::token::TokenKind;

/// The highest quota of a database, as in StarRocks.
const QUOTA_MAX: u64 = i64::MAX.unsigned_abs();

/// The units of sizes. Each is 1024 times the one before, and `B` may follow it.
const UNITS: [&str; 6] = ["", "K", "M", "G", "T", "P"];

impl Parser<'_> {
    /// Parses the rest of `CREATE DATABASE`.
    pub(super) fn create_database(&mut self) -> Result<CatalogStatement> {
        let (if_not_exists, name) = (self.if_not_exists()?, self.database_name()?);
        Ok(CatalogStatement::CreateDatabase(CreateDatabase {
            if_not_exists,
            charset: self.charset()?,
            collation: self.collation()?,
            properties: match self.is_external(name.catalog.as_deref()) {
                true => self.namespace_clauses()?,
                false => self.properties_clause()?,
            },
            name,
        }))
    }

    /// Parses the rest of `DROP DATABASE`.
    pub(super) fn drop_database(&mut self) -> Result<CatalogStatement> {
        let (if_exists, name) = (self.if_exists()?, self.database_name()?);
        // The internal catalog always drops the tables too, so Spark's words would mislead there.
        let is_external = self.is_external(name.catalog.as_deref());
        let words = if is_external { &["FORCE", "CASCADE", "RESTRICT"][..] } else { &["FORCE"] };
        let force = self.accept_any(words).is_some_and(|word| word != "RESTRICT");
        Ok(CatalogStatement::DropDatabase(DropDatabase { if_exists, name, force }))
    }

    /// Parses the rest of `ALTER DATABASE`.
    pub(super) fn alter_database(&mut self) -> Result<CatalogStatement> {
        let name = self.database_name()?;
        let action = match self.expect_any(&["RENAME", "SET"])? {
            "RENAME" => DatabaseAction::Rename(self.identifier("a database name")?),
            _ if self.accept_words(&["DATA", "QUOTA"]) => {
                DatabaseAction::SetDataQuota(self.size()?)
            }
            _ if self.accept_words(&["REPLICA", "QUOTA"]) => {
                DatabaseAction::SetReplicaQuota(self.integer_in("replica quota", 1..=QUOTA_MAX)?)
            }
            _ => {
                self.accept_any(&["PROPERTIES", "DBPROPERTIES"]);
                DatabaseAction::SetProperties(self.properties()?)
            }
        };
        Ok(CatalogStatement::AlterDatabase(AlterDatabase { name, action }))
    }

    /// Parses a size such as `10GB`, and returns its bytes.
    fn size(&mut self) -> Result<u64> {
        let text = self.peek(0).value().to_ascii_uppercase();
        let (number, unit) = text.split_at(text.bytes().take_while(u8::is_ascii_digit).count());
        let unit = unit.strip_suffix('B').unwrap_or(unit);
        let power = UNITS.iter().position(|known| *known == unit);
        let size = number.parse::<u64>().ok().zip(power);
        let bytes = size.and_then(|(number, power)| number.checked_mul(1 << (10 * power)));
        let bytes = bytes.filter(|bytes| (1..=QUOTA_MAX).contains(bytes)).ok_or_else(|| {
            self.expected(
                "a size above 0 and below 8192PB, in B, KB, MB, GB, TB or PB, such as 10GB",
            )
        })?;
        self.at += 1;
        Ok(bytes)
    }

    /// Parses the rest of `USE`.
    ///
    /// `USE 'CATALOG name'`, with these quotes, is an older form of `SET CATALOG`.
    pub(super) fn use_database(&mut self) -> Result<CatalogStatement> {
        let text = self.peek(0).value();
        if self.peek(0).kind == TokenKind::String
            && let Some((word, name)) = text.split_once(' ')
            && word.eq_ignore_ascii_case("CATALOG")
        {
            return Ok(CatalogStatement::SetCatalog(self.named(
                name.to_owned(),
                "a catalog name",
                if name.contains('@') { OBJECT_CHARS_MAX } else { IDENTIFIER_CHARS_MAX },
            )?));
        }
        if self.is_name(1) && self.accept_any(&["NAMESPACE", "CATALOG"]) == Some("CATALOG") {
            return Ok(CatalogStatement::SetCatalog(self.catalog_name()?));
        }
        Ok(CatalogStatement::Use(self.database_name()?))
    }

    /// Parses the rest of `SET`. Only `SET CATALOG` belongs to the catalog module.
    pub(super) fn set_catalog(&mut self) -> Result<CatalogStatement> {
        self.expect("CATALOG")?;
        Ok(CatalogStatement::SetCatalog(self.catalog_name()?))
    }
}
