//! SQL on the Iceberg catalogs, in the form of StarRocks' external catalogs.
//!
//! A catalog of SQL is a warehouse, a database is a namespace, and tables and views have the same
//! names for SQL and for the clients of Iceberg. Writes become the requests that those clients
//! send: `prepare` turns them into documents and a command. So SQL is an engine
//! like any other, and does the work that the protocol leaves to engines. Reads use the records of
//! the state, so they need no warehouse. `SHOW CREATE` of a table or view reads a document, and
//! so does `DESC` if the state lacks something.
//!
//! - [`catalogs`]: `CREATE EXTERNAL CATALOG` and other statements about whole catalogs
//! - [`write`](mod@write): statements that change databases, tables and views. [`create`] and
//!   [`alter`] make their requests, and `definition` makes a statement from a document
//! - `types`, `defaults`, `layout` and `properties`: the parts of a table
//! - [`list`], [`show`] and [`recycled`]: `SHOW`. `columns`: `DESC`
//! - [`moments`]: tags, erasure, and the catalog at a moment. `branches`: the catalog on a branch
//! - `erasure` and `unwritable`: the warnings of `ERASE TABLE`, and those about clients
//! - [`select`]: information_schema, and the history of tables, for `SELECT`
//!
//! The router opens a [`Lake`] for the catalog that a statement names, and calls it through the
//! trait `Catalog`. A *document* is the metadata file of a table or view, a *definition* is the
//! summary of its columns and properties in the state, and a *moment* is a point in time.

use std::borrow::Cow;

use quorate_guest::{Document, Evaluation, Failure, ReadStore, errors};
use quorate_sql::{CatalogStatement, ObjectName, Show};

use crate::format::metadata;
use crate::format::metadata::outline::has_digest;
use crate::prepare::DOCUMENT_BYTES_MAX;
use crate::shared::grants::Securable;
use crate::shared::names::{INFORMATION_SCHEMA, is_information_schema};
use crate::shared::refusal;
use crate::shared::sql::columns::Described;
use crate::shared::sql::list::alter_jobs;
use crate::shared::sql::relations::{self, Relation};
use crate::shared::sql::{Catalog, Scope};
use crate::state::branches::shown;
use crate::state::command::Command;
use crate::state::keys;
use crate::state::model::{Definition, Kind, Namespace, Object, Pointer, Warehouse};
use crate::state::moments::shown::{Shown, read_only};

pub mod alter;
pub mod branches;
pub mod catalogs;
mod column_search;
mod columns;
pub mod create;
mod defaults;
mod definition;
pub mod erasure;
mod history;
mod layout;
pub mod list;
pub mod moments;
pub mod names;
mod paths;
mod properties;
pub mod recycled;
pub mod rollback;
pub mod select;
pub mod show;
pub mod table_names;
pub mod types;
pub(crate) mod unwritable;
mod walk;
pub mod write;

/// An external catalog that a statement concerns.
pub struct Lake<'a> {
    /// The session of the statement, and the state.
    pub scope: &'a Scope<'a>,
    /// The warehouse.
    pub warehouse: Warehouse,
    /// The moment that the statement reads. The store of the scope is then this one.
    moment: Option<&'a Shown<'a>>,
}

/// A table or view with its definition.
#[derive(Debug)]
pub struct Found {
    /// The table or view.
    pub object: Object,
    /// Its definition.
    pub definition: Definition,
}

impl Catalog for Lake<'_> {
    type Command = Command;

    fn identity(&self) -> (u64, &str) {
        (self.warehouse.id, &self.warehouse.name)
    }

    fn write(&self, statement: CatalogStatement) -> Result<Evaluation<Command>, Failure> {
        self.command(statement)
    }

    fn show(&self, show: Show) -> Result<Evaluation<Command>, Failure> {
        match show {
            Show::Create(of) => self.show_create(&of),
            Show::Data(_) | Show::DataOf(_) => {
                let message =
                    "SHOW DATA is not supported for Iceberg tables: use SHOW TABLE STATUS";
                Err(Failure::of(quorate_guest::errors::UNSUPPORTED, message))
            }
            // `SHOW ALTER` lists running jobs. The list is always empty, because each change of a
            // table is done at once. So this only checks that the caller can use the database.
            Show::Alter { job, database, tail } => {
                let name = database.as_ref().map(|name| name.name.as_str());
                self.use_database(&self.scope.database_name(name)?)?;
                alter_jobs(job, &tail).map(Evaluation::Reply)
            }
            list => list::evaluate(self, list).map(Evaluation::Listing),
        }
    }

    fn describe(&self, name: &ObjectName) -> Result<Described, Failure> {
        Ok(match self.system_relation(name)? {
            Some(relation) => relation.described(),
            // Describes the object from its definition, or from its document if that lacks
            // something.
            None => self.whole(self.find(name)?)?,
        })
    }

    fn use_database(&self, name: &str) -> Result<String, Failure> {
        if is_information_schema(name) {
            return Ok(name.to_ascii_lowercase());
        }
        self.check_seen()?;
        self.scope.access().check_seen(self.find_database(name)?, name)?;
        Ok(name.to_owned())
    }

    fn find_database(&self, name: &str) -> Result<Securable, Failure> {
        Ok(Securable::database(self.warehouse.id, self.namespace(Some(name))?.id))
    }

    fn find_object(&self, name: &ObjectName) -> Result<Securable, Failure> {
        Ok(self.object(name)?.securable(self.warehouse.id))
    }
}

impl<'a> Lake<'a> {
    /// Returns the external catalog with this name.
    ///
    /// # Errors
    /// Fails if there is none.
    pub fn open(scope: &'a Scope<'a>, name: &str) -> Result<Self, Failure> {
        let name = scope.catalog_name(Some(name));
        // The name of a branch or a point in time is refused: `LakeOn` and `LakeAt` open those.
        if let Some(refusal) = read_only(scope.store, name) {
            return Err(refusal.into());
        }
        Ok(Self { scope, warehouse: warehouse(scope.store, name)?, moment: None })
    }

    /// Returns the state.
    fn store(&self) -> &'a dyn ReadStore {
        self.scope.store
    }

    /// Returns a document, if the host has read it already.
    fn document(&self, location: &str) -> Option<&'a Document> {
        self.scope.documents.iter().find(|document| document.location == location)
    }

    /// Returns the metadata file from which a table or view is read. At a point in time, that may
    /// be a newer file than the record names.
    fn source(&self, object: &Object) -> Pointer {
        self.moment.map_or_else(|| object.metadata.clone(), |shown| shown.source(object))
    }

    /// Returns the metadata of a table or view as JSON, as this catalog, branch or point in time
    /// shows it. Returns `None` if the host has not read the file yet, and an error with the
    /// message if the file is gone or damaged.
    fn content(&self, object: &Object) -> Option<Result<Cow<'a, [u8]>, String>> {
        let kind = object.kind.name();
        let pointer = self.source(object);
        let content = match self.document(&pointer.location)?.content.as_deref() {
            None => Err("gone"),
            Some(content) if !has_digest(content, &pointer.digest) => Err("damaged"),
            // `plain` decompresses the file if it is compressed.
            Some(content) => metadata::plain(content, DOCUMENT_BYTES_MAX).map_err(|_| "damaged"),
        };

        let message =
            |why| format!("The metadata file of the {kind} is {why}: {}", pointer.location);
        Some(content.map_err(message).and_then(|content| match self.moment {
            Some(shown) if object.kind == Kind::Table => {
                let json = shown.table(object, &content).and_then(|table| Ok(table.to_json()?));
                json.map(Cow::Owned).map_err(|why| why.message)
            }
            // On a branch that has not written the object, this derives the branch's version of it.
            _ => shown(self.store(), (&self.warehouse, object), content).map_err(|why| why.message),
        }))
    }

    /// Fails if the caller has no privilege in the catalog. It must not learn which names exist.
    fn check_seen(&self) -> Result<(), Failure> {
        let Warehouse { id, name, .. } = &self.warehouse;
        Ok(self.scope.access().check_seen(Securable::catalog(*id), name)?)
    }

    /// Returns the namespace of a database.
    ///
    /// # Errors
    /// Fails if there is none. `information_schema` has none.
    pub fn namespace(&self, name: Option<&str>) -> Result<Namespace, Failure> {
        let name = self.scope.database_name(name)?;
        let found = names::namespace(self.store(), self.warehouse.id, &name);
        found.ok_or_else(|| refusal::unknown_database(&format!("{}.{name}", self.warehouse.name)))
    }

    /// Returns the relation with this name, or `None` if the name is not in information_schema.
    fn system_relation(&self, name: &ObjectName) -> Result<Option<&'static Relation>, Failure> {
        let is_system = is_information_schema(&self.scope.database_name(name.database.as_deref())?);
        if !is_system {
            return Ok(None);
        }
        relations::existing(INFORMATION_SCHEMA, &name.name).map(Some)
    }

    /// Returns a table or view with its definition.
    ///
    /// # Errors
    /// Fails if the database, or the table or view in it, does not exist, or if the caller has no
    /// privilege on it.
    pub fn find(&self, name: &ObjectName) -> Result<Found, Failure> {
        self.check_seen()?;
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
        let database = self.scope.database_name(name.database.as_deref()).unwrap_or_default();
        format!("{}.{database}.{}", self.warehouse.name, name.name)
    }
}

/// Returns the warehouse that SQL calls the catalog `name`. Fails if there is none.
fn warehouse(store: &dyn ReadStore, name: &str) -> Result<Warehouse, Failure> {
    keys::warehouse(store, name).ok_or_else(|| refusal::unknown_catalog(name))
}

fn json_text(value: &impl serde_core::Serialize) -> String {
    serde_json::to_string(value).expect("texts, and lists and maps of them, can be written")
}

/// Returns the refusal for a document or a part of one that is invalid.
fn broken(error: metadata::Error) -> Failure {
    refusal::invalid(error.message())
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
