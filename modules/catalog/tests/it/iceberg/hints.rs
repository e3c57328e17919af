//! Hints for users who mean the lake while their session is in the internal catalog.

use super::client::{Client, JACK};

fn is_warned(client: &mut Client, statement: &str) -> bool {
    let warnings = client.harness.text(statement).unwrap().warnings;
    warnings.iter().any(|warning| warning.message.contains("SET CATALOG"))
}

#[test]
fn a_statement_that_lands_in_the_internal_catalog_warns_if_there_is_a_lake() {
    let (mut client, mut without) = (Client::with_table(), Client::empty());
    for (statement, warns) in [
        ("SHOW DATABASES", true),
        ("CREATE DATABASE d", true),
        ("SHOW DATABASES", false),
        ("CREATE TABLE d.t (a INT)", true),
        ("CREATE TABLE default_catalog.d.u (a INT)", false),
        ("REVOKE ALL ON ALL TABLES IN ALL DATABASES FROM jack", true),
        ("GRANT ALL ON ALL TABLES IN ALL DATABASES TO jack", true),
        ("GRANT READER ON DATABASE d TO jack", true),
    ] {
        assert_eq!(is_warned(&mut client, statement), warns, "{statement}");
        assert!(!is_warned(&mut without, statement), "{statement}");
    }
    client.run_as_root(&["DESC default_catalog.d.t"]);
    client.check();
}

#[test]
fn an_error_names_the_object_of_the_lake_only_to_those_who_see_it() {
    let mut client = Client::with_table();
    for (statement, hint) in [
        ("USE lake", "`lake` is a catalog"),
        ("USE shop", "Write `lake`.`shop`"),
        ("DESC shop.orders", "Write `lake`.`shop`"),
        ("GRANT READER ON DATABASE shop TO jack", "Write `lake`.`shop`"),
        ("CREATE TABLE shop.t (id LONG)", "SET CATALOG `lake`"),
    ] {
        client.run_as_root(&[]);
        assert!(client.sql_refused(statement).contains(hint), "{statement}");
        client.log_in(JACK);
        assert!(!client.sql_refused(statement).contains("`lake`"), "{statement}");
    }
    client.run_for_jack(&["GRANT USAGE ON CATALOG lake TO jack"]);
    assert_eq!(client.sql_refused("USE shop"), "Unknown database 'shop'");
    client.run_as_root(&[]);
    let failure = client.harness.rows("shop.orders", &[]).unwrap_err();
    assert!(failure.message.contains("Write `lake`.`shop`.`orders`"), "{failure}");
}

#[test]
fn a_guessed_statement_is_answered_with_the_right_form() {
    let mut client = Client::with_table();
    client.run_as_root(&["CREATE BRANCH dev ON CATALOG lake"]);
    for (statement, advice) in [
        ("SHOW BRANCHES", "SHOW BRANCHES FROM `lake`"),
        ("show tags", "SHOW TAGS FROM `lake`"),
        ("USE lake@dev", "SET CATALOG `lake@dev`"),
        ("USE `lake@dev`", "SET CATALOG `lake@dev`"),
        ("SHOW TABLES FROM lake@dev.shop", "SET CATALOG `lake@dev`"),
        ("MERGE BRANCH dev INTO main", "INTO `lake`"),
        ("CREATE BRANCH feature/abc-1 ON CATALOG lake", "in backticks"),
        ("CREATE TAG v1.2.0 ON CATALOG lake", "in backticks"),
        ("ALTER TABLE lake.shop.orders ADD CONSTRAINT c CHECK (id >= 0)", "'rule.rows'"),
        ("CREATE COMMIT RULE r ON TABLE lake.shop.orders CHECK (id >= 0)", "'rule.rows'"),
        ("OPTIMIZE lake.shop.orders", "EXECUTE rewrite_data_files()"),
        ("VACUUM lake.shop.orders", "EXECUTE expire_snapshots()"),
    ] {
        let message = client.sql_refused(statement);
        assert!(message.contains(advice), "{statement}: {message}");
    }
}
