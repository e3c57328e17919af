//! The conditions of `rule.rows`. The grammar has only the forms that statistics can both prove and
//! refute: a count of NULLs or a bound decides each term alone.

use std::fmt;

use quorate_sql::Comparison::{self, Equal, Greater, GreaterOrEqual, Less, LessOrEqual};
use quorate_sql::{Token, TokenKind, stored_tokens};

use super::statistics::Spread;
use super::value::Value;
use super::{Leaf, short};
use crate::metadata::properties::CONDITION_CHARS_MAX;
use crate::metadata::{Field, Schema, Type};

/// A part of a condition, as the user wrote the part.
#[derive(Debug, PartialEq, Eq)]
pub struct Term {
    /// The names of the column and of the fields in the column.
    path: Vec<String>,
    /// The comparison with a constant, or `None` for `IS NOT NULL`.
    limit: Option<(Comparison, String)>,
}

/// Reads the terms of a condition. The error says what was expected, and where.
pub fn parse(text: &str) -> Result<Vec<Term>, String> {
    if text.chars().count() > CONDITION_CHARS_MAX {
        return Err(format!("a condition has at most {CONDITION_CHARS_MAX} characters"));
    }
    let tokens = stored_tokens(text).map_err(|why| why.to_string())?;
    let mut parser = ConditionParser(&tokens);
    parser.terms().map_err(|expected| match parser.0.first() {
        Some(found) => format!("expected {expected} at: {}", short(&text[found.start..])),
        None => format!("expected {expected} at the end"),
    })
}

/// The tokens that are left. An error names what was expected.
struct ConditionParser<'a>(&'a [Token<'a>]);

impl ConditionParser<'_> {
    fn terms(&mut self) -> Result<Vec<Term>, &'static str> {
        let mut terms = Vec::new();
        loop {
            let mut path = Vec::new();
            while path.is_empty() || self.accept(".") {
                path.push(self.take(&[TokenKind::Word, TokenKind::Quoted]).ok_or("a column")?);
            }
            let mut add = |limit| terms.push(Term { path: path.clone(), limit });
            if self.accept("IS") {
                self.expect("NOT")?;
                self.expect("NULL")?;
                add(None);
            } else if self.accept("BETWEEN") {
                add(Some((GreaterOrEqual, self.constant()?)));
                self.expect("AND")?;
                add(Some((LessOrEqual, self.constant()?)));
            } else {
                let mut all = [Less, LessOrEqual, Equal, GreaterOrEqual, Greater].into_iter();
                let found = all.find(|one| self.accept(one.keyword()));
                let found = found.ok_or("IS NOT NULL, BETWEEN, <, <=, =, >= or >")?;
                add(Some((found, self.constant()?)));
            }
            if self.0.is_empty() {
                return Ok(terms);
            }
            self.expect("AND")?;
        }
    }

    fn constant(&mut self) -> Result<String, &'static str> {
        if self.accept("-") {
            return Ok(format!("-{}", self.take(&[TokenKind::Number]).ok_or("a number")?));
        }
        let _ = self.accept("DATE") || self.accept("TIMESTAMP");
        self.take(&[TokenKind::Number, TokenKind::String]).ok_or("a number, or a date in quotes")
    }

    fn take(&mut self, kinds: &[TokenKind]) -> Option<String> {
        self.0.first().filter(|next| kinds.contains(&next.kind))?;
        self.0.split_off_first().map(Token::value)
    }

    fn accept(&mut self, text: &str) -> bool {
        self.0.first().is_some_and(|next| next.text.eq_ignore_ascii_case(text))
            && self.0.split_off_first().is_some()
    }

    fn expect(&mut self, text: &'static str) -> Result<(), &'static str> {
        self.accept(text).then_some(()).ok_or(text)
    }
}

impl Term {
    /// Returns the full name of the column.
    pub fn column(&self) -> String {
        short(&self.path.join("."))
    }

    /// Returns whether the term is about this top-level column, or a field in it.
    pub fn begins_with(&self, column: &str) -> bool {
        self.path.first().is_some_and(|name| name.eq_ignore_ascii_case(column))
    }

    /// Finds the column. The case of a name matters only if several columns would fit.
    pub fn field<'s>(&self, schema: &'s Schema) -> Option<&'s Field> {
        let (mut fields, mut found) = (&schema.fields[..], None);
        for name in &self.path {
            let alike = || fields.iter().find(|one| one.name.eq_ignore_ascii_case(name));
            let field = fields.iter().find(|one| one.name == *name).or_else(alike)?;
            fields = if let Type::Struct(inner) = &field.kind { inner } else { &[] };
            found = Some(field);
        }
        found
    }

    /// Returns the test for a field. Fails if the term does not fit the field's type.
    pub fn test(&self, field: &Field) -> Result<Test, String> {
        let name = self.column();
        let Type::Primitive(kind) = &field.kind else {
            return Err(format!("column {name} is a struct, list or map, and has no statistics"));
        };
        let limit = self.limit.as_ref().map(|(comparison, text)| match Value::parse(text, kind) {
            Some(value) => Ok((*comparison, value, short(text))),
            None => Err(format!(
                "column {name} of type {kind} cannot be compared with {}. A range needs a number, \
                 date or timestamp of the column's type",
                short(text)
            )),
        });
        let limit = limit.transpose()?;
        Ok(Test { leaf: Leaf::new(field, name, kind, self.path.len() > 1), limit })
    }
}

/// A term for a column of a certain table.
pub struct Test {
    pub leaf: Leaf,
    /// The comparison, and the constant with its text.
    limit: Option<(Comparison, Value, String)>,
}

impl Test {
    pub fn not_null(leaf: &Leaf) -> Self {
        Self { leaf: leaf.clone(), limit: None }
    }

    /// Returns whether all rows pass, if their statistics tell. NULL and NaN pass each comparison.
    pub fn passes(&self, rows: &Spread) -> Option<bool> {
        match self.sides(rows) {
            [Some(false), _] | [_, Some(false)] => Some(false),
            [low, high] => low.and(high),
        }
    }

    /// Returns the statistic that breaks the test, such as `min(amount) = -5`.
    pub fn breach(&self, rows: &Spread) -> Option<String> {
        let Leaf { name, kind, .. } = &self.leaf;
        let (what, bound) = match self.sides(rows) {
            _ if self.limit.is_none() => return Some(format!("nulls({name}) = {}", rows.nulls?)),
            [Some(false), _] => ("min", rows.min),
            _ => ("max", rows.max),
        };
        Some(format!("{what}({name}) = {}", bound?.json(kind)?))
    }

    /// Returns whether the lowest and the highest value pass.
    fn sides(&self, rows: &Spread) -> [Option<bool>; 2] {
        let Some((comparison, limit, _)) = self.limit else {
            return [rows.nulls.map(|nulls| nulls == 0); 2];
        };
        match comparison {
            _ if !rows.has_values => [Some(true); 2],
            Greater => [rows.min.map(|min| min > limit), Some(true)],
            GreaterOrEqual => [rows.min.map(|min| min >= limit), Some(true)],
            Less => [Some(true), rows.max.map(|max| max < limit)],
            LessOrEqual => [Some(true), rows.max.map(|max| max <= limit)],
            _ => [rows.min.map(|min| min >= limit), rows.max.map(|max| max <= limit)],
        }
    }

    /// Returns whether the failing rows among `rows` may all be copies of `older` rows.
    pub fn may_stem_from(&self, rows: &Spread, older: &Spread) -> bool {
        if self.limit.is_none() {
            return older.nulls.is_none() || older.nulls >= rows.nulls;
        }
        let [low, high] = self.sides(rows).map(|passes| passes != Some(false));
        older.has_values
            && (low || older.min.is_none() || older.min <= rows.min)
            && (high || older.max.is_none() || older.max >= rows.max)
    }
}

impl fmt::Display for Test {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match &self.limit {
            None => write!(f, "{} IS NOT NULL", self.leaf.name),
            Some((how, _, text)) => write!(f, "{} {} {text}", self.leaf.name, how.keyword()),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_stored_condition_keeps_its_comment_without_a_blank() {
        let plain = parse("amount >= 0");
        assert!(plain.is_ok());
        assert_eq!(parse("amount >= 0 --cents"), plain);
    }
}
