//! Statements about modules beside the default one.

use quorate_sql::{HostStatement, ModuleStatement, host_statement};

fn module(text: &str) -> ModuleStatement {
    match host_statement(text) {
        Ok(Some(HostStatement::Module(statement))) => statement,
        other => panic!("{text}: {other:?}"),
    }
}

#[test]
fn statements_about_modules_can_name_one_beside() {
    let activate = module("ACTIVATE MODULE 'lease@1' BESIDE FROM NONE QUORUM");
    assert!(matches!(activate, ModuleStatement::Activate(it) if it.beside && it.from.is_some()));
    let check = module("CHECK MODULE 'lease@1' BESIDE LIMIT 5");
    assert!(matches!(check, ModuleStatement::Check { beside: true, limit: Some(5), .. }));
    let back = module("ROLLBACK MODULE 'lease' FROM 'lease@2' FORCE");
    assert!(matches!(back, ModuleStatement::Rollback(it) if it.name.as_deref() == Some("lease")));
    let name = || "lease".to_owned();
    assert_eq!(
        module("deactivate module 'lease'"),
        ModuleStatement::Deactivate { name: name(), from: None }
    );
    let stop = module("DEACTIVATE MODULE 'lease' FROM 'lease@2'");
    assert!(
        matches!(stop, ModuleStatement::Deactivate { from: Some(it), .. } if it.version == "2")
    );
    assert_eq!(module("CANCEL MODULE ACTIVATION 'lease'"), ModuleStatement::CancelOf(name()));
    assert!(host_statement("DEACTIVATE MODULE").is_err());
}

#[test]
fn the_host_grants_the_use_of_a_module_and_leaves_a_table_of_that_name_alone() {
    for text in [
        "GRANT USE MODULE ON MODULE lease TO USER 'jack'@'%' WITH GRANT OPTION",
        "REVOKE USE MODULE ON MODULE `my-lease` FROM ROLE 'r'",
    ] {
        let Ok(Some(HostStatement::Account(statement))) = host_statement(text) else {
            panic!("{text}");
        };
        assert_eq!(statement.to_string(), text);
    }
    assert!(matches!(host_statement("GRANT SELECT ON module TO jack"), Ok(None)));
    assert!(host_statement("GRANT USE MODULE ON MODULE TO jack").is_err());
    assert!(host_statement("GRANT USE MODULE, PLUGIN ON MODULE lease TO jack").is_err());
}
