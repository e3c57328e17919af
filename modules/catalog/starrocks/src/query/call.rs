//! Calls of functions, with lambdas, windows and the types of casts.

use quorate_sql::{DataType, TokenKind};

use super::expression::{UNITS, Value};
use super::{Analyser, Result, Shape, Type};
use crate::shared::names::fold;

/// The reserved words that also name functions.
const RESERVED_FUNCTIONS: &[&str] = &["LEFT", "RIGHT", "LIKE", "RLIKE", "REGEXP", "ALL"];
/// The functions that need no parentheses.
const BARE_FUNCTIONS: &[&str] = &[
    "CURRENT_DATE",
    "CURRENT_TIME",
    "CURRENT_TIMESTAMP",
    "LOCALTIME",
    "LOCALTIMESTAMP",
    "CURRENT_USER",
    "CURRENT_ROLE",
    "CURRENT_GROUP",
    "CURRENT_WAREHOUSE",
];
/// The functions that take a unit of time, `FLOOR` or `CEIL` as an argument.
const TAKE_KEYWORDS: &[&str] = &["timestampadd", "timestampdiff", "time_slice", "date_slice"];
/// The first words of types that a cast accepts, although a column cannot have them all.
const CAST_TYPES: &[&str] = &["TIME", "VARIANT", "DECIMAL256", "ARRAY", "MAP", "STRUCT"];

impl Analyser<'_> {
    /// Reads a column or the call of a function.
    pub(super) fn call_or_column(&mut self) -> Result<Value> {
        if !self.is(1, "(") && self.is_any(0, BARE_FUNCTIONS) {
            return Ok(Type::of_function(&fold(&self.take()), &[]).into());
        }
        let mut path = match self.is(1, "(") && self.is_any(0, RESERVED_FUNCTIONS) {
            true => vec![self.take()],
            false => self.path("an expression")?,
        };
        if self.is(0, "(") {
            return self.call(&fold(&path.join("."))).map(Value::from);
        }
        Ok(Value { data_type: self.column(&path)?, name: path.pop() })
    }

    /// Reads the arguments of a function and the clauses after them.
    fn call(&mut self, function: &str) -> Result<Type> {
        if matches!(function, "any" | "some" | "all") && self.is_query(0) {
            return self.subquery(false).map(|_| Type::Unknown);
        }
        self.expect("(")?;
        let data_type = match function {
            "cast" | "convert" => {
                self.expression()?;
                self.expect(if function == "cast" { "AS" } else { "," })?;
                self.data_type()?
            }
            "extract" if self.is(1, "FROM") => {
                let unit = fold(&self.take());
                self.at += 1;
                Type::of_function(&unit, &[self.expression()?.data_type])
            }
            _ => Type::of_function(function, &self.arguments(function)?),
        };
        self.expect(")")?;
        self.accept_all(&["IGNORE", "NULLS"]);
        if self.accept_all(&["FILTER", "(", "WHERE"]) {
            self.expression()?;
            self.expect(")")?;
        }
        if self.is(1, "(") && self.accept("OVER") {
            self.window()?;
        }
        Ok(data_type)
    }

    /// Reads the arguments of a function and returns their types.
    fn arguments(&mut self, function: &str) -> Result<Vec<Type>> {
        let mut types = Vec::new();
        let is_quantified = self.accept_any(&["DISTINCT", "ALL"]);
        let next = self.after(0);
        if is_quantified && (self.is_name(next) || self.is_any(next, &["(", "CASE"])) {
            self.skip("[");
        }
        if self.is(0, ")") || self.accept("*") {
            return Ok(types);
        }
        self.list(&mut |this| {
            let is_keyword = TAKE_KEYWORDS.contains(&function) && this.is_any(1, &[",", ")"]);
            if is_keyword && (this.accept_any(UNITS) || this.accept_any(&["FLOOR", "CEIL"])) {
                types.push(Type::Unknown);
                return Ok(());
            }
            if this.is(1, "=") && this.is(2, ">") {
                this.at += 3;
            }
            types.push(this.argument(function)?);
            this.accept_all(&["IGNORE", "NULLS"]);
            Ok(())
        })?;
        self.order(&Shape::unknown())?;
        if self.accept("SEPARATOR") {
            self.expression()?;
        }
        Ok(types)
    }

    /// Reads an expression or a lambda.
    fn argument(&mut self, function: &str) -> Result<Type> {
        let arrow = self.after(0);
        let is_list =
            self.is(0, "(") && (1..arrow - 1).all(|at| self.is(at, ",") || self.is_name(at));
        if !self.is(arrow, "->") || !is_list && !self.is_name(0) {
            return self.expression().map(|value| value.data_type);
        }
        // `a -> 'b'` reads from JSON, unless there is no such column and a lambda can stand here.
        if self.peek(arrow + 1).kind == TokenKind::String || self.is(arrow + 1, ">") {
            let parts = ["array", "map", "transform", "match"];
            let takes_lambdas = parts.iter().any(|part| function.contains(part));
            let first = [self.peek(usize::from(is_list)).value()];
            if !takes_lambdas || arrow <= 3 && self.column(&first).is_ok() {
                return self.expression().map(|value| value.data_type);
            }
        }
        let names = if is_list { self.names()? } else { vec![self.take()] };
        self.expect("->")?;
        let columns = names.into_iter().map(|name| (name, Type::Unknown)).collect();
        self.push_columns(&Shape { columns, open: false });
        self.expression()?;
        self.scopes.pop();
        Ok(Type::Unknown)
    }

    /// Reads `([PARTITION BY ..] [ORDER BY ..] [frame])`.
    fn window(&mut self) -> Result<()> {
        self.expect("(")?;
        self.skip("[");
        if self.accept_all(&["PARTITION", "BY"]) {
            self.expressions()?;
        }
        self.order(&Shape::unknown())?;
        if self.accept_any(&["ROWS", "RANGE"]) {
            if self.accept("BETWEEN") {
                self.bound()?;
                self.expect("AND")?;
            }
            self.bound()?;
        }
        self.expect(")")
    }

    /// Reads an end of a window's frame.
    fn bound(&mut self) -> Result<()> {
        if self.accept_all(&["CURRENT", "ROW"]) {
            return Ok(());
        }
        if !self.accept("UNBOUNDED") {
            self.expression()?;
        }
        match self.accept("PRECEDING") {
            true => Ok(()),
            false => self.expect("FOLLOWING"),
        }
    }

    /// Returns the number of tokens of the type that begins here, or `None` if it has no end.
    pub(super) fn type_length(&self) -> Option<usize> {
        if !self.is(1, "<") || !self.is_any(0, CAST_TYPES) {
            return Some(if self.is(1, "(") { self.after(1) } else { 1 });
        }
        let (mut ahead, mut open) = (2, 1);
        while open > 0 {
            match self.peek(ahead).text {
                "" | ")" => return None,
                "<" => open += 1,
                ">" => open -= 1,
                _ => {}
            }
            ahead = self.after(ahead);
        }
        Some(ahead)
    }

    /// Reads the type of a cast, an array or a map.
    pub(super) fn data_type(&mut self) -> Result<Type> {
        if self.accept_any(&["SIGNED", "UNSIGNED"]) {
            let is_int = self.accept_any(&["INT", "INTEGER"]);
            return Ok(if is_int { Type::Unknown } else { DataType::BigInt.into() });
        }
        let is_type =
            self.is_any(0, CAST_TYPES) || quorate_sql::data_type(self.peek(0).text).is_ok();
        let length = self.type_length().filter(|_| is_type);
        let (start, length) = (self.at, length.ok_or_else(|| self.expected("a type"))?);
        // Without a length, a cast does not shorten its text.
        let is_text = length == 1 && self.is_any(0, &["CHAR", "VARCHAR"]);
        self.at += length;
        let written = quorate_sql::data_type(&self.text[self.since(start)]);
        Ok(if is_text { DataType::STRING.into() } else { written.ok().into() })
    }
}
