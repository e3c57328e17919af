//! Parses the grants on everything in a database or catalog: `READER`, `WRITER` and `IN CATALOG`.

use super::materialized;
use crate::ast::{GrantTarget, ObjectPrivilege, PlacePrivileges};
use crate::parser::{Parser, Result};

impl Parser<'_> {
    /// Parses the privileges and objects of a `GRANT` or `REVOKE`, if the statement has `READER`,
    /// `WRITER` or `IN CATALOG`.
    pub(super) fn place_privileges(&mut self) -> Result<Option<PlacePrivileges>> {
        if let Some(word) = self.accept_any(&["READER", "WRITER"]) {
            return Ok(Some(PlacePrivileges::Bundle {
                writes: word == "WRITER",
                places: self.places()?,
            }));
        }

        let mut pairs = self.tokens[self.at..].array_windows();
        let names_catalog = pairs.any(|[one, next]| one.is_word("IN") && next.is_word("CATALOG"));
        names_catalog.then(|| self.all_in_catalog()).transpose()
    }

    /// Parses `ON DATABASE | CATALOG name, ..`.
    fn places(&mut self) -> Result<GrantTarget> {
        self.expect("ON")?;
        let places = match self.expect_any(&["DATABASE", "SCHEMA", "NAMESPACE", "CATALOG"])? {
            "CATALOG" => self.granted_catalogs()?,
            _ => self.granted_databases()?,
        };
        match places {
            GrantTarget::Catalogs(_) | GrantTarget::Databases(_) => Ok(places),
            _ => Err(self.unsupported("'*' in the place of a name after READER or WRITER")),
        }
    }

    /// Parses `privilege, .. ON ALL objects [IN ALL DATABASES | IN DATABASE name] IN CATALOG name`.
    fn all_in_catalog(&mut self) -> Result<PlacePrivileges> {
        let written = self.written_privileges()?;
        if !self.accept("ALL") {
            return Err(self.expected("ALL, or a full name without IN CATALOG"));
        }
        let kind = self.expect_any(&["DATABASES", "TABLES", "VIEWS", "MATERIALIZED"])?;
        if kind == "MATERIALIZED" {
            self.expect("VIEWS")?;
        }
        let views = kind != "TABLES";
        let objects = match kind {
            "DATABASES" => GrantTarget::AllDatabases,
            _ if self.is_word(1, "CATALOG") => GrantTarget::AllTables { views, database: None },
            _ => self.all_tables(views)?,
        };
        self.expect_words(&["IN", "CATALOG"])?;
        let catalog = self.catalog_name()?;
        if let GrantTarget::AllTables { database: Some(database), .. } = &objects
            && database.catalog.is_some()
        {
            return Err(self.twice("the catalog"));
        }
        let objects = if kind == "MATERIALIZED" { materialized(objects) } else { objects };
        let (all, keyword) = (objects.privileges(), objects.keyword());
        let privileges = self.privileges(&written, all, ObjectPrivilege::keyword, keyword)?;
        Ok(PlacePrivileges::InCatalog { privileges, objects, catalog })
    }
}
