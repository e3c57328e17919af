//! Derives the names and types of a query's result columns from its syntax tree.
//!
//! SQLite has types for values, not for columns, so the column types for clients are derived here.
//! Relations declare their types; functions and operators determine theirs. If the tree does not
//! determine a type (for example with `NATURAL JOIN`), [`super::engine`] takes it from the values.
//! It also corrects a type that does not fit the values.

mod expression;

use quorate_wire::ColumnType;
use sqlparser::ast::{
    Expr, Ident, JoinConstraint, ObjectName, Query, Select, SelectItem,
    SelectItemQualifiedWildcardKind, SetExpr, TableAlias, TableFactor, TableWithJoins,
    Value as Literal, ValueWithSpan,
};

use super::parse::Parsed;
use super::tables::Tables;
use super::{COLUMNS_MAX, Scope, rewrite};

/// The maximum number of tables in one FROM. SQLite refuses more.
const JOINED_MAX: usize = 64;

/// A column of a result, or of a table in FROM.
#[derive(Debug, Clone, PartialEq)]
pub(super) struct Output {
    pub(super) name: String,
    /// The type of the column. `None` if it depends on the values.
    pub(super) column_type: Option<ColumnType>,
}

/// A table in FROM, with the name by which the query refers to it.
struct Source {
    name: Option<String>,
    columns: Vec<Output>,
}

struct Shaper<'a> {
    scope: &'a Scope,
    tables: &'a Tables,
    /// The visible common table expressions, innermost last.
    common: Vec<(String, Option<Vec<Output>>)>,
    /// The labels for the next select list that is visited.
    texts: Option<&'a [String]>,
}

/// Returns the columns of a query, or `None` if their number and names cannot be derived.
pub(super) fn outputs(parsed: &Parsed, scope: &Scope, tables: &Tables) -> Option<Vec<Output>> {
    let mut shaper = Shaper { scope, tables, common: Vec::new(), texts: Some(&parsed.texts) };
    shaper.query(&parsed.query)
}

/// Returns the type of a column that holds values of both types.
fn unify(a: Option<ColumnType>, b: Option<ColumnType>) -> Option<ColumnType> {
    use ColumnType::{Decimal, Double, Int, UInt};
    match (a, b) {
        (None, other) | (other, None) => other,
        (Some(a), Some(b)) if a == b => Some(a),
        (Some(Double), Some(Int | UInt | Decimal)) | (Some(Int | UInt | Decimal), Some(Double)) => {
            Some(Double)
        }
        (Some(Decimal), Some(Int | UInt)) | (Some(Int | UInt), Some(Decimal)) => Some(Decimal),
        (Some(Int), Some(UInt)) | (Some(UInt), Some(Int)) => Some(Int),
        _ => Some(ColumnType::Text),
    }
}

impl<'a> Shaper<'a> {
    fn query(&mut self, query: &Query) -> Option<Vec<Output>> {
        let outer = self.common.len();
        // The labels belong to the SELECT after WITH, not to the first SELECT inside of it.
        let texts = if query.with.is_some() { self.texts.take() } else { None };
        for table in query.with.iter().flat_map(|with| &with.cte_tables) {
            let columns = self.query(&table.query).map(|columns| renamed(columns, &table.alias));
            self.common.push((table.alias.name.value.clone(), columns));
        }
        self.texts = texts.or(self.texts.take());
        let columns = self.body(&query.body);
        self.common.truncate(outer);
        columns
    }

    fn body(&mut self, body: &SetExpr) -> Option<Vec<Output>> {
        match body {
            SetExpr::Select(select) => self.select(select),
            SetExpr::Query(query) => self.query(query),
            SetExpr::SetOperation { left, right, .. } => {
                let left = self.body(left)?;
                self.texts = None;
                let right = self.body(right)?;
                let unified = |(l, r): (Output, Output)| Output {
                    name: l.name,
                    column_type: unify(l.column_type, r.column_type),
                };
                (left.len() == right.len())
                    .then(|| left.into_iter().zip(right).map(unified).collect())
            }
            // MySQL names the columns of VALUES column_0, column_1, and so on.
            SetExpr::Values(values) => {
                let first = &values.rows.first()?.content;
                let name = |index| Output { name: format!("column_{index}"), column_type: None };
                Some((0..first.len()).map(name).collect())
            }
            _ => None,
        }
    }

    fn select(&mut self, select: &Select) -> Option<Vec<Output>> {
        let texts = self.texts.take().filter(|texts| texts.len() == select.projection.len());
        let sources = self.sources(&select.from);
        let mut outputs = Vec::new();
        for (index, item) in select.projection.iter().enumerate() {
            match item {
                SelectItem::UnnamedExpr(expr) => {
                    let text = texts.map(|texts| texts[index].as_str());
                    let name = label(expr, text);
                    outputs.push(Output { name, column_type: self.expression(expr, &sources) });
                }
                SelectItem::ExprWithAlias { expr, alias } => outputs.push(Output {
                    name: alias.value.clone(),
                    column_type: self.expression(expr, &sources),
                }),
                SelectItem::Wildcard(_) => {
                    outputs.extend(sources.as_ref()?.iter().flat_map(|s| s.columns.clone()));
                }
                SelectItem::QualifiedWildcard(
                    SelectItemQualifiedWildcardKind::ObjectName(name),
                    _,
                ) => {
                    let wanted = last(name)?;
                    let source = sources.as_ref()?.iter().find(|s| s.is_named(wanted))?;
                    outputs.extend(source.columns.clone());
                }
                _ => return None,
            }
            // A SELECT * that joins a subquery with itself has twice its columns, and such queries
            // can be nested.
            if outputs.len() > COLUMNS_MAX {
                return None;
            }
        }
        Some(outputs)
    }

    /// Returns the tables of FROM, in the order in which `SELECT *` lists their columns. Returns
    /// `None` if a table is unknown, there are too many tables, or a join merges columns (USING or
    /// NATURAL).
    fn sources(&mut self, from: &[TableWithJoins]) -> Option<Vec<Source>> {
        let mut sources = Vec::new();
        for table in from {
            self.table(&table.relation, &mut sources)?;
            for join in &table.joins {
                if matches!(
                    rewrite::constraint(&join.join_operator),
                    Some(JoinConstraint::Using(_) | JoinConstraint::Natural)
                ) {
                    return None;
                }
                self.table(&join.relation, &mut sources)?;
            }
        }
        Some(sources)
    }

    fn table(&mut self, table: &TableFactor, sources: &mut Vec<Source>) -> Option<()> {
        if sources.len() >= JOINED_MAX {
            return None;
        }
        match table {
            TableFactor::Table { name, alias, .. } => {
                let written = last(name)?;
                let columns = self.named(name)?;
                let name = alias.as_ref().map_or(written, |alias| alias.name.value.as_str());
                sources.push(Source { name: Some(name.to_owned()), columns });
            }
            TableFactor::Derived { subquery, alias, .. } => {
                let columns = self.query(subquery)?;
                let (name, columns) = match alias {
                    Some(alias) => (Some(alias.name.value.clone()), renamed(columns, alias)),
                    None => (None, columns),
                };
                sources.push(Source { name, columns });
            }
            TableFactor::NestedJoin { table_with_joins, alias: None } => {
                sources.extend(self.sources(std::slice::from_ref(table_with_joins))?);
            }
            _ => return None,
        }
        Some(())
    }

    fn named(&self, name: &ObjectName) -> Option<Vec<Output>> {
        if let [_] = name.0.as_slice() {
            let name = last(name)?;
            if name.eq_ignore_ascii_case("dual") {
                return Some(Vec::new());
            }
            let found = self.common.iter().rev().find(|(n, _)| n.eq_ignore_ascii_case(name));
            if let Some((_, columns)) = found {
                return columns.clone();
            }
        }
        let (_, relation) = self.tables.resolve(name, self.scope).ok()?;
        let output = |column: &quorate_wire::RelationColumn| Output {
            name: column.name.clone(),
            column_type: Some(column.column_type),
        };
        Some(relation.columns.iter().map(output).collect())
    }
}

impl Source {
    fn is_named(&self, name: &str) -> bool {
        self.name.as_deref().is_some_and(|own| own.eq_ignore_ascii_case(name))
    }
}

/// Returns MySQL's name for a column without an alias: the name of the column, or else the
/// expression as written.
fn label(expr: &Expr, text: Option<&str>) -> String {
    let column = |ident: &Ident| {
        (ident.quote_style.is_some() || !ident.value.starts_with('@')).then(|| ident.value.clone())
    };
    let name = match expr {
        Expr::Identifier(ident) => column(ident),
        Expr::CompoundIdentifier(idents) => {
            let variable = idents.first().is_some_and(|ident| column(ident).is_none());
            idents.last().filter(|_| !variable).map(|ident| ident.value.clone())
        }
        // MySQL labels a string with its value, without the quotes.
        Expr::Value(ValueWithSpan {
            value: Literal::SingleQuotedString(text) | Literal::DoubleQuotedString(text),
            ..
        }) => Some(text.clone()),
        _ => None,
    };
    name.unwrap_or_else(|| text.map_or_else(|| expr.to_string(), str::to_owned))
}

fn last(name: &ObjectName) -> Option<&str> {
    Some(name.0.last()?.as_ident()?.value.as_str())
}

fn renamed(mut columns: Vec<Output>, alias: &TableAlias) -> Vec<Output> {
    for (column, new) in columns.iter_mut().zip(&alias.columns) {
        column.name.clone_from(&new.name.value);
    }
    columns
}
