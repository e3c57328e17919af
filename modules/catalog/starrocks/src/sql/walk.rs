//! Visits databases, tables, views and partitions page by page, and makes rows for them.
//!
//! The relations of information_schema and the lists of `SHOW` get their rows here.

use std::ops::ControlFlow;

use quorate_guest::ReadStore;

use super::columns::describe;
use super::materialized;
use super::select::DEF;
use crate::keys::{self, DATABASE_NAMES, DATABASES, OBJECT_NAMES, OBJECTS, SYNCHRONOUS};
use crate::model::{Database, Entry, Kind, Object, Partition, Table};
use crate::shared::grants::{Access, INTERNAL, Visible};
use crate::shared::keys::tag;
use crate::shared::names::{INFORMATION_SCHEMA, Name, fold};
use crate::shared::sql::page::{Page, Position, Row};
use crate::shared::sql::relations::{self, Relation};

/// The source of a relation's rows.
#[derive(Clone, Copy)]
pub enum Rows {
    /// The relation is always empty.
    None,
    /// One row for each database name.
    Databases(fn(&dyn ReadStore, &str) -> Row),
    /// At most one row for each table, view and relation. Reads only the index of names.
    Names(fn(&Named<'_>) -> Option<Row>),
    /// Rows for each table, view and relation. Reads their records.
    Objects(fn(&Subject<'_>, &mut Vec<Row>)),
    /// One row for each column of these.
    Columns,
    /// One row for each materialized view.
    Materialized,
    /// One row for each partition of a table. The list selects the partitions: `false` stands for
    /// normal ones, `true` for temporary ones.
    Partitions(fn(&Part<'_>) -> Row, &'static [bool]),
}

/// A name in a database.
pub struct Named<'a> {
    /// The name of the database.
    pub schema: &'a str,
    /// The name of the table, view or relation.
    pub name: &'a str,
    /// The index entry of a table or view; `None` for a relation of information_schema.
    pub entry: Option<&'a Entry>,
}

/// A table, view or relation, from which the function in [`Rows::Objects`] makes rows.
pub struct Subject<'a> {
    /// The state.
    pub store: &'a dyn ReadStore,
    /// The name of the database.
    pub schema: &'a str,
    /// The table, view or relation.
    pub item: Item<'a>,
}

/// An object in a database.
#[derive(Clone, Copy)]
pub enum Item<'a> {
    /// A table or view, with its database.
    Object(&'a Database, &'a Object),
    /// One of [`relations::all`].
    Relation(&'static Relation),
}

/// A partition, from which the function in [`Rows::Partitions`] makes a row.
pub struct Part<'a> {
    /// The name of the database.
    pub schema: &'a str,
    /// The table.
    pub table: &'a Table,
    /// The partition.
    pub partition: &'a Partition,
    /// True for a temporary partition.
    pub temporary: bool,
}

impl Subject<'_> {
    /// Returns the name of the table, view or relation.
    pub fn name(&self) -> &str {
        match self.item {
            Item::Object(_, object) => object.name(),
            Item::Relation(relation) => relation.name,
        }
    }
}

/// Everything that one scan visits.
pub struct Walk<'a> {
    /// The privileges of the caller, who sees only some objects, and the state.
    pub access: &'a Access<'a>,
    /// The source of the rows.
    pub rows: Rows,
    /// The wanted databases.
    pub schema: Name,
    /// The wanted tables, views and relations in them.
    pub table: Name,
    /// The wanted columns of these, for [`Rows::Columns`].
    pub column: Name,
}

impl Walk<'_> {
    /// Visits the databases and adds their rows to a page, from its start on.
    pub fn fill(&self, page: &mut Page<'_>) -> ControlFlow<()> {
        if let Rows::None = self.rows {
            return ControlFlow::Continue(());
        }
        let from = page.start.database.clone();
        let sees_all = self.access.sees_databases(INTERNAL);
        for (schema, id) in self.names(&from) {
            let here = || Position::new(&schema, "");
            page.visit(here)?;
            if !sees_all && id.is_some_and(|id| !self.access.has_in(INTERNAL, id)) {
                continue;
            }
            match (self.rows, id) {
                (Rows::Databases(row), _) => page.add(row(self.access.store, &schema), here)?,
                (Rows::Materialized, Some(id)) => self.materialized(id, page)?,
                (_, Some(id)) => self.objects(&schema, id, page)?,
                (_, None) => self.relations(page)?,
            }
        }
        ControlFlow::Continue(())
    }

    /// Returns the names and ids of the wanted databases from the name `from` on, inclusive, in the
    /// order of their lower-case names. information_schema has no id.
    fn names(&self, from: &str) -> impl Iterator<Item = (String, Option<u64>)> {
        let prefix = self.schema.narrow(vec![tag::DATABASE_NAMES]);
        let start = (fold(from), from.to_owned());
        let has_system =
            self.schema.admits(INFORMATION_SCHEMA) && start.0.as_str() <= INFORMATION_SCHEMA;
        let mut system = has_system.then(|| (INFORMATION_SCHEMA.to_owned(), None));
        let entries = DATABASE_NAMES.scan_from(self.access.store, &start, &prefix);
        let mut entries = entries.map(|((_, name), id)| (name, Some(id))).peekable();
        std::iter::from_fn(move || {
            let before = |(name, _): &(String, _)| fold(name).as_str() < INFORMATION_SCHEMA;
            match entries.peek() {
                Some(entry) if system.is_none() || before(entry) => entries.next(),
                _ => system.take(),
            }
        })
    }

    fn objects(&self, schema: &str, id: u64, page: &mut Page<'_>) -> ControlFlow<()> {
        let store = self.access.store;
        let begun = page.start.database == schema;
        let from = if begun { page.start.object.clone() } else { String::new() };
        let visible = self.access.visible(INTERNAL, id);
        let mut database = None;
        for (name, entry) in self.entries(&visible, id, from) {
            let here = || Position::new(schema, &name);
            page.visit(here)?;
            if !visible.has(entry.kind, entry.id) {
                continue;
            }
            if let Rows::Names(row) = self.rows {
                if let Some(row) = row(&Named { schema, name: &name, entry: Some(&entry) }) {
                    page.add(row, here)?;
                }
                continue;
            }
            let Some(object) = OBJECTS.get(store, &(id, entry.id)) else { continue };
            match (self.rows, &object) {
                (Rows::Objects(_) | Rows::Columns, _) => {
                    database = database.or_else(|| DATABASES.get(store, &id));
                    let Some(database) = &database else { continue };
                    let item = Item::Object(database, &object);
                    self.object(&Subject { store, schema, item }, page)?;
                }
                (Rows::Partitions(row, kinds), Object::Table(table)) => {
                    self.partitions((row, kinds), (schema, id), table, page)?;
                }
                _ => {}
            }
        }
        ControlFlow::Continue(())
    }

    /// Visits the asynchronous materialized views of a database, then the synchronous ones. Only
    /// the positions of these have a part.
    fn materialized(&self, id: u64, page: &mut Page<'_>) -> ControlFlow<()> {
        let store = self.access.store;
        let Some(database) = DATABASES.get(store, &id) else { return ControlFlow::Continue(()) };
        let start = Some(page.start.clone()).filter(|start| start.database == database.name);
        let Position { object, part: from, .. } = start.unwrap_or_default();
        let visible = self.access.visible(INTERNAL, id);
        for (name, entry) in self.entries(&visible, id, object).take_while(|_| from.is_empty()) {
            let here = || Position::new(&database.name, &name);
            page.visit(here)?;
            if entry.kind == Kind::Materialized
                && visible.has(entry.kind, entry.id)
                && let Some(Object::View(view)) = OBJECTS.get(store, &(id, entry.id))
                && let Some(row) = materialized::row(store, &database, &view)
            {
                page.add(row, here)?;
            }
        }
        for (key, view) in SYNCHRONOUS.scan_prefix(store, &id) {
            let part = SYNCHRONOUS.stored_key(&key);
            if part >= from
                && self.table.admits(&view.name)
                && visible.has(Kind::Table, key.1)
                && OBJECTS.get(store, &(id, key.1)).is_some()
                && let Some(row) = materialized::row(store, &database, &view)
            {
                page.add(row, || Position { part, ..Position::new(&database.name, "") })?;
            }
        }
        ControlFlow::Continue(())
    }

    /// Returns the names and index entries of a database's tables and views from the name `from`
    /// on, inclusive, in the order of the index. They include all that the caller sees.
    fn entries(
        &self,
        visible: &Visible<'_>,
        id: u64,
        from: String,
    ) -> Box<dyn Iterator<Item = (String, Entry)> + '_> {
        let (store, from) = (self.access.store, (fold(&from), from));
        let Some(few) = visible.few() else {
            let prefix = self.table.narrow(OBJECT_NAMES.prefix(&id));
            let found = OBJECT_NAMES.scan_from(store, &(id, from.0, from.1), &prefix);
            return Box::new(found.map(|((_, _, name), entry)| (name, entry)));
        };
        let objects = few.iter().filter_map(|object| OBJECTS.get(store, &(id, *object)));
        let named = objects.filter(|object| self.table.admits(object.name()));
        let mut found: Vec<_> = named
            .map(|object| ((fold(object.name()), object.name().to_owned()), Entry::of(&object)))
            .filter(|(name, _)| *name >= from)
            .collect();
        found.sort_by(|(one, _), (other, _)| one.cmp(other));
        Box::new(found.into_iter().map(|((_, name), entry)| (name, entry)))
    }

    fn object(&self, subject: &Subject<'_>, page: &mut Page<'_>) -> ControlFlow<()> {
        let here = Position::new(subject.schema, subject.name());
        if let Rows::Objects(rows) = self.rows {
            let mut made = Vec::new();
            rows(subject, &mut made);
            return page.add_all(&here, made);
        }
        let described = match subject.item {
            Item::Object(database, object) => describe(subject.store, database, object),
            Item::Relation(relation) => relation.described(),
        };
        described.fill((DEF, subject.schema, subject.name()), &self.column, &here, page)
    }

    fn partitions(
        &self,
        (row, kinds): (fn(&Part<'_>) -> Row, &[bool]),
        (schema, id): (&str, u64),
        table: &Table,
        page: &mut Page<'_>,
    ) -> ControlFlow<()> {
        let begun = page.start.database == schema && page.start.object == table.name;
        let mut from = if begun { page.start.part.clone() } else { Vec::new() };
        for &temporary in kinds {
            let place = (id, table.id, u8::from(temporary));
            // The previous page ended at a partition of the other kind. The pages so far contain
            // all partitions of this kind.
            if !from.is_empty() && !keys::is_position_in(&place, &from) {
                continue;
            }
            let from = std::mem::take(&mut from);
            for (position, partition) in keys::partitions_from(self.access.store, place, &from) {
                let here =
                    || Position { part: position.clone(), ..Position::new(schema, &table.name) };
                page.visit(here)?;
                page.add(row(&Part { schema, table, partition: &partition, temporary }), here)?;
            }
        }
        ControlFlow::Continue(())
    }

    /// Visits the relations of information_schema.
    fn relations(&self, page: &mut Page<'_>) -> ControlFlow<()> {
        let schema = INFORMATION_SCHEMA;
        let begun = page.start.database == schema;
        let from = if begun { page.start.object.clone() } else { String::new() };
        let wanted = |relation: &&Relation| {
            relation.name >= from.as_str() && self.table.admits(relation.name)
        };
        for relation in relations::all().filter(wanted) {
            match self.rows {
                Rows::Names(row) => {
                    if let Some(row) = row(&Named { schema, name: relation.name, entry: None }) {
                        page.add(row, || Position::new(schema, relation.name))?;
                    }
                }
                Rows::Objects(_) | Rows::Columns => {
                    let item = Item::Relation(relation);
                    self.object(&Subject { store: self.access.store, schema, item }, page)?;
                }
                Rows::None | Rows::Databases(_) | Rows::Materialized | Rows::Partitions(..) => {}
            }
        }
        ControlFlow::Continue(())
    }
}
