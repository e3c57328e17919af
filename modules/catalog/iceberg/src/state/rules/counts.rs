//! Counts the objections of each binding.
//!
//! A command counts its own warnings. A refused request has no command, so its evaluation names an
//! [epilogue](quorate_guest::requests::end_with), which becomes the command [`Refused`].

use quorate_guest::requests::end_with;
use quorate_guest::{Context, Failure, ReadStore, Table, Tokens, WriteStore, codec, versioned};
use quorate_sql::quote_string;

use super::bindings::BINDINGS;
use crate::shared::keys::tag;

/// The counts by the name of the binding. A binding without objections has no row.
pub const OBJECTIONS: Table<String, Objections> = Table::new(tag::OBJECTIONS);
/// The first words of the epilogue, and its last word for a rule that gave no verdict.
const STATEMENT: &str = "COUNT REFUSAL BY";
const FAILED: &str = "FAILED";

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
pub struct Refused {
    /// The name of a binding, or the switch of a built-in rule.
    pub rule: String,
    /// True if the rule gave no verdict.
    pub has_failed: bool,
}
codec!(struct Refused { rule, has_failed });

impl Refused {
    /// Names the epilogue that counts the refusal, if the rule is a binding.
    pub fn announce(&self, store: &dyn ReadStore) {
        if BINDINGS.contains(store, &self.rule) {
            let failed = if self.has_failed { FAILED } else { "" };
            end_with(store, &format!("{STATEMENT} {} {failed}", quote_string(&self.rule)));
        }
    }

    /// Withdraws the epilogue, because the client will not get the refusal.
    pub fn withdraw(store: &dyn ReadStore) {
        end_with(store, "");
    }

    /// Reads the epilogue. Returns `None` for another statement, or another caller than the host.
    ///
    /// # Errors
    /// Fails if the statement is invalid.
    pub fn parse(context: &Context, text: &str) -> Result<Option<Self>, Failure> {
        let mut tokens = Tokens::new(text);
        if context.caller.id != quorate_guest::Caller::HOST.id || !tokens.accept(STATEMENT) {
            return Ok(None);
        }
        let refused = Self { rule: tokens.string()?, has_failed: tokens.accept(FAILED) };
        tokens.end().map(|()| Some(refused))
    }

    /// Counts the refusal.
    pub fn apply(&self, context: &Context, store: &mut dyn WriteStore) {
        let counted = if self.has_failed { Counted::Failure } else { Counted::Refusal };
        count(store, &self.rule, counted, context.time_us);
    }
}
