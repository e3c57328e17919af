//! Names of variables, and identifiers as they are printed for SQLite.

use quorate_wire::Value;
use sqlparser::ast::Expr;

use crate::query::Scope;

/// Replaces the characters that could end a quoted identifier, or the statement, in the text for
/// SQLite. Results stay the same: declarations and statements use the same replacement, and clients
/// get the labels of the original query.
pub(in crate::query) fn mangle(name: &str) -> String {
    name.replace('`', "\u{2cb}").replace('\\', "\u{29f5}").replace('\0', "\u{2400}")
}

/// Returns the value of `@x`, `@@x`, `@@session.x` or `@@global.x`, or `None` if `expr` is no
/// variable. Unknown variables are NULL, because clients ask for many of MySQL's variables and stop
/// on an error.
pub(in crate::query) fn variable(expr: &Expr, scope: &Scope) -> Option<Value> {
    let parts = match expr {
        Expr::Identifier(ident) => std::slice::from_ref(ident),
        Expr::CompoundIdentifier(parts) => parts.as_slice(),
        _ => return None,
    };
    let first = parts.first().filter(|ident| ident.quote_style.is_none())?;
    let (variables, name) = match (first.value.strip_prefix("@@"), parts) {
        (Some(name), [_]) => (&scope.system_variables, name),
        (Some(space), [_, name]) if space.eq_ignore_ascii_case("global") => {
            (&scope.global_variables, name.value.as_str())
        }
        (Some(_), [_, name]) => (&scope.system_variables, name.value.as_str()),
        (None, [_]) => (&scope.user_variables, first.value.strip_prefix('@')?),
        _ => return None,
    };
    let unset = || (scope.unset_variable)(name).filter(|_| first.value.starts_with("@@"));
    Some(variables.get(&name.to_ascii_lowercase()).cloned().or_else(unset).unwrap_or(Value::Null))
}
