//! The columns of stored views, and the objects on which views depend.
//!
//! A view refers to its sources by name, as in StarRocks. So a table can be dropped, renamed or
//! recovered without a change of the views over it. Whether a materialized view is active follows
//! from the objects that have these names now.
//!
//! A synchronous materialized view belongs to its table, and has no name among the tables and views
//! of its database. Its row stays with the partitions of a dropped table.

use std::collections::BTreeSet;

use quorate_guest::ReadStore;
use quorate_sql::ObjectName;

use super::keys::{self, OBJECTS, SYNCHRONOUS};
use super::model::{Analysis, Database, Kind, Object, Source, Table, View};
use super::query::{self, Found, Shape};
use crate::shared::grants::{INTERNAL, Securable};
use crate::shared::names::{CATALOG, fold};

/// The maximum number of tables and views that are read to derive the columns of a view without an
/// analysis. It also ends the search if such views refer to each other in a circle.
const OUTLINED_MAX: usize = 64;
/// The maximum number of views that the search for a circle reads. A longer circle is not found.
/// It does no harm, because the columns of a view are stored.
const SEARCHED_MAX: usize = 1000;

/// Returns the analysis of a view. For one that has none, derives it from the present tables.
pub fn analysis(store: &dyn ReadStore, database: &Database, view: &View) -> Analysis {
    outlined(store, database, view, false, &mut { OUTLINED_MAX })
}

/// Works as [`analysis`], but derives the types that the stored one lacks from the present tables.
/// A dump of `mysqldump` creates views over stand-ins, whose columns have no types.
pub fn completed(store: &dyn ReadStore, database: &Database, view: &View) -> Analysis {
    outlined(store, database, view, true, &mut { OUTLINED_MAX })
}

fn outlined(
    store: &dyn ReadStore,
    database: &Database,
    view: &View,
    completes: bool,
    left: &mut usize,
) -> Analysis {
    if let Some(analysis) = &view.analysis
        && (!completes || analysis.columns.iter().all(|(_, data_type)| data_type.is_some()))
    {
        return analysis.clone();
    }
    let mut sources = Vec::new();
    let mut find = |name: &ObjectName| {
        let is_own = name.catalog.as_ref().is_none_or(|name| name.eq_ignore_ascii_case(CATALOG));
        let found = (is_own && *left > 0).then(|| locate(store, database, name)).flatten();
        let Some((place, object)) = found else { return Ok(Found::of(Shape::unknown())) };
        *left -= 1;
        let on = Securable::object(INTERNAL, place.id, object.kind(), object.id());
        let name = ObjectName { catalog: None, ..name.clone() };
        sources.push(Source { name, on, columns: Vec::new() });
        let shape = match &object {
            Object::Table(table) => table_shape(table),
            Object::View(view) => view_shape(outlined(store, &place, view, completes, left)),
        };
        Ok(Found { database: Some(place.name), ..Found::of(shape) })
    };
    let mut shape = query::outline(&view.query, &mut find);
    if !view.columns.is_empty() {
        let names = || view.columns.iter().map(|column| column.name.clone()).collect();
        shape =
            shape.named(names()).or_else(|| Shape::unknown().named(names())).unwrap_or_default();
    }
    let derived = Analysis::new(shape, sources);
    let Some(mut stored) = view.analysis.clone() else { return derived };
    for (own, (name, data_type)) in stored.columns.iter_mut().zip(derived.columns) {
        if own.1.is_none() && own.0 == name {
            own.1 = data_type;
        }
    }
    stored
}

impl Analysis {
    /// Returns the analysis of a query with these columns and sources.
    pub fn new(Shape { columns, open }: Shape, sources: Vec<Source>) -> Self {
        let columns = columns.into_iter().map(|(name, of)| (name, of.known().cloned())).collect();
        Self { columns, open, sources }
    }
}

/// Returns the columns of a table or view of `database`.
pub fn shape(store: &dyn ReadStore, database: &Database, object: &Object) -> Shape {
    match object {
        Object::Table(table) => table_shape(table),
        Object::View(view) => view_shape(analysis(store, database, view)),
    }
}

fn table_shape(table: &Table) -> Shape {
    let columns = table.columns.iter().map(|c| (c.name.clone(), c.data_type.clone().into()));
    Shape { columns: columns.collect(), open: false }
}

fn view_shape(Analysis { columns, open, .. }: Analysis) -> Shape {
    Shape { columns: columns.into_iter().map(|(name, of)| (name, of.into())).collect(), open }
}

/// Returns the internal table or view that a name means in the query of a view of `database`.
pub fn locate(
    store: &dyn ReadStore,
    database: &Database,
    name: &ObjectName,
) -> Option<(Database, Object)> {
    let place = match &name.database {
        Some(other) => keys::database(store, other)?,
        None => database.clone(),
    };
    keys::object(store, place.id, &name.name).map(|object| (place, object))
}

/// Returns whether a view of `database` with these sources would read itself.
pub fn is_circle(store: &dyn ReadStore, database: &Database, name: &str, of: &[Source]) -> bool {
    let mut pending = vec![(database.clone(), of.to_vec())];
    let mut seen = BTreeSet::new();
    while let Some((place, sources)) = pending.pop() {
        for source in sources.iter().filter(|source| source.name.catalog.is_none()) {
            let place = match &source.name.database {
                Some(other) => keys::database(store, other),
                None => Some(place.clone()),
            };
            let Some(place) = place else { continue };
            if place.id == database.id && source.name.name == name {
                return true;
            }
            if let Some(entry) = keys::entry(store, place.id, &source.name.name)
                && entry.kind != Kind::Table
                && seen.len() < SEARCHED_MAX
                && seen.insert(entry.id)
                && let Some(Object::View(view)) = OBJECTS.get(store, &(place.id, entry.id))
            {
                let sources = analysis(store, &place, &view).sources;
                pending.push((place, sources));
            }
        }
    }
    false
}

/// Returns why the sources of a materialized view no longer fit its query, in StarRocks' words.
/// Only sources in the internal catalog are compared.
pub fn misfit(store: &dyn ReadStore, database: &Database, view: &View) -> Option<String> {
    let sources = view.analysis.iter().flat_map(|analysis| &analysis.sources);
    sources.filter(|source| source.name.catalog.is_none()).find_map(|source| {
        let Some((place, object)) = locate(store, database, &source.name) else {
            return Some(format!("base-table dropped: {}", source.name.name));
        };
        let shape = shape(store, &place, &object);
        let names: BTreeSet<_> = shape.columns.iter().map(|(name, _)| fold(name)).collect();
        let lost = source.columns.iter().filter(|name| !shape.open && !names.contains(&fold(name)));
        let lost = lost.cloned().collect::<Vec<_>>().join(",");
        (!lost.is_empty()).then(|| format!("base table schema changed for columns: {lost}"))
    })
}

/// Returns the synchronous materialized view with this name, and its table.
pub fn synchronous(store: &dyn ReadStore, database: u64, name: &str) -> Option<(Table, View)> {
    let mut named = SYNCHRONOUS.scan_prefix(store, &database).filter(|(key, _)| key.2 == name);
    named.find_map(|((_, table, _), view)| match OBJECTS.get(store, &(database, table))? {
        Object::Table(table) => Some((*table, view)),
        Object::View(_) => None,
    })
}

/// Returns the names of a table's synchronous materialized views, each with the columns it uses.
pub fn of_table(store: &dyn ReadStore, table: (u64, u64)) -> Vec<(String, Vec<String>)> {
    let used = |view: View| {
        let sources = view.analysis.into_iter().flat_map(|analysis| analysis.sources);
        (view.name, sources.flat_map(|source| source.columns).collect())
    };
    SYNCHRONOUS.scan_prefix(store, &table).map(|(_, view)| used(view)).collect()
}
