//! Closures in place of installed rules.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt;
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::sync::Arc;

use super::harness::Harness;
use crate::machine::Machine;
use crate::rules::{REASON_BYTES_MAX, Verdict};

type Judge = dyn Fn(&str, &[(String, String)]) -> Option<String> + Send + Sync;

#[derive(Clone)]
struct Rule(Arc<Judge>);

impl fmt::Debug for Rule {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.write_str("Rule")
    }
}

impl PartialEq for Rule {
    fn eq(&self, other: &Self) -> bool {
        Arc::ptr_eq(&self.0, &other.0)
    }
}

impl Eq for Rule {}

/// The installed rules of a [`MemoryStore`](super::MemoryStore), and those that are retained.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub(super) struct MemoryRules {
    installed: BTreeMap<String, Rule>,
    retained: BTreeSet<String>,
    /// The rules that were retained at the last savepoint.
    saved: BTreeSet<String>,
}

impl MemoryRules {
    pub(super) fn judge(&self, rule: &str, change: &str, settings: &[(String, String)]) -> Verdict {
        let Some(Rule(judge)) = self.installed.get(rule) else {
            return Verdict::Failed(not_installed(rule));
        };
        match catch_unwind(AssertUnwindSafe(|| judge(change, settings))) {
            Ok(None) => Verdict::Accepted,
            Ok(Some(mut reason)) => {
                reason.truncate(reason.floor_char_boundary(REASON_BYTES_MAX));
                Verdict::Refused(reason)
            }
            Err(_) => Verdict::Failed("the rule trapped".to_owned()),
        }
    }

    pub(super) fn retain(&mut self, rule: &str) -> Result<(), String> {
        if !self.installed.contains_key(rule) {
            return Err(not_installed(rule));
        }
        self.retained.insert(rule.to_owned());
        Ok(())
    }

    pub(super) fn release(&mut self, rule: &str) {
        self.retained.remove(rule);
    }

    pub(super) fn savepoint(&mut self) {
        self.saved.clone_from(&self.retained);
    }

    pub(super) fn roll_back(&mut self) {
        self.retained.clone_from(&self.saved);
    }
}

fn not_installed(rule: &str) -> String {
    format!("rule '{rule}' is not installed")
}

impl<M: Machine> Harness<M> {
    /// Installs `judge` as the rule `name@version`. It gets the change and the settings, and
    /// returns the reason of a refusal. A panic in it is a rule that traps.
    pub fn install_rule(
        &mut self,
        rule: &str,
        judge: impl Fn(&str, &[(String, String)]) -> Option<String> + Send + Sync + 'static,
    ) {
        let judge = Rule(Arc::new(judge));
        self.log.store.rules.installed.insert(rule.to_owned(), judge.clone());
        self.store.rules.installed.insert(rule.to_owned(), judge);
    }

    /// Uninstalls a rule unless it is retained. Returns whether it did.
    pub fn uninstall_rule(&mut self, rule: &str) -> bool {
        let rules = &mut self.store.rules;
        !rules.retained.contains(rule) && rules.installed.remove(rule).is_some()
    }

    /// Returns the rules that the machine [retains](crate::rules::retain), in order.
    pub fn retained_rules(&self) -> Vec<&str> {
        self.store.rules.retained.iter().map(String::as_str).collect()
    }
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used)]
    use crate::rules::{self, Verdict};
    use crate::testing::Harness;
    use crate::*;

    /// A machine whose command retains the rule `odd@1.0.0` if the rule accepts the command's text.
    /// The empty text releases it.
    struct Asking;

    impl Machine for Asking {
        type Command = String;

        fn describe() -> Description {
            Description::new("asking", "1.0.0", 1)
        }

        fn evaluate(
            _: &Session,
            _: &Context,
            store: &dyn ReadStore,
            _: Request<'_>,
            _: &[Document],
        ) -> Result<Evaluation<String>, Failure> {
            let verdict = rules::judge(store, "odd@1.0.0", "1", &[]);
            Ok(Evaluation::Reply(Reply::affected(u64::from(verdict == Verdict::Accepted))))
        }

        fn apply(_: &Context, store: &mut dyn WriteStore, text: String) -> Result<Reply, Failure> {
            if text.is_empty() {
                rules::release(store, "odd@1.0.0");
                return Ok(Reply::done());
            }
            rules::retain(store, "odd@1.0.0").map_err(|why| Failure::of(errors::OTHER, why))?;
            match rules::judge(store, "odd@1.0.0", &text, &[]) {
                Verdict::Accepted => Ok(Reply::done()),
                verdict => Err(Failure::of(errors::OTHER, format!("{verdict:?}"))),
            }
        }
    }

    #[test]
    fn a_rule_judges_and_is_retained_only_by_a_command_that_succeeds() {
        let mut asking = Harness::<Asking>::new();
        let refusal = |asking: &mut Harness<Asking>, text: &str| {
            asking.apply(&text.to_owned()).unwrap_err().message
        };
        assert_eq!(refusal(&mut asking, "1"), "rule 'odd@1.0.0' is not installed");
        asking.install_rule("odd@1.0.0", |change, _| {
            change.parse::<u8>().unwrap().is_multiple_of(2).then(|| "even".to_owned())
        });
        assert_eq!(asking.text("ASK"), Ok(Reply::affected(1)));
        assert_eq!(refusal(&mut asking, "2"), "Refused(\"even\")");
        assert_eq!(refusal(&mut asking, "x"), "Failed(\"the rule trapped\")");
        assert!(asking.retained_rules().is_empty());
        asking.apply(&"1".to_owned()).unwrap();
        assert_eq!(asking.retained_rules(), ["odd@1.0.0"]);
        assert!(!asking.uninstall_rule("odd@1.0.0"));
        asking.apply(&String::new()).unwrap();
        assert!(asking.uninstall_rule("odd@1.0.0"));
        asking.assert_replays();
    }
}
