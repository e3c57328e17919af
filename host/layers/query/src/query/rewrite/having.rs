//! Rewrites HAVING in queries without groups. MySQL treats it as a second WHERE that can use the
//! aliases of the select list, and prefers aliases to columns. JDBC drivers send such queries to
//! list tables. SQLite refuses it.

use std::ops::ControlFlow;

use sqlparser::ast::{
    BinaryOperator, Expr, GroupByExpr, Select, SelectItem, VisitMut, visit_expressions_mut,
};

use super::{Step, absent, function_name};
use crate::query::SQL_BYTES_MAX;

/// The aggregate functions, which make a query a grouped one.
const AGGREGATES: [&str; 7] = ["count", "sum", "avg", "min", "max", "any_value", "group_concat"];
/// The maximum length of the expressions that are copied within one statement, in bytes. Each alias
/// in a HAVING without groups is replaced by a copy of its expression, which may contain subqueries
/// with a HAVING of their own.
const COPIED_BYTES_MAX: usize = SQL_BYTES_MAX;

/// Moves the HAVING of a query without GROUP BY and aggregate functions into WHERE. `copied_bytes`
/// is the length of the expressions that were copied in this statement so far.
pub(super) fn fold(select: &mut Select, copied_bytes: &mut usize) -> Step {
    let grouped = !matches!(&select.group_by, GroupByExpr::Expressions(keys, _) if keys.is_empty());
    if grouped || aggregates(&mut select.projection) || aggregates(&mut select.having) {
        return ControlFlow::Continue(());
    }
    let Some(mut having) = select.having.take() else { return ControlFlow::Continue(()) };
    let visited = visit(&mut having, &mut |expr| {
        let aliased = select.projection.iter().find_map(|item| match (item, &*expr) {
            (SelectItem::ExprWithAlias { expr, alias }, Expr::Identifier(name))
                if alias.value.eq_ignore_ascii_case(&name.value) =>
            {
                Some(expr.clone())
            }
            _ => None,
        });
        if let Some(aliased) = aliased {
            *copied_bytes += aliased.to_string().len();
            *expr = Expr::Nested(Box::new(aliased));
        }
        match *copied_bytes > COPIED_BYTES_MAX {
            true => ControlFlow::Break(()),
            false => ControlFlow::Continue(()),
        }
    });
    absent(visited.is_break(), "such a long HAVING without GROUP BY")?;
    let having = Expr::Nested(Box::new(having));
    select.selection = Some(match select.selection.take() {
        None => having,
        Some(condition) => Expr::BinaryOp {
            left: Box::new(Expr::Nested(Box::new(condition))),
            op: BinaryOperator::And,
            right: Box::new(having),
        },
    });
    ControlFlow::Continue(())
}

/// Calls `visitor` for each expression, inner ones first. The type of the visitor is erased,
/// because the compiler generates code for the whole syntax tree for each type.
fn visit(
    tree: &mut impl VisitMut,
    visitor: &mut dyn FnMut(&mut Expr) -> ControlFlow<()>,
) -> ControlFlow<()> {
    visit_expressions_mut(tree, visitor)
}

/// Returns whether a tree has an aggregate function. Does not change the tree.
fn aggregates(tree: &mut impl VisitMut) -> bool {
    let found = visit(tree, &mut |expr| match expr {
        Expr::Function(call)
            if call.over.is_none()
                && function_name(call).is_some_and(|name| AGGREGATES.contains(&name.as_str())) =>
        {
            ControlFlow::Break(())
        }
        _ => ControlFlow::Continue(()),
    });
    found.is_break()
}
