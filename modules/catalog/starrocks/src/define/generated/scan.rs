//! Finds the columns and calls in the tokens of an expression, without a grammar.
//!
//! Operands and operators take turns. A name in the place of an operand is a column unless it is a
//! function, a keyword or the parameter of a lambda function.

use quorate_sql::{TimeUnit, Token, TokenKind, data_type};

use super::has;
use crate::define::Columns;
use crate::model::Column;
use crate::shared::names::fold;

/// The reserved words after which an operand follows.
const RESERVED: &str = "AND BETWEEN CASE DISTINCT ELSE FOR FROM IN IS LIKE NOT OR THEN WHEN";
/// The other words after which an operand follows. A column can have such a name.
const OPERATORS: &str = "BINARY BOTH DIV INTERVAL LEADING MATCH MOD REGEXP RLIKE TRAILING XOR";
/// The words that are operands, unless a column has that name.
const CONSTANTS: &str = "CEIL CURRENT_DATE CURRENT_ROLE CURRENT_TIME CURRENT_TIMESTAMP CURRENT_USER \
    FLOOR LOCALTIME LOCALTIMESTAMP SIGNED UNSIGNED";
/// The functions whose first argument is a unit of time.
const WITH_UNIT: &str = "EXTRACT TIMESTAMPADD TIMESTAMPDIFF";

/// Something that an expression uses.
pub enum Use<'t, 'c> {
    /// A column of the table.
    Column(Token<'t>, &'c Column),
    /// A name in the place of a column that the table does not have.
    Unknown(Token<'t>),
    /// A function.
    Call(Token<'t>),
    /// Other rows, through a window or a query.
    Rows,
}

/// Returns the position of the bracket that closes the one with which the tokens begin: `(` or `<`.
pub fn closing(tokens: &[Token<'_>]) -> Option<usize> {
    let first = tokens.first()?.text;
    let (_, last) = [("(", ")"), ("<", ">")].into_iter().find(|pair| pair.0 == first)?;
    let mut open = 0;
    tokens.iter().position(|token| {
        open += i32::from(token.text == first) - i32::from(token.text == last);
        open == 0
    })
}

/// Returns what an expression uses, in the order of its text.
pub fn uses<'t, 'c>(tokens: &[Token<'t>], columns: &Columns<'c>) -> Vec<Use<'t, 'c>> {
    let mut scan =
        Scan { tokens, columns, at: 0, depth: 0, parameters: Vec::new(), uses: Vec::new() };
    let mut wants_operand = true;
    while let Some(&token) = tokens.get(scan.at) {
        scan.at += 1;
        wants_operand = match token.kind {
            TokenKind::Word | TokenKind::Quoted => scan.name(token, wants_operand),
            TokenKind::String | TokenKind::Number => false,
            TokenKind::Symbol | TokenKind::Other => scan.symbol(token.text, wants_operand),
        };
    }
    scan.uses
}

struct Scan<'a, 't, 'c> {
    tokens: &'a [Token<'t>],
    columns: &'a Columns<'c>,
    /// The position of the next token.
    at: usize,
    /// The number of open brackets.
    depth: usize,
    /// The lower-case parameters of the lambda functions that have not ended, each with its depth.
    parameters: Vec<(String, usize)>,
    uses: Vec<Use<'t, 'c>>,
}

impl<'t> Scan<'_, 't, '_> {
    fn text(&self, ahead: usize) -> &'t str {
        self.tokens.get(self.at + ahead).map_or("", |token| token.text)
    }

    fn is_kind(&self, ahead: usize, kinds: [TokenKind; 2]) -> bool {
        self.tokens.get(self.at + ahead).is_some_and(|token| kinds.contains(&token.kind))
    }

    /// Reads a symbol. Returns whether an operand follows.
    fn symbol(&mut self, symbol: &str, wants_operand: bool) -> bool {
        match symbol {
            "(" if self.parameter_list() => return true,
            "(" | "[" | "{" => self.depth += 1,
            ")" | "]" | "}" | "," => {
                self.parameters.retain(|(_, depth)| *depth < self.depth);
                self.depth = self.depth.saturating_sub(usize::from(symbol != ","));
                return symbol == ",";
            }
            // A field of a struct, or a variable.
            "." | "@" | "@@" if symbol != "." || !wants_operand => {
                self.at += 1;
                return false;
            }
            _ => {}
        }
        true
    }

    /// Reads `a, b) ->` if it follows.
    fn parameter_list(&mut self) -> bool {
        let is_name = |at: &usize| self.is_kind(*at, [TokenKind::Word, TokenKind::Quoted]);
        let mut names = (0..).step_by(2).take_while(is_name);
        let Some(last) = names.find(|at| self.text(at + 1) != ",") else { return false };
        let is_path = last == 0 && self.is_kind(3, [TokenKind::String; 2]);
        if (self.text(last + 1), self.text(last + 2)) != (")", "->") || is_path {
            return false;
        }
        let names = self.tokens[self.at..=self.at + last].iter().step_by(2);
        self.parameters.extend(names.map(|name| (fold(&name.value()), self.depth)));
        self.at += last + 3;
        true
    }

    /// Reads a name or a keyword. Returns whether an operand follows.
    fn name(&mut self, token: Token<'t>, wants_operand: bool) -> bool {
        if has("OVER", &token) && !wants_operand || has("SELECT", &token) {
            self.uses.push(Use::Rows);
        }
        if token.is_word("AS") {
            // The type of a `CAST` has no operands.
            self.at += 1;
            self.at +=
                closing(self.tokens.get(self.at..).unwrap_or_default()).map_or(0, |at| at + 1);
            return false;
        }
        if has(RESERVED, &token) || !wants_operand {
            return has(RESERVED, &token) || has(OPERATORS, &token);
        }
        if has("NULL TRUE FALSE", &token) {
            return false;
        }
        if self.text(0) == "(" {
            self.uses.push(Use::Call(token));
            if has(WITH_UNIT, &token) {
                (self.at, self.depth) = (self.at + 2, self.depth + 1);
            }
            return !has(WITH_UNIT, &token);
        }
        // Such as `DATE '2024-01-01'` and `INTERVAL 1`.
        self.is_kind(0, [TokenKind::String, TokenKind::Number]) || self.operand(token)
    }

    /// Reads a name that may be a column. Returns whether an operand follows.
    fn operand(&mut self, token: Token<'t>) -> bool {
        let name = fold(&token.value());
        let column = self.columns.get(&name);
        // After a column, `-> 'text'` is a path in JSON.
        let is_parameter = self.parameters.iter().any(|(parameter, _)| *parameter == name);
        let is_path = (column.is_some() || is_parameter) && self.is_kind(1, [TokenKind::String; 2]);
        if self.text(0) == "->" && !is_path {
            self.parameters.push((name, self.depth));
            return false;
        }
        match column {
            _ if is_parameter => {}
            Some(column) => self.uses.push(Use::Column(token, column)),
            // The name of the table or database before a column.
            None if self.text(0) == "." => return true,
            None if has(OPERATORS, &token) => return true,
            None if has("ARRAY MAP STRUCT", &token) => {
                self.at += closing(&self.tokens[self.at..]).map_or(0, |at| at + 1);
            }
            None if is_keyword(&token) => {}
            None => self.uses.push(Use::Unknown(token)),
        }
        false
    }
}

/// Returns whether a word is a constant, a unit of time or a type.
fn is_keyword(token: &Token<'_>) -> bool {
    let is_unit = TimeUnit::ALL.iter().any(|unit| token.is_word(unit.keyword()));
    is_unit || has(CONSTANTS, token) || data_type(token.text).is_ok()
}
