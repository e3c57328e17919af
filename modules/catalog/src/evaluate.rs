//! Evaluates statements: answers reads, and turns writes into commands.
//!
//! Names are resolved here; a name without a database refers to the session's database. Before a
//! command is proposed, it runs on a [`Draft`], so that a statement which `apply` would refuse is
//! not logged.

use quorate_guest::{
    Context, Document, Evaluation, Failure, Place, ReadStore, Reply, Session, SessionChange,
};
use quorate_sql::limits::IDENTIFIER_CHARS_MAX;
use quorate_sql::{
    AlterDatabase, CatalogStatement, CreateDatabase, CreateTableLike, DatabaseAction, DatabaseName,
    DropDatabase, DropTable, DropView, ObjectName, catalog_statement,
};

use crate::iceberg;
use crate::iceberg::prepare;
use crate::iceberg::sql::{Lake, catalogs};
use crate::shared::draft::Draft;
use crate::shared::grants::{self, Access, INTERNAL, Securable};
use crate::shared::refusal;
use crate::starrocks::command::{Command, Ref, Target};
use crate::starrocks::query::{self, CATALOG, is_system};
use crate::starrocks::{apply, keys};

/// The session of a request, and the state that it reads.
pub struct Scope<'a> {
    /// The client's session.
    pub session: &'a Session,
    /// The facts about the last applied entry, and the user of the session.
    pub context: &'a Context,
    /// The state.
    pub store: &'a dyn ReadStore,
    /// The documents that the host has read for the statement so far.
    pub documents: &'a [Document],
}

/// Turns a statement into a reply or a command.
///
/// # Errors
/// Fails if the text is not a statement of the catalog, if a name does not exist, or if `apply`
/// would refuse the command.
pub fn text(scope: &Scope<'_>, text: &str) -> Result<Evaluation<Command>, Failure> {
    let statement = catalog_statement(text)
        .map_err(|error| Failure::new(error.errno(), error.sqlstate(), error.to_string()))?;
    match statement {
        CatalogStatement::Use(name) => scope.use_database(&name).map(Evaluation::Reply),
        CatalogStatement::SetCatalog(name) => scope.set_catalog(&name).map(Evaluation::Reply),
        CatalogStatement::CreateCatalog(create) => catalogs::create(scope, create),
        CatalogStatement::AlterCatalog(alter) => catalogs::alter(scope, alter),
        CatalogStatement::DropCatalog(drop) => catalogs::drop(scope, &drop),
        CatalogStatement::Grant(grant) => grants::change::evaluate(scope, &grant),
        CatalogStatement::Show(show) => query::show(scope, show),
        CatalogStatement::Describe(describe) => {
            query::describe(scope, &describe).map(Evaluation::Reply)
        }
        write => match scope.lake(named_catalog(&write))? {
            Some(lake) => lake.write(write),
            None => match scope.command(write)? {
                Evaluation::Command(command) => scope.propose(command),
                reply => Ok(reply),
            },
        },
    }
}

/// Returns the catalog that a statement names which changes a database, table or view.
fn named_catalog(statement: &CatalogStatement) -> Option<&str> {
    match statement {
        CatalogStatement::CreateDatabase(CreateDatabase { name, .. })
        | CatalogStatement::DropDatabase(DropDatabase { name, .. })
        | CatalogStatement::AlterDatabase(AlterDatabase { name, .. }) => name.catalog.as_deref(),
        CatalogStatement::CreateTable(table) => table.name.catalog.as_deref(),
        CatalogStatement::CreateTableLike(like) => like.name.catalog.as_deref(),
        CatalogStatement::AlterTable(alter) => alter.name.catalog.as_deref(),
        CatalogStatement::DropTable(drop) => drop.name.catalog.as_deref(),
        CatalogStatement::RecoverTable(name) => name.catalog.as_deref(),
        CatalogStatement::TruncateTable(truncate) => truncate.name.catalog.as_deref(),
        CatalogStatement::CreateView(view) => view.name.catalog.as_deref(),
        CatalogStatement::AlterView(alter) => alter.name.catalog.as_deref(),
        CatalogStatement::DropView(drop) => drop.name.catalog.as_deref(),
        CatalogStatement::Show(_)
        | CatalogStatement::Describe(_)
        | CatalogStatement::CreateCatalog(_)
        | CatalogStatement::AlterCatalog(_)
        | CatalogStatement::DropCatalog(_)
        | CatalogStatement::SetCatalog(_)
        | CatalogStatement::Use(_)
        | CatalogStatement::Grant(_) => None,
    }
}

impl<'a> Scope<'a> {
    /// Returns the session's current catalog and database.
    pub fn current(&self) -> Place<'a> {
        Place::parse(self.session.database.as_deref().unwrap_or_default())
    }

    /// Returns the external catalog with this name or, without a name, the session's. Returns
    /// `None` for the internal catalog.
    ///
    /// # Errors
    /// Fails if there is no such catalog.
    pub fn lake(&self, name: Option<&str>) -> Result<Option<Lake<'_>>, Failure> {
        let name = name.or_else(|| self.current().catalog);
        let Some(name) = name.filter(|name| !name.eq_ignore_ascii_case(CATALOG)) else {
            return Ok(None);
        };
        match iceberg::keys::warehouse(self.store, name) {
            Some(warehouse) => Ok(Some(Lake { scope: self, warehouse })),
            None => Err(refusal::unknown_catalog(name)),
        }
    }

    /// Returns the privileges of the user.
    pub fn access(&self) -> Access<'a> {
        Access::new(self.context, self.store)
    }

    /// Returns the scope for requests that change external catalogs.
    pub fn prepare(&self) -> prepare::Scope<'a> {
        prepare::Scope { context: self.context, store: self.store, documents: self.documents }
    }

    /// Runs the command on a draft. Returns its error if it fails, a reply if it changes nothing,
    /// and otherwise the command.
    ///
    /// # Errors
    /// As [`apply::run`].
    pub fn propose(&self, command: Command) -> Result<Evaluation<Command>, Failure> {
        let mut draft = Draft::new(self.store);
        let reply = apply::run(self.context, &mut draft, command.clone())?;
        Ok(match draft.is_unchanged() {
            true => Evaluation::Reply(reply),
            false => Evaluation::Command(command),
        })
    }

    fn command(&self, statement: CatalogStatement) -> Result<Evaluation<Command>, Failure> {
        let command = match statement {
            CatalogStatement::CreateDatabase(create) => return self.create_database(create),
            CatalogStatement::DropDatabase(drop) => {
                let (name, if_exists) = (self.writable_database(&drop.name)?, drop.if_exists);
                let Some(database) = keys::database(self.store, &name) else {
                    let failure = refusal::no_database_to_drop(&name);
                    return apply::noted_if(if_exists, failure).map(Evaluation::Reply);
                };
                Command::DropDatabase { database: Ref { id: database.id, name }, if_exists }
            }
            CatalogStatement::AlterDatabase(alter) => self.alter_database(alter)?,
            CatalogStatement::CreateTable(mut table) => {
                let database = self.place(&table.name)?;
                (table.name.catalog, table.name.database) = (None, None);
                Command::CreateTable { database, table }
            }
            CatalogStatement::CreateTableLike(like) => self.create_table_like(*like)?,
            CatalogStatement::AlterTable(alter) => {
                Command::AlterTable { target: self.existing(&alter.name)?, actions: alter.actions }
            }
            CatalogStatement::TruncateTable(truncate) => Command::TruncateTable {
                target: self.existing(&truncate.name)?,
                partitions: truncate.partitions,
            },
            CatalogStatement::DropTable(DropTable { name, if_exists, .. }) => {
                return self
                    .drop(&name, if_exists, |target| Command::DropTable { target, if_exists });
            }
            CatalogStatement::CreateView(mut view) => {
                let database = self.place(&view.name)?;
                (view.name.catalog, view.name.database) = (None, None);
                Command::CreateView { database, view }
            }
            CatalogStatement::AlterView(alter) => Command::AlterView {
                target: self.existing(&alter.name)?,
                columns: alter.columns,
                query: alter.query,
            },
            CatalogStatement::DropView(DropView { name, if_exists }) => {
                return self
                    .drop(&name, if_exists, |target| Command::DropView { target, if_exists });
            }
            CatalogStatement::RecoverTable(_) => return Err(refusal::not_kept()),
            CatalogStatement::CreateCatalog(_)
            | CatalogStatement::DropCatalog(_)
            | CatalogStatement::AlterCatalog(_)
            | CatalogStatement::Use(_)
            | CatalogStatement::SetCatalog(_)
            | CatalogStatement::Grant(_)
            | CatalogStatement::Show(_)
            | CatalogStatement::Describe(_) => {
                return Err(refusal::invalid("the statement changes nothing"));
            }
        };
        Ok(Evaluation::Command(command))
    }

    /// Returns the command that drops a table or view. If there is none, returns a reply with a
    /// warning for `IF EXISTS`, and otherwise fails.
    fn drop(
        &self,
        name: &ObjectName,
        if_exists: bool,
        command: impl FnOnce(Target) -> Command,
    ) -> Result<Evaluation<Command>, Failure> {
        match self.find(name)? {
            Ok(target) => Ok(Evaluation::Command(command(target))),
            Err(name) => {
                apply::noted_if(if_exists, refusal::unknown_table(&name)).map(Evaluation::Reply)
            }
        }
    }

    fn create_database(&self, create: CreateDatabase) -> Result<Evaluation<Command>, Failure> {
        check_length(&create.name.name)?;
        Ok(Evaluation::Command(Command::CreateDatabase {
            name: create.name.name,
            if_not_exists: create.if_not_exists,
            properties: create.properties,
        }))
    }

    fn alter_database(&self, alter: AlterDatabase) -> Result<Command, Failure> {
        let name = self.writable_database(&alter.name)?;
        let database = self.reference(name)?;
        Ok(match alter.action {
            DatabaseAction::Rename(to) => Command::RenameDatabase { database, to },
            DatabaseAction::SetProperties(properties) => {
                Command::SetDatabaseProperties { database, properties }
            }
        })
    }

    fn create_table_like(&self, like: CreateTableLike) -> Result<Command, Failure> {
        if like.external {
            return Err(refusal::unsupported("CREATE EXTERNAL TABLE"));
        }
        if self.lake(like.source.catalog.as_deref())?.is_some() {
            return Err(refusal::unsupported("CREATE TABLE LIKE a table of another catalog"));
        }
        Ok(Command::CreateTableLike {
            database: self.place(&like.name)?,
            source: self.existing(&like.source)?,
            name: like.name.name,
            if_not_exists: like.if_not_exists,
        })
    }

    fn use_database(&self, name: &DatabaseName) -> Result<Reply, Failure> {
        if let Some(lake) = self.lake(name.catalog.as_deref())? {
            let place = lake.use_database(name)?;
            return Ok(Reply::done().with_session(SessionChange::Database(place)));
        }
        let name = self.database_name(Some(name))?;
        let name = match is_system(&name) {
            true => name.to_ascii_lowercase(),
            false => {
                let Ref { id, name } = self.reference(name)?;
                self.access().check_seen(Securable::database(INTERNAL, id), &name)?;
                name
            }
        };
        let place = Place { catalog: None, database: Some(&name) }.text();
        Ok(Reply::done().with_session(SessionChange::Database(place)))
    }

    /// Changes the current catalog. The session then has no database, unless it had the catalog
    /// before.
    fn set_catalog(&self, name: &str) -> Result<Reply, Failure> {
        let lake = self.lake(Some(name))?;
        if let Some(Lake { warehouse, .. }) = &lake {
            self.access().check_seen(Securable::catalog(warehouse.id), &warehouse.name)?;
        }
        let catalog = lake.as_ref().map(|lake| lake.warehouse.name.as_str());
        if self.current().catalog == catalog {
            return Ok(Reply::done());
        }
        let place = Place { catalog, database: None }.text();
        Ok(Reply::done().with_session(SessionChange::Database(place)))
    }

    /// Returns the name of the given database or, without one, of the session's current database.
    /// Both must be in the internal catalog. Does not check that the database exists.
    pub fn database_name(&self, name: Option<&DatabaseName>) -> Result<String, Failure> {
        let name = name.map(|name| name.name.as_str()).or(self.current().database);
        let name = name.ok_or_else(refusal::no_database)?;
        check_length(name)?;
        Ok(name.to_owned())
    }

    /// Returns the name of the database that contains a table or view. Does not check that either
    /// exists.
    pub fn database_of(&self, name: &ObjectName) -> Result<String, Failure> {
        check_length(&name.name)?;
        match &name.database {
            Some(database) => check_length(database).map(|()| database.clone()),
            None => self.database_name(None),
        }
    }

    fn reference(&self, name: String) -> Result<Ref, Failure> {
        match keys::database(self.store, &name) {
            Some(database) => Ok(Ref { id: database.id, name }),
            None => Err(refusal::unknown_database(&name)),
        }
    }

    fn check_writable(&self, name: String) -> Result<String, Failure> {
        match is_system(&name) {
            true => Err(refusal::read_only(&self.context.caller.name, &name)),
            false => Ok(name),
        }
    }

    fn writable_database(&self, name: &DatabaseName) -> Result<String, Failure> {
        self.database_name(Some(name)).and_then(|name| self.check_writable(name))
    }

    /// Returns the database of a table or view that exists or is to be created. Fails if the
    /// database does not exist or is read-only.
    fn place(&self, name: &ObjectName) -> Result<Ref, Failure> {
        let database = self.database_of(name).and_then(|name| self.check_writable(name))?;
        self.reference(database)
    }

    /// Returns the ids and names of a table or view, or its full name if it does not exist. Fails
    /// if its database does not exist or is read-only.
    fn find(&self, name: &ObjectName) -> Result<Result<Target, String>, Failure> {
        let database = self.place(name)?;
        Ok(match keys::entry(self.store, database.id, &name.name) {
            Some(entry) => {
                let object = Ref { id: entry.id, name: name.name.clone() };
                Ok(Target { database, object })
            }
            None => Err(format!("{}.{}", database.name, name.name)),
        })
    }

    /// Returns a table or view, which must exist.
    fn existing(&self, name: &ObjectName) -> Result<Target, Failure> {
        self.find(name)?.map_err(|name| refusal::no_table(&name))
    }
}

/// Checks the length of the name of a database, table or view in the internal catalog. The parser
/// accepts longer ones, because external catalogs may have them.
fn check_length(name: &str) -> Result<(), Failure> {
    match name.chars().count() > IDENTIFIER_CHARS_MAX {
        true => Err(refusal::too_long(name)),
        false => Ok(()),
    }
}
