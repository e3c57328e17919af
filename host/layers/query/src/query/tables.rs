//! Looks up each relation of a statement once, before the statement is rewritten.

use std::ops::ControlFlow;

use quorate_wire::{DEFAULT_CATALOG, Failure, Place, Relation, RelationName};
use sqlparser::ast::{ObjectName, Query, visit_relations};

use super::{HOST_DATABASE, Relations, Scope, TextKind, failure};

/// The maximum number of relations in one statement.
pub(super) const TABLES_MAX: usize = 256;

/// The relations that a statement names.
pub(super) struct Tables {
    found: Vec<Found>,
    /// The columns of all relations, each with the meaning of its texts.
    columns: Vec<(String, TextKind)>,
}

struct Found {
    name: RelationName,
    /// A failure counts only where the name is used as a relation. The same name may also belong to
    /// a common table expression.
    relation: Result<Relation, Failure>,
}

impl Tables {
    /// Looks up every name in `query` that can be a relation. Blocks.
    ///
    /// # Errors
    /// Fails if there are more than [`TABLES_MAX`]. A relation that does not exist is no error
    /// here, only in [`resolve`](Self::resolve).
    pub(super) fn of(
        query: &Query,
        scope: &Scope,
        relations: &dyn Relations,
    ) -> Result<Self, Failure> {
        let mut names: Vec<RelationName> = Vec::new();
        let visited = visit_relations(query, |name| {
            // An invalid name is refused where it is used.
            if let Ok(name) = full_name(name, scope)
                && !names.iter().any(|known| known.matches(&name))
            {
                if names.len() == TABLES_MAX {
                    return ControlFlow::Break(());
                }
                names.push(name);
            }
            ControlFlow::Continue(())
        });
        if visited.is_break() {
            return Err(failure::tables(TABLES_MAX));
        }
        let look_up = |name: RelationName| Found { relation: find(relations, &name), name };
        let found: Vec<_> = names.into_iter().map(look_up).collect();

        let mut columns = Vec::new();
        for relation in found.iter().filter_map(|found| found.relation.as_ref().ok()) {
            for (index, column) in relation.columns.iter().enumerate() {
                columns.push((column.name.clone(), relations.text_kind(relation, index)));
            }
        }
        Ok(Self { found, columns })
    }

    /// Returns whether the statement reads a module's data, and not only system tables.
    pub(super) fn has_data(&self) -> bool {
        self.columns.iter().any(|(_, kind)| *kind != TextKind::Name)
    }

    /// Returns whether only system tables have a column with this name.
    pub(super) fn is_system_column(&self, name: &str) -> bool {
        let mut named = self.columns.iter().filter(|(own, _)| own.eq_ignore_ascii_case(name));
        named.clone().next().is_some() && named.all(|(_, kind)| *kind == TextKind::Name)
    }

    /// Returns the relation for `[[catalog.]database.]table`, and its position.
    ///
    /// # Errors
    /// Returns 5502 if there is no such relation, 1046 if no current database is set, 1064 for an
    /// unknown catalog or too many parts, or the error of [`Relations::find`].
    pub(super) fn resolve(
        &self,
        name: &ObjectName,
        scope: &Scope,
    ) -> Result<(usize, &Relation), Failure> {
        let name = full_name(name, scope)?;
        let found = self.found.iter().position(|found| found.name.matches(&name));
        let position = found.ok_or_else(|| unknown(&name))?;
        match &self.found[position].relation {
            Ok(relation) => Ok((position, relation)),
            Err(failure) => Err(failure.clone()),
        }
    }
}

/// Returns the relation with this name, which must exist. Blocks.
pub(super) fn find(relations: &dyn Relations, name: &RelationName) -> Result<Relation, Failure> {
    relations.find(name)?.ok_or_else(|| unknown(name))
}

fn unknown(name: &RelationName) -> Failure {
    match &name.catalog {
        Some(catalog) => failure::unknown_catalog(catalog),
        None => failure::unknown_table(&name.schema, &name.name),
    }
}

/// Returns the name with the session's catalog and database filled in.
fn full_name(name: &ObjectName, scope: &Scope) -> Result<RelationName, Failure> {
    let mut parts = Vec::new();
    for part in &name.0 {
        let ident = part.as_ident().ok_or_else(|| failure::unsupported("a table function"))?;
        parts.push(ident.value.as_str());
    }
    completed(&parts, scope)
}

/// Returns the name that consists of `parts`, with the session's catalog and database filled in.
pub(super) fn completed(parts: &[&str], scope: &Scope) -> Result<RelationName, Failure> {
    let Place { catalog: current, database } = scope.place();
    let (catalog, schema, table) = match parts {
        [table] => (current, database.ok_or_else(failure::no_database)?, *table),
        [schema, table] if schema.eq_ignore_ascii_case(HOST_DATABASE) => (None, *schema, *table),
        [schema, table] => (current, *schema, *table),
        [catalog, schema, table] if scope.catalog_alias() == Some(catalog) => {
            (current, *schema, *table)
        }
        [catalog, schema, table] => (Some(*catalog), *schema, *table),
        _ => return Err(failure::syntax("a table name has at most three parts")),
    };
    let catalog = catalog.filter(|name| !name.eq_ignore_ascii_case(DEFAULT_CATALOG));
    let catalog = catalog.map(str::to_owned);
    Ok(RelationName { catalog, schema: schema.to_owned(), name: table.to_owned() })
}
