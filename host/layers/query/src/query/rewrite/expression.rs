//! Rewrites expressions. `prepare` runs before the parts of an expression are visited and sees them
//! as the client wrote them. `translate` runs afterwards and sees parts that are already rewritten
//! for SQLite.

use std::ops::ControlFlow;

use quorate_wire::{Failure, Value};
use sqlparser::ast::{
    BinaryOperator as Op, DataType, Expr, Function, FunctionArg, FunctionArgExpr,
    FunctionArgumentClause, FunctionArgumentList, FunctionArguments, Ident, InTarget, Interval,
    ObjectName, Parens, Query, SetExpr, TrimWhereField, UnaryOperator, Value as Literal, Values,
};

use super::{Rewriter, Step, Target, absent, concat_name, quoted, refuse, set, target, variable};
use crate::query::failure;
use crate::query::function::{self, Body};

/// The result of rewriting an expression.
type Made = ControlFlow<Box<Failure>, Expr>;

/// The functions whose first argument is the name of a unit.
const UNIT_FIRST: [&str; 2] = ["timestampdiff", "timestampadd"];

/// Returns the name of the called function in lower case, or `None` if it is qualified.
pub(in crate::query) fn function_name(call: &Function) -> Option<String> {
    match call.name.0.as_slice() {
        [name] => Some(name.as_ident()?.value.to_ascii_lowercase()),
        _ => None,
    }
}

/// Returns the arguments of a call that are expressions, so without the `*` of `COUNT(*)`.
pub(in crate::query) fn arguments(call: &Function) -> Vec<&Expr> {
    let FunctionArguments::List(list) = &call.args else { return Vec::new() };
    let expressions = list.args.iter().filter_map(|argument| match argument {
        FunctionArg::Unnamed(FunctionArgExpr::Expr(expr)) => Some(expr),
        _ => None,
    });
    expressions.collect()
}

/// Returns whether an expression is a condition, such as IN or BETWEEN, that is written the same in
/// SQLite and MySQL. Its value is 0, 1 or NULL.
pub(in crate::query) fn is_predicate(expr: &Expr) -> bool {
    matches!(
        expr,
        Expr::IsNull(_)
            | Expr::IsNotNull(_)
            | Expr::IsTrue(_)
            | Expr::IsNotTrue(_)
            | Expr::IsFalse(_)
            | Expr::IsNotFalse(_)
            | Expr::In { target: InTarget::List(_) | InTarget::Subquery(_), global: false, .. }
            | Expr::Between { .. }
            | Expr::Exists { .. }
    )
}

fn argument_list(arguments: Vec<Expr>) -> FunctionArguments {
    let args = arguments.into_iter().map(|e| FunctionArg::Unnamed(FunctionArgExpr::Expr(e)));
    FunctionArguments::List(FunctionArgumentList {
        duplicate_treatment: None,
        args: args.collect(),
        clauses: Vec::new(),
    })
}

fn call(name: &str, arguments: Vec<Expr>) -> Expr {
    Expr::Function(Function {
        name: ObjectName::from(quoted(name)),
        uses_odbc_syntax: false,
        parameters: FunctionArguments::None,
        args: argument_list(arguments),
        within_group: Vec::new(),
        filter: None,
        null_treatment: None,
        over: None,
    })
}

pub(super) fn take(expr: &mut Expr) -> Expr {
    std::mem::replace(expr, Expr::value(Literal::Null))
}

fn not(expr: Expr, negated: bool) -> Expr {
    if negated { Expr::UnaryOp { op: UnaryOperator::Not, expr: Box::new(expr) } } else { expr }
}

/// Removes and returns the separator of `GROUP_CONCAT(expression, separator)`. StarRocks used this
/// form before version 3, and still does with SQL mode `GROUP_CONCAT_LEGACY`.
fn take_separator(list: &mut FunctionArgumentList) -> ControlFlow<Box<Failure>, Option<String>> {
    if list.args.len() < 2 {
        return ControlFlow::Continue(None);
    }
    let text = match list.args.pop() {
        Some(FunctionArg::Unnamed(FunctionArgExpr::Expr(Expr::Value(value)))) => {
            value.value.into_string()
        }
        _ => None,
    };
    match text {
        Some(text) if list.args.len() == 1 => ControlFlow::Continue(Some(text)),
        _ => refuse(failure::unsupported(
            "GROUP_CONCAT with other arguments than an expression and a text between the values \
             (SQL mode GROUP_CONCAT_LEGACY)",
        )),
    }
}

impl Rewriter<'_> {
    /// Returns a call of the function `name` of [`function`], and adds the function to the plan.
    pub(super) fn apply(&mut self, name: &'static str, arguments: Vec<Expr>) -> Expr {
        let name = self.collated(name, &Vec::from_iter(&arguments));
        self.plan.functions.insert(name);
        call(name, arguments)
    }

    pub(super) fn text(&mut self, text: &str) -> Expr {
        self.bound(Value::from(text))
    }

    pub(super) fn prepare(&mut self, expr: &mut Expr) -> Step {
        if let Some(value) = variable(expr, self.scope) {
            *expr = self.bound(value);
            return ControlFlow::Continue(());
        }
        match expr {
            // MySQL allows `CURRENT_USER` without parentheses, and StarRocks also `CURRENT_ROLE`.
            Expr::Identifier(Ident { value, quote_style: None, .. })
                if value.eq_ignore_ascii_case("current_user") =>
            {
                *expr = call("current_user", Vec::new());
            }
            Expr::Identifier(Ident { value, quote_style: None, .. })
                if value.eq_ignore_ascii_case("current_role") =>
            {
                *expr = call("current_role", Vec::new());
            }
            // SQLite would take the database for one of its own, so the qualifier is dropped.
            Expr::CompoundIdentifier(parts) if parts.len() > 2 => {
                parts.drain(..parts.len() - 2);
            }
            Expr::TypedString(typed) => {
                let value = Expr::Value(typed.value.clone());
                let (data_type, kind) = (typed.data_type.clone(), sqlparser::ast::CastKind::Cast);
                *expr = Expr::Cast { kind, expr: Box::new(value), data_type, format: None };
            }
            Expr::Prefixed { value, .. } => *expr = take(value),
            Expr::Function(function) => {
                let name = function_name(function).unwrap_or_default();
                let FunctionArguments::List(list) = &mut function.args else {
                    return ControlFlow::Continue(());
                };
                if UNIT_FIRST.contains(&name.as_str())
                    && let Some(FunctionArg::Unnamed(FunctionArgExpr::Expr(unit))) =
                        list.args.first_mut()
                {
                    *unit = Expr::value(Literal::SingleQuotedString(unit.to_string()));
                }
                if name == "group_concat" {
                    let legacy = self.scope.has_sql_mode("GROUP_CONCAT_LEGACY");
                    let mut separator = if legacy { ", " } else { "," }.to_owned();
                    if legacy && let Some(text) = take_separator(list)? {
                        separator = text;
                    }
                    list.clauses.retain(|clause| match clause {
                        FunctionArgumentClause::Separator(text) => {
                            separator = text.clone().into_string().unwrap_or_default();
                            false
                        }
                        _ => true,
                    });
                    if list.args.len() > 1 {
                        let all = std::mem::take(&mut list.args);
                        let all = all.into_iter().filter_map(|argument| match argument {
                            FunctionArg::Unnamed(FunctionArgExpr::Expr(expr)) => Some(expr),
                            _ => None,
                        });
                        let joined = call("concat", all.collect());
                        list.args.push(FunctionArg::Unnamed(FunctionArgExpr::Expr(joined)));
                    }
                    self.plan.separators.push(separator);
                    let name = concat_name(self.plan.separators.len() - 1);
                    function.name = ObjectName::from(Ident::new(name));
                }
            }
            _ => {}
        }
        ControlFlow::Continue(())
    }

    pub(super) fn translate(&mut self, expr: &mut Expr) -> Step {
        self.compare_wide_numbers(expr);
        self.collate_names(expr);
        let new = match take(expr) {
            Expr::BinaryOp { left, op, right } => self.binary(*left, op, *right)?,
            Expr::UnaryOp { op, expr } => {
                let op = match op {
                    UnaryOperator::BangNot | UnaryOperator::Not => UnaryOperator::Not,
                    UnaryOperator::Minus | UnaryOperator::Plus | UnaryOperator::BitwiseNot => op,
                    other => return refuse(failure::unsupported(&format!("operator {other}"))),
                };
                // SQLite would take the signs of `- -1` for a comment if nothing was between them.
                let expr = match *expr {
                    inner @ Expr::UnaryOp { .. } => Box::new(Expr::Nested(Box::new(inner))),
                    other => Box::new(other),
                };
                Expr::UnaryOp { op, expr }
            }
            Expr::Like { negated, any, expr, pattern, escape_char } => {
                absent(any, "LIKE ANY")?;
                let is_plain = !negated && escape_char.is_none();
                let hint = if is_plain { self.prefix_hint(&expr, &pattern) } else { None };
                let escape = escape_char.map_or_else(|| self.text("\\"), |escape| *escape);
                let like = self.apply("matches like", vec![*expr, *pattern, escape]);
                match hint {
                    Some(hint) => self.binary(like, Op::And, hint)?,
                    None => not(like, negated),
                }
            }
            Expr::RLike { negated, expr, pattern, .. } => {
                not(self.apply("regexp_like", vec![*expr, *pattern]), negated)
            }
            Expr::Cast { expr, data_type, .. } => self.cast(*expr, &data_type)?,
            Expr::Convert { expr, data_type, .. } => match data_type {
                Some(data_type) => self.cast(*expr, &data_type)?,
                None => *expr,
            },
            Expr::Collate { expr, collation } => {
                Expr::Collate { expr, collation: super::collation::translated(&collation) }
            }
            Expr::Extract { field, expr, .. } => {
                let unit = self.text(&field.to_string());
                self.apply("extract", vec![unit, *expr])
            }
            Expr::Ceil { expr, .. } => self.apply("ceil", vec![*expr]),
            Expr::Floor { expr, .. } => self.apply("floor", vec![*expr]),
            Expr::Position { expr, r#in } => self.apply("locate", vec![*expr, *r#in]),
            Expr::Substring { expr, substring_from, substring_for, .. } => {
                let Some(from) = substring_from else {
                    return refuse(failure::argument_count("substring"));
                };
                let parts = [Some(expr), Some(from), substring_for];
                self.apply("substring", parts.into_iter().flatten().map(|part| *part).collect())
            }
            Expr::Trim { trim_where, trim_what, expr, .. } => {
                let name = match trim_where {
                    None | Some(TrimWhereField::Both) => "trim",
                    Some(TrimWhereField::Leading) => "ltrim",
                    Some(TrimWhereField::Trailing) => "rtrim",
                };
                self.apply(
                    name,
                    [Some(expr), trim_what].into_iter().flatten().map(|e| *e).collect(),
                )
            }
            Expr::Function(function) => self.function(function)?,
            Expr::AnyOp { left, compare_op: Op::Eq, right, .. } => {
                membership(*left, *right, false)?
            }
            Expr::AllOp { left, compare_op: Op::NotEq, right } => membership(*left, *right, true)?,
            Expr::AnyOp { .. } | Expr::AllOp { .. } => {
                return refuse(failure::unsupported("comparison with ANY or ALL of a subquery"));
            }
            // SQLite cannot look up a row in a list, only in VALUES.
            Expr::In { expr, target: InTarget::List(list), negated, global: false }
                if list.iter().any(|e| matches!(e, Expr::Tuple(_))) =>
            {
                in_subquery(expr, Box::new(values(list)), negated)
            }
            Expr::IsUnknown(expr) => Expr::IsNull(expr),
            Expr::IsNotUnknown(expr) => Expr::IsNotNull(expr),
            predicate if is_predicate(&predicate) => predicate,
            same @ (Expr::Identifier(_)
            | Expr::CompoundIdentifier(_)
            | Expr::Value(_)
            | Expr::Nested(_)
            | Expr::Case { .. }
            | Expr::Subquery(_)
            | Expr::Tuple(_)
            | Expr::Interval(_)
            | Expr::Wildcard(_)
            | Expr::QualifiedWildcard(..)) => same,
            other => return refuse(failure::unsupported(&format!("the expression {other}"))),
        };
        *expr = enclosed(new);
        ControlFlow::Continue(())
    }

    /// Returns a call of [`function::PREFIX_HINT`], if `LIKE` compares a column by bytes with a
    /// constant that begins with no wildcard.
    fn prefix_hint(&mut self, column: &Expr, pattern: &Expr) -> Option<Expr> {
        let is_exact = self.collated("matches like", &[column, pattern]) != "matches like";
        let is_column = matches!(column, Expr::Identifier(_) | Expr::CompoundIdentifier(_));
        let Expr::Value(constant) = pattern else { return None };
        let Literal::Placeholder(mark) = &constant.value else { return None };
        let position = mark.strip_prefix('?')?.parse::<usize>().ok()?.checked_sub(1)?;
        let Value::Text(text) = self.plan.parameters.get(position)? else { return None };
        let prefix = text.split(['%', '_', '\\']).next()?.to_owned();
        if !is_exact || !is_column || prefix.is_empty() {
            return None;
        }
        let arguments = vec![self.text(&prefix), column.clone()];
        Some(self.apply(function::PREFIX_HINT, arguments))
    }

    fn binary(&mut self, left: Expr, op: Op, right: Expr) -> Made {
        use Op::*;
        let function = match (&op, &left, &right) {
            (Plus, _, Expr::Interval(_)) => return self.shift("date_add", left, right),
            (Plus, Expr::Interval(_), _) => return self.shift("date_add", right, left),
            (Minus, _, Expr::Interval(_)) => return self.shift("date_sub", left, right),
            (Divide, ..) => "divide",
            (MyIntegerDivide, ..) => "integer divide",
            (Modulo, ..) => "mod",
            (Xor, ..) => "exclusive or",
            (BitwiseXor, ..) => "bitwise exclusive or",
            (StringConcat, ..) => "concat",
            (Spaceship, ..) => {
                let both = Expr::IsNotDistinctFrom(Box::new(left), Box::new(right));
                return ControlFlow::Continue(both);
            }
            (Assignment, ..) => {
                return refuse(failure::unsupported("assignment to a variable inside a query"));
            }
            (
                Plus | Minus | Multiply | Gt | Lt | GtEq | LtEq | Eq | NotEq | And | Or | BitwiseOr
                | BitwiseAnd | PGBitwiseShiftLeft | PGBitwiseShiftRight,
                ..,
            ) => {
                let (left, right) = (Box::new(left), Box::new(right));
                return ControlFlow::Continue(Expr::BinaryOp { left, op, right });
            }
            (other, ..) => return refuse(failure::unsupported(&format!("operator {other}"))),
        };
        ControlFlow::Continue(self.apply(function, vec![left, right]))
    }

    /// Builds the call `name(date, amount, unit)`. If `interval` is not an INTERVAL, it is a number
    /// of days.
    fn shift(&mut self, name: &'static str, date: Expr, interval: Expr) -> Made {
        let (amount, unit) = match interval {
            Expr::Interval(Interval {
                value, leading_field: Some(unit), last_field: None, ..
            }) => (*value, self.text(unit.to_string().trim_matches('`'))),
            days => (days, self.text("DAY")),
        };
        ControlFlow::Continue(self.apply(name, vec![date, amount, unit]))
    }

    fn cast(&mut self, value: Expr, data_type: &DataType) -> Made {
        let Some(target) = target(data_type) else {
            return refuse(failure::unsupported(&format!("a cast to {data_type}")));
        };
        let plain = |data_type| Expr::Cast {
            kind: sqlparser::ast::CastKind::Cast,
            expr: Box::new(value.clone()),
            data_type,
            format: None,
        };
        ControlFlow::Continue(match target {
            Target::Text => plain(DataType::Text),
            Target::Bytes => Expr::Collate {
                expr: Box::new(plain(DataType::Text)),
                collation: ObjectName::from(quoted("BINARY")),
            },
            Target::Int | Target::UInt => plain(DataType::Integer(None)),
            Target::Double => plain(DataType::Real),
            Target::Decimal(scale) => {
                let scale = self.bound(Value::Int(scale));
                self.apply("cast decimal", vec![value, scale])
            }
            Target::Date => self.apply("date", vec![value]),
            Target::DateTime => self.apply("timestamp", vec![value]),
        })
    }

    fn function(&mut self, mut function: Function) -> Made {
        let Some(name) = function_name(&function) else {
            return refuse(failure::unknown_function(&function.name.to_string().replace('`', "")));
        };
        if name.starts_with("group_concat ") {
            return ControlFlow::Continue(Expr::Function(function));
        }
        let Some(entry) = function::find(&name) else {
            return refuse(failure::unknown_function(&name));
        };
        let (count, expressions) = match &function.args {
            FunctionArguments::List(list) => (list.args.len(), arguments(&function).len()),
            _ => (0, 0),
        };
        // Only `COUNT(*)` has an argument that is not an expression.
        let odd = expressions < count && name != "count";
        if odd || !(entry.least..=entry.most).contains(&count) {
            return refuse(failure::argument_count(&name));
        }
        function.uses_odbc_syntax = false;
        match entry.body {
            Body::Session(value) => {
                let value = value(self.scope);
                return ControlFlow::Continue(self.bound(value));
            }
            Body::Native(name) => {
                self.has_extremes |= matches!(name, "min" | "max");
                function.name = ObjectName::from(quoted(name));
            }
            Body::Shift(_) => {
                let mut parts: Vec<Expr> = arguments(&function).into_iter().cloned().collect();
                if let (Some(amount), Some(date)) = (parts.pop(), parts.pop()) {
                    return self.shift(entry.name, date, amount);
                }
                return refuse(failure::argument_count(&name));
            }
            Body::Either(value, _) if count == 0 => {
                let value = value(self.scope);
                return ControlFlow::Continue(self.bound(value));
            }
            Body::Zoned(_) | Body::Either(..) => {
                let zone = self.text(self.scope.zone().name());
                let written = arguments(&function).into_iter().cloned();
                let all = std::iter::once(zone).chain(written).collect();
                return ControlFlow::Continue(self.apply(entry.name, all));
            }
            Body::Strict(_) | Body::Loose(_) | Body::Guarded(_) | Body::Regexp(_) => {
                let name = self.collated(entry.name, &arguments(&function));
                self.plan.functions.insert(name);
                function.name = ObjectName::from(quoted(name));
            }
        }
        if let FunctionArguments::None = function.args {
            function.args = argument_list(Vec::new());
        }
        ControlFlow::Continue(Expr::Function(function))
    }
}

/// Rewrites `left = ANY (subquery)` as IN, and `left <> ALL (subquery)` as NOT IN.
fn membership(left: Expr, right: Expr, negated: bool) -> Made {
    let subquery: Box<Query> = match right {
        Expr::Subquery(query) => query,
        _ => return refuse(failure::unsupported("ANY and ALL of a list")),
    };
    ControlFlow::Continue(in_subquery(Box::new(left), subquery, negated))
}

fn in_subquery(expr: Box<Expr>, subquery: Box<Query>, negated: bool) -> Expr {
    Expr::In { expr, target: InTarget::Subquery(subquery), negated, global: false }
}

/// Returns the rows of a list as a query.
fn values(list: Vec<Expr>) -> Query {
    let rows = list.into_iter().map(|row| match row {
        Expr::Tuple(row) => Parens::with_empty_span(row),
        other => Parens::with_empty_span(vec![other]),
    });
    let values = Values { explicit_row: false, value_keyword: false, rows: rows.collect() };
    set::wrapping(SetExpr::Values(values))
}

/// Puts an expression that contains operators into parentheses.
fn enclosed(expr: Expr) -> Expr {
    let is_open = is_predicate(&expr)
        || matches!(
            expr,
            Expr::BinaryOp { .. }
                | Expr::UnaryOp { .. }
                | Expr::IsNotDistinctFrom(..)
                | Expr::Collate { .. }
        );
    if is_open { Expr::Nested(Box::new(expr)) } else { expr }
}
