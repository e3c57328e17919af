//! Commands that change views.

use std::collections::BTreeSet;

use quorate_guest::{Failure, Reply};
use quorate_sql::{CreateView, ObjectPrivilege, ViewColumn};

use super::{Change, Event, full_name, securable};
use crate::shared::grants::{INTERNAL, Securable};
use crate::shared::model::{Kind, Ref};
use crate::shared::names::{fold, is_system};
use crate::shared::refusal::{self, noted_if};
use crate::starrocks::command::Target;
use crate::starrocks::model::{Database, Object, View};
use crate::starrocks::{keys, projection};

impl Change<'_> {
    pub(super) fn create_view(
        &mut self,
        database: &Ref,
        statement: CreateView,
    ) -> Result<Reply, Failure> {
        let database = self.database_for(ObjectPrivilege::CreateView, database)?;
        let CreateView { name, or_replace, if_not_exists, columns, comment, query } = statement;
        check_columns(&columns)?;
        let old = keys::object(self.store, database.id, &name.name);
        let (id, created) = match &old {
            Some(object @ Object::View(old)) if or_replace => {
                let on = securable(&database, object);
                self.access().check(ObjectPrivilege::Alter, on, &old.name)?;
                (old.id, old.created)
            }
            Some(old) => {
                let accepted = if_not_exists && old.kind() == Kind::View;
                return noted_if(accepted, refusal::table_exists(&name.name));
            }
            None => (self.origin.id(), self.origin.stamp),
        };
        self.check_sources(&database, &query)?;
        let object = Object::View(Box::new(View {
            id,
            name: name.name,
            created,
            changed: self.origin.stamp,
            columns,
            comment: comment.unwrap_or_default(),
            query,
        }));
        self.put_object(database.id, &object)?;
        let event = if old.is_some() { Event::Altered } else { Event::Created };
        self.emit_object(event, &database, &object);
        Ok(Reply::done())
    }

    pub(super) fn alter_view(
        &mut self,
        target: &Target,
        columns: Vec<ViewColumn>,
        query: String,
    ) -> Result<Reply, Failure> {
        check_columns(&columns)?;
        let (database, mut view) = match self.find(ObjectPrivilege::Alter, target)? {
            Some((database, Object::View(view))) => (database, view),
            Some(_) => return Err(refusal::wrong_object(&full_name(target), "VIEW")),
            None => return Err(refusal::no_table(&full_name(target))),
        };
        self.check_sources(&database, &query)?;
        view.columns = columns;
        view.query = query;
        view.changed = self.origin.stamp;
        let object = Object::View(view);
        self.put_object(database.id, &object)?;
        self.emit_object(Event::Altered, &database, &object);
        Ok(Reply::done())
    }

    /// Checks that the caller may read the tables and views from whose columns those of a view
    /// follow. Otherwise the view would show them. An unknown table is refused too, because it may
    /// be created later.
    fn check_sources(&self, database: &Database, query: &str) -> Result<(), Failure> {
        let access = self.access();
        if access.is_full() {
            return Ok(());
        }
        for (place, name) in projection::sources(query) {
            let place = place.as_deref().unwrap_or(&database.name);
            if is_system(place) {
                continue;
            }
            let source = keys::database(self.store, place);
            let source = source.ok_or_else(|| refusal::unknown_database(place))?;
            let entry = keys::entry(self.store, source.id, &name);
            let entry = entry.ok_or_else(|| refusal::no_table(&format!("{place}.{name}")))?;
            let on = Securable::object(INTERNAL, source.id, entry.kind, entry.id);
            access.check(ObjectPrivilege::Select, on, &name)?;
        }
        Ok(())
    }
}

fn check_columns(columns: &[ViewColumn]) -> Result<(), Failure> {
    let mut seen = BTreeSet::new();
    match columns.iter().find(|column| !seen.insert(fold(&column.name))) {
        Some(twice) => Err(refusal::duplicate_column(&twice.name)),
        None => Ok(()),
    }
}
