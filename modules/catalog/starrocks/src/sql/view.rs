//! Turns statements that define a view or a materialized view into commands.
//!
//! The query is analysed here, once, and the command carries the result. So the log does not depend
//! on the analyser, and a source may be in another catalog.

use std::collections::btree_map::Entry;
use std::collections::{BTreeMap, BTreeSet};

use quorate_guest::{Evaluation, Failure, errors};
use quorate_sql::{
    AlterView, CreateView, MaterializedLayout, ObjectName, ObjectPrivilege, ViewColumn,
    quote_ident, survives_dump,
};

use super::{Internal, database};
use crate::command::Command;
use crate::model::{Analysis, Database, Kind, Source};
use crate::query::{self, Found, Shape};
use crate::shared::changes;
use crate::shared::grants::{INTERNAL, ObjectType, Securable};
use crate::shared::model::COLUMNS_MAX;
use crate::shared::names::{CATALOG, fold, is_information_schema, is_system};
use crate::shared::refusal;
use crate::shared::sql::columns::{Described, Line, Type};
use crate::shared::sql::relations;
use crate::{keys, views};

/// The maximum length of the name that a column gets from its expression, in characters.
const NAME_CHARS_MAX: usize = 1024;
/// The maximum number of different tables and views in one query. `apply` checks each of them.
const SOURCES_MAX: usize = 2000;
/// The maximum number of names with `[_SYNC_MV_]` in one query. Each costs a search of a database.
const ROLLUPS_MAX: usize = 64;

/// Describes a table or view of an external catalog. Fails unless the caller may read it.
pub type External<'a> = &'a dyn Fn(&ObjectName) -> Result<(Securable, Described), Failure>;

/// The evaluation of a statement that has a query.
pub struct Definer<'a> {
    catalog: &'a Internal<'a>,
    external: External<'a>,
    sources: BTreeMap<(Securable, Option<String>), Source>,
    /// The documents with columns that the host has not read yet.
    unread: BTreeSet<String>,
}

impl<'a> Definer<'a> {
    /// Begins an evaluation.
    pub fn new(catalog: &'a Internal<'a>, external: External<'a>) -> Self {
        Self { catalog, external, sources: BTreeMap::new(), unread: BTreeSet::new() }
    }

    /// Evaluates `CREATE VIEW` or, with a layout, `CREATE MATERIALIZED VIEW`.
    ///
    /// # Errors
    /// Fails if the caller lacks a privilege, or if the query is wrong.
    pub fn create(
        mut self,
        mut view: Box<CreateView>,
        layout: Option<Box<MaterializedLayout>>,
    ) -> Result<Evaluation<Command>, Failure> {
        let (store, access) = (self.catalog.scope.store, self.catalog.scope.access());
        let place = self.catalog.place(&view.name)?;
        let kind = if layout.is_some() { Kind::Materialized } else { Kind::View };
        access.check(kind.creation(), Securable::database(INTERNAL, place.id), &place.name)?;
        let old = keys::entry(store, place.id, &view.name.name);
        if let Some(old) = old.filter(|old| view.or_replace && old.kind == Kind::View) {
            let on = Securable::object(INTERNAL, place.id, old.kind, old.id);
            access.check(ObjectPrivilege::Alter, on, &view.name.name)?;
        }
        (view.name.catalog, view.name.database) = (None, None);
        let analysed = self.analyse(&place.name, &view.columns, &mut view.query, layout.as_deref());
        Ok(match (self.waiting(), layout) {
            (Some(read), _) => read,
            (None, None) => Evaluation::Command(Command::DefineView {
                database: place,
                view,
                analysis: analysed?,
            }),
            (None, Some(layout)) => Evaluation::Command(Command::CreateMaterialized {
                database: place,
                view,
                layout,
                analysis: analysed?,
            }),
        })
    }

    /// Evaluates `ALTER VIEW`.
    ///
    /// # Errors
    /// Fails if the view does not exist, if the caller lacks a privilege, or if the query is wrong.
    pub fn alter(mut self, statement: AlterView) -> Result<Evaluation<Command>, Failure> {
        let AlterView { name, columns, mut query } = statement;
        let target = self.catalog.existing(&name)?;
        let on = crate::shared::sql::Catalog::find_object(self.catalog, &name)?;
        self.catalog.scope.access().check(ObjectPrivilege::Alter, on, &name.name)?;
        let analysis = self.analyse(&target.database.name, &columns, &mut query, None);
        match self.waiting() {
            Some(read) => Ok(read),
            None => analysis
                .map(|analysis| Command::RedefineView { target, columns, query, analysis })
                .map(Evaluation::Command),
        }
    }

    /// Returns the request for documents, if the analysis lacked some. Its result is then void.
    fn waiting(self) -> Option<Evaluation<Command>> {
        (!self.unread.is_empty()).then(|| Evaluation::Read(self.unread.into_iter().collect()))
    }

    /// Analyses the query of a view in the database `place`, and replaces it by the text to store.
    fn analyse(
        &mut self,
        place: &str,
        names: &[ViewColumn],
        text: &mut String,
        layout: Option<&MaterializedLayout>,
    ) -> Result<Analysis, Failure> {
        let place = database(self.catalog.scope.store, place)?;
        // A record can be much larger than its columns, so each is read once.
        let mut known = BTreeMap::<_, Found>::new();
        let analysed = query::analyse(text, &mut |name| match known.entry((
            name.catalog.clone(),
            name.database.clone(),
            name.name.clone(),
        )) {
            Entry::Occupied(found) => Ok(found.get().clone()),
            Entry::Vacant(free) => Ok(free.insert(self.find(&place, name)?).clone()),
        })?;
        if analysed.rollups.len() > ROLLUPS_MAX {
            return Err(refusal::invalid(format!(
                "The query has [_SYNC_MV_] more than {ROLLUPS_MAX} times: move a part into another \
                 view"
            )));
        }
        analysed.rollups.iter().try_for_each(|name| self.check_rollup(&place, name))?;
        let mut shape = analysed.shape;
        if !names.is_empty() {
            let message = "View's SELECT and view's field list have different column counts";
            let named = shape.named(names.iter().map(|column| column.name.clone()).collect());
            shape = named.ok_or_else(|| Failure::of(errors::WRONG_VIEW_COLUMNS, message))?;
        }
        if shape.columns.len() > COLUMNS_MAX {
            return Err(refusal::too_many_columns(COLUMNS_MAX));
        }
        let mut seen = BTreeSet::new();
        for (name, _) in &mut shape.columns {
            *name = name.chars().take(NAME_CHARS_MAX).collect();
            // An alias may be a string with escapes. The columns of sources keep their names.
            let is_new = || analysed.used.iter().all(|(_, used)| *used != *name);
            if !survives_dump(&quote_ident(name)) && is_new() {
                return Err(refusal::undumpable(name));
            }
            if !seen.insert(fold(name)) {
                return Err(refusal::duplicate_column(name));
            }
        }
        if layout.is_some_and(MaterializedLayout::is_synchronous) && !analysed.is_simple {
            return Err(refusal::invalid(
                "A synchronous materialized view has one SELECT from one table, without HAVING and \
                 LIMIT. Add REFRESH ASYNC or REFRESH MANUAL to create an asynchronous one",
            ));
        }
        let mut sources: Vec<_> = std::mem::take(&mut self.sources).into_values().collect();
        for source in sources.iter_mut().filter(|_| layout.is_some()) {
            let used = analysed.used.range((source.on, String::new())..);
            let used = used.take_while(|(on, _)| *on == source.on);
            source.columns = used.map(|(_, name)| name.clone()).collect();
        }
        *text = analysed.query;
        Ok(Analysis::new(shape, sources))
    }

    /// Finds a table in the query of a view of `place`. A name without a database means that of the
    /// session, as in StarRocks, and otherwise that of the view.
    fn find(&mut self, place: &Database, name: &ObjectName) -> Result<Found, Failure> {
        let current = self.catalog.scope.current();
        let catalog = name.catalog.as_deref().unwrap_or(current.catalog_name());
        let schema = name.database.as_deref().or(current.database);
        let is_external = !catalog.eq_ignore_ascii_case(CATALOG);
        let is_own = !is_external && name.database.is_none() && schema == Some(&place.name);
        let Some(schema) = schema.filter(|_| !is_own) else { return self.internal(place, name) };
        let (catalog, database) =
            (is_external.then(|| catalog.to_owned()), Some(schema.to_owned()));
        let full = ObjectName { catalog, database, name: name.name.clone() };
        let found = if is_external { self.outside(&full) } else { self.internal(place, &full) };
        let missing = [errors::NO_SUCH_TABLE.number, errors::UNKNOWN_DATABASE.number];
        match found {
            Ok(mut found) => {
                let parts = [(&name.catalog, &full.catalog), (&name.database, &full.database)];
                for part in
                    parts.into_iter().filter_map(|(has, is)| is.as_ref().filter(|_| has.is_none()))
                {
                    found.qualifier.extend([quote_ident(part).as_str(), "."]);
                }
                Ok(found)
            }
            Err(failure) if missing.contains(&failure.code) && full != *name => {
                let own = name.catalog.is_none().then(|| self.internal(place, name));
                own.and_then(Result::ok).ok_or(failure)
            }
            Err(failure) => Err(failure),
        }
    }

    /// Checks that the caller may read all that a name with `[_SYNC_MV_]` can mean. It may mean
    /// nothing, because a dump lacks synchronous views.
    fn check_rollup(&self, place: &Database, name: &ObjectName) -> Result<(), Failure> {
        if name.catalog.as_ref().is_some_and(|catalog| !catalog.eq_ignore_ascii_case(CATALOG)) {
            let denied = (self.external)(name).err().filter(|why| errors::DENIED.is(why));
            return denied.map_or(Ok(()), Err);
        }
        let (store, access) = (self.catalog.scope.store, self.catalog.scope.access());
        let schema = name.database.as_deref().unwrap_or(&place.name);
        let Some(place) = keys::database(store, schema) else { return Ok(()) };
        let named = keys::entry(store, place.id, &name.name).map(|entry| (entry.kind, entry.id));
        let base = views::synchronous(store, place.id, &name.name);
        for (kind, id) in named.into_iter().chain(base.map(|(table, _)| (Kind::Table, table.id))) {
            let on = Securable::object(INTERNAL, place.id, kind, id);
            access.check(ObjectPrivilege::Select, on, &name.name)?;
        }
        Ok(())
    }

    /// Finds a table of the internal catalog.
    fn internal(&mut self, place: &Database, name: &ObjectName) -> Result<Found, Failure> {
        let store = self.catalog.scope.store;
        let schema = name.database.as_deref().unwrap_or(&place.name);
        if is_information_schema(schema) {
            return Ok(Found::of(shape(relations::existing(schema, &name.name)?.described())));
        }
        let Some((place, object)) = views::locate(store, place, name) else {
            // The host has the tables of these databases.
            if is_system(schema) || schema == changes::DATABASE {
                return Ok(Found::of(Shape::unknown()));
            }
            database(store, schema)?;
            return Err(refusal::no_table(&format!("{schema}.{}", name.name)));
        };
        let on = Securable::object(INTERNAL, place.id, object.kind(), object.id());
        self.catalog.scope.access().check(ObjectPrivilege::Select, on, &name.name)?;
        let shape = views::shape(store, &place, &object);
        self.source(name, on, Found { database: Some(place.name), ..Found::of(shape) })
    }

    /// Finds a table of an external catalog. A name such as `orders$snapshots` reads its metadata.
    fn outside(&mut self, name: &ObjectName) -> Result<Found, Failure> {
        let database = name.database.clone();
        if database.as_deref().is_some_and(is_information_schema) {
            return Ok(Found::of(Shape::unknown()));
        }
        let (on, mut described) = match ((self.external)(name), name.name.rsplit_once('$')) {
            (Err(failure), Some((table, _))) => {
                let table = ObjectName { name: table.to_owned(), ..name.clone() };
                let found = (self.external)(&table).ok();
                let found = found.filter(|(on, _)| on.object_type == ObjectType::Table);
                return self.source(name, found.ok_or(failure)?.0, Found::of(Shape::unknown()));
            }
            (found, _) => found?,
        };
        let open =
            on == Source::elsewhere() || described.gap.is_some() || described.unread.is_some();
        self.unread.extend(described.unread.take());
        self.source(name, on, Found { database, ..Found::of(Shape { open, ..shape(described) }) })
    }

    /// Notes a source of the query.
    fn source(&mut self, name: &ObjectName, on: Securable, found: Found) -> Result<Found, Failure> {
        let source = Source { name: name.clone(), on, columns: Vec::new() };
        self.sources.insert((on, name.database.clone()), source);
        if self.sources.len() > SOURCES_MAX {
            return Err(refusal::invalid(format!(
                "The query reads more than {SOURCES_MAX} tables: move a part into another view"
            )));
        }
        Ok(Found { on: Some(on), ..found })
    }
}

fn shape(described: Described) -> Shape {
    let column = |Line { name, data_type, .. }| match data_type {
        Type::Known(data_type) => (name, data_type.into()),
        Type::Named(text) => (name, quorate_sql::data_type(&text).ok().into()),
        Type::Unknown => (name, query::Type::Unknown),
    };
    Shape { columns: described.columns.into_iter().map(column).collect(), open: false }
}
