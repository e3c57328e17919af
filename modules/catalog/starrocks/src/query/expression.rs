//! Expressions: operators, literals, columns and `CASE`.

use quorate_sql::{DataType, TokenKind};

use super::scope::members;
use super::{Analyser, Result, Type};

/// The units of an `INTERVAL`.
pub const UNITS: &[&str] = &[
    "YEAR",
    "QUARTER",
    "MONTH",
    "WEEK",
    "DAY",
    "HOUR",
    "MINUTE",
    "SECOND",
    "MILLISECOND",
    "MICROSECOND",
];
/// The maximum number of tokens and brackets between `INTERVAL` and its unit that are searched.
/// Without a unit, the word names a column.
const AMOUNT_TOKENS_MAX: usize = 256;

/// The precedences of operators, the loosest first.
const LOGIC: u8 = 1;
const COMPARISON: u8 = 2;
const BITS: u8 = 3;
const SUM: u8 = 4;
const PRODUCT: u8 = 5;

/// The result of an expression.
pub struct Value {
    pub data_type: Type,
    /// The name of the column or field, if the expression is nothing else.
    pub name: Option<String>,
}

impl<T: Into<Type>> From<T> for Value {
    fn from(data_type: T) -> Self {
        Self { data_type: data_type.into(), name: None }
    }
}

impl Analyser<'_> {
    pub(super) fn expression(&mut self) -> Result<Value> {
        self.operators(LOGIC)
    }

    /// Reads `expression, ..` and returns their types.
    pub(super) fn expressions(&mut self) -> Result<Vec<Type>> {
        let mut types = Vec::new();
        self.list(&mut |this| this.expression().map(|value| types.push(value.data_type)))?;
        Ok(types)
    }

    /// Reads operands and the operators between them that bind at least as tightly as `least`.
    fn operators(&mut self, least: u8) -> Result<Value> {
        self.nested(|this| {
            let mut left = this.operand()?;
            // Each round consumes an operator.
            while let Some(precedence) = this.precedence().filter(|found| *found >= least) {
                left = this.operation(&left.data_type, precedence)?.into();
            }
            Ok(left)
        })
    }

    /// Returns the precedence of the next operator, or `None` if none is next.
    fn precedence(&self) -> Option<u8> {
        let token = self.peek(0);
        if token.kind == TokenKind::Symbol {
            return match token.text {
                "||" | "&&" => Some(LOGIC),
                "=" | "<" | ">" | "<=" | ">=" | "<>" | "!=" | "<=>" => Some(COMPARISON),
                "|" | "&" | "^" => Some(BITS),
                "+" | "-" => Some(SUM),
                "*" | "/" | "%" => Some(PRODUCT),
                _ => None,
            };
        }
        let at = usize::from(self.is(0, "NOT"));
        let shifts = ["BITSHIFTLEFT", "BITSHIFTRIGHT", "BITSHIFTRIGHTLOGICAL"];
        if self.is_any(0, &["AND", "OR"]) || self.is(0, "XOR") && self.is_operand(1) {
            Some(LOGIC)
        } else if self.is_any(at, &["IS", "IN", "BETWEEN", "LIKE", "RLIKE", "REGEXP"])
            || self.is_any(at, &["MATCH", "MATCH_ANY", "MATCH_ALL"]) && self.is_operand(at + 1)
        {
            Some(COMPARISON)
        } else if self.is_any(0, &["DIV", "MOD"]) {
            Some(PRODUCT)
        } else {
            self.is_any(0, &shifts).then_some(BITS)
        }
    }

    /// Reads an operator and its right side, and returns the type of the result.
    fn operation(&mut self, left: &Type, precedence: u8) -> Result<Type> {
        self.accept("NOT");
        let operator = self.take().to_ascii_uppercase();
        if operator == "IS" {
            self.accept("NOT");
            return match self.accept_any(&["NULL", "TRUE", "FALSE"]) {
                true => Ok(DataType::Boolean.into()),
                false => Err(self.expected("NULL")),
            };
        }
        if operator == "IN" && !self.is(0, "(") {
            return Err(self.expected("("));
        }
        let right = self.operators(precedence + 1)?.data_type;
        if operator == "BETWEEN" {
            self.expect("AND")?;
            self.operators(precedence + 1)?;
        }
        Ok(match precedence {
            // The SQL mode decides whether `||` joins strings.
            LOGIC if operator == "||" && *left != DataType::Boolean.into() => Type::Unknown,
            LOGIC | COMPARISON => DataType::Boolean.into(),
            _ => left.combined(&operator, &right),
        })
    }

    /// Reads an operand with the operators before and after it.
    fn operand(&mut self) -> Result<Value> {
        let (start, mut is_negation) = (self.at, false);
        while self.is_any(0, &["NOT", "!", "-", "+", "~"])
            || self.is(0, "BINARY") && self.is_operand(1) && !self.is_any(1, &["-", "+"])
        {
            is_negation |= self.is_any(0, &["NOT", "!"]);
            self.at += 1;
        }
        let has_prefix = self.at > start;
        let mut value = self.primary()?;
        while let Some(next) = self.suffix(&value.data_type)? {
            value = next;
        }
        Ok(match (is_negation, has_prefix) {
            (true, _) => DataType::Boolean.into(),
            (_, true) => value.data_type.into(),
            _ => value,
        })
    }

    /// Reads a field, subscript, arrow, cast or collation, if one is next.
    fn suffix(&mut self, of: &Type) -> Result<Option<Value>> {
        let data_type = if let Some(name) = self.member() {
            members(of, &[name])?
        } else if self.accept("[") {
            let is_slice = self.is(0, ":") || self.expression().map(|_| self.is(0, ":"))?;
            if self.accept(":") && !self.is(0, "]") {
                self.expression()?;
            }
            self.expect("]")?;
            if is_slice { of.clone() } else { of.element() }
        } else if self.accept("->") {
            let is_text = self.accept(">");
            if self.peek(0).kind != TokenKind::String {
                return Err(self.expected("a path in quotes"));
            }
            self.take();
            if is_text { DataType::STRING } else { DataType::Json }.into()
        } else if self.accept_all(&[":", ":"]) {
            self.data_type()?
        } else if self.accept("COLLATE") {
            self.at += usize::from(!self.is(0, ""));
            of.clone()
        } else {
            return Ok(None);
        };
        self.spend(data_type.weight())?;
        Ok(Some(data_type.into()))
    }

    fn primary(&mut self) -> Result<Value> {
        if let Some(data_type) = self.literal() {
            return Ok(data_type.into());
        }
        if self.is_query(0) {
            let mut columns = self.subquery(false)?.columns;
            return Ok(columns.pop().map_or(Type::Unknown, |(_, data_type)| data_type).into());
        }
        if self.accept("(") {
            return self.row();
        }
        match self.construct()? {
            Some(data_type) => Ok(data_type.into()),
            None => self.call_or_column(),
        }
    }

    /// Reads the rest of `(expression, ..)`. Only a grouping set and a lambda's result are empty.
    fn row(&mut self) -> Result<Value> {
        let before = self.at.checked_sub(2).map(|at| self.tokens[at].text);
        if matches!(before, Some("(" | "," | "->")) && self.accept(")") {
            return Ok(Type::Unknown.into());
        }
        let mut value = self.expression()?;
        if self.accept(",") {
            self.expressions()?;
            value = Type::Unknown.into();
        }
        self.expect(")").map(|()| value)
    }

    /// Reads a literal or a variable, if one is next.
    fn literal(&mut self) -> Option<Type> {
        let (token, next) = (self.peek(0), self.peek(1));
        let has_text = next.kind == TokenKind::String;
        let (length, data_type) = match token.kind {
            TokenKind::Number => (1, Type::of_number(token.text)),
            TokenKind::String => (1, DataType::STRING.into()),
            _ if self.is(0, "NULL") => (1, Type::Null),
            _ if self.is_any(0, &["TRUE", "FALSE"]) => (1, DataType::Boolean.into()),
            _ if has_text && self.is(0, "DATE") => (2, DataType::Date.into()),
            _ if has_text && self.is_any(0, &["DATETIME", "TIMESTAMP"]) => {
                (2, DataType::Datetime.into())
            }
            _ if has_text && self.is(0, "X") && next.start == token.end() => {
                (2, DataType::Varbinary(None).into())
            }
            _ if self.is_any(0, &["@", "@@"]) && !next.text.is_empty() => (2, Type::Unknown),
            _ => return None,
        };
        self.at += length;
        Some(data_type)
    }

    /// Reads an expression that has a grammar of its own, if one is next.
    fn construct(&mut self) -> Result<Option<Type>> {
        let mut written = None;
        if self.is(1, "<") && self.is_any(0, &["ARRAY", "MAP"]) {
            let is_type = self.type_length().is_some_and(|end| self.is_any(end, &["[", "{"]));
            written = is_type.then(|| self.data_type()).transpose()?;
        }
        let data_type = if self.accept("[") {
            let items = if self.is(0, "]") { Vec::new() } else { self.expressions()? };
            self.expect("]")?;
            Type::common_of(&items).array()
        } else if self.accept_all(&["MAP", "{"]) || written.is_some() && self.accept("{") {
            self.entries()?
        } else if self.accept_all(&["{", "FN"]) {
            let value = self.expression()?;
            self.expect("}").map(|()| value.data_type)?
        } else if self.accept("CASE") {
            self.case()?
        } else if self.accept("EXISTS") {
            self.subquery(false).map(|_| DataType::Boolean.into())?
        } else if self.is_interval() {
            self.at += 1;
            self.expression()?;
            if !self.accept_any(UNITS) {
                return Err(self.expected("a unit of time"));
            }
            Type::Interval
        } else {
            return Ok(None);
        };
        Ok(Some(written.unwrap_or(data_type)))
    }

    fn is_interval(&self) -> bool {
        if !self.is(0, "INTERVAL") || !self.is_operand(1) {
            return false;
        }
        let mut ahead = 1;
        for _ in 0..AMOUNT_TOKENS_MAX {
            if self.is_any(ahead, &["", ",", ")", "FROM"]) {
                break;
            }
            let ends_operand = self.is_operand(ahead) && !self.is_any(ahead, &["-", "+", "@"]);
            let ends_operand = ends_operand || self.is(ahead, "[");
            ahead = self.after(ahead);
            if ends_operand && self.is_any(ahead, UNITS) {
                return true;
            }
        }
        false
    }

    /// Reads the rest of `MAP {key: value, ..}`.
    fn entries(&mut self) -> Result<Type> {
        let (mut keys, mut values) = (Type::Null, Type::Null);
        if !self.is(0, "}") {
            self.list(&mut |this| {
                keys = keys.common(&this.expression()?.data_type);
                this.expect(":")?;
                values = values.common(&this.expression()?.data_type);
                Ok(())
            })?;
        }
        self.expect("}").map(|()| Type::map(&keys, &values))
    }

    /// Reads the rest of `CASE`.
    fn case(&mut self) -> Result<Type> {
        if !self.is(0, "WHEN") {
            self.expression()?;
        }
        let mut result = Type::Null;
        self.expect("WHEN")?;
        // Each round consumes a `WHEN`.
        loop {
            self.expression()?;
            self.expect("THEN")?;
            result = result.common(&self.expression()?.data_type);
            if !self.accept("WHEN") {
                break;
            }
        }
        if self.accept("ELSE") {
            result = result.common(&self.expression()?.data_type);
        }
        self.expect("END").map(|()| result)
    }
}
