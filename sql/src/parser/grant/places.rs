//! Parses the grants on everything in a database or catalog: `READER`, `WRITER` and `IN CATALOG`.

use super::materialized;
use crate::ast::{DatabaseName, GrantObject, GrantTarget, ObjectPrivilege, PlaceGrant};
use crate::error::ParseError;
use crate::lexer::Lexer;
use crate::parser::{Parser, Result};

/// A catalog, objects in the catalog, and privileges on them. No privileges stand for all.
type Part = (Option<String>, GrantTarget, Vec<ObjectPrivilege>);

/// Parses a `GRANT` or `REVOKE` with `READER`, `WRITER` or `IN CATALOG`, and returns the plain
/// grants for which the statement stands. Returns `None` for any other text.
///
/// # Errors
///
/// Fails if such a statement does not follow the grammar.
pub fn place_grants(text: &str) -> std::result::Result<Option<Vec<PlaceGrant>>, ParseError> {
    let tokens = || Lexer::new(text).map_while(Result::ok);
    if !tokens().next().is_some_and(|verb| verb.is_any(&["GRANT", "REVOKE"])) {
        return Ok(None);
    }
    let is_bundle = tokens().nth(1).is_some_and(|word| word.is_any(&["READER", "WRITER"]));
    let mut pairs = tokens().zip(tokens().skip(1));
    if !is_bundle && !pairs.any(|(one, next)| one.is_word("IN") && next.is_word("CATALOG")) {
        return Ok(None);
    }
    Parser::whole(text, |p| {
        let revoke = p.expect_any(&["GRANT", "REVOKE"])? == "REVOKE";
        let parts = if is_bundle { p.reader_or_writer()? } else { vec![p.all_in_catalog()?] };
        let (grantee, grantable) = p.receiver(revoke, true)?;
        let grants = parts.into_iter().map(|(catalog, objects, privileges)| {
            let grantee = grantee.clone();
            let grant = GrantObject { revoke, privileges, objects, grantee, grantable };
            PlaceGrant { catalog, grant }
        });
        Ok(Some(grants.collect()))
    })
}

impl Parser<'_> {
    /// Parses `READER | WRITER ON DATABASE | CATALOG name, ..`.
    fn reader_or_writer(&mut self) -> Result<Vec<Part>> {
        let writes = self.expect_any(&["READER", "WRITER"])? == "WRITER";
        self.expect("ON")?;
        let places = match self.expect_any(&["DATABASE", "SCHEMA", "NAMESPACE", "CATALOG"])? {
            "CATALOG" => self.granted_catalogs()?,
            _ => self.granted_databases()?,
        };
        Ok(match places {
            GrantTarget::Catalogs(names) => {
                names.into_iter().flat_map(|name| bundle(writes, Some(name), None)).collect()
            }
            GrantTarget::Databases(names) => {
                names.into_iter().flat_map(|name| bundle(writes, None, Some(name))).collect()
            }
            _ => return Err(self.unsupported("'*' in the place of a name after READER or WRITER")),
        })
    }

    /// Parses `privilege, .. ON ALL objects [IN ALL DATABASES | IN DATABASE name] IN CATALOG name`.
    fn all_in_catalog(&mut self) -> Result<Part> {
        let written = self.written_privileges()?;
        if !self.accept("ALL") {
            return Err(self.expected("ALL, or a full name without IN CATALOG"));
        }
        let kind = self.expect_any(&["DATABASES", "TABLES", "VIEWS", "MATERIALIZED"])?;
        if kind == "MATERIALIZED" {
            self.expect("VIEWS")?;
        }
        let views = kind != "TABLES";
        let mut objects = match kind {
            "DATABASES" => GrantTarget::AllDatabases,
            _ if self.is_word(1, "CATALOG") => GrantTarget::AllTables { views, database: None },
            _ => self.all_tables(views)?,
        };
        self.expect_words(&["IN", "CATALOG"])?;
        let catalog = self.catalog_name()?;
        if let GrantTarget::AllTables { database: Some(database), .. } = &mut objects
            && database.catalog.replace(catalog.clone()).is_some()
        {
            return Err(self.twice("the catalog"));
        }
        let objects = if kind == "MATERIALIZED" { materialized(objects) } else { objects };
        let (all, keyword) = (objects.privileges(), objects.keyword());
        let privileges = self.privileges(&written, all, ObjectPrivilege::keyword, keyword)?;
        Ok((Some(catalog), objects, privileges))
    }
}

/// Returns the privileges of a reader or writer, of either a catalog or a database.
fn bundle(writes: bool, catalog: Option<String>, database: Option<DatabaseName>) -> Vec<Part> {
    use ObjectPrivilege::{CreateDatabase, CreateTable, CreateView, Select};
    let mut parts = Vec::new();
    for views in [false, true] {
        let objects = GrantTarget::AllTables { views, database: database.clone() };
        parts.push((catalog.clone(), objects, if writes { Vec::new() } else { vec![Select] }));
    }
    if writes {
        let one = |name| GrantTarget::Databases(vec![name]);
        let databases = database.map_or(GrantTarget::AllDatabases, one);
        parts.push((catalog.clone(), databases, vec![CreateTable, CreateView]));
        let catalog = catalog.map(|name| GrantTarget::Catalogs(vec![name]));
        parts.extend(catalog.map(|catalog| (None, catalog, vec![CreateDatabase])));
    }
    parts
}
