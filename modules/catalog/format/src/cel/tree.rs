//! The tree of an expression.

use super::pattern::Pattern;
use super::value::{Text, Value};

/// A part of an expression.
pub(super) struct Node {
    /// The offset of the name, operator or literal, in bytes.
    pub at: usize,
    pub kind: Kind,
}

pub(super) enum Kind {
    Literal(Value),
    /// A variable. After the check, this is the key of a member of the document.
    Name(Text),
    /// The variable of the loop at this depth. The check makes it of a name.
    Local(usize),
    List(Vec<Node>),
    Map(Vec<(Node, Node)>),
    /// `of.key` or `of[key]`.
    Member {
        of: Box<Node>,
        key: Box<Node>,
        access: Access,
    },
    /// A function or an operator. The receiver of a method is the first argument.
    Call {
        name: &'static str,
        arguments: Vec<Node>,
    },
    Matches(Box<Node>, Box<Pattern>),
    /// A chain of `||` if `decisive` is true, otherwise of `&&`.
    Chain {
        decisive: bool,
        terms: Vec<Node>,
    },
    /// `a ? b : c`.
    Choice(Box<[Node; 3]>),
    /// `over.all(variable, body)` and its like.
    Loop {
        fold: Fold,
        over: Box<Node>,
        variable: Text,
        body: Box<Node>,
    },
}

/// The treatment of a missing member.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Access {
    /// The evaluation fails.
    Needed,
    /// The result is an optional without a value.
    Optional,
    /// The result is false, as in `has(of.key)`.
    Tested,
}

/// The kind of a loop.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Fold {
    All,
    Exists,
    ExistsOne,
    Filter,
    Map,
}

impl Node {
    /// Returns the value of a literal string.
    pub fn text(&self) -> Option<&Text> {
        match &self.kind {
            Kind::Literal(Value::Text(text)) => Some(text),
            _ => None,
        }
    }
}
