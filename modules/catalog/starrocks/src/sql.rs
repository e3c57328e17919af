//! SQL on the internal catalog.
//!
//! - [`write`](mod@write): statements that change databases, tables and views
//! - [`view`] and [`materialized`]: statements with a query, and materialized views
//! - [`list`], [`show`] and [`columns`]: `SHOW` and `DESC`
//! - [`recycled`]: the rows of `SHOW CATALOG RECYCLE BIN`
//! - [`select`]: information_schema, for `SELECT`
//!
//! [`walk`] makes the rows of all answers that can be long, page by page. The catalog stores no
//! data, so numbers about storage (rows, sizes, data versions) are 0 and other such values are
//! NULL.

use quorate_guest::{Evaluation, Failure, ReadStore};
use quorate_sql::limits::IDENTIFIER_CHARS_MAX;
use quorate_sql::{CatalogStatement, DatabaseName, ObjectName, Show};

use super::command::Command;
use super::keys;
use super::model::{Database, Object};
use crate::shared::grants::{Access, INTERNAL, Securable};
use crate::shared::names::{CATALOG, is_information_schema, is_system};
use crate::shared::refusal;
use crate::shared::sql::columns::Described;
use crate::shared::sql::list::alter_jobs;
use crate::shared::sql::relations::{self, Relation};
use crate::shared::sql::{Catalog, Scope};

mod columns;
mod data;
mod list;
pub mod materialized;
mod partitions;
pub mod recycled;
mod schedules;
pub mod select;
mod show;
pub mod view;
mod walk;
mod write;

/// The internal catalog, for a statement that concerns it.
pub struct Internal<'a> {
    /// The session of the statement, and the state.
    pub scope: &'a Scope<'a>,
}

/// A table or view with its database, or a relation of information_schema.
enum Found {
    Object(Database, Object),
    Relation(&'static Relation),
}

impl Catalog for Internal<'_> {
    type Command = Command;

    fn identity(&self) -> (u64, &str) {
        (INTERNAL, CATALOG)
    }

    fn write(&self, statement: CatalogStatement) -> Result<Evaluation<Command>, Failure> {
        self.command(statement)
    }

    fn show(&self, show: Show) -> Result<Evaluation<Command>, Failure> {
        match show {
            Show::Create(of) => self.show_create(&of).map(Evaluation::Reply),
            Show::DataOf(table) => self.show_data(&table).map(Evaluation::Reply),
            Show::Alter { job, database, tail } => {
                list::existing(self.scope.store, &self.database_name(database.as_ref())?)?;
                alter_jobs(job, &tail).map(Evaluation::Reply)
            }
            list => self.list(list).map(Evaluation::Listing),
        }
    }

    fn describe(&self, name: &ObjectName) -> Result<Described, Failure> {
        Ok(match self.find(name)? {
            Found::Object(database, object) => {
                let mut described = columns::describe(self.scope.store, &database, &object);
                described.rollups.extend(columns::rollups(self.scope.store, &database, &object));
                described
            }
            Found::Relation(relation) => relation.described(),
        })
    }

    fn use_database(&self, name: &str) -> Result<String, Failure> {
        check_length(name)?;
        if is_system(name) {
            return Ok(name.to_ascii_lowercase());
        }
        self.scope.access().check_seen(self.find_database(name)?, name)?;
        Ok(name.to_owned())
    }

    fn find_database(&self, name: &str) -> Result<Securable, Failure> {
        Ok(Securable::database(INTERNAL, database(self.scope.store, name)?.id))
    }

    fn find_object(&self, name: &ObjectName) -> Result<Securable, Failure> {
        let Database { id, name: place, .. } =
            database(self.scope.store, &self.database_of(name)?)?;
        let entry = keys::entry(self.scope.store, id, &name.name);
        let entry = entry.ok_or_else(|| refusal::no_table(&format!("{place}.{}", name.name)))?;
        Ok(Securable::object(INTERNAL, id, entry.kind, entry.id))
    }
}

impl Internal<'_> {
    /// Returns the name of the given database or, without one, of the session's current database.
    /// Does not check that the database exists.
    fn database_name(&self, name: Option<&DatabaseName>) -> Result<String, Failure> {
        let name = self.scope.database_name(name.map(|name| name.name.as_str()))?;
        check_length(&name).map(|()| name)
    }

    /// Returns the name of the database that contains a table or view. Does not check that either
    /// exists.
    fn database_of(&self, name: &ObjectName) -> Result<String, Failure> {
        check_length(&name.name)?;
        let database = self.scope.database_name(name.database.as_deref())?;
        check_length(&database).map(|()| database)
    }

    /// Returns the table, view or relation that a statement names: see [`find`].
    fn find(&self, name: &ObjectName) -> Result<Found, Failure> {
        find(&self.scope.access(), &self.database_of(name)?, &name.name)
    }
}

/// Returns the table, view or relation with this name. Fails if the caller has no privilege on it.
fn find(access: &Access<'_>, schema: &str, name: &str) -> Result<Found, Failure> {
    if is_information_schema(schema) {
        return relations::existing(schema, name).map(Found::Relation);
    }
    let found = database(access.store, schema)?;
    let object = keys::object(access.store, found.id, name);
    let object = object.ok_or_else(|| refusal::no_table(&format!("{schema}.{name}")))?;
    access.check_seen(Securable::object(INTERNAL, found.id, object.kind(), object.id()), name)?;
    Ok(Found::Object(found, object))
}

/// Returns a database, which must exist.
fn database(store: &dyn ReadStore, name: &str) -> Result<Database, Failure> {
    keys::database(store, name).ok_or_else(|| refusal::unknown_database(name))
}

/// Checks the length of the name of a database, table or view in the internal catalog. The parser
/// accepts longer ones, because external catalogs may have them.
fn check_length(name: &str) -> Result<(), Failure> {
    match name.chars().count() > IDENTIFIER_CHARS_MAX {
        true => Err(refusal::too_long(name)),
        false => Ok(()),
    }
}
