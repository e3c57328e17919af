//! Constraints on a scan, and findings of a check.

use crate::codec;
use crate::value::Value;

/// A condition on the rows of a scan. A wanted row fulfils all constraints of the scan.
#[derive(Debug, Clone, PartialEq)]
pub struct Constraint {
    /// The position of the column in the relation, from 0.
    pub column: u32,
    /// The comparison of the column with the value.
    pub operator: Operator,
    /// The value, never NULL.
    pub value: Value,
}
codec!(struct Constraint { column, operator, value });

impl Constraint {
    /// The column of a constraint that tells a service which columns a statement uses. Its value is
    /// a [`Value::UInt`] with a bit for each column; the highest also stands for all later ones. No
    /// table has this column, so the SDKs before release 0.7.0 ignore the constraint.
    pub const USED_COLUMNS: u32 = u32::MAX;
}

/// A comparison of a column with a value.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Operator {
    /// Equal. Text compares without regard to ASCII case.
    Eq,
    /// Less.
    Lt,
    /// Less or equal.
    Le,
    /// Greater.
    Gt,
    /// Greater or equal.
    Ge,
}
codec!(enum Operator { 0 = Eq, 1 = Lt, 2 = Le, 3 = Gt, 4 = Ge });

/// A contradiction in a stored state.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Finding {
    /// The severity.
    pub severity: Severity,
    /// The key to which the finding refers; may be empty.
    pub key: Vec<u8>,
    /// A description of the problem.
    pub note: String,
}
codec!(struct Finding { severity, key, note });

/// The severity of a finding.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Severity {
    /// Informational.
    Notice,
    /// The state contradicts itself. If the check is part of an activation, the activation is
    /// rejected.
    Error,
}
codec!(enum Severity { 0 = Notice, 1 = Error });
