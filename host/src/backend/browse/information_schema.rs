//! Adds the tables of applications to `information_schema`, where SQL tools look for them.
//!
//! If a module has one of these relations, as the catalog does, the rows about applications follow
//! its own. Otherwise the host has the whole relation.

use std::sync::{Arc, OnceLock};

use quorate_wire::{Constraint, Failure, Operator, Relation, RelationColumn, RelationName, Value};

use super::tables::{ModuleTable, RowSubject, list_columns, list_rows, tables_of};
use crate::backend::relations::Snapshot;
use crate::query::{Page, Relations, ServiceTable, TextKind};
use crate::types::Caller;

const DATABASE: &str = "information_schema";
/// A paragraph for each relation, with its name and then its columns.
const LAYOUTS: &str = include_str!("information_schema.txt");
/// The relations that have rows. The others exist because tools fail without them.
const SUBJECTS: [(&str, RowSubject); 6] = [
    ("columns", RowSubject::Column),
    ("key_column_usage", RowSubject::KeyPart),
    ("schemata", RowSubject::Table),
    ("statistics", RowSubject::IndexPart),
    ("table_constraints", RowSubject::KeyPart),
    ("tables", RowSubject::Table),
];

/// The relations of one query, with the tables of applications in `information_schema`.
pub struct WithInformationSchema {
    inner: Arc<Snapshot>,
    caller: Caller,
    /// The tables to list, from the first scan that needs them.
    tables: OnceLock<Result<Vec<ModuleTable>, Failure>>,
}

impl WithInformationSchema {
    pub fn new(inner: Arc<Snapshot>, caller: &Caller) -> Arc<Self> {
        Arc::new(Self { inner, caller: caller.clone(), tables: OnceLock::new() })
    }

    /// Returns the host's relation with this name, unless a module has one.
    fn own_relation(&self, name: &RelationName) -> Option<Relation> {
        if name.catalog.is_some() || !name.schema.eq_ignore_ascii_case(DATABASE) {
            return None;
        }
        let modules = self.inner.view().active_modules();
        let mut described = modules.flat_map(|active| &active.module.description().relations);
        if described.any(|relation| relation.name.matches(name)) {
            return None;
        }

        let own_name = name.name.to_ascii_lowercase();
        let mut layouts = LAYOUTS.split("\n\n").filter_map(|layout| layout.split_once('\n'));
        let (_, names) = layouts.find(|(name, _)| *name == own_name)?;
        let columns = list_columns(names.split_whitespace()).into_iter();
        let columns = columns.map(|it| RelationColumn::new(&it.name, it.column_type)).collect();
        Some(Relation { name: RelationName::new(DATABASE, &own_name), columns })
    }

    /// Returns the tables of applications, without those in a database that a module lists itself.
    /// `SHOW TABLES` has that module's tables, and a dump must not get the columns of both.
    fn listed_tables(&self) -> Result<Vec<ModuleTable>, Failure> {
        let view = self.inner.view();
        let modules = view.active_modules().filter(|active| active.has_application_data());
        let mut tables = tables_of(view, &self.caller, modules);
        tables.retain(|table| table.relation.name.catalog.is_none());
        let name = RelationName::new(DATABASE, "schemata");
        if tables.is_empty() || self.own_relation(&name).is_some() {
            return Ok(tables);
        }

        let Some(schemata) = self.inner.find(&name)? else { return Ok(tables) };
        let is_name = |column: &RelationColumn| column.name.eq_ignore_ascii_case("SCHEMA_NAME");
        let Some(at) = schemata.columns.iter().position(is_name) else { return Ok(tables) };
        let mut databases = Vec::from_iter(tables.iter().map(|it| it.relation.name.schema.clone()));
        databases.dedup();
        for database in databases {
            let value = Value::from(database.as_str());
            let wanted = [Constraint { column: at as u32, operator: Operator::Eq, value }];
            let found = self.inner.scan(&schemata, &wanted, None)?.rows;
            if found.iter().any(|row| row.get(at) == Some(&wanted[0].value)) {
                tables.retain(|table| table.relation.name.schema != database);
            }
        }
        Ok(tables)
    }
}

impl Relations for WithInformationSchema {
    fn find(&self, name: &RelationName) -> Result<Option<Relation>, Failure> {
        match self.own_relation(name) {
            Some(relation) => Ok(Some(relation)),
            None => self.inner.find(name),
        }
    }

    fn scan(
        &self,
        relation: &Relation,
        constraints: &[Constraint],
        cursor: Option<&[u8]>,
    ) -> Result<Page, Failure> {
        let RelationName { catalog, schema, name } = &relation.name;
        let mut page = match self.own_relation(&relation.name) {
            Some(_) => Page::default(),
            None => self.inner.scan(relation, constraints, cursor)?,
        };
        if page.next.is_none()
            && catalog.is_none()
            && schema == DATABASE
            && let Some((_, subject)) = SUBJECTS.into_iter().find(|(own, _)| *own == name.as_str())
        {
            let tables = self.tables.get_or_init(|| self.listed_tables());
            let names = relation.columns.iter().map(|column| column.name.as_str());
            page.rows.extend(list_rows(tables.as_ref().map_err(Failure::clone)?, subject, names));
        }
        Ok(page)
    }

    fn service_table(&self, relation: &Relation) -> Option<ServiceTable> {
        self.inner.service_table(relation)
    }

    fn text_kind(&self, relation: &Relation, column: usize) -> TextKind {
        self.inner.text_kind(relation, column)
    }
}
