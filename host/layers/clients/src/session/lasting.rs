//! The notes on statements with lasting consequences. They are no warnings, because some drivers
//! turn a warning into an error.

use quorate_sql::{ClusterStatement, HostStatement, ModuleStatement, host_statement};

/// Returns the lasting consequence of a statement of the host that has succeeded.
pub fn of_statement(statement: &str) -> Option<String> {
    Some(match host_statement(statement).ok()?? {
        HostStatement::Cluster(ClusterStatement::ConfirmClock) => {
            "all that has expired by the cluster's time may now be deleted".to_owned()
        }
        HostStatement::Cluster(ClusterStatement::DropFrontends { .. }) => {
            "a dropped frontend stops, and cannot return with its data; it can only join anew, \
             with an empty meta_dir"
                .to_owned()
        }
        HostStatement::Cluster(ClusterStatement::EndRequest(_)) => {
            "the handler gets the answer Unknown; the receiver may still have acted".to_owned()
        }
        HostStatement::Cluster(ClusterStatement::SetLevel(level)) => format!(
            "cluster version {level} cannot be lowered, and releases that lack it cannot open this \
             data; the only way back is an earlier backup (docs/operate/upgrade.md)"
        ),
        HostStatement::Module(ModuleStatement::Retire(_)) => {
            "all frontends delete the module's file; a rollback to it needs your own copy"
                .to_owned()
        }
        HostStatement::Module(ModuleStatement::Purge(name)) => {
            format!("the rows of {name} are deleted for good; only an earlier backup has them")
        }
        _ => return None,
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_statement_with_lasting_consequences_has_a_note() {
        for (statement, words) in [
            ("/* old */ alter system drop observer 'a:1'", "cannot return"),
            ("ALTER SYSTEM SET LEVEL 8", "cluster version 8 cannot be lowered"),
            ("ALTER SYSTEM CONFIRM CLOCK", "deleted"),
            ("ALTER SYSTEM END REQUEST 'shop:ff'", "may still have acted"),
            ("RETIRE MODULE 'kv@1.0.0'", "your own copy"),
            ("PURGE MODULE 'kv'", "for good"),
        ] {
            assert!(of_statement(statement).is_some_and(|it| it.contains(words)), "{statement}");
        }
        for statement in ["ALTER SYSTEM ADD OBSERVER 'a:1'", "SELECT 'PURGE MODULE'", "RETIRE"] {
            assert_eq!(of_statement(statement), None);
        }
    }
}
