//! Turns statements that change databases, tables and views into commands.
//!
//! Names are resolved here; a name without a database refers to the session's database. All other
//! rules are in [`apply`](mod@crate::apply).

use quorate_guest::{Evaluation, Failure, Reply};
use quorate_sql::{
    AlterAction, AlterDatabase, CatalogStatement, CreateDatabase, CreateTableLike, DatabaseAction,
    DatabaseName, DropTable, DropView, ObjectName, Property,
};

use super::{Internal, check_length, database};
use crate::command::{Command, Target};
use crate::define::properties::{DATA_QUOTA, REPLICA_QUOTA};
use crate::keys;
use crate::shared::model::Ref;
use crate::shared::names::CATALOG;
use crate::shared::refusal::{self, noted_if};

impl Internal<'_> {
    /// Returns the command for a statement, or a reply if the object to drop does not exist.
    pub(super) fn command(
        &self,
        statement: CatalogStatement,
    ) -> Result<Evaluation<Command>, Failure> {
        let command = match statement {
            CatalogStatement::CreateDatabase(create) => return self.create_database(create),
            CatalogStatement::DropDatabase(drop) => {
                let (name, if_exists) = (self.writable_database(&drop.name)?, drop.if_exists);
                let Some(database) = keys::database(self.scope.store, &name) else {
                    let failure = refusal::no_database_to_drop(&name);
                    return noted_if(if_exists, failure).map(Evaluation::Reply);
                };
                let database = Ref { id: database.id, name };
                match drop.force {
                    true => Command::DropDatabase { database, if_exists },
                    false => Command::RecycleDatabase { database, if_exists },
                }
            }
            CatalogStatement::AlterDatabase(alter) => self.alter_database(alter)?,
            CatalogStatement::CreateTable(mut table) => {
                let database = self.place(&table.name)?;
                (table.name.catalog, table.name.database) = (None, None);
                Command::CreateTable { database, table }
            }
            CatalogStatement::CreateTableLike(like) => self.create_table_like(*like)?,
            CatalogStatement::AlterTable(alter) => {
                let target = self.existing(&alter.name)?;
                if alter.actions.is_empty() {
                    return Ok(Evaluation::Reply(Reply::done()));
                }
                alter_table(target, alter.actions)
            }
            CatalogStatement::TruncateTable(truncate) => Command::TruncateTable {
                target: self.existing(&truncate.name)?,
                partitions: truncate.partitions,
            },
            CatalogStatement::DropTable(DropTable { name, if_exists, force }) => {
                return self.drop(&name, if_exists, |target| match force {
                    true => Command::DropTable { target, if_exists },
                    false => Command::RecycleTable { target, if_exists },
                });
            }
            CatalogStatement::Materialized(statement) => return self.materialized(*statement),
            CatalogStatement::DropView(DropView { name, if_exists }) => {
                return self
                    .drop(&name, if_exists, |target| Command::DropView { target, if_exists });
            }
            CatalogStatement::RecoverDatabase(name) => {
                Command::RecoverDatabase { name: self.writable_database(&name)? }
            }
            CatalogStatement::RecoverTable(name) => {
                Command::RecoverTable { database: self.place(&name)?, name: name.name }
            }
            CatalogStatement::RecoverPartition { name, table } => {
                Command::RecoverPartition { target: self.existing(&table)?, name }
            }
            CatalogStatement::AlterCatalog(_) => {
                return Err(refusal::invalid(format!(
                    "{CATALOG} is internal and has no properties"
                )));
            }
            CatalogStatement::DropCatalog(_) => {
                return Err(refusal::invalid(format!("{CATALOG} cannot be dropped")));
            }
            other => return Err(refusal::unsupported(&other.to_string())),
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
        match self.target(name)? {
            Ok(target) => Ok(Evaluation::Command(command(target))),
            Err(name) => noted_if(if_exists, refusal::unknown_table(&name)).map(Evaluation::Reply),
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
        let quota =
            |key: &str, n: u64| vec![Property { key: key.to_owned(), value: n.to_string() }];
        let properties = match alter.action {
            DatabaseAction::Rename(to) => return Ok(Command::RenameDatabase { database, to }),
            DatabaseAction::SetProperties(properties) => properties,
            DatabaseAction::SetDataQuota(bytes) => quota(DATA_QUOTA, bytes),
            DatabaseAction::SetReplicaQuota(number) => quota(REPLICA_QUOTA, number),
        };
        Ok(Command::SetDatabaseProperties { database, properties })
    }

    fn create_table_like(&self, like: CreateTableLike) -> Result<Command, Failure> {
        if like.external {
            return Err(refusal::unsupported("CREATE EXTERNAL TABLE"));
        }
        Ok(Command::CreateTableLike {
            database: self.place(&like.name)?,
            source: self.existing(&like.source)?,
            name: like.name.name,
            if_not_exists: like.if_not_exists,
        })
    }

    fn reference(&self, name: String) -> Result<Ref, Failure> {
        Ok(Ref { id: database(self.scope.store, &name)?.id, name })
    }

    fn writable_database(&self, name: &DatabaseName) -> Result<String, Failure> {
        let name = self.database_name(Some(name))?;
        self.scope.check_writable(&name).map(|()| name)
    }

    /// Returns the database of a table or view that exists or is to be created. Fails if the
    /// database does not exist or is read-only.
    pub(super) fn place(&self, name: &ObjectName) -> Result<Ref, Failure> {
        let database = self.database_of(name)?;
        self.scope.check_writable(&database)?;
        self.reference(database)
    }

    /// Returns the ids and names of a table or view, or its full name if it does not exist. Fails
    /// if its database does not exist or is read-only.
    pub(super) fn target(&self, name: &ObjectName) -> Result<Result<Target, String>, Failure> {
        let database = self.place(name)?;
        Ok(match keys::entry(self.scope.store, database.id, &name.name) {
            Some(entry) => {
                let object = Ref { id: entry.id, name: name.name.clone() };
                Ok(Target { database, object })
            }
            None => Err(format!("{}.{}", database.name, name.name)),
        })
    }

    /// Returns a table or view, which must exist.
    pub(super) fn existing(&self, name: &ObjectName) -> Result<Target, Failure> {
        self.target(name)?.map_err(|name| refusal::no_table(&name))
    }
}

/// Returns the command for `ALTER TABLE`.
fn alter_table(target: Target, actions: Vec<AlterAction>) -> Command {
    match actions.iter().any(|it| matches!(it, AlterAction::DropPartition { force: false, .. })) {
        true => Command::AlterTableRecycling { target, actions },
        false => Command::AlterTable { target, actions },
    }
}
