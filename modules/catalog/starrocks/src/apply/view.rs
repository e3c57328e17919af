//! Commands that change views.
//!
//! A column that was dropped since the analysis is not noticed: the state is then the same as if
//! the view had been created first.

use quorate_guest::{Failure, Reply, errors};
use quorate_sql::{CreateView, ObjectPrivilege, ViewColumn};

use super::{Change, Event, full_name, securable};
use crate::command::Target;
use crate::model::{Analysis, Database, Kind, Object, Source, View};
use crate::shared::model::Ref;
use crate::shared::refusal::{self, noted_if};
use crate::{keys, views};

impl Change<'_> {
    pub(super) fn define_view(
        &mut self,
        database: &Ref,
        statement: CreateView,
        analysis: Analysis,
    ) -> Result<Reply, Failure> {
        let database = self.database_for(ObjectPrivilege::CreateView, database)?;
        let name = &statement.name.name;
        let old = match keys::object(self.store, database.id, name) {
            Some(old) if statement.or_replace && old.kind() == Kind::View => {
                self.access().check(ObjectPrivilege::Alter, securable(&database, &old), name)?;
                Some((old.id(), old.stamps().0))
            }
            Some(old) => {
                let accepted = statement.if_not_exists && old.kind() == Kind::View;
                return noted_if(accepted, refusal::table_exists(name));
            }
            None => None,
        };
        self.check_sources(&database, name, &analysis)?;
        let (id, created) = old.unwrap_or_else(|| (self.origin.id(), self.origin.stamp));
        let view = View { created, ..self.new_view(id, statement, analysis) };
        self.put_view(if old.is_some() { Event::Altered } else { Event::Created }, &database, view)
    }

    pub(super) fn redefine_view(
        &mut self,
        target: &Target,
        columns: Vec<ViewColumn>,
        query: String,
        analysis: Analysis,
    ) -> Result<Reply, Failure> {
        let (database, view) = self.view(target, Kind::View)?;
        self.check_sources(&database, &view.name, &analysis)?;
        let view = View { columns, query, analysis: Some(analysis), ..view };
        self.put_view(Event::Altered, &database, view)
    }

    /// Returns a view of this kind that the caller may alter.
    pub(super) fn view(&self, target: &Target, kind: Kind) -> Result<(Database, View), Failure> {
        let found = self.find(ObjectPrivilege::Alter, target)?;
        match found.map(|(database, object)| (object.kind() == kind, database, object)) {
            Some((true, database, Object::View(view))) => Ok((database, *view)),
            Some(_) => Err(refusal::wrong_object(&full_name(target), kind.keyword())),
            None => Err(refusal::no_table(&full_name(target))),
        }
    }

    pub(super) fn new_view(&self, id: u64, statement: CreateView, analysis: Analysis) -> View {
        View {
            id,
            name: statement.name.name,
            created: self.origin.stamp,
            changed: self.origin.stamp,
            columns: statement.columns,
            comment: statement.comment.unwrap_or_default(),
            query: statement.query,
            analysis: Some(analysis),
            materialized: None,
        }
    }

    /// Stores a view as changed now.
    pub(super) fn put_view(
        &mut self,
        event: Event,
        database: &Database,
        view: View,
    ) -> Result<Reply, Failure> {
        let object = Object::View(Box::new(View { changed: self.origin.stamp, ..view }));
        self.put_object(database.id, &object)?;
        self.emit_object(event, database, &object);
        Ok(Reply::done())
    }

    /// Checks that the sources of the view `name` are still those of its analysis, that the caller
    /// may read them, and that none of them reads the view.
    pub(super) fn check_sources(
        &mut self,
        database: &Database,
        name: &str,
        analysis: &Analysis,
    ) -> Result<(), Failure> {
        for source in &analysis.sources {
            let table = &source.name.name;
            if source.on == Source::elsewhere() {
                let catalog = source.name.catalog.as_deref().unwrap_or_default();
                let message = format!(
                    "Unknown catalog '{catalog}': the view is kept, but its columns from there are \
                     not checked"
                );
                self.tolerate(Failure::of(errors::UNKNOWN_DATABASE, message));
                continue;
            }
            if source.name.catalog.is_none() {
                let schema = source.name.database.as_deref().unwrap_or(&database.name);
                let place = keys::database(self.store, schema);
                match place.and_then(|place| keys::entry(self.store, place.id, table)) {
                    None => return Err(refusal::no_table(&format!("{schema}.{table}"))),
                    Some(entry) if entry.id != source.on.object => {
                        return Err(refusal::stale(table));
                    }
                    Some(_) => {}
                }
            }
            self.access().check(ObjectPrivilege::Select, source.on, table)?;
        }
        self.check_circle(database, name, analysis)
    }

    /// Checks that a view with this analysis does not read itself under `name`.
    pub(super) fn check_circle(
        &self,
        database: &Database,
        name: &str,
        analysis: &Analysis,
    ) -> Result<(), Failure> {
        match views::is_circle(self.store, database, name, &analysis.sources) {
            true => Err(refusal::invalid(format!(
                "View '{}.{name}' contains a cycle: it would read itself",
                database.name
            ))),
            false => Ok(()),
        }
    }
}
