//! Commands that change databases.

use quorate_guest::{Failure, Reply};
use quorate_sql::{ObjectPrivilege, Property};

use super::{Change, Event, Fate, Owner};
use crate::bin::{Kept, TOP};
use crate::keys::{self, DATABASE_NAMES, DATABASES};
use crate::model::{self, Database};
use crate::removal;
use crate::shared::grants::{INTERNAL, Securable};
use crate::shared::model::Ref;
use crate::shared::names::{CATALOG, fold, is_system};
use crate::shared::refusal::{self, noted_if};

impl Change<'_> {
    pub(super) fn create_database(
        &mut self,
        name: String,
        if_not_exists: bool,
        properties: &[Property],
    ) -> Result<Reply, Failure> {
        let catalog = Securable::catalog(INTERNAL);
        self.access().check(ObjectPrivilege::CreateDatabase, catalog, CATALOG)?;
        if let Some(failure) = self.taken(&name) {
            return noted_if(if_not_exists, failure);
        }
        let properties = self.checked(Owner::Database, properties)?;
        let (id, created) = (self.origin.id(), self.origin.stamp);
        let database = Database { id, name, properties, created };
        self.put_database(&database);
        self.put_database_name(&database);
        self.emit(Event::Created, Securable::database(INTERNAL, id), &database.name);
        Ok(Reply::done())
    }

    pub(super) fn drop_database(
        &mut self,
        wanted: &Ref,
        if_exists: bool,
        fate: Fate,
    ) -> Result<Reply, Failure> {
        if if_exists && keys::database(self.store, &wanted.name).is_none() {
            return noted_if(true, refusal::no_database_to_drop(&wanted.name));
        }
        let database = self.database_for(ObjectPrivilege::Drop, wanted)?;
        DATABASES.delete(self.store, &database.id);
        self.delete_database_name(&database.name);
        self.emit(Event::Dropped, Securable::database(INTERNAL, database.id), &database.name);
        match fate {
            Fate::Kept => self.keep(TOP, &Kept::Database(database)),
            Fate::Removed => removal::remove_database(self.store, database.id),
        }
        Ok(Reply::done())
    }

    pub(super) fn rename_database(&mut self, wanted: &Ref, to: String) -> Result<Reply, Failure> {
        let mut database = self.database_for(ObjectPrivilege::Alter, wanted)?;
        if let Some(failure) = self.taken(&to) {
            return Err(failure);
        }
        self.delete_database_name(&database.name);
        database.name = to;
        self.put_database(&database);
        self.put_database_name(&database);
        let on = Securable::database(INTERNAL, database.id);
        self.emit(Event::Altered, on, &database.name);
        Ok(Reply::done())
    }

    pub(super) fn set_database_properties(
        &mut self,
        wanted: &Ref,
        properties: &[Property],
    ) -> Result<Reply, Failure> {
        let mut database = self.database_for(ObjectPrivilege::Alter, wanted)?;
        model::set_properties(
            &mut database.properties,
            &self.checked(Owner::Database, properties)?,
        );
        self.put_database(&database);
        let on = Securable::database(INTERNAL, database.id);
        self.emit(Event::Altered, on, &database.name);
        Ok(Reply::done())
    }

    /// Returns an error if a database with this name exists already.
    pub(super) fn taken(&self, name: &str) -> Option<Failure> {
        let taken = is_system(name) || keys::database(self.store, name).is_some();
        taken.then(|| refusal::database_exists(name))
    }

    pub(super) fn put_database_name(&mut self, database: &Database) {
        let key = (fold(&database.name), database.name.clone());
        DATABASE_NAMES.put(self.store, &key, &database.id);
    }

    fn delete_database_name(&mut self, name: &str) {
        DATABASE_NAMES.delete(self.store, &(fold(name), name.to_owned()));
    }
}
