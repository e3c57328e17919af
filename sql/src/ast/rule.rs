//! Statements about commit rules.

use crate::ast::{DatabaseName, ObjectName, Property};

/// A statement about commit rules. A *binding* has a name, and lets a rule judge the changes in a
/// catalog, database or table.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum RuleStatement {
    /// `CREATE COMMIT RULE [IF NOT EXISTS] name USING .. [WARN]`.
    Create {
        /// The name of the binding.
        name: String,
        /// True if a binding with this name is no error.
        if_not_exists: bool,
        /// The rule, its place and its settings.
        using: RuleUse,
        /// True if the rule warns and does not refuse.
        warns: bool,
    },
    /// `ALTER COMMIT RULE name [USING 'rule'] [PROPERTIES (..)] [WARN | REFUSE]`.
    Alter {
        /// The name of the binding.
        name: String,
        /// The new rule.
        rule: Option<String>,
        /// The settings that change.
        properties: Vec<Property>,
        /// True for `WARN`, false for `REFUSE`.
        warns: Option<bool>,
    },
    /// `DROP COMMIT RULE [IF EXISTS] name`.
    Drop {
        /// The name of the binding.
        name: String,
        /// True if a missing binding is no error.
        if_exists: bool,
    },
    /// `SHOW COMMIT RULES [FROM catalog]`.
    Show {
        /// The catalog; `None` for all.
        catalog: Option<String>,
    },
    /// `CHECK COMMIT RULE name [ON ..]`.
    Check {
        /// The name of a binding, or the property of a built-in rule.
        name: String,
        /// The place to which the check is limited.
        on: Option<RuleTarget>,
    },
    /// `CHECK COMMIT RULE [name] USING ..`. The name is ignored.
    Try(RuleUse),
}

/// `USING 'rule' ON .. [PROPERTIES (..)]`. The form `ON .. CHECK (expression) [MESSAGE '..']` is
/// short for the rule [`Self::CEL`] with these two settings, also in `ALTER COMMIT RULE`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct RuleUse {
    /// The rule, such as `needs-owner@1.0.0`.
    pub rule: String,
    /// The place whose changes it judges.
    pub on: RuleTarget,
    /// The settings of the rule.
    pub properties: Vec<Property>,
}

impl RuleUse {
    /// The rule that evaluates an expression.
    pub const CEL: &str = "cel";
    /// The setting with the expression.
    pub const CHECK: &str = "check";
    /// The setting with the reason for a refusal.
    pub const MESSAGE: &str = "message";
}

/// The place whose changes a rule judges.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum RuleTarget {
    /// `CATALOG name`.
    Catalog(String),
    /// `DATABASE name`.
    Database(DatabaseName),
    /// `TABLE name`, which may be a view.
    Table(ObjectName),
}
