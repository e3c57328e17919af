//! The tree of an expression.

use super::pattern::Pattern;
use super::value::{ExpressionValue, Text};

/// A part of an expression.
pub(super) struct ExpressionNode {
    /// The offset of the name, operator or literal, in bytes.
    pub at: usize,
    pub kind: NodeKind,
}

pub(super) enum NodeKind {
    Literal(ExpressionValue),
    /// A variable. After the check, this is the key of a member of the document.
    Name(Text),
    /// The variable of the loop at this depth. The check makes it of a name.
    Local(usize),
    List(Vec<ExpressionNode>),
    Map(Vec<(ExpressionNode, ExpressionNode)>),
    /// `of.key` or `of[key]`.
    Member {
        of: Box<ExpressionNode>,
        key: Box<ExpressionNode>,
        access: Access,
    },
    /// A function or an operator. The receiver of a method is the first argument.
    Call {
        name: &'static str,
        arguments: Vec<ExpressionNode>,
    },
    Matches(Box<ExpressionNode>, Box<Pattern>),
    /// A chain of `||` if `decisive` is true, otherwise of `&&`.
    Chain {
        decisive: bool,
        terms: Vec<ExpressionNode>,
    },
    /// `a ? b : c`.
    Choice(Box<[ExpressionNode; 3]>),
    /// `over.all(variable, body)` and its like.
    Loop {
        fold: Fold,
        over: Box<ExpressionNode>,
        variable: Text,
        body: Box<ExpressionNode>,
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

impl ExpressionNode {
    /// Returns the value of a literal string.
    pub fn text(&self) -> Option<&Text> {
        match &self.kind {
            NodeKind::Literal(ExpressionValue::Text(text)) => Some(text),
            _ => None,
        }
    }
}
