use super::*;
use crate::{ParseError, bind, placeholders, split, tokens};

/// A text that must never appear in a result.
const SECRET: &str = "hunter2";

fn told(text: &str) -> String {
    let told = redacted(text);
    assert!(!told.contains(SECRET), "{text}\n{told}");
    told.into_owned()
}

#[test]
fn passwords_and_hashes_are_replaced() {
    for (text, safe) in [
        ("create user jack identified by 'hunter2'", "CREATE USER 'jack'@'%' IDENTIFIED BY '***'"),
        (
            "ALTER USER jack IDENTIFIED WITH mysql_native_password AS 'hunter2'; SELECT 1",
            "ALTER USER 'jack'@'%' IDENTIFIED WITH mysql_native_password AS '***'; SELECT 1",
        ),
        ("SET PASSWORD = PASSWORD('hunter2')", "SET PASSWORD = PASSWORD('***')"),
        (
            "SET PASSWORD FOR jack@h = 'hunter2' /* hunter2 */",
            "SET PASSWORD FOR 'jack'@'h' = '***'",
        ),
    ] {
        assert_eq!(told(text), safe);
    }
}

#[test]
fn storage_keys_of_catalogs_are_replaced() {
    let text = "CREATE EXTERNAL CATALOG lake PROPERTIES (
        'type' = 'iceberg', 'aws.s3.SECRET_key' = 'hunter2', 'aws.s3.access_key' = hunter2)";
    let safe = told(text);
    assert!(safe.contains("\"type\" = \"iceberg\"") && safe.contains("\"***\""), "{safe}");
    assert_eq!(
        told("ALTER CATALOG lake SET ('credential' = 'hunter2')"),
        "ALTER CATALOG `lake` SET (\"credential\" = \"***\")"
    );
}

#[test]
fn only_the_known_properties_of_a_catalog_keep_their_values() {
    for name in [
        "adls.connection-string",
        "adls.sas-token.x",
        "unheard.of",
        "table-default.s3.session-token",
        "table-override.adls.anything",
        "table-default.my.password",
    ] {
        assert!(!is_catalog_property(name), "{name}");
        told(&format!("ALTER CATALOG c SET ('comment' = 'x', '{name}' = 'hunter2')"));
    }
    let public = "ALTER CATALOG c SET ('table-default.write.metadata.metrics.column.key' = 'full')";
    assert_eq!(redacted(public), public);
}

#[test]
fn a_statement_with_a_mistake_becomes_its_first_words() {
    for (text, safe) in [
        ("CREATE USER jack IDENTIFED BY 'hunter2'", "CREATE USER .."),
        ("Alter User jack IDENTIFIED BY 'hunter2", "ALTER USER .."),
        ("SET PASSWORD = hunter2", "SET PASSWORD .."),
        ("CREATE EXTERNAL CATALOG c PROPERTIES ('key' 'hunter2')", "CREATE EXTERNAL CATALOG .."),
        ("PREPARE s FROM 'SET PASSWORD = ''hunter2'''", "PREPARE .."),
        ("SELECT 1; CREATE USER jack hunter2", "SELECT 1; CREATE USER .."),
        ("CREATE USER jack hunter2 ;SELECT 1", "CREATE USER ..;SELECT 1"),
    ] {
        assert_eq!(told(text), safe);
    }
}

#[test]
fn secrets_in_statements_that_do_not_exist_here_are_replaced() {
    for (text, safe) in [
        ("SELECT PASSWORD('hunter2'), 1", "SELECT PASSWORD('***'), 1"),
        (
            "GRANT ALL ON *.* TO 'jack'@'%' IDENTIFIED BY 'hunter2'",
            "GRANT ALL ON *.* TO 'jack'@'%' IDENTIFIED BY '***'",
        ),
        (
            "CREATE RESOURCE r PROPERTIES (\"password\" = \"hunter2\", \"a\" = \"b\")",
            "CREATE RESOURCE r PROPERTIES (\"password\" = '***', \"a\" = \"b\")",
        ),
        (
            "CHANGE MASTER TO MASTER_PASSWORD=-hunter2, a = 1",
            "CHANGE MASTER TO MASTER_PASSWORD='***', a = 1",
        ),
        (
            "SELECT * FROM FILES ('aws.s3.secret_key' = 'hunter2",
            "SELECT * FROM FILES ('aws.s3.secret_key' = ..",
        ),
        (
            "LOAD LABEL x (\"it's\" = \"a\", 'b = \"secret\" = \"hunter2\")",
            "LOAD LABEL x (\"it's\" = \"a\", ..",
        ),
    ] {
        assert_eq!(told(text), safe);
    }
}

#[test]
fn other_statements_are_unchanged() {
    for text in [
        "",
        ";",
        "SELECT 1 ; SELECT 'x",
        "CREATE USER jack",
        "ALTER USER jack DEFAULT ROLE ALL",
        "CREATE EXTERNAL CATALOG lake PROPERTIES ('type' = 'iceberg')",
        "SHOW INDEX FROM t WHERE Key_name = 'PRIMARY'",
        "SHOW VARIABLES LIKE '%password%'",
        "ADMIN SET FRONTEND CONFIG (\"module_trusted_keys\" = \"RWQ\")",
        "CREATE TABLE t (a INT) PROPERTIES (\"foreign_key_constraints\" = \"x\")",
        "{\"op\": \"put\"}",
        "SET a = 1; /*!40101 SET b = 1; SET c = 2 */; SHOW TABLES;",
    ] {
        assert!(matches!(redacted(text), Cow::Borrowed(same) if same == text), "{text}");
    }
}

#[test]
fn errors_quote_no_secrets() {
    let errors = |text: &str| -> Vec<ParseError> {
        let errors = [
            host_statement(text).err(),
            catalog_statement(text).err(),
            split(text).err(),
            tokens(text).err(),
            placeholders(text).err(),
            bind(text, &["1".to_owned()]).err(),
        ];
        errors.into_iter().flatten().collect()
    };
    let long = format!("CREATE USER jack IDENTIFIED BY 'hunter2{}'", "x".repeat(1 << 16));
    for text in [
        "CREATE USER jack IDENTIFED BY 'hunter2'",
        "CREATE USER jack IDENTIFIED BY hunter2",
        "CREATE USER jack IDENTIFIED BY 'hunter2",
        "CREATE USER jack IDENTIFIED WITH hunter2",
        "SET PASSWORD = PASSWORD('hunter2'",
        "GRANT ALL ON *.* TO jack IDENTIFIED BY 'hunter2'",
        "CREATE EXTERNAL CATALOG c PROPERTIES ('secret' 'hunter2')",
        "CREATE RESOURCE r PROPERTIES ('password' = 'hunter2')",
        &long,
    ] {
        let found = errors(text);
        assert!(!found.is_empty(), "{text}");
        for error in found {
            assert!(!error.to_string().contains(SECRET), "{error}");
        }
    }
}

#[test]
fn debugging_output_has_no_secrets() {
    for text in ["CREATE USER jack IDENTIFIED BY 'hunter2'", "SET PASSWORD = 'hunter2'"] {
        let statement = host_statement(text).unwrap();
        assert!(!format!("{statement:?}").contains(SECRET), "{statement:?}");
    }
    let statement = catalog_statement("ALTER CATALOG c SET ('secret' = 'hunter2')").unwrap();
    assert!(!format!("{statement:?}").contains(SECRET), "{statement:?}");
}

#[test]
fn a_login_or_a_signature_in_the_url_of_a_warehouse_is_replaced() {
    for (url, safe) in [
        ("s3a://id:hunter2@b/lake", "s3a://***@b/lake"),
        ("s3://id:a/hunter2@b/lake", "s3://***@b/lake"),
        ("gs://hunter2@b/lake", "gs://***@b/lake"),
        ("abfss://c:hunter2@a.dfs.core.windows.net/x", "abfss://***@a.dfs.core.windows.net/x"),
        ("az://c/lake?sig=hunter2", "az://c/lake?***"),
        ("abfs://c@a.dfs.core.windows.net/x", "abfs://c@a.dfs.core.windows.net/x"),
        ("s3://b:9000/team@home", "s3://b:9000/team@home"),
        ("file:///a:b/c@d", "file:///a:b/c@d"),
    ] {
        let text =
            format!("CREATE EXTERNAL CATALOG c PROPERTIES ('iceberg.catalog.warehouse' = '{url}')");
        assert!(told(&text).contains(safe), "{url}");
    }
}
