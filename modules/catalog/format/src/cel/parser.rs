//! Builds the tree of an expression.

use super::lexer::{self, Token};
use super::pattern::Pattern;
use super::tree::{Access, ExpressionNode, Fold, NodeKind};
use super::value::{ExpressionValue, Text};
use super::{Error, Result, functions};

/// The depth of brackets and operands, and the height of a tree. The module has a small stack.
const DEPTH_MAX: usize = 48;
/// The number of lists, maps and loops. Each can make a value one level deeper.
const COLLECTIONS_MAX: usize = 100;

pub(super) fn parse(text: &str) -> Result<ExpressionNode> {
    let next = lexer::token(text, 0)?;
    let mut parser =
        ExpressionParser { text, shared: text.into(), next, depth: 0, height: 0, collections: 0 };
    let root = parser.expression()?;
    match parser.next.text {
        "" => Ok(root),
        _ => Err(parser.expected("an operator")),
    }
}

struct ExpressionParser<'a> {
    text: &'a str,
    /// The copy of the text to which the tree refers.
    shared: Text,
    next: Token<'a>,
    /// The number of open calls of `nested`.
    depth: usize,
    /// The greatest height of a tree that the innermost of these calls has built.
    height: usize,
    collections: usize,
}

impl<'a> ExpressionParser<'a> {
    fn expression(&mut self) -> Result<ExpressionNode> {
        self.nested(|parser| {
            let (condition, at) = (parser.binary(0)?, parser.next.at);
            if !parser.accept("?")? {
                return Ok(condition);
            }
            let then = parser.nested(|parser| parser.binary(0))?;
            parser.expect(":")?;
            let otherwise = parser.expression()?;
            parser.parent(at, NodeKind::Choice(Box::new([condition, then, otherwise])))
        })
    }

    /// Parses operands and the operators whose precedence is above `floor`.
    fn binary(&mut self, floor: u8) -> Result<ExpressionNode> {
        let mut left = self.unary()?;
        while precedence(self.next.text) > floor {
            let Token { at, text, .. } = self.advance()?;
            let operand = |parser: &mut Self| parser.binary(precedence(text));
            let mut terms = vec![left, self.nested(operand)?];
            let kind = if matches!(text, "&&" | "||") {
                while self.accept(text)? {
                    terms.push(self.nested(operand)?);
                }
                NodeKind::Chain { decisive: text == "||", terms }
            } else {
                call(text, false, terms)?
            };
            left = self.parent(at, kind)?;
        }
        Ok(left)
    }

    fn unary(&mut self) -> Result<ExpressionNode> {
        if matches!(self.next.text, "!" | "-") {
            let Token { at, text, .. } = self.advance()?;
            let operand = self.nested(Self::unary)?;
            return self.parent(at, call(text, false, vec![operand])?);
        }
        let mut node = self.primary()?;
        while matches!(self.next.text, "." | "[") {
            node = self.suffix(node)?;
        }
        Ok(node)
    }

    /// Parses a member, an index or a method of a value.
    fn suffix(&mut self, of: ExpressionNode) -> Result<ExpressionNode> {
        let is_index = self.advance()?.text == "[";
        let access = if self.accept("?")? { Access::Optional } else { Access::Needed };
        let at = self.next.at;
        let key = if is_index {
            self.closed("]")?
        } else {
            let name = self.name("the name of a member")?;
            if access == Access::Needed && self.accept("(")? {
                let kind = self.method(of, &name).map_err(|error| error.at(at))?;
                return self.parent(at, kind);
            }
            ExpressionNode { at, kind: NodeKind::Literal(ExpressionValue::Text(name)) }
        };
        self.parent(at, NodeKind::Member { of: of.into(), key: key.into(), access })
    }

    fn method(&mut self, of: ExpressionNode, name: &str) -> Result<NodeKind> {
        let fold = match name {
            "all" => Fold::All,
            "exists" => Fold::Exists,
            "exists_one" => Fold::ExistsOne,
            "filter" => Fold::Filter,
            "map" => Fold::Map,
            "matches" => {
                let pattern = self.closed(")")?.text().cloned().map(Pattern::new);
                let pattern = pattern.ok_or_else(|| Error::new("the pattern must be a literal"))?;
                return Ok(NodeKind::Matches(of.into(), pattern.into()));
            }
            _ => {
                let mut arguments = self.items(")", Self::expression)?;
                arguments.insert(0, of);
                return call(name, true, arguments);
            }
        };
        let variable = self.name("the name of a variable")?;
        self.expect(",")?;
        Ok(NodeKind::Loop { fold, over: of.into(), variable, body: self.closed(")")?.into() })
    }

    fn primary(&mut self) -> Result<ExpressionNode> {
        let at = self.next.at;
        let kind = if let Some(value) = self.next.literal.take() {
            self.advance()?;
            NodeKind::Literal(value)
        } else if self.accept("(")? {
            return self.closed(")");
        } else if self.accept("[")? {
            NodeKind::List(self.items("]", Self::expression)?)
        } else if self.accept("{")? {
            NodeKind::Map(
                self.items("}", |parser| Ok((parser.closed(":")?, parser.expression()?)))?,
            )
        } else {
            let name = self.name("a value")?;
            match self.accept("(")? {
                true => self.function(&name).map_err(|error| error.at(at))?,
                false => NodeKind::Name(name),
            }
        };
        self.parent(at, kind)
    }

    fn function(&mut self, name: &str) -> Result<NodeKind> {
        if name != "has" {
            return call(name, false, self.items(")", Self::expression)?);
        }
        match self.closed(")")?.kind {
            NodeKind::Member { of, key, .. } => {
                Ok(NodeKind::Member { of, key, access: Access::Tested })
            }
            _ => Err(Error::new("has takes a member, as in has(a.b)")),
        }
    }

    /// Parses an expression and the symbol after it.
    fn closed(&mut self, end: &str) -> Result<ExpressionNode> {
        let node = self.expression()?;
        self.expect(end).map(|()| node)
    }

    /// Parses items with commas between them, and the symbol after them.
    fn items<T>(&mut self, end: &str, item: fn(&mut Self) -> Result<T>) -> Result<Vec<T>> {
        let mut items = Vec::new();
        while self.next.text != end {
            items.push(item(self)?);
            if !self.accept(",")? {
                break;
            }
        }
        self.expect(end).map(|()| items)
    }

    fn nested(
        &mut self,
        part: impl FnOnce(&mut Self) -> Result<ExpressionNode>,
    ) -> Result<ExpressionNode> {
        if self.depth == DEPTH_MAX {
            return Err(too_deep(self.next.at));
        }
        let beside = std::mem::take(&mut self.height);
        self.depth += 1;
        let node = part(self);
        self.depth -= 1;
        self.height = self.height.max(beside);
        node
    }

    /// Returns a node above those that were parsed last.
    fn parent(&mut self, at: usize, kind: NodeKind) -> Result<ExpressionNode> {
        self.height += 1;
        self.collections += usize::from(matches!(
            kind,
            NodeKind::List(_) | NodeKind::Map(_) | NodeKind::Loop { .. }
        ));
        if self.collections > COLLECTIONS_MAX {
            let text = format!("an expression has at most {COLLECTIONS_MAX} lists, maps and loops");
            return Err(Error::new(text).at(at));
        }
        if self.height > DEPTH_MAX { Err(too_deep(at)) } else { Ok(ExpressionNode { at, kind }) }
    }

    fn name(&mut self, wanted: &str) -> Result<Text> {
        let is_word = self.next.text.starts_with(|c: char| c.is_ascii_alphabetic() || c == '_');
        if !is_word || self.next.literal.is_some() {
            return Err(self.expected(wanted));
        }
        let Token { at, text, .. } = self.advance()?;
        Ok(self.shared.part(&self.shared[at..at + text.len()]))
    }

    fn advance(&mut self) -> Result<Token<'a>> {
        let next = lexer::token(self.text, self.next.at + self.next.text.len())?;
        Ok(std::mem::replace(&mut self.next, next))
    }

    fn accept(&mut self, symbol: &str) -> Result<bool> {
        if self.next.text == symbol { self.advance().map(|_| true) } else { Ok(false) }
    }

    fn expect(&mut self, symbol: &str) -> Result<()> {
        if self.accept(symbol)? { Ok(()) } else { Err(self.expected(&format!("'{symbol}'"))) }
    }

    fn expected(&self, wanted: &str) -> Error {
        let in_cel = match &*self.next.text.to_ascii_uppercase() {
            "=" | "IS" => "== or !=",
            "AND" | "&" => "&&",
            "OR" | "|" => "||",
            "IN" | "NOT" => "a in [b, c] or !(a in [b, c])",
            "LIKE" => "a.matches('pattern')",
            _ => return Error::new(format!("expected {wanted}")).at(self.next.at),
        };
        Error::new(format!("the language is CEL, not SQL: write {in_cel}")).at(self.next.at)
    }
}

/// Returns the precedence of a binary operator, or 0 for another token.
fn precedence(token: &str) -> u8 {
    match token {
        "||" => 1,
        "&&" => 2,
        "==" | "!=" | "<" | "<=" | ">" | ">=" | "in" => 3,
        "+" | "-" => 4,
        "*" | "/" | "%" => 5,
        _ => 0,
    }
}

fn call(name: &str, is_method: bool, arguments: Vec<ExpressionNode>) -> Result<NodeKind> {
    Ok(NodeKind::Call { name: functions::find(name, is_method)?, arguments })
}

fn too_deep(at: usize) -> Error {
    Error::new(format!("an expression has at most {DEPTH_MAX} levels")).at(at)
}
