//! A name never stands for another object, in dumps and for privileges.

use quorate_guest::roles::{ROOT_ROLE, ROOT_USER};

use super::{CREATE, lake, rest, shop};
use crate::client::Client;

const JACK: u64 = 100;
const DENIED: u16 = 5203;

fn with_jack(mut client: Client) -> Client {
    client.harness.accounts.add_user(JACK, "jack");
    client
}

/// Runs statements for `root`. Then `jack` continues.
fn by_root(client: &mut Client, statements: &str) {
    client.log_in(ROOT_USER, &[ROOT_ROLE]);
    for statement in statements.split(';') {
        client.run(statement);
    }
    client.log_in(JACK, &[]);
}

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

/// Gives the name `lake.shop` to a new database, in which `jack` may do everything.
const REPLACE_SHOP: &str = "CREATE TAG old ON CATALOG lake; DROP DATABASE lake.shop FORCE; \
    CREATE DATABASE lake.shop; GRANT ALL ON DATABASE lake.shop TO jack; \
    GRANT ALL ON ALL TABLES IN DATABASE lake.shop TO jack";

#[test]
fn only_a_reader_brings_a_table_back_into_another_database_with_the_same_name() {
    for statement in ["RECOVER TABLE lake.shop.orders", "RESTORE TABLE lake.shop.orders TO 'old'"] {
        for privilege in [None, Some("INSERT"), Some("SELECT")] {
            let mut client = with_jack(shop());
            if let Some(privilege) = privilege {
                by_root(&mut client, &format!("GRANT {privilege} ON lake.shop.orders TO jack"));
            }
            by_root(&mut client, REPLACE_SHOP);
            let code = client.harness.text(statement).err().map(|failure| failure.code);
            let wanted = (privilege != Some("SELECT")).then_some(DENIED);
            assert_eq!(code, wanted, "{statement} with {privilege:?}");
        }
    }
}

#[test]
fn a_recovered_table_brings_no_exception_from_a_rule_into_another_database() {
    let mut client = with_jack(shop());
    by_root(
        &mut client,
        "ALTER TABLE lake.shop.orders SET ('rule.no-drop' = 'off'); \
         GRANT SELECT ON lake.shop.orders TO jack",
    );
    by_root(&mut client, REPLACE_SHOP);
    by_root(&mut client, "ALTER CATALOG lake SET ('rule.no-drop' = 'on')");
    assert_eq!(client.code("RECOVER TABLE lake.shop.orders"), DENIED);
    by_root(&mut client, "RECOVER TABLE lake.shop.orders");
}

#[test]
fn a_restore_shows_no_properties_of_an_earlier_database_with_the_same_name() {
    let mut client = with_jack(lake());
    by_root(&mut client, "CREATE DATABASE lake.shop PROPERTIES ('plan' = 'hidden')");
    by_root(&mut client, REPLACE_SHOP);
    assert_eq!(client.code("RESTORE DATABASE lake.shop TO 'old'"), DENIED);
    assert_eq!(client.rows("EXPLAIN RESTORE DATABASE lake.shop TO 'old'").len(), 0);
}

#[test]
fn the_internal_bin_gives_nothing_to_the_users_of_a_namesake() {
    let mut client = with_jack(Client::new());
    let create = "CREATE TABLE d.t (a INT) PARTITION BY RANGE (a) \
                  (PARTITION p VALUES LESS THAN ('1'))";
    by_root(&mut client, create);
    by_root(
        &mut client,
        "ALTER TABLE d.t DROP PARTITION p; CREATE TABLE d.u (a INT); DROP TABLE d.u; \
         DROP DATABASE d; CREATE DATABASE d; CREATE TABLE d.t (a INT) PARTITION BY RANGE (a) (); \
         GRANT ALL ON DATABASE d TO jack; GRANT ALL ON ALL TABLES IN DATABASE d TO jack; \
         GRANT CREATE DATABASE ON CATALOG default_catalog TO jack",
    );
    for statement in ["RECOVER TABLE d.u", "RECOVER PARTITION p FROM d.t"] {
        assert!(client.fail(statement).message.contains("it was not dropped"), "{statement}");
    }
    client.run("ALTER DATABASE d RENAME e");
    client.run("RECOVER DATABASE d");
    assert_eq!([client.code("DESC d.t"), client.code("RECOVER TABLE d.u")], [DENIED; 2]);
}

#[test]
fn a_moment_lists_no_table_that_has_moved_to_a_hidden_database() {
    let mut client = with_jack(shop());
    client.run("CREATE DATABASE lake.hidden");
    client.run("CREATE TABLE lake.shop.stays (a INT)");
    client.run("CREATE TAG old ON CATALOG lake");
    let rename = r#"{"source": {"namespace": ["shop"], "name": "orders"},
        "destination": {"namespace": ["hidden"], "name": "orders"}}"#;
    assert_eq!(rest(&mut client, "POST", "/v1/lake/tables/rename", rename).0, 204);
    for (database, seen) in [("shop", &["stays"][..]), ("hidden", &["orders", "stays"])] {
        let grant = format!("GRANT SELECT ON ALL TABLES IN DATABASE lake.{database} TO jack");
        by_root(&mut client, &grant);
        assert_eq!(client.column("SHOW TABLES FROM `lake@old`.shop", 0), seen);
        let (_, listed) = rest(&mut client, "GET", "/v1/lake@old/namespaces/shop/tables", "");
        assert_eq!(listed.contains("orders"), database == "hidden", "{listed}");
    }
}

#[test]
fn a_synchronous_view_neither_opens_nor_names_its_hidden_table() {
    let mut client = with_jack(Client::new());
    by_root(
        &mut client,
        "CREATE TABLE pay (a INT, b INT); CREATE MATERIALIZED VIEW m AS SELECT b FROM pay; \
         GRANT CREATE VIEW ON DATABASE d TO jack",
    );
    let view = "CREATE VIEW v AS SELECT * FROM m [_SYNC_MV_]";
    for statement in [view, "SHOW CREATE MATERIALIZED VIEW m", "DROP MATERIALIZED VIEW m"] {
        let failure = client.fail(statement);
        assert!(failure.code == DENIED && !failure.message.contains("pay"), "{failure:?}");
    }
    assert_eq!(client.code("CREATE VIEW v AS SELECT * FROM d.pay [_SYNC_MV_]"), DENIED);
    by_root(&mut client, "GRANT SELECT ON d.pay TO jack");
    client.run(view);
}
