//! SQL on the Iceberg catalogs, in the form of StarRocks' external catalogs.
//!
//! A catalog of SQL is a warehouse, a database is a namespace, and tables and views have the same
//! names for SQL and for the clients of Iceberg. Writes become the requests that those clients
//! send: [`prepare`](super::prepare) turns them into documents and a command. So SQL is an engine
//! like any other, and does the work that the protocol leaves to engines. Reads use the records of
//! the state, so they need no warehouse. Only `SHOW CREATE` of a table or view reads a document.
//!
//! - [`catalogs`]: `CREATE EXTERNAL CATALOG` and other statements about whole catalogs
//! - [`write`](mod@write): statements that change databases, tables and views. [`create`] and
//!   [`alter`] make their requests, and `definition` makes a statement from a document
//! - `types`, `defaults`, `layout`, `properties` and `mapping`: the parts of a table
//! - [`list`], [`show`] and [`recycled`]: `SHOW`
//! - [`select`]: information_schema, and the history of tables, for `SELECT`

use quorate_guest::{Document, Evaluation, Failure, ReadStore, errors};
use quorate_sql::{CatalogStatement, ObjectName, Show};

use super::command::Command;
use super::model::{Definition, Namespace, Object, Warehouse};
use super::{keys, metadata};
use crate::shared::grants::Securable;
use crate::shared::names::{INFORMATION_SCHEMA, is_information_schema};
use crate::shared::refusal;
use crate::shared::sql::columns::{Described, Line, Type};
use crate::shared::sql::list::alter_jobs;
use crate::shared::sql::relations::{self, Relation};
use crate::shared::sql::{Catalog, Scope};

pub mod alter;
pub mod catalogs;
pub mod create;
mod defaults;
mod definition;
mod layout;
pub mod list;
mod mapping;
mod names;
mod paths;
mod properties;
pub mod recycled;
pub mod select;
pub mod show;
pub mod types;
mod walk;
pub mod write;

/// The number of characters of a comment that the state has.
const STORED_CHARS: usize = 256;
/// The number of columns above which the state may have none of their comments.
const COMMENTED_COLUMNS: usize = 512;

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
            None => described(self.find(name)?.definition),
        })
    }

    fn use_database(&self, name: &str) -> Result<String, Failure> {
        if is_information_schema(name) {
            return Ok(name.to_ascii_lowercase());
        }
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
        Ok(Self { scope, warehouse: warehouse(scope.store, name)? })
    }

    /// Returns the state.
    fn store(&self) -> &'a dyn ReadStore {
        self.scope.store
    }

    /// Returns a document, if the host has read it already.
    fn document(&self, location: &str) -> Option<&'a Document> {
        self.scope.documents.iter().find(|document| document.location == location)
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
        is_system.then(|| relations::existing(INFORMATION_SCHEMA, &name.name)).transpose()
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
        let database = self.scope.database_name(name.database.as_deref()).unwrap_or_default();
        format!("{}.{database}.{}", self.warehouse.name, name.name)
    }
}

/// Returns the warehouse that SQL calls the catalog `name`. Fails if there is none.
fn warehouse(store: &dyn ReadStore, name: &str) -> Result<Warehouse, Failure> {
    keys::warehouse(store, name).ok_or_else(|| refusal::unknown_catalog(name))
}

/// Returns the description of a table or view, for `DESC` and information_schema.
fn described(Definition { columns, .. }: Definition) -> Described {
    let mut comments = columns.iter().filter_map(|column| column.comment.as_deref()).peekable();
    let is_lacking = match comments.peek() {
        None => columns.len() > COMMENTED_COLUMNS,
        Some(_) => comments.any(is_cut),
    };
    let lines = columns.into_iter().map(|column| Line {
        nullable: !column.required,
        comment: column.comment.map(marked).unwrap_or_default(),
        ..Line::new(column.name, Type::Named(column.sql_type))
    });
    Described { lacks_comments: is_lacking, ..Described::of(lines) }
}

/// Returns the comment of a table or view, as far as the state has it.
fn comment(mut definition: Definition) -> String {
    definition.properties.remove(properties::COMMENT).map(marked).unwrap_or_default()
}

fn is_cut(comment: &str) -> bool {
    comment.len() >= STORED_CHARS && comment.chars().count() == STORED_CHARS
}

/// Returns a comment from the state, with dots at its end if the document may have more.
fn marked(comment: String) -> String {
    if is_cut(&comment) { comment + "..." } else { comment }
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
