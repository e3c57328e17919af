//! The names that the expressions of one `SELECT` can use.

use std::collections::BTreeMap;
use std::ops::Range;

use quorate_guest::{Failure, errors};
use quorate_sql::DataType;

use super::{Analyser, Found, Result, Shape, Type};
use crate::shared::grants::Securable;
use crate::shared::names::fold;
use crate::shared::refusal;

/// The maximum number of names before that of a column: catalog, database and table.
const QUALIFIERS_MAX: usize = 3;

/// The tables of a `FROM` clause with their columns, or the parameters of a lambda.
#[derive(Default)]
pub struct Scope {
    pub tables: Vec<Table>,
    pub fields: Vec<Field>,
    /// The positions in `fields` by [`key`].
    positions: BTreeMap<String, Vec<usize>>,
    /// The columns of the select list by [`key`], in the clauses that can use them.
    pub aliases: BTreeMap<String, Type>,
    /// The first table of the join that is being read. Its condition prefers these tables.
    pub joined: usize,
}

/// A table, view, subquery or table function.
pub struct Table {
    /// The alias or name; empty if there is none.
    pub name: String,
    database: Option<String>,
    pub on: Option<Securable>,
    pub open: bool,
    /// True after a semi or anti join that passes on only its other side.
    pub is_gone: bool,
}

/// A column of a [`Table`].
pub struct Field {
    pub name: String,
    pub data_type: Type,
    /// The position of the table.
    pub table: usize,
    /// True if only a qualified name finds the column, because `USING` has merged it with another
    /// or `PIVOT` has consumed it.
    pub is_hidden: bool,
}

/// Returns the form in which names of columns are compared. StarRocks names a column without an
/// alias by its expression, but with blanks and quotes of its own.
pub fn key(name: &str) -> String {
    match name.contains(['(', '+', '*', '/']) {
        true => fold(name).replace([' ', '`'], ""),
        false => fold(name),
    }
}

/// Returns the refusal for a column that does not exist.
pub fn unresolved(path: &[String]) -> Failure {
    refusal::invalid(format!("Column '{}' cannot be resolved", path.join(".")))
}

impl Table {
    /// Returns whether the names before that of a column can mean this table.
    pub fn answers(&self, qualifiers: &[String]) -> bool {
        let mut qualifiers = qualifiers.iter().rev();
        !self.is_gone
            && qualifiers.next().is_none_or(|name| self.name.eq_ignore_ascii_case(name))
            && qualifiers.next().zip(self.database.as_ref()).is_none_or(|(a, b)| fold(a) == fold(b))
    }
}

impl Scope {
    /// Adds a table. Fails if another one has its name.
    pub fn add(&mut self, name: String, Found { shape, database, on, .. }: Found) -> Result<()> {
        let is_twin = |other: &Table| other.name == name && other.database == database;
        if !name.is_empty() && self.tables.iter().any(|other| !other.is_gone && is_twin(other)) {
            let message = format!("Not unique table/alias: '{name}'");
            return Err(Failure::of(errors::DUPLICATE_ALIAS, message));
        }
        let table = self.tables.len();
        self.tables.push(Table { name, database, on, open: shape.open, is_gone: false });
        for (name, data_type) in shape.columns {
            self.positions.entry(key(&name)).or_default().push(self.fields.len());
            self.fields.push(Field { name, data_type, table, is_hidden: false });
        }
        Ok(())
    }

    /// Lets later clauses use the columns of a select list.
    pub fn add_aliases(&mut self, columns: &[(String, Type)]) {
        for (name, data_type) in columns {
            self.aliases.insert(key(name), data_type.clone());
        }
    }

    /// Returns the number of fields that a look-up of this name passes.
    pub fn namesakes(&self, name: &str) -> usize {
        self.positions.get(&key(name)).map_or(0, Vec::len)
    }

    /// Returns the positions of the fields that a name can mean.
    pub fn matches(&self, qualifiers: &[String], name: &str) -> Vec<usize> {
        let mut found = self.positions.get(&key(name)).cloned().unwrap_or_default();
        found.retain(|at| {
            let field = &self.fields[*at];
            self.tables[field.table].answers(qualifiers)
                && !(field.is_hidden && qualifiers.is_empty())
        });
        let mut prefer = |is_better: &dyn Fn(usize) -> bool| {
            if found.iter().any(|at| is_better(self.fields[*at].table)) {
                found.retain(|at| is_better(self.fields[*at].table));
            }
        };
        prefer(&|table| table >= self.joined);
        prefer(&|table| qualifiers.last() == Some(&self.tables[table].name));
        found
    }

    /// Returns the fields with this name in some tables. Fails if they cannot have one.
    pub fn within(&self, tables: Range<usize>, name: &String) -> Result<Vec<usize>> {
        let mut found = self.positions.get(&key(name)).cloned().unwrap_or_default();
        found.retain(|at| tables.contains(&self.fields[*at].table));
        match found.is_empty() && !self.tables[tables].iter().any(|table| table.open) {
            true => Err(unresolved(std::slice::from_ref(name))),
            false => Ok(found),
        }
    }
}

impl Analyser<'_> {
    /// Returns the innermost scope.
    pub(super) fn scope(&mut self) -> &mut Scope {
        self.scopes.last_mut().expect("each SELECT has a scope")
    }

    /// Adds a table to the innermost scope.
    pub(super) fn add_table(&mut self, name: String, found: Found) -> Result<()> {
        self.count(found.shape.columns.len() + 1)?;
        let tables = self.scope().tables.len();
        let bytes = found.shape.columns.iter().map(|(name, of)| name.len() + of.weight());
        self.spend(tables + bytes.sum::<usize>())?;
        self.is_simple &= tables == 0;
        self.scope().add(name, found)
    }

    /// Begins a scope that has only these columns.
    pub(super) fn push_columns(&mut self, shape: &Shape) {
        let mut scope = Scope::default();
        scope.add_aliases(&shape.columns);
        if shape.open {
            let (name, database) = (String::new(), None);
            scope.tables.push(Table { name, database, on: None, open: true, is_gone: false });
        }
        self.scopes.push(scope);
    }

    /// Notes that the query uses a field of a scope, and returns its type.
    pub(super) fn use_field(&mut self, scope: usize, field: usize) -> &Type {
        let scope = &self.scopes[scope];
        let field = &scope.fields[field];
        self.used.extend(scope.tables[field.table].on.map(|on| (on, field.name.clone())));
        &field.data_type
    }

    /// Returns the type of `[[[catalog.]database.]table.]column[.field ..]`.
    pub(super) fn column(&mut self, path: &[String]) -> Result<Type> {
        match self.resolve(path) {
            Err(_) if self.is_outline => Ok(Type::Unknown),
            result => result.and_then(|of| self.spend(of.weight()).map(|()| of)),
        }
    }

    fn resolve(&mut self, path: &[String]) -> Result<Type> {
        for (level, scope) in self.scopes.iter().enumerate().rev() {
            let alias = scope.aliases.get(&key(&path[0]));
            for at in (0..path.len().min(QUALIFIERS_MAX + 1)).rev() {
                self.spend(scope.namesakes(&path[at]))?;
                match scope.matches(&path[..at], &path[at])[..] {
                    [] => {}
                    [field] => return members(self.use_field(level, field), &path[at + 1..]),
                    _ if alias.is_some() => {}
                    _ => {
                        let message = format!("Column '{}' is ambiguous", path[..=at].join("."));
                        return Err(refusal::invalid(message));
                    }
                }
            }
            if let Some(data_type) = alias {
                return members(data_type, &path[1..]);
            }
            self.spend(scope.tables.len())?;
            if scope.tables.iter().any(|table| table.open && !table.is_gone) {
                return Ok(Type::Unknown);
            }
        }
        // The order of a union may name a column of its result with the table of an operand.
        let is_result = |scope: &Scope| {
            scope.tables.is_empty() && scope.aliases.contains_key(&key(&path[path.len() - 1]))
        };
        match self.scopes.last().is_some_and(is_result) {
            true => Ok(Type::Unknown),
            false => Err(unresolved(path)),
        }
    }
}

/// Returns the type of a field in nested structs. Other types are not refused, because the views
/// with which `mysqldump` stands in for real ones have a number in place of each column.
pub fn members(of: &Type, names: &[String]) -> Result<Type> {
    let Some(mut data_type) = of.known() else {
        return Ok(if names.is_empty() { of.clone() } else { Type::Unknown });
    };
    for name in names {
        let DataType::Struct(fields) = data_type else { return Ok(Type::Unknown) };
        let field = fields.iter().find(|field| field.name.eq_ignore_ascii_case(name));
        let unknown = || refusal::invalid(format!("Struct subfield '{name}' cannot be resolved"));
        data_type = &field.ok_or_else(unknown)?.data_type;
    }
    Ok(data_type.clone().into())
}
