//! Readers and writers of a database or catalog, and the `GRANT` in a refusal.

use serde_json::json;

use super::client::{Client, JACK, NAMESPACES, ORDERS, cell_texts, new_table, snapshot};

fn granted(client: &Client) -> Vec<String> {
    let rows = client.harness.rows("quorate.object_grants", &[]).unwrap();
    rows.iter().map(|row| cell_texts(&row[1..6]).join(" ")).collect()
}

fn advice(message: &str) -> Option<&str> {
    message.split_once("An admin can run: ").map(|(_, statement)| statement)
}

#[test]
fn one_statement_makes_a_reader_or_a_writer_and_one_takes_that_back() {
    for (place, creates) in [("DATABASE lake.shop", 403), ("CATALOG lake", 200)] {
        let mut client = Client::with_table();
        client.run_for_jack(&[&format!("GRANT READER ON {place} TO jack")]);
        assert_eq!(client.get(ORDERS).status, 200);
        assert_eq!(client.append("orders", None, snapshot(1)).status, 403);
        client.run_for_jack(&[&format!("GRANT WRITER ON {place} TO jack")]);
        client.create("later");
        assert_eq!(client.append("later", None, snapshot(1)).status, 200);
        assert_eq!(client.ask("POST", NAMESPACES, &json!({ "namespace": ["a"] })).status, creates);
        client.sql_refused("DROP DATABASE lake.shop FORCE");
        client.run_for_jack(&[&format!("REVOKE WRITER ON {place} FROM jack")]);
        assert_eq!(granted(&client), [""; 0]);
        client.check();
    }
}

#[test]
fn a_reader_is_made_wholly_or_not_at_all() {
    let mut client = Client::with_table();
    client.sql_refused("GRANT READER ON DATABASE lake.shop, lake.missing TO jack");
    client.run_for_jack(&["GRANT SELECT ON lake.shop.* TO jack WITH GRANT OPTION"]);
    let pass_on = "GRANT READER ON DATABASE lake.shop TO ROLE public";
    client.sql_refused(pass_on);
    client.run_for_jack(&["GRANT READER ON CATALOG lake TO jack WITH GRANT OPTION"]);
    client.harness.text(pass_on).unwrap();
}

#[test]
fn in_catalog_takes_the_place_of_the_catalog_of_the_session() {
    let mut client = Client::with_table();
    for (objects, row) in [
        ("TABLES IN ALL DATABASES", "lake NULL NULL TABLE DROP"),
        ("VIEWS", "lake NULL NULL VIEW DROP"),
        ("DATABASES", "lake NULL NULL DATABASE DROP"),
        ("TABLES IN DATABASE shop", "lake shop NULL TABLE DROP"),
    ] {
        client.run_as_root(&[&format!("GRANT DROP ON ALL {objects} IN CATALOG lake TO jack")]);
        assert_eq!(granted(&client), [row]);
        client.run_as_root(&[&format!("REVOKE ALL ON ALL {objects} IN CATALOG lake FROM jack")]);
    }
}

#[test]
fn the_grant_in_a_refusal_runs_as_printed_whatever_the_names() {
    let mut client = Client::with_table();
    client.harness.accounts.add_user(101, "o'@'hara");
    client.done("POST", NAMESPACES, &json!({ "namespace": ["shop", "a`; b"] }));
    let inner = format!("{NAMESPACES}/shop%1Fa%60%3B%20b");
    client.done("POST", &format!("{inner}/tables"), &new_table("*"));
    let (table, shop) = (format!("{inner}/tables/%2A"), format!("{NAMESPACES}/shop"));
    for (path, missing) in [
        ("/v1/config?warehouse=lake", "USAGE ON CATALOG `lake`"),
        (&shop, "READER ON DATABASE `lake`.`shop`"),
        (&table, "SELECT ON TABLE `lake`.`shop.a``; b`.`*`"),
    ] {
        client.log_in(101);
        let wanted = format!(r"GRANT {missing} TO USER 'o\'@\'hara'@'%';");
        assert_eq!(advice(client.get(path).error().2), Some(&*wanted));
        client.run_as_root(&[&wanted]);
        client.log_in(101);
        assert_eq!(client.get(path).status, 200);
    }
}

#[test]
fn a_user_without_an_account_is_advised_a_grant_to_its_role() {
    let mut client = Client::with_table();
    client.harness.accounts.add_role(102, "analysts");
    client.harness.caller = client.harness.accounts.caller(JACK, &[102]);
    client.harness.caller.id = 1 << 62;
    let wanted = "GRANT USAGE ON CATALOG `lake` TO ROLE 'analysts';";
    assert_eq!(advice(&client.sql_refused("SET CATALOG lake")), Some(wanted));
    client.run_as_root(&[wanted]);
}

#[test]
fn no_grant_is_printed_for_a_stranger_or_with_names_that_may_mean_another_object() {
    let mut client = Client::with_table();
    for levels in [json!(["shop", "a"]), json!(["shop.a"])] {
        client.done("POST", NAMESPACES, &json!({ "namespace": levels }));
    }
    client.run_for_jack(&["CREATE TAG m ON CATALOG lake"]);
    assert_eq!(advice(client.get(ORDERS).error().2), None);
    client.run_for_jack(&["GRANT USAGE ON CATALOG lake TO jack"]);
    assert_eq!(advice(&client.sql_refused("DESC `lake@m`.shop.orders")), None);
    assert_eq!(advice(client.get(&format!("{NAMESPACES}/shop.a")).error().2), None);
}
