//! Decides where a query that reads a module's data still ignores the case of letters: with an
//! explicit `COLLATE`, and where it compares the names in a system table.

use sqlparser::ast::{BinaryOperator, Expr, InTarget, ObjectName};

use super::expression::take;
use super::{Rewriter, quoted};
use crate::query::function;

/// SQLite's collation that ignores the case of ASCII letters.
const NOCASE: &str = "NOCASE";

/// Returns SQLite's collation for one of MySQL.
pub(super) fn translated(collation: &ObjectName) -> ObjectName {
    let name = collation.to_string().trim_matches('`').to_ascii_lowercase();
    let is_exact = name.ends_with("bin") || name.ends_with("_cs") || name.contains("binary");
    ObjectName::from(quoted(if is_exact { "BINARY" } else { NOCASE }))
}

/// Returns whether a rewritten expression has a `COLLATE`, and whether that ignores case.
fn explicitly_ignores_case(expr: &Expr) -> Option<bool> {
    match expr {
        Expr::Nested(inner) => explicitly_ignores_case(inner),
        Expr::Collate { collation, .. } => Some(*collation == ObjectName::from(quoted(NOCASE))),
        _ => None,
    }
}

impl Rewriter<'_> {
    fn is_system_column(&self, expr: &Expr) -> bool {
        let name = match expr {
            Expr::Identifier(name) => Some(name),
            Expr::CompoundIdentifier(parts) => parts.last(),
            _ => None,
        };
        name.is_some_and(|name| self.tables.is_system_column(&name.value))
    }

    /// Returns whether some operands are only columns of system tables, and perhaps constants.
    fn are_names(&self, operands: &[&Expr]) -> bool {
        let is_constant = |operand: &Expr| matches!(operand, Expr::Value(_));
        operands.iter().any(|operand| self.is_system_column(operand))
            && operands.iter().all(|it| is_constant(it) || self.is_system_column(it))
    }

    /// Lets a comparison of names ignore case, although the query's columns do not.
    pub(super) fn collate_names(&self, expr: &mut Expr) {
        use BinaryOperator::{Eq, Gt, GtEq, Lt, LtEq, NotEq, Spaceship};
        if !self.plan.has_data {
            return;
        }
        let (first, others): (&mut Expr, Vec<&Expr>) = match expr {
            Expr::BinaryOp { left, op: Eq | NotEq | Lt | LtEq | Gt | GtEq | Spaceship, right } => {
                (&mut **left, vec![&**right])
            }
            Expr::Between { expr, low, high, .. } => (&mut **expr, vec![&**low, &**high]),
            Expr::In { expr, target: InTarget::List(list), .. } => {
                (&mut **expr, list.iter().collect())
            }
            _ => return,
        };

        if self.are_names(&[vec![&*first], others].concat()) {
            let collation = ObjectName::from(quoted(NOCASE));
            let collated = Expr::Collate { expr: Box::new(take(first)), collation };
            *first = Expr::Nested(Box::new(collated));
        }
    }

    /// Returns the name of the form of a function that suits these arguments. A function gets no
    /// collation from SQLite, so one that ignores case has a second form, which compares by bytes.
    pub(super) fn collated(&self, name: &'static str, arguments: &[&Expr]) -> &'static str {
        let Some(exact) = function::find(&format!("{name} by bytes")) else { return name };
        let explicit = arguments.iter().find_map(|argument| explicitly_ignores_case(argument));
        let ignores_case = explicit.unwrap_or(!self.plan.has_data || self.are_names(arguments));
        if ignores_case { name } else { exact.name }
    }
}
