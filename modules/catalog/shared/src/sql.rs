//! The interface of a catalog for statements, and the form of its answers.
//!
//! A catalog finds the objects and their values. Column names and the form of the rows are here,
//! once for both catalogs, and are those of StarRocks:
//!
//! - [`answer`] builds short answers, [`page`] long ones.
//! - [`columns`] is `DESC`, [`show`] is `SHOW CREATE`, and [`list`] has the other kinds of `SHOW`.
//! - [`relations`] is information_schema, for which [`table_rows`] and [`columns`] make rows.

use quorate_guest::{Context, Document, Evaluation, Failure, Place, ReadStore, Session};
use quorate_sql::{AliasedCatalog, CatalogStatement, ObjectName, Show};

use self::columns::Described;
use super::grants::{Access, Securable};
use super::names::is_system;
use super::refusal;

pub mod answer;
pub mod columns;
pub mod filter;
pub mod list;
pub mod page;
pub mod recycled;
pub mod relations;
pub mod show;
pub mod table_rows;

/// The character set that MySQL clients get.
pub const CHARSET: &str = "utf8";
/// The collation that MySQL clients get.
pub const COLLATION: &str = "utf8_general_ci";

/// The catalog that a statement names. `route/` has chosen it, so no function reads the name of a
/// catalog in its arguments.
///
/// Each function fails if a name is unknown. All but [`find_database`](Self::find_database) and
/// [`find_object`](Self::find_object) also check the privileges of the caller.
pub trait Catalog {
    /// The commands that change the catalog.
    type Command;

    /// Returns the id and the name of the catalog.
    fn identity(&self) -> (u64, &str);

    /// Evaluates a statement that changes the catalog, or a database, table or view in it.
    fn write(&self, statement: CatalogStatement) -> Result<Evaluation<Self::Command>, Failure>;

    /// Answers a `SHOW` that lists objects or prints the statement that creates one.
    fn show(&self, show: Show) -> Result<Evaluation<Self::Command>, Failure>;

    /// Returns the columns and indexes of a table, a view or a relation of information_schema.
    fn describe(&self, name: &ObjectName) -> Result<Described, Failure>;

    /// Checks a database for `USE`, and returns the name under which the session keeps it.
    fn use_database(&self, name: &str) -> Result<String, Failure>;

    /// Returns a database as the object of privileges.
    fn find_database(&self, name: &str) -> Result<Securable, Failure>;

    /// Returns a table or view as the object of privileges.
    fn find_object(&self, name: &ObjectName) -> Result<Securable, Failure>;
}

/// The session of a request, and the state that it reads.
pub struct Scope<'a> {
    /// The client's session.
    pub session: &'a Session,
    /// The name that means the session's branch or point in time: see [`AliasedCatalog`].
    pub alias: Option<&'a str>,
    /// The facts about the last applied entry, and the user of the session.
    pub context: &'a Context,
    /// The state.
    pub store: &'a dyn ReadStore,
    /// The documents that the host has read for the statement so far.
    pub documents: &'a [Document],
    /// Names the objects of all catalogs.
    pub namer: crate::grants::Namer,
}

impl<'a> Scope<'a> {
    /// Returns the scope of a request.
    pub fn new(
        session: &'a Session,
        context: &'a Context,
        store: &'a dyn ReadStore,
        documents: &'a [Document],
        namer: crate::grants::Namer,
    ) -> Self {
        let alias = AliasedCatalog::parse(place_of(session).catalog_name()).alias;
        Self { session, alias, context, store, documents, namer }
    }

    /// Returns the scope for statements about privileges, branches and tags. Those belong to the
    /// main catalog, so its name has no second meaning in such a statement.
    pub fn without_alias(&self) -> Self {
        Self { alias: None, ..*self }
    }

    /// Returns the session's current catalog and database.
    pub fn current(&self) -> Place<'a> {
        let place = place_of(self.session);
        Place { catalog: place.catalog.map(|name| AliasedCatalog::parse(name).catalog), ..place }
    }

    /// Returns the name of the catalog that a statement means with a name, or without one.
    pub fn catalog_name<'n>(&'n self, written: Option<&'n str>) -> &'n str {
        self.aliased_catalog(written).catalog
    }

    /// Returns that catalog with the alias that it has in the session, or in the written name.
    pub fn aliased_catalog<'n>(&'n self, written: Option<&'n str>) -> AliasedCatalog<'n> {
        AliasedCatalog::parse(match written {
            Some(name) if written != self.alias => name,
            _ => place_of(self.session).catalog_name(),
        })
    }

    /// Returns the privileges of the user.
    pub fn access(&self) -> Access<'a> {
        Access::new(self.context, self.store, self.namer)
    }

    /// Returns the name of the given database or, without one, of the session's current database.
    /// Does not check that the database exists.
    ///
    /// # Errors
    /// Fails if there is neither.
    pub fn database_name(&self, name: Option<&str>) -> Result<String, Failure> {
        name.or(self.current().database).map(str::to_owned).ok_or_else(refusal::no_database)
    }

    /// Checks that a statement may change a database.
    ///
    /// # Errors
    /// Fails for a system database.
    pub fn check_writable(&self, database: &str) -> Result<(), Failure> {
        match is_system(database) {
            true => Err(refusal::read_only(&self.context.caller.name, database)),
            false => Ok(()),
        }
    }
}

fn place_of(session: &Session) -> Place<'_> {
    Place::parse(session.database.as_deref().unwrap_or_default())
}
