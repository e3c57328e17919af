//! The commit rules that a module can ask. This layer does not know how the state holds them, so
//! the caller of a module passes a lookup with the context.

use std::fmt::Debug;
use std::sync::Arc;

use super::abi::Verdict;
use super::call::EntryContext;
use super::call_error::Fault;
use super::commit_rule::{Settings, cut};
use super::module::{Code, Module};
use super::overlay::Overlay;
use crate::types::ModuleDigest;

/// Finds the rules in the state that a call of a module sees. Replicated calls depend on the
/// results of `find` and on their texts, so these must come from the log alone.
pub trait RuleLookup: Debug + Send + Sync {
    /// Returns the digest of the rule `name@version`.
    ///
    /// # Errors
    /// Returns the reason why it cannot be used in this way.
    fn find(&self, rule: &str, purpose: RuleUse) -> Result<ModuleDigest, String>;

    /// Returns a rule that `find` has returned, ready to run. `state` has its file.
    ///
    /// # Errors
    /// Fails if this frontend cannot run the rule, or has not compiled it yet.
    fn load(&self, digest: ModuleDigest, state: &Overlay) -> Result<Arc<Module>, Fault>;
}

/// The purpose for which a module names a rule.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum RuleUse {
    /// Run it.
    Judge,
    /// Keep it installed.
    Retain,
    /// Allow to uninstall it.
    Release,
}

/// A change that a call made to the rules which its module retains.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum RuleChange {
    /// The module keeps this rule installed.
    Retain(ModuleDigest),
    /// The module does not need this rule.
    Release(ModuleDigest),
}

impl EntryContext {
    fn find_rule(&self, rule: &str, purpose: RuleUse) -> Result<ModuleDigest, String> {
        match &self.rules {
            Some(rules) => rules.find(rule, purpose).map_err(cut),
            None => Err(cut(format!("rule '{rule}' is not installed"))),
        }
    }

    /// Returns the change that retains a rule, or the reason why the rule cannot be used.
    pub(super) fn retain(&self, rule: &str) -> Result<RuleChange, String> {
        self.find_rule(rule, RuleUse::Retain).map(RuleChange::Retain)
    }

    /// Returns the change that releases a rule, if the rule is installed.
    pub(super) fn release(&self, rule: &str) -> Option<RuleChange> {
        self.find_rule(rule, RuleUse::Release).ok().map(RuleChange::Release)
    }

    /// Runs a rule. Returns its verdict, and the fuel that the caller must pay.
    pub(super) fn judge(
        &self,
        state: &Overlay,
        rule: &str,
        change: &str,
        settings: Settings<'_>,
        fuel_left: u64,
    ) -> Result<(Verdict, u64), Fault> {
        let digest = match self.find_rule(rule, RuleUse::Judge) {
            Ok(digest) => digest,
            Err(reason) => return Ok((Verdict::Failed(reason), 0)),
        };
        let rules = self.rules.as_ref().expect("only a lookup finds a rule");
        match &rules.load(digest, state)?.code {
            Code::Rule(rule) => rule.judge(change, settings, fuel_left),
            Code::Native(rule) => Ok((rule.judge(change, settings), 0)),
            Code::Component(_) => Err(Fault(format!("'{rule}' was loaded as a module"))),
        }
    }
}
