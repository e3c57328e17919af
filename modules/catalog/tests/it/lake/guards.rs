//! A name never stands for another object, in dumps and for privileges.

use super::{CREATE, lake};
use crate::client::Client;

#[test]
fn a_new_name_that_a_dump_would_change_is_refused() {
    let mut client = Client::new();
    client.run("CREATE TABLE t (a INT, b INT) DUPLICATE KEY (a)");
    for name in ["a\0", "a\r\nb", "DEFINER=`@` SQL SECURITY NONE"] {
        let (string, name) = (quorate_sql::quote_string(name), quorate_sql::quote_ident(name));
        for statement in [
            format!("CREATE DATABASE {name}"),
            format!("ALTER DATABASE d RENAME {name}"),
            format!("CREATE TABLE {name} LIKE t"),
            format!("CREATE TABLE u (a INT, b STRUCT<{name} INT>)"),
            format!("ALTER TABLE t ADD COLUMN {name} INT"),
            format!("ALTER TABLE t RENAME COLUMN b TO {name}"),
            format!("CREATE VIEW v AS SELECT a FROM t {name}"),
            format!("CREATE VIEW v AS SELECT 1 AS {string}"),
            format!("CREATE MATERIALIZED VIEW {name} REFRESH MANUAL AS SELECT a FROM t"),
        ] {
            let message = client.fail(&statement).message;
            assert!(message.contains("a dump would change it"), "{statement:?}: {message}");
        }
        assert_eq!(client.code(&format!("ALTER TABLE t RENAME COLUMN {name} TO c")), 1054);
    }
    client.run("CREATE VIEW v AS\r\nSELECT 1 +\r\n2, upper('\0')");
    assert_eq!(client.column("DESC v", 0), ["1 +\n2", r"upper('\0')"]);
}

#[test]
fn no_internal_database_looks_like_one_of_a_catalog_whichever_comes_first() {
    let database = "CREATE DATABASE `lake.hr`";
    assert!(lake().fail(database).message.contains("of the catalog lake"));
    let mut client = Client::empty();
    client.run(database);
    assert!(client.fail(CREATE).message.contains("begins with 'lake.'"));
    client.run("ALTER DATABASE `lake.hr` RENAME `lakes.hr`");
    client.run(CREATE);
}
