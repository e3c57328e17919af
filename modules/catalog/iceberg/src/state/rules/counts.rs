//! Counts the *objections* of each commit rule that `CREATE COMMIT RULE` has bound: its refusals,
//! its warnings, and its failures to give a verdict. Built-in rules have no counts.
//!
//! A command counts its own warnings. [`refusals`](super::refusals) counts the rest.
//!
//! A *binding* is what that statement creates. The *switch* of a built-in rule is its property.

use quorate_guest::{Context, Table, WriteStore, codec, versioned};

use super::bindings::BINDINGS;
use crate::shared::keys::tag;

/// The counts by the name of the binding. A binding without objections has no row.
pub const OBJECTIONS: Table<String, Objections> = Table::new(tag::OBJECTIONS);

/// The objections of a binding since its creation.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Objections {
    pub refusals: u64,
    pub warnings: u64,
    /// The changes on which the rule gave no verdict, whether they have passed or not.
    pub failures: u64,
    /// The time of the last objection.
    pub last_us: Option<u64>,
}
versioned!(struct Objections { 1 = { refusals, warnings, failures, last_us } });

/// The kind of an objection.
#[derive(Clone, Copy)]
pub enum Counted {
    Refusal,
    Warning,
    Failure,
}

/// Counts an objection, if `rule` is the name of a binding.
pub fn count(store: &mut dyn WriteStore, rule: &String, counted: Counted, time_us: u64) {
    if !BINDINGS.contains(store, rule) {
        return;
    }

    let mut counts = OBJECTIONS.get(store, rule).unwrap_or_default();
    match counted {
        Counted::Refusal => counts.refusals += 1,
        Counted::Warning => counts.warnings += 1,
        Counted::Failure => counts.failures += 1,
    }
    OBJECTIONS.put(store, rule, &Objections { last_us: Some(time_us), ..counts });
}

/// The refusal of a request by a rule.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct RefusalCount {
    /// The name of a binding, or the switch of a built-in rule.
    pub rule: String,
    /// True if the rule gave no verdict.
    pub has_failed: bool,
}
codec!(struct RefusalCount { rule, has_failed });

impl RefusalCount {
    /// Counts the refusal.
    pub fn apply(&self, context: &Context, store: &mut dyn WriteStore) {
        let counted = if self.has_failed { Counted::Failure } else { Counted::Refusal };
        count(store, &self.rule, counted, context.time_us);
    }
}
