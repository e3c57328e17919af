//! Evaluates the statements that change the databases, tables and views of an Iceberg catalog.
//!
//! Most statements need no file. They become an `Action`, which `log` tries on a draft and returns
//! as the command for the host to log. `CREATE TABLE` and `ALTER TABLE` need a new metadata file
//! (*document*). They become the request that an engine would send, which `prepare` then handles
//! like a REST request.
//!
//! A `Lake` is an Iceberg catalog as SQL sees it, and a database is a namespace. `noted_if` turns
//! an error into a warning if its first argument is true, as `IF EXISTS` and `IF NOT EXISTS` need.

use quorate_guest::{Evaluation, Failure, Reply};
use quorate_sql::{
    AlterAction, AlterDatabase, AlterTable, CatalogStatement, CreateDatabase, DatabaseAction,
    DropDatabase, IcebergTable, ObjectName, ObjectPrivilege, Property, TaskStatement,
    UnsetProperties,
};

use super::catalogs::log;
use super::unwritable::WriteLayout;
use super::{Lake, alter, broken, create, names, unsupported, unsupported_but};
use crate::format::metadata::outline::Thin;
use crate::format::metadata::{Commit, Table, plain};
use crate::front::maintenance::statements::execute;
use crate::prepare::appends::Company;
use crate::prepare::{self, DOCUMENT_BYTES_MAX, Place, Prepared};
use crate::shared::names::is_system;
use crate::shared::refusal::{self, noted_if};
use crate::state::branches;
use crate::state::command::{Action, Client, Command, Named};
use crate::state::keys;
use crate::state::model::{Kind, Properties};
use crate::state::rules::is_removal;

impl Lake<'_> {
    /// Evaluates a statement that changes the catalog, or a database, table or view in it. Fails if
    /// it does not fit the state, or is not supported.
    pub(super) fn command(
        &self,
        statement: CatalogStatement,
    ) -> Result<Evaluation<Command>, Failure> {
        self.check_seen()?;
        match statement {
            CatalogStatement::AlterCatalog(alter) => {
                self.alter_catalog(properties(alter.properties))
            }
            CatalogStatement::DropCatalog(drop) => self.drop_catalog(drop.force),
            CatalogStatement::CreateDatabase(create) => self.create_database(create),
            CatalogStatement::DropDatabase(drop) => self.drop_database(&drop),
            CatalogStatement::AlterDatabase(alter) => self.alter_database(alter),
            CatalogStatement::CreateIcebergTable(table) => self.create_table(&table),
            CatalogStatement::AlterTable(alter) => self.alter_table(&alter, None),
            CatalogStatement::UnsetProperties(unset) => {
                let alter = AlterTable { name: unset.table.clone(), actions: Vec::new() };
                self.alter_table(&alter, Some(&unset))
            }
            CatalogStatement::DropTable(drop) => {
                self.drop_object(Kind::Table, &drop.name, drop.if_exists, drop.force)
            }
            CatalogStatement::DropView(drop) => {
                self.drop_object(Kind::View, &drop.name, drop.if_exists, false)
            }
            CatalogStatement::Task(TaskStatement::Execute { table, procedure }) => {
                execute(self, &table, procedure)
            }
            CatalogStatement::RecoverTable(name) => self.recover(&name),
            CatalogStatement::RecoverDatabase(_) => Err(unsupported_but(
                "RECOVER DATABASE",
                "create the database again, and run RECOVER TABLE for each of its tables",
            )),
            CatalogStatement::Moment(statement) => self.moment(statement),
            CatalogStatement::CreateTableLike(_) => Err(unsupported("CREATE TABLE LIKE")),
            CatalogStatement::TruncateTable(_) => {
                Err(unsupported_but("TRUNCATE TABLE", "an engine such as Spark deletes the rows"))
            }
            CatalogStatement::CreateView(_) | CatalogStatement::AlterView(_) => {
                Err(unsupported_but(
                    "CREATE VIEW",
                    "an engine such as Spark creates views in Iceberg catalogs",
                ))
            }
            other => Err(unsupported(&other.to_string())),
        }
    }

    fn create_database(&self, create: CreateDatabase) -> Result<Evaluation<Command>, Failure> {
        let name = &create.name.name;
        if is_system(name) || names::namespace(self.store(), self.warehouse.id, name).is_some() {
            let failure = refusal::database_exists(name);
            return noted_if(create.if_not_exists, failure).map(Evaluation::Reply);
        }
        let (warehouse, levels) = (self.warehouse.id, names::levels(name));
        let properties = properties(create.properties);
        log(self.scope, Action::CreateNamespace { warehouse, levels, properties })
    }

    /// Drops a database. Without `FORCE` it must be empty, as in StarRocks.
    fn drop_database(&self, drop: &DropDatabase) -> Result<Evaluation<Command>, Failure> {
        let name = &drop.name.name;
        self.scope.check_writable(name)?;
        let Some(namespace) = names::namespace(self.store(), self.warehouse.id, name) else {
            let failure = refusal::no_database_to_drop(name);
            return noted_if(drop.if_exists, failure).map(Evaluation::Reply);
        };
        let action = match drop.force {
            true => Action::ForceDropNamespace { namespace: namespace.id },
            false => Action::DropNamespace { namespace: namespace.id },
        };
        log(self.scope, action)
    }

    fn alter_database(&self, alter: AlterDatabase) -> Result<Evaluation<Command>, Failure> {
        self.scope.check_writable(&alter.name.name)?;
        let namespace = self.namespace(Some(&alter.name.name))?.id;
        match alter.action {
            DatabaseAction::SetProperties(set) => {
                let (remove, set): (Properties, Properties) =
                    properties(set).into_iter().partition(|(name, value)| is_removal(name, value));
                let remove = remove.into_keys().collect();
                log(self.scope, Action::SetProperties { namespace, set, remove })
            }
            DatabaseAction::SetDataQuota(_) | DatabaseAction::SetReplicaQuota(_) => {
                Err(unsupported_but("a quota", "only databases of default_catalog have quotas"))
            }
            DatabaseAction::Rename(_) => {
                Err(unsupported_but("ALTER DATABASE RENAME", "rename the tables one by one"))
            }
        }
    }

    /// Returns the namespace in which a statement creates or changes an object.
    fn place(&self, name: &ObjectName) -> Result<Place, Failure> {
        self.scope.check_writable(&self.scope.database_name(name.database.as_deref())?)?;
        let namespace = self.namespace(name.database.as_deref())?;
        Ok(Place { warehouse: self.warehouse.clone(), namespace })
    }

    fn create_table(&self, statement: &IcebergTable) -> Result<Evaluation<Command>, Failure> {
        let table = &statement.table;
        let place = self.place(&table.name)?;
        if keys::entry(self.store(), place.namespace.id, &table.name.name).is_some() {
            let failure = refusal::table_exists(&table.name.name);
            return noted_if(table.if_not_exists, failure).map(Evaluation::Reply);
        }
        let request = create::new_table(statement, crate::prepare::given(&self.warehouse))?;
        let warnings = WriteLayout::of_new(&request).warnings();
        let prepare = prepare::Scope::of(self.scope);
        let mut prepared = prepare.prepare_table(&place, request)?;
        if let Prepared::Write(_, Action::Commit(swap)) = &mut prepared
            && !warnings.is_empty()
        {
            swap.summary.effects.get_or_insert_default().warnings.extend(warnings);
        }
        Ok(prepare.take_step(Client::Sql, prepared, |_| Reply::done())?)
    }

    /// Evaluates `ALTER TABLE`. With `unset`, it removes those properties, and `alter` has no
    /// actions.
    fn alter_table(
        &self,
        alter: &AlterTable,
        unset: Option<&UnsetProperties>,
    ) -> Result<Evaluation<Command>, Failure> {
        let Place { namespace, .. } = self.place(&alter.name)?;
        let object = self.object(&alter.name)?;
        if object.kind != Kind::Table {
            return Err(refusal::wrong_object(&self.full_name(&alter.name), "BASE TABLE"));
        }
        // The parser gives no action for `DISABLE KEYS` and `ENABLE KEYS`.
        if alter.actions.is_empty() && unset.is_none() {
            return Err(refusal::unsupported("DISABLE KEYS or ENABLE KEYS on an Iceberg table"));
        }
        let name = object.name.clone();
        // The name of a table is only in the state, so a rename needs no new document.
        if let [AlterAction::Rename(to)] = &alter.actions[..] {
            let object = Named { id: object.id, namespace: namespace.id, name };
            let action = Action::Rename { object, namespace: namespace.id, name: to.clone() };
            return log(self.scope, action);
        }
        // Check the privilege before the document is read. The errors of the actions would
        // otherwise tell any caller about the table's columns and properties.
        let on = object.securable(self.warehouse.id);
        self.scope.access().check(ObjectPrivilege::Alter, on, &name)?;
        let prepare = prepare::Scope::of(self.scope);
        let Some(read) = self.document(&object.metadata.location) else {
            return Ok(Evaluation::Read(vec![prepare.to_read(&object)]));
        };
        let request = |table: &Table<'_>| match unset {
            Some(unset) => Ok((alter::removal((table, object.version), unset)?, Vec::new())),
            None => alter::request(&name, (table, object.version), &alter.actions),
        };
        // A thin table is faster to parse. It suffices if it has the head of each Iceberg branch,
        // because dropping a column looks for equality deletes in those snapshots.
        let thin = prepare.thin_for_columns(&object, &alter::new_names(&alter.actions));
        let table = thin.as_ref().and_then(Thin::table).filter(|table| table.has_heads(false));
        let (body, warnings) = match table {
            Some(table) => request(&table)?,
            None => {
                // If the document is missing or damaged, go on with an empty commit.
                // `prepare_commit` then meets the same fault, and reports it.
                let content = prepare.bytes_of(read).unwrap_or_default();
                let content = plain(&content, DOCUMENT_BYTES_MAX).unwrap_or_default();
                let content = branches::shown(self.store(), (&self.warehouse, &object), content)
                    .unwrap_or_default();
                match Table::parse(&content) {
                    Ok(table) => request(&table)?,
                    Err(_) => (r#"{"updates":[]}"#.to_owned(), Vec::new()),
                }
            }
        };
        let commit = Commit::parse(body.as_bytes()).map_err(broken)?;
        let target = (self.warehouse.name.as_str(), &namespace.levels[..], name.as_str());
        let mut prepared = prepare.prepare_commit(Kind::Table, target, &commit, &Company::of(1))?;
        if let Prepared::Write(_, Action::Commit(swap)) = &mut prepared {
            swap.summary.effects.get_or_insert_default().warnings = warnings;
        }
        Ok(prepare.take_step(Client::Sql, prepared, |_| Reply::done())?)
    }

    /// Drops a table or view. A dropped table can be recovered for a day. With `purge`, its files
    /// are deleted once it can no longer be recovered.
    fn drop_object(
        &self,
        kind: Kind,
        name: &ObjectName,
        if_exists: bool,
        purge: bool,
    ) -> Result<Evaluation<Command>, Failure> {
        let Place { namespace, .. } = self.place(name)?;
        match keys::entry(self.store(), namespace.id, &name.name) {
            Some(entry) if entry.kind == kind => {
                let (id, name) = (entry.id, name.name.clone());
                let object = Named { id, namespace: namespace.id, name };
                log(self.scope, Action::Drop { object, purge })
            }
            Some(_) => Err(refusal::wrong_object(&self.full_name(name), kind.table_type())),
            None => {
                let failure = refusal::unknown_table(&self.full_name(name));
                noted_if(if_exists, failure).map(Evaluation::Reply)
            }
        }
    }

    /// Evaluates `RECOVER TABLE`, which brings back the last table that was dropped under this
    /// name.
    fn recover(&self, name: &ObjectName) -> Result<Evaluation<Command>, Failure> {
        let Place { namespace, .. } = self.place(name)?;
        let (warehouse, table) = (self.warehouse.id, &name.name);
        if keys::entry(self.store(), namespace.id, table).is_some() {
            return Err(refusal::table_exists(table));
        }
        // After `DROP DATABASE .. FORCE`, a job drops the tables one by one. Until the job has
        // reached this table, `last_dropped` would find an earlier table with the same name.
        if keys::is_in_dropped(self.store(), warehouse, &namespace.levels, table) {
            let message = format!(
                "Table '{}' cannot be recovered yet: the tables of the dropped database are still \
                 being dropped one by one. Try again in a few seconds",
                self.full_name(name)
            );
            return Err(refusal::invalid(message));
        }
        let dropped = keys::last_dropped(self.store(), warehouse, &namespace.levels, table);
        let Some(dropped) = dropped else {
            let message = format!(
                "Table '{}' cannot be recovered: it was not dropped, or more than a day ago",
                self.full_name(name)
            );
            return Err(refusal::invalid(message));
        };
        let (from, to) = ((namespace.levels, table.clone()), (namespace.id, table.clone()));
        log(self.scope, Action::Recover { id: dropped.object.id, warehouse, from, to })
    }
}

/// Returns properties as Iceberg has them. Later ones replace earlier ones.
fn properties(properties: Vec<Property>) -> Properties {
    properties.into_iter().map(|property| (property.key, property.value)).collect()
}
