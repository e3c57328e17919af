//! Follows the transaction that a script believes it has, which no frontend knows of.

use quorate_sql::{
    Assignment, HostStatement, Scope, SessionStatement, SetValue, host_statement, tokens,
};

/// The ways in which a script can expect a rollback or locks.
#[derive(Default)]
pub struct Transaction {
    has_begun: bool,
    has_locks: bool,
    is_autocommit_off: bool,
}

impl Transaction {
    pub fn is_open(&self) -> bool {
        self.has_begun || self.has_locks || self.is_autocommit_off
    }

    /// Notes the effect of a statement that has succeeded.
    pub fn follow(&mut self, text: &str) {
        let Ok(Some(HostStatement::Session(statement))) = host_statement(text) else { return };
        match statement {
            SessionStatement::Begin(_) => (self.has_begun, self.has_locks) = (true, false),
            SessionStatement::Commit(end) | SessionStatement::Rollback(end) => {
                self.has_begun = end.chain;
            }
            SessionStatement::LockTables => {
                let all = tokens(text).unwrap_or_default();
                self.has_locks = all.first().is_some_and(|first| first.is_word("LOCK"));
            }
            SessionStatement::Set(assignments) => {
                if let Some(is_on) = assignments.iter().rev().find_map(autocommit_of) {
                    self.is_autocommit_off = !is_on;
                }
            }
            _ => {}
        }
    }
}

/// Returns the value that an assignment gives to the session's `autocommit`, if it sets that.
fn autocommit_of(assignment: &Assignment) -> Option<bool> {
    let Assignment::Variable { scope: Scope::Session, name, value } = assignment else {
        return None;
    };
    let is_on = match value {
        SetValue::Default => true,
        SetValue::Number(text) | SetValue::String(text) | SetValue::Word(text) => {
            ["1", "ON", "TRUE"].iter().any(|word| text.eq_ignore_ascii_case(word))
        }
        _ => false,
    };
    name.eq_ignore_ascii_case("autocommit").then_some(is_on)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_transaction_is_open_until_each_of_its_causes_has_ended() {
        for (script, is_open) in [
            ("BEGIN; SELECT 1", true),
            ("START TRANSACTION; COMMIT", false),
            ("BEGIN; ROLLBACK AND CHAIN", true),
            ("SET @@autocommit = OFF; COMMIT", true),
            ("SET autocommit = 0; SET autocommit = 1", false),
            ("SET GLOBAL autocommit = 0", false),
            ("LOCK TABLES t WRITE; COMMIT", true),
            ("LOCK TABLES t WRITE; UNLOCK TABLES", false),
        ] {
            let mut transaction = Transaction::default();
            script.split(';').for_each(|statement| transaction.follow(statement));
            assert_eq!(transaction.is_open(), is_open, "{script}");
        }
    }
}
