//! Visits the databases, tables and views of an Iceberg catalog page by page, and makes rows for
//! them. `SHOW TABLES`, `information_schema.tables` and similar lists all use such a *walk*. They
//! differ in their [`Rows`], which says how the rows of a visited item are made.
//!
//! A *relation* is a system table, and `schema` is the name of a database. A page ends after a
//! limited number of rows or visits. The method of `Page` then returns `Break`, and stores the
//! `Position` at which the next page begins.

use std::ops::ControlFlow;

use quorate_guest::{Codec, ReadStore};

use super::columns::stored;
use crate::format::names::dotted;
use crate::front::search::{NamedNamespace, Search};
use crate::shared::grants::Access;
use crate::shared::names::{INFORMATION_SCHEMA, Name};
use crate::shared::sql::filter::{Budget, Wanted};
use crate::shared::sql::page::{Page, Position, Row};
use crate::shared::sql::relations::{self, Relation};
use crate::state::history::rows::TableTotals;
use crate::state::keys::{self, DEFINITIONS, NAMESPACE_NAMES};
use crate::state::model::{Definition, Entry, Namespace, Object, Warehouse};

/// The maximum number of reads in a search for the databases with one name. If the search needs
/// more, the walk goes through all databases of the catalog instead.
const DATABASE_READS_MAX: usize = 1000;

/// The source of the rows of a relation or list.
#[derive(Clone, Copy)]
pub enum Rows {
    /// One row for each database.
    Databases(fn(&Visited<'_>) -> Row),
    /// Any number of rows for each table, view and relation of information_schema.
    Objects(fn(&Visited<'_>, &mut Vec<Row>)),
    /// One row for each column of each table, view and relation of information_schema.
    Columns,
}

/// The database, table, view or relation for which rows are made.
pub struct Visited<'a> {
    /// The state.
    pub store: &'a dyn ReadStore,
    /// The name of the catalog.
    pub catalog: &'a str,
    /// The name of the database.
    pub schema: &'a str,
    /// The table, view or relation in it.
    pub item: Item<'a>,
}

/// An item of a database.
#[derive(Clone, Copy)]
pub enum Item<'a> {
    /// The database itself.
    Database,
    /// A table or view.
    Object(&'a str, Entry),
    /// A relation of information_schema.
    Relation(&'static Relation),
}

impl Visited<'_> {
    /// Returns the name of the table, view or relation, or that of the database.
    pub fn name(&self) -> &str {
        match self.item {
            Item::Database => self.schema,
            Item::Object(name, _) => name,
            Item::Relation(relation) => relation.name,
        }
    }

    /// Returns the record of the table or view.
    pub fn object(&self) -> Option<Object> {
        match self.item {
            Item::Object(_, entry) => keys::OBJECTS.get(self.store, &entry.id),
            Item::Database | Item::Relation(_) => None,
        }
    }

    /// Returns the definition of the table or view.
    pub fn definition(&self) -> Definition {
        match self.item {
            Item::Object(_, entry) => DEFINITIONS.get(self.store, &entry.id).unwrap_or_default(),
            Item::Database | Item::Relation(_) => Definition::default(),
        }
    }

    /// Returns the size of a table, which is unknown before its first snapshot.
    pub fn totals(&self, object: &Object) -> TableTotals {
        object.current.map(|_| TableTotals::of(self.store, object)).unwrap_or_default()
    }
}

/// One scan of a catalog: who asks, which names are wanted, and how the rows are made.
pub struct Walk<'a> {
    /// The privileges of the caller, who sees only some objects, and the state.
    pub access: &'a Access<'a>,
    /// The catalog.
    pub warehouse: &'a Warehouse,
    /// The source of the rows.
    pub rows: Rows,
    /// The only database to visit, if the statement names one other than information_schema.
    pub namespace: Option<Namespace>,
    /// The wanted databases.
    pub schema: Name,
    /// The wanted tables, views and relations in them.
    pub table: Name,
    /// The wanted columns, for [`Rows::Columns`].
    pub column: Name,
}

impl Walk<'_> {
    /// Adds rows to a page, beginning at `page.start`. information_schema comes first, and then the
    /// namespaces in the order of their index: by the id of the parent, and then by name. So the
    /// `part` of a position has that parent and that name. It is empty for information_schema.
    pub fn fill(&self, page: &mut Page<'_>) -> ControlFlow<()> {
        if let Some(Namespace { id, levels, .. }) = &self.namespace {
            return self.namespace(&dotted(levels, None), *id, &[], page);
        }
        if page.start.part.is_empty() && self.schema.admits(INFORMATION_SCHEMA) {
            self.system(page)?;
        }
        let (store, warehouse) = (self.access.store, self.warehouse.id);
        let (parent, name) = <(u64, String)>::unpack(&page.start.part).unwrap_or_default();
        let sees_all = self.access.sees_databases(warehouse);
        // The children of one parent are neighbours in the index, so each parent is looked up only
        // once. `last` has the id of the latest parent and the parts of its name (*levels*), or
        // `None` if that parent was dropped.
        let mut last = (warehouse, Some(Vec::new()));
        for ((_, parent, name), id) in self.namespaces((warehouse, parent, name)) {
            let part = (parent, name.clone()).pack();
            page.visit(|| here(&part, ""))?;
            if parent != last.0 {
                last = (parent, keys::live_namespace(store, parent).map(|found| found.levels));
            }
            let Some(levels) = &last.1 else { continue };
            let schema = dotted(levels, Some(&name));
            if self.schema.admits(&schema) && (sees_all || self.access.has_in(warehouse, id)) {
                self.namespace(&schema, id, &part, page)?;
            }
        }
        ControlFlow::Continue(())
    }

    /// Returns rows of the index of namespaces, beginning at the key `from`. They include all
    /// wanted namespaces, but may include others, which the caller must skip.
    fn namespaces(
        &self,
        from: (u64, u64, String),
    ) -> Box<dyn Iterator<Item = NamedNamespace> + '_> {
        let (store, budget) = (self.access.store, &Budget::new(DATABASE_READS_MAX));
        let wanted = &Wanted { database: self.schema.clone(), ..Wanted::default() };
        if let Name::Folded(_) = self.schema
            && let Some(found) = (Search { store, wanted, budget }).databases(from.0)
        {
            return Box::new(found.into_iter().filter(move |(key, _)| *key >= from));
        }
        Box::new(NAMESPACE_NAMES.scan_from(store, &from, &NAMESPACE_NAMES.prefix(&from.0)))
    }

    fn visited<'v>(&'v self, schema: &'v str, item: Item<'v>) -> Visited<'v> {
        Visited { store: self.access.store, catalog: &self.warehouse.name, schema, item }
    }

    /// Visits one namespace. `part` identifies the namespace in a position, and is empty if the
    /// walk visits no other namespace.
    fn namespace(
        &self,
        schema: &str,
        id: u64,
        part: &[u8],
        page: &mut Page<'_>,
    ) -> ControlFlow<()> {
        if let Rows::Databases(row) = self.rows {
            return page.add(row(&self.visited(schema, Item::Database)), || here(part, ""));
        }
        let from = if page.start.part == part { page.start.object.clone() } else { String::new() };
        let visible = self.access.visible(self.warehouse.id, id);
        for (name, entry) in keys::entries(self.access.store, &visible, id, &self.table, from) {
            page.visit(|| here(part, &name))?;
            if !visible.has(entry.kind, entry.id) {
                continue;
            }
            self.object(
                &self.visited(schema, Item::Object(&name, entry)),
                &here(part, &name),
                page,
            )?;
        }
        ControlFlow::Continue(())
    }

    /// Adds the rows of a table, view or relation.
    fn object(
        &self,
        visited: &Visited<'_>,
        here: &Position,
        page: &mut Page<'_>,
    ) -> ControlFlow<()> {
        if let Rows::Objects(rows) = self.rows {
            let mut made = Vec::new();
            rows(visited, &mut made);
            return page.add_all(here, made);
        }
        let described = match visited.item {
            Item::Relation(relation) => relation.described(),
            Item::Database | Item::Object(..) => stored(visited.definition()),
        };
        described.fill((visited.catalog, visited.schema, visited.name()), &self.column, here, page)
    }

    /// Visits information_schema.
    pub fn system(&self, page: &mut Page<'_>) -> ControlFlow<()> {
        let position = |name: &str| Position::new(INFORMATION_SCHEMA, name);
        if let Rows::Databases(row) = self.rows {
            let row = row(&self.visited(INFORMATION_SCHEMA, Item::Database));
            return page.add(row, || position(""));
        }
        let from = page.start.object.clone();
        for relation in relations::all() {
            if relation.name >= from.as_str() && self.table.admits(relation.name) {
                let visited = self.visited(INFORMATION_SCHEMA, Item::Relation(relation));
                self.object(&visited, &position(relation.name), page)?;
            }
        }
        ControlFlow::Continue(())
    }
}

/// Returns the position of a table or view in the namespace that `part` identifies.
fn here(part: &[u8], object: &str) -> Position {
    Position { part: part.to_vec(), ..Position::new("", object) }
}
