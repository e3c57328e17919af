//! The condition of `SHOW .. WHERE`. [`Filter::matches`] evaluates it.

use crate::ast::{Literal, RelativeTime};

/// A condition on one row of a `SHOW`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Filter {
    /// `left operator right`.
    Compare {
        /// The left side.
        left: Operand,
        /// The operator.
        comparison: Comparison,
        /// The right side.
        right: Operand,
    },
    /// `operand [NOT] LIKE pattern`.
    Like {
        /// The operand to match.
        operand: Operand,
        /// True for `NOT LIKE`.
        negated: bool,
        /// The pattern, with wildcards and escapes as written.
        pattern: String,
    },
    /// `operand [NOT] IN (..)`.
    In {
        /// The operand to look up.
        operand: Operand,
        /// True for `NOT IN`.
        negated: bool,
        /// The list of constants.
        list: Vec<Literal>,
    },
    /// `operand IS [NOT] NULL`.
    IsNull {
        /// The operand to test.
        operand: Operand,
        /// True for `IS NOT NULL`.
        negated: bool,
    },
    /// A conjunction of at least two conditions.
    And(Vec<Filter>),
    /// A disjunction of at least two conditions.
    Or(Vec<Filter>),
    /// A negated condition.
    Not(Box<Filter>),
}

/// A side of a comparison.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Operand {
    /// A column of the answer. Of `a.b`, only `b` is kept.
    Column(String),
    /// A constant.
    Literal(Literal),
    /// A time that depends on the clock. Only the condition of `DROP PARTITIONS` has one.
    Time(RelativeTime),
}

keywords! {
    /// A comparison operator.
    Comparison {
        Equal = "=",
        /// `!=` means the same.
        NotEqual = "<>",
        Less = "<",
        LessOrEqual = "<=",
        Greater = ">",
        GreaterOrEqual = ">=",
    }
}
