//! Tests of the statements about security integrations and external groups.

use quorate_sql::{
    AccountStatement, HostStatement, IntegrationStatement, Property, catalog_statement,
    host_statement, redacted,
};

fn parsed(text: &str) -> IntegrationStatement {
    match host_statement(text) {
        Ok(Some(HostStatement::Account(AccountStatement::Integration(statement)))) => statement,
        other => panic!("{text}: {other:?}"),
    }
}

#[test]
fn each_statement_is_read_and_printed_with_hostile_names() {
    let (name, group) = (|| "a`b".to_owned(), || "cn=o'neil; --".to_owned());
    let properties = || vec![Property { key: "comment".into(), value: "\"x\"".into() }];
    let roles = || vec!["r".to_owned(), "s".to_owned()];
    for (text, statement) in [
        (
            "create security integration if not exists `a``b` properties ('comment' = '\"x\"')",
            IntegrationStatement::Create {
                if_not_exists: true,
                name: name(),
                properties: properties(),
            },
        ),
        (
            "ALTER SECURITY INTEGRATION 'a`b' SET ('comment' = '\"x\"')",
            IntegrationStatement::Alter { name: name(), properties: properties() },
        ),
        (
            "DROP SECURITY INTEGRATION IF EXISTS 'a`b'",
            IntegrationStatement::Drop { if_exists: true, name: name() },
        ),
        (
            "GRANT r, s TO EXTERNAL GROUP 'cn=o''neil; --'",
            IntegrationStatement::GrantRoles { revoke: false, roles: roles(), group: group() },
        ),
        (
            "REVOKE r, 's' FROM EXTERNAL GROUP `cn=o'neil; --`",
            IntegrationStatement::GrantRoles { revoke: true, roles: roles(), group: group() },
        ),
        ("SHOW SECURITY INTEGRATIONS", IntegrationStatement::Show),
        ("SHOW CREATE SECURITY INTEGRATION 'a`b'", IntegrationStatement::ShowCreate(name())),
        ("SHOW EXTERNAL GROUPS", IntegrationStatement::ShowGroups),
        ("SHOW GRANTS FOR EXTERNAL GROUP staff", IntegrationStatement::ShowGrants("staff".into())),
    ] {
        assert_eq!(parsed(text), statement, "{text}");
        assert_eq!(parsed(&statement.to_string()), statement, "{statement}");
    }
}

#[test]
fn a_group_gets_roles_and_no_privileges() {
    let of_host = host_statement("GRANT OPERATE ON SYSTEM TO EXTERNAL GROUP g").unwrap_err();
    let of_module = catalog_statement("GRANT SELECT ON d.t TO EXTERNAL GROUP g").unwrap_err();
    for error in [of_host, of_module] {
        assert_eq!(error.errno(), 1235);
        assert!(error.to_string().contains("grant the privilege to a role"), "{error}");
    }
}

#[test]
fn no_log_gets_the_secret_of_a_client() {
    for text in [
        "CREATE SECURITY INTEGRATION i PROPERTIES ('client_secret' = 'hunter2')",
        "ALTER SECURITY INTEGRATION i SET ('client_secert' = 'hunter2')",
        "ALTER SECURITY INTEGRATION i SET ('client_secret' 'hunter2')",
    ] {
        assert!(!redacted(text).contains("hunter2"), "{text}");
        let error = host_statement(text).err().map(|error| error.to_string());
        assert!(!error.unwrap_or_default().contains("hunter2"), "{text}");
    }
    let public = "ALTER SECURITY INTEGRATION i SET ('token_server_url' = 'https://id.example/t')";
    assert!(redacted(public).contains("https://id.example/t"));
}
