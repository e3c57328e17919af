//! SQL on the Iceberg catalogs, in the form of StarRocks' external catalogs.
//!
//! A catalog of SQL is a warehouse, a database is a namespace, and tables and views have the same
//! names for SQL and for the clients of Iceberg. Writes become the requests that those clients
//! send: [`prepare`](super::prepare) turns them into documents and a command. Reads use the records
//! of the state only, so they need no warehouse. `SHOW CREATE VIEW` is the only one that reads a
//! document.
//!
//! - [`catalogs`]: `CREATE EXTERNAL CATALOG` and other statements about whole catalogs
//! - [`write`](mod@write): statements that change databases, tables and views. [`create`],
//!   [`alter`] and [`types`] convert their parts
//! - [`list`] and [`show`]: `SHOW` and `DESC`
//! - [`select`]: information_schema, and the history of tables, for `SELECT`

use quorate_guest::{Failure, ReadStore, errors};
use quorate_sql::{DatabaseName, ObjectName};

use super::keys;
use super::model::{Definition, Namespace, Object, Warehouse};
use crate::evaluate::Scope;
use crate::shared::grants::Securable;
use crate::shared::refusal;
use crate::starrocks::query::is_information_schema;

pub mod alter;
pub mod catalogs;
pub mod create;
pub mod list;
mod names;
pub mod recycled;
pub mod select;
pub mod show;
pub mod types;
mod walk;
pub mod write;

/// An external catalog that a statement concerns.
pub struct Lake<'a> {
    /// The session of the statement, and the state.
    pub scope: &'a Scope<'a>,
    /// The warehouse.
    pub warehouse: Warehouse,
}

/// A table or view with its definition.
#[derive(Debug)]
pub struct Found {
    /// The table or view.
    pub object: Object,
    /// Its definition.
    pub definition: Definition,
}

impl<'a> Lake<'a> {
    /// Returns the state.
    fn store(&self) -> &'a dyn ReadStore {
        self.scope.store
    }

    /// Returns the name of the given database or, without one, of the session's current database.
    /// Does not check that the database exists.
    fn database_name(&self, name: Option<&str>) -> Result<String, Failure> {
        match name.or_else(|| self.scope.current().database) {
            Some(name) => Ok(name.to_owned()),
            None => Err(refusal::no_database()),
        }
    }

    /// Returns the namespace of a database.
    ///
    /// # Errors
    /// Fails if there is none. `information_schema` has none.
    pub fn namespace(&self, name: Option<&str>) -> Result<Namespace, Failure> {
        let name = self.database_name(name)?;
        let found = names::namespace(self.store(), self.warehouse.id, &name);
        found.ok_or_else(|| refusal::unknown_database(&format!("{}.{name}", self.warehouse.name)))
    }

    /// Checks that a database exists, and returns the session's text for it.
    ///
    /// # Errors
    /// Fails if there is no such database, or if the caller has no privilege on it.
    pub fn use_database(&self, name: &DatabaseName) -> Result<String, Failure> {
        let database = match is_information_schema(&name.name) {
            true => name.name.to_ascii_lowercase(),
            false => {
                let namespace = self.namespace(Some(&name.name))?;
                let on = Securable::database(self.warehouse.id, namespace.id);
                self.scope.access().check_seen(on, &name.name)?;
                name.name.clone()
            }
        };
        Ok(format!("{}.{database}", self.warehouse.name))
    }

    /// Returns a table or view with its definition.
    ///
    /// # Errors
    /// Fails if the database, or the table or view in it, does not exist, or if the caller has no
    /// privilege on it.
    pub fn find(&self, name: &ObjectName) -> Result<Found, Failure> {
        let object = self.object(name)?;
        self.scope.access().check_seen(object.securable(self.warehouse.id), &name.name)?;
        let definition = keys::DEFINITIONS.get(self.store(), &object.id).unwrap_or_default();
        Ok(Found { object, definition })
    }

    /// Returns a table or view.
    ///
    /// # Errors
    /// Fails if the database, or the table or view in it, does not exist.
    pub fn object(&self, name: &ObjectName) -> Result<Object, Failure> {
        let namespace = self.namespace(name.database.as_deref())?;
        let found = keys::object(self.store(), namespace.id, &name.name);
        found.ok_or_else(|| refusal::no_table(&self.full_name(name)))
    }

    /// Returns `catalog.database.name`, for messages.
    fn full_name(&self, name: &ObjectName) -> String {
        let database = self.database_name(name.database.as_deref()).unwrap_or_default();
        format!("{}.{database}.{}", self.warehouse.name, name.name)
    }
}

/// Returns the refusal for a part of a statement that Iceberg tables do not have.
fn unsupported(what: &str) -> Failure {
    let message = format!("{what} is not supported for Iceberg tables");
    Failure::of(errors::UNSUPPORTED, message)
}

/// Returns the refusal for something that Iceberg tables have in another form.
fn unsupported_but(what: &str, instead: &str) -> Failure {
    let message = format!("{what} is not supported for Iceberg tables: {instead}");
    Failure::of(errors::UNSUPPORTED, message)
}
