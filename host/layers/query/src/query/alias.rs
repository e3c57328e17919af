//! Lets conditions on information_schema name the session's catalog by its alias.
//!
//! The rows of the branch `lake@dev` have that name as their catalog. In a session in which `lake`
//! means the branch, `WHERE table_catalog = 'lake'` must find them.

use std::ops::ControlFlow;

use quorate_wire::Failure;
use sqlparser::ast::{BinaryOperator, Expr, InTarget, Query, Value, visit_expressions_mut};

/// The columns of information_schema that have the name of a catalog.
const CATALOG_COLUMNS: [&str; 2] = ["TABLE_CATALOG", "CATALOG_NAME"];

/// Finds the name that the rows of the session's catalog have. Only the module knows it, because
/// the session may spell it otherwise, as in `lake@v1,2~4711`.
const OWN_NAME: &str = "SELECT TABLE_CATALOG FROM information_schema.tables LIMIT 1";

/// Puts that name in the place of each text `alias` with which such a column is compared.
pub(super) fn resolve_in_conditions(query: &mut Query, alias: &str) -> Result<(), Failure> {
    let own_name = Expr::Subquery(super::parse::query(OWN_NAME, false)?.query);
    let resolve = |operand: &mut Expr| {
        if let Expr::Value(literal) = operand
            && let Value::SingleQuotedString(text) | Value::DoubleQuotedString(text) =
                &literal.value
            && text == alias
        {
            *operand = own_name.clone();
        }
    };
    let _ = visit_expressions_mut(query, |condition| {
        match condition {
            Expr::BinaryOp { left: column, op: BinaryOperator::Eq, right: operand }
            | Expr::Like { expr: column, pattern: operand, .. }
                if is_catalog_column(column) =>
            {
                resolve(operand);
            }
            Expr::In { expr, target: InTarget::List(list), .. } if is_catalog_column(expr) => {
                list.iter_mut().for_each(resolve);
            }
            _ => {}
        }
        ControlFlow::<()>::Continue(())
    });
    Ok(())
}

fn is_catalog_column(expression: &Expr) -> bool {
    let name = match expression {
        Expr::Identifier(name) => Some(name),
        Expr::CompoundIdentifier(parts) => parts.last(),
        _ => None,
    };
    name.is_some_and(|name| CATALOG_COLUMNS.iter().any(|it| it.eq_ignore_ascii_case(&name.value)))
}
