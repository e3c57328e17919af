//! The types of a document and of the parts of an expression.

use std::fmt;
use std::rc::Rc;

/// The keys of an object with their shapes. An expression writes `-` in a key as `_`.
pub type ObjectMembers = &'static [(&'static str, Shape)];

/// The type of a part of a document. Each part may also be null or absent.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Shape {
    /// A value whose type only the evaluation knows.
    Any,
    Bool,
    Int,
    Text,
    /// One of these strings.
    Word(&'static [&'static str]),
    List(&'static Shape),
    /// An object with any keys.
    Map(&'static Shape),
    Object(ObjectMembers),
}

#[derive(Clone, PartialEq, Eq)]
pub(super) enum ExpressionType {
    Any,
    Bool,
    Int,
    Double,
    /// A string, with its possible values if these are known.
    Text(&'static [&'static str]),
    Time,
    Duration,
    List(Rc<ExpressionType>),
    Map(Rc<ExpressionType>),
    Optional(Rc<ExpressionType>),
    Object(ObjectMembers),
}

impl ExpressionType {
    pub const TEXT: Self = Self::Text(&[]);

    /// Returns the type that has the values of both, unless the types contradict each other.
    pub fn join(&self, other: &Self) -> Option<Self> {
        Some(match (self, other) {
            (Self::Optional(a), Self::Optional(b)) => Self::Optional(a.join(b)?.into()),
            (Self::Optional(_), _) | (_, Self::Optional(_)) => return None,
            (Self::Any, _) | (_, Self::Any) => Self::Any,
            (Self::Text(_), Self::Text(_)) => Self::TEXT,
            (Self::List(a), Self::List(b)) => Self::List(a.join(b)?.into()),
            (Self::Map(a), Self::Map(b)) => Self::Map(a.join(b)?.into()),
            _ => return (self == other).then(|| self.clone()),
        })
    }

    pub fn fits(&self, other: &Self) -> bool {
        self.join(other).is_some()
    }
}

impl From<&Shape> for ExpressionType {
    fn from(shape: &Shape) -> Self {
        match *shape {
            Shape::Any => Self::Any,
            Shape::Bool => Self::Bool,
            Shape::Int => Self::Int,
            Shape::Text => Self::TEXT,
            Shape::Word(words) => Self::Text(words),
            Shape::List(item) => Self::List(Rc::new(item.into())),
            Shape::Map(item) => Self::Map(Rc::new(item.into())),
            Shape::Object(members) => Self::Object(members),
        }
    }
}

impl fmt::Display for ExpressionType {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Self::Any => "dyn",
            Self::Bool => "bool",
            Self::Int => "int",
            Self::Double => "double",
            Self::Text(_) => "string",
            Self::Time => "timestamp",
            Self::Duration => "duration",
            Self::Object(_) => "object",
            Self::List(item) => return write!(f, "list({item})"),
            Self::Map(item) => return write!(f, "map(string, {item})"),
            Self::Optional(item) => return write!(f, "optional({item})"),
        })
    }
}
