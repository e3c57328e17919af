//! Rewrites a MySQL query into one with the same meaning for SQLite.
//!
//! The rewriter visits the syntax tree once. Every string, variable and session value becomes a
//! bound parameter. Every identifier is quoted. Every operation is put in parentheses, because the
//! precedence of operators differs. Functions and tables are looked up here, so that SQLite sees
//! only those that this layer offers. Syntax without a counterpart in SQLite is refused with an
//! error that names it.

mod cast;
mod collation;
mod expression;
mod having;
mod name;
mod set;
mod wide;

use std::collections::{BTreeMap, BTreeSet};
use std::ops::ControlFlow;

pub(super) use cast::{Target, target};
pub(super) use expression::{arguments, function_name, is_predicate};
pub(super) use name::{mangle, variable};
use quorate_wire::{Failure, Relation, Value, errors};
use sqlparser::ast::{
    Distinct, Expr, GroupByExpr, Ident, JoinConstraint, JoinOperator, LimitClause, ObjectName,
    ObjectNamePart, OffsetRows, OrderByKind, Query, Select, SelectFlavor, SelectItem,
    SelectItemQualifiedWildcardKind, TableAlias, TableFactor, TableWithJoins, Value as Literal,
    ValueWithSpan, VisitMut, VisitorMut,
};

use super::shape::Output;
use super::tables::Tables;
use super::{Scope, failure};

/// The maximum length of the alias that the rewriter gives to an expression without one, in
/// characters. This is MySQL's own limit.
const LABEL_MAX: usize = 256;
/// The number of parameters from which on texts are written into the statement, as hexadecimal
/// digits. SQLite allows only 32,766 parameters.
const PARAMETERS_MAX: usize = 1000;

/// The clauses that lock rows, for the error.
const ROW_LOCKS: &str = "FOR UPDATE or FOR SHARE on a module's table (no row can be locked; let \
                         one command read and change the rows)";

/// A query that is ready to run on SQLite.
pub(super) struct Plan {
    /// The rewritten statement.
    pub(super) sql: String,
    /// The values to bind, from parameter 1 on.
    pub(super) parameters: Vec<Value>,
    /// The relations that the query reads, by their position in [`Tables`]. Each is a table named
    /// by [`table_name`].
    pub(super) tables: BTreeMap<usize, Relation>,
    /// True if the query reads a module's data, and so compares text by bytes.
    pub(super) has_data: bool,
    /// True if the query may need only the first rows of an order: it has a `LIMIT`, or a `MIN` or
    /// `MAX` without groups.
    pub(super) stops_early: bool,
    /// The functions that the query calls, by their names in [`super::function`].
    pub(super) functions: BTreeSet<&'static str>,
    /// The separators of `GROUP_CONCAT`. Each needs its own aggregate function, named by
    /// [`concat_name`].
    pub(super) separators: Vec<String>,
    /// The names and types of the result columns, if they could be derived.
    pub(super) outputs: Option<Vec<Output>>,
}

/// Returns the name of a relation inside SQLite.
pub(super) fn table_name(index: usize) -> String {
    format!("relation {index}")
}

/// Returns the name inside SQLite of the `GROUP_CONCAT` with the separator at `index`.
pub(super) fn concat_name(index: usize) -> String {
    format!("group_concat {index}")
}

/// Rewrites `query`.
pub(super) fn plan(
    mut query: Box<Query>,
    outputs: Option<Vec<Output>>,
    scope: &Scope,
    tables: &Tables,
) -> Result<Plan, Failure> {
    let mut rewriter = Rewriter {
        scope,
        tables,
        common: Vec::new(),
        copied_bytes: 0,
        has_extremes: false,
        has_groups: false,
        plan: Plan {
            sql: String::new(),
            parameters: Vec::new(),
            tables: BTreeMap::new(),
            has_data: tables.has_data(),
            stops_early: false,
            functions: BTreeSet::new(),
            separators: Vec::new(),
            outputs,
        },
    };
    if let ControlFlow::Break(failure) = query.visit(&mut rewriter) {
        return Err(*failure);
    }
    rewriter.plan.stops_early |= rewriter.has_extremes && !rewriter.has_groups;
    rewriter.plan.sql = query.to_string();
    Ok(rewriter.plan)
}

/// Returns the condition of a join, or `None` if this kind of join is not supported. A join without
/// a condition has [`JoinConstraint::None`].
pub(super) fn constraint(operator: &JoinOperator) -> Option<&JoinConstraint> {
    use JoinOperator as Op;
    match operator {
        Op::Join(c)
        | Op::Inner(c)
        | Op::Left(c)
        | Op::LeftOuter(c)
        | Op::Right(c)
        | Op::RightOuter(c)
        | Op::FullOuter(c)
        | Op::CrossJoin(c)
        | Op::StraightJoin(c) => Some(c),
        _ => None,
    }
}

struct Rewriter<'a> {
    scope: &'a Scope,
    tables: &'a Tables,
    /// The names of common table expressions: one list for each enclosing query.
    common: Vec<Vec<String>>,
    /// The length of the expressions that [`having`] has copied.
    copied_bytes: usize,
    /// True if the query calls `MIN` or `MAX`.
    has_extremes: bool,
    has_groups: bool,
    plan: Plan,
}

/// The result of rewriting a part of the tree. The failure is boxed to keep the stack frames of the
/// deep recursion small.
type Step = ControlFlow<Box<Failure>>;

fn refuse<T>(failure: Failure) -> ControlFlow<Box<Failure>, T> {
    ControlFlow::Break(Box::new(failure))
}

/// Refuses the syntax `what` if it is present.
fn absent(there: bool, what: &str) -> Step {
    if there { refuse(failure::unsupported(what)) } else { ControlFlow::Continue(()) }
}

fn names_columns(alias: &Option<TableAlias>) -> bool {
    alias.as_ref().is_some_and(|alias| !alias.columns.is_empty())
}

fn quoted(name: &str) -> Ident {
    Ident::with_quote('`', mangle(name))
}

impl Rewriter<'_> {
    /// Adds a bound parameter and returns its placeholder.
    fn parameter(&mut self, value: Value) -> Literal {
        if let (Value::Text(text), PARAMETERS_MAX..) = (&value, self.plan.parameters.len()) {
            let digits = hex::encode(text);
            // The sign removes the affinity of the cast: a parameter has none either.
            return Literal::Placeholder(format!("(+CAST(x'{digits}' AS TEXT))"));
        }
        self.plan.parameters.push(value);
        Literal::Placeholder(format!("?{}", self.plan.parameters.len()))
    }

    fn bound(&mut self, value: Value) -> Expr {
        Expr::value(self.parameter(value))
    }

    fn joins(&self, table: &mut TableWithJoins) -> Step {
        for join in &mut table.joins {
            if let JoinOperator::StraightJoin(constraint) = &mut join.join_operator {
                let constraint = std::mem::replace(constraint, JoinConstraint::None);
                join.join_operator = JoinOperator::Inner(constraint);
            }
            absent(constraint(&join.join_operator).is_none(), "this kind of join")?;
        }
        ControlFlow::Continue(())
    }

    fn table(&mut self, name: &mut ObjectName, alias: &mut Option<TableAlias>) -> Step {
        if let [ObjectNamePart::Identifier(ident)] = name.0.as_slice() {
            let known = self.common.iter().flatten().any(|n| n.eq_ignore_ascii_case(&ident.value));
            if known {
                return ControlFlow::Continue(());
            }
        }
        let (index, relation) = match self.tables.resolve(name, self.scope) {
            Ok(found) => found,
            Err(failure) => return refuse(failure),
        };
        self.plan.tables.insert(index, relation.clone());
        let written = name.0.last().and_then(ObjectNamePart::as_ident).cloned();
        if let (None, Some(name)) = (&alias, written) {
            *alias = Some(TableAlias { explicit: true, name, columns: Vec::new(), at: None });
        }
        *name = ObjectName::from(quoted(&table_name(index)));
        ControlFlow::Continue(())
    }

    /// Replaces a LIMIT or OFFSET that is too large for SQLite by the largest one that it accepts.
    /// MySQL clients write such a number for "no limit".
    fn limit(&self, limit: &mut Expr) {
        if let Expr::Value(ValueWithSpan { value: Literal::Number(digits, _), .. }) = limit
            && digits.parse::<u64>().is_ok_and(|number| i64::try_from(number).is_err())
        {
            *digits = i64::MAX.to_string();
        }
    }
}

impl VisitorMut for Rewriter<'_> {
    type Break = Box<Failure>;

    fn pre_visit_query(&mut self, query: &mut Query) -> Step {
        set::flatten(query)?;
        let tables = query.with.iter().flat_map(|with| &with.cte_tables);
        self.common.push(tables.map(|table| table.alias.name.value.clone()).collect());
        // Tools send such clauses for system tables, and rely on no lock there.
        absent(self.plan.has_data && !query.locks.is_empty(), ROW_LOCKS)?;
        query.locks.clear();
        absent(query.fetch.is_some(), "FETCH")?;
        let foreign = query.for_clause.is_some() || query.settings.is_some();
        let foreign = foreign || query.format_clause.is_some() || !query.pipe_operators.is_empty();
        absent(foreign, "a clause after the query, such as FOR XML or FORMAT,")?;
        if let Some(order) = &query.order_by {
            absent(matches!(order.kind, OrderByKind::All(_)), "ORDER BY ALL")?;
        }
        self.plan.stops_early |= query.limit_clause.is_some();
        match &mut query.limit_clause {
            Some(LimitClause::OffsetCommaLimit { offset, limit }) => {
                self.limit(offset);
                self.limit(limit);
            }
            Some(LimitClause::LimitOffset { limit, offset, limit_by }) => {
                absent(!limit_by.is_empty(), "LIMIT BY")?;
                limit.iter_mut().for_each(|limit| self.limit(limit));
                if let Some(offset) = offset {
                    self.limit(&mut offset.value);
                    offset.rows = OffsetRows::None;
                }
            }
            None => {}
        }
        ControlFlow::Continue(())
    }

    fn post_visit_query(&mut self, _: &mut Query) -> Step {
        self.common.pop();
        ControlFlow::Continue(())
    }

    fn pre_visit_select(&mut self, select: &mut Select) -> Step {
        select.optimizer_hints.clear();
        select.select_modifiers = None;
        absent(select.into.is_some(), "SELECT .. INTO")?;
        absent(matches!(select.distinct, Some(Distinct::On(_))), "DISTINCT ON")?;
        let foreign = select.top.is_some() || select.exclude.is_some() || select.qualify.is_some();
        let foreign = foreign || select.prewhere.is_some() || select.value_table_mode.is_some();
        let foreign = foreign || select.flavor != SelectFlavor::Standard;
        let lists = [select.lateral_views.len(), select.connect_by.len(), select.cluster_by.len()];
        let lists = lists.iter().sum::<usize>() + select.distribute_by.len() + select.sort_by.len();
        absent(foreign || lists > 0, "this form of SELECT")?;
        match &select.group_by {
            GroupByExpr::All(_) => return refuse(failure::unsupported("GROUP BY ALL")),
            GroupByExpr::Expressions(groups, modifiers) => {
                self.has_groups |= !groups.is_empty();
                absent(!modifiers.is_empty(), "GROUP BY .. WITH ROLLUP")?;
            }
        }
        if let [TableWithJoins { relation: TableFactor::Table { name, .. }, joins }] =
            select.from.as_slice()
            && joins.is_empty()
            && name.to_string().eq_ignore_ascii_case("dual")
        {
            select.from.clear();
        }
        for table in &mut select.from {
            self.joins(table)?;
        }
        having::fold(select, &mut self.copied_bytes)?;
        for item in &mut select.projection {
            match item {
                // SQLite labels columns differently from MySQL, and passes only aliases through
                // subqueries.
                SelectItem::UnnamedExpr(expr) => {
                    let alias = match &*expr {
                        Expr::Identifier(ident) => ident.value.clone(),
                        Expr::CompoundIdentifier(parts) if !parts[0].value.starts_with('@') => {
                            parts[parts.len() - 1].value.clone()
                        }
                        other => other.to_string().chars().take(LABEL_MAX).collect(),
                    };
                    let expr = std::mem::replace(expr, Expr::value(Literal::Null));
                    *item = SelectItem::ExprWithAlias { expr, alias: Ident::new(alias) };
                }
                SelectItem::QualifiedWildcard(
                    SelectItemQualifiedWildcardKind::ObjectName(name),
                    _,
                ) => {
                    name.0.drain(..name.0.len() - 1);
                }
                SelectItem::Wildcard(_) if select.from.is_empty() => {
                    return refuse(Failure::of(errors::NO_TABLES_USED, "No tables used"));
                }
                _ => {}
            }
        }
        ControlFlow::Continue(())
    }

    fn pre_visit_table_factor(&mut self, table: &mut TableFactor) -> Step {
        match table {
            TableFactor::Table {
                name,
                alias,
                args,
                with_hints,
                version,
                with_ordinality,
                partitions,
                json_path,
                sample,
                index_directives,
                inheritance,
            } => {
                let extras = args.is_some() || version.is_some() || *with_ordinality;
                let extras = extras || json_path.is_some() || sample.is_some();
                let extras = extras || inheritance.is_some();
                absent(extras || !partitions.is_empty(), "this form of table reference")?;
                absent(names_columns(alias), "a column list behind a table alias")?;
                index_directives.clear();
                with_hints.clear();
                self.table(name, alias)
            }
            TableFactor::Derived { lateral, sample, alias, .. } => {
                absent(*lateral, "LATERAL")?;
                absent(names_columns(alias), "a column list behind a table alias")?;
                absent(sample.is_some(), "TABLESAMPLE")
            }
            TableFactor::NestedJoin { table_with_joins, alias } => {
                absent(alias.is_some(), "an alias for a join in parentheses")?;
                self.joins(table_with_joins)
            }
            _ => refuse(failure::unsupported("this form of table reference")),
        }
    }

    fn pre_visit_ident(&mut self, ident: &mut Ident) -> Step {
        *ident = quoted(&ident.value);
        ControlFlow::Continue(())
    }

    fn pre_visit_value(&mut self, value: &mut ValueWithSpan) -> Step {
        let new = match &value.value {
            Literal::Null | Literal::Boolean(_) => return ControlFlow::Continue(()),
            Literal::Number(digits, _) => {
                let plain =
                    |c: char| c.is_ascii_digit() || matches!(c, '.' | 'e' | 'E' | '+' | '-');
                if digits.chars().all(plain) {
                    return ControlFlow::Continue(());
                }
                return refuse(failure::unsupported(&format!("the number {digits}")));
            }
            Literal::Placeholder(mark) if mark != "?" => return ControlFlow::Continue(()),
            Literal::Placeholder(_) => Value::Null,
            Literal::HexStringLiteral(digits) => match super::function::unhex(digits) {
                Some(bytes) => Value::Bytes(bytes),
                None => {
                    return refuse(failure::syntax(
                        "a hexadecimal literal needs pairs of the digits 0-9 and A-F, as in \
                         x'0AFF'",
                    ));
                }
            },
            other => match other.clone().into_string() {
                Some(text) => Value::Text(text),
                None => return refuse(failure::unsupported("this form of literal")),
            },
        };
        value.value = self.parameter(new);
        ControlFlow::Continue(())
    }

    fn pre_visit_expr(&mut self, expr: &mut Expr) -> Step {
        self.prepare(expr)
    }

    fn post_visit_expr(&mut self, expr: &mut Expr) -> Step {
        self.translate(expr)
    }
}
