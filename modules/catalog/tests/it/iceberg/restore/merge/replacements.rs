//! Rules see a table or view that takes the place of another one as one change.

use super::*;
use crate::iceberg::client::{ORDERS, REGISTER, reference};
use crate::iceberg::rule_input::{Seen, moves};
use crate::iceberg::views::view;

const KEEP: &str = "ALTER DATABASE lake.shop SET ('rule.columns' = 'keep')";
const NO_LOSS: &str = "CREATE COMMIT RULE no_loss ON CATALOG lake CHECK (lost_rows == 0)";

/// Returns the scripts that give the name `orders` to a table with these columns.
fn ways(columns: &str) -> [String; 5] {
    let create = |name| format!("CREATE TABLE @.shop.{name} ({columns})");
    let (aside, swap) =
        ("ALTER TABLE @.shop.orders RENAME old", "ALTER TABLE @.shop.tmp RENAME orders");
    let (orders, tmp) = (create("orders"), create("tmp"));
    [
        format!("DROP TABLE @.shop.orders; {orders}"),
        format!("{tmp}; {aside}; {swap}; DROP TABLE @.shop.old"),
        format!("{aside}; {orders}"),
        format!("DROP DATABASE @.shop FORCE; CREATE DATABASE @.shop; {orders}"),
        format!("{tmp}; {MERGE}; DROP TABLE @.shop.orders; {swap}"),
    ]
}

#[test]
fn a_merge_publishes_no_replacement_that_loses_rows_or_columns() {
    for (rule, columns, part) in [
        (KEEP, "id BIGINT", "column name must stay"),
        (NO_LOSS, "id BIGINT, name STRING", "no_loss forbids this change of shop.orders"),
    ] {
        for way in ways(columns) {
            let mut client = branched();
            run(&mut client, &format!("{rule}; {way}"));
            assert_refused(&mut client, errors::RULE_VIOLATED, part);
            let row = explained(&mut client).into_iter().rfind(|row| row.contains("|orders|"));
            assert!(row.unwrap().contains("|refused: Commit rule"), "{way}");
            insert(&mut client, DEV, "shop.orders");
            run(&mut client, &format!("CREATE TABLE @.shop.more (a INT); {SINGLY}"));
            let before = client.content("lake");
            match client.harness.text_to_end(MERGE) {
                Ok(_) => assert_eq!(rule, NO_LOSS),
                Err(why) => {
                    assert!(rule == KEEP && why.message.contains(part), "{why}");
                    assert_eq!(client.content("lake"), before);
                }
            }
            client.check();
        }
    }
}

#[test]
fn columns_and_nested_fields_are_paired_by_name() {
    let types = "CREATE COMMIT RULE types ON CATALOG lake CHECK (before == null || after == null \
                 || before.fields.all(b, after.fields.exists(a, a.id == b.id && a.type == b.type)))";
    for (columns, refusal) in [
        ("x INT, b ARRAY<STRUCT<q STRING, p INT>>, a INT", None),
        ("a INT, b ARRAY<STRUCT<p INT>>", Some("column b.element.q must stay")),
        ("a STRING, b ARRAY<STRUCT<p INT, q STRING>>", Some("types forbids")),
    ] {
        let mut client = branched();
        run(&mut client, "CREATE TABLE lake.shop.t (a INT, b ARRAY<STRUCT<p INT, q STRING>>)");
        run(&mut client, &format!("{KEEP}; {types}; {MERGE}; DROP TABLE @.shop.t"));
        run(&mut client, &format!("CREATE TABLE @.shop.t ({columns})"));
        match refusal {
            Some(part) => assert_refused(&mut client, errors::RULE_VIOLATED, part),
            None => assert!(warnings(&merge_all(&mut client)).is_empty()),
        }
    }
}

#[test]
fn a_table_that_is_too_wide_for_its_schema_to_be_stored_keeps_its_columns() {
    let wide = Vec::from_iter((0..3000).map(|at| format!("column_{at} INT"))).join(", ");
    for (last, passes) in
        [("s STRUCT<p INT, q INT>", true), ("s STRUCT<p INT>", false), ("z INT", false)]
    {
        let mut client = branched();
        run(&mut client, &format!("CREATE TABLE lake.shop.t ({wide}, s STRUCT<p INT, q INT>)"));
        run(&mut client, &format!("{KEEP}; {MERGE}; DROP TABLE @.shop.t"));
        run(&mut client, &format!("CREATE TABLE @.shop.t ({wide}, {last})"));
        assert_eq!(client.harness.text_to_end(MERGE).is_ok(), passes, "{last}");
    }
}

#[test]
fn a_rule_gets_the_drop_the_creation_and_then_both_sides() {
    let mut client = branched();
    let head = client.table("shop.orders")["current-snapshot-id"].take();
    client.change("shop.orders", reference("tag", "v1", head));
    run(&mut client, &format!("{MERGE}; DROP TABLE @.shop.orders"));
    run(&mut client, "CREATE TABLE @.shop.orders (name STRING, id BIGINT NOT NULL)");
    let seen = Seen::bind(&mut client, "TABLE lake.shop.orders");
    client.sql(EXPLAIN);
    let all = seen.take();
    let operations = Vec::from_iter(all.iter().map(|it| format!("{:?}", it.operation)));
    assert_eq!(operations, ["Drop", "Create", "Commit"]);
    assert_eq!(moves(&all[2]), "lost 10, Drop main 10>0, Drop v1 10>0");
    assert!(all[2].dropped_columns.is_empty());
}

#[test]
fn equal_columns_are_no_change_of_the_schema() {
    let mut client = branched();
    run(&mut client, "CREATE TABLE lake.shop.t (a INT, x INT, b INT) PARTITION BY (b)");
    run(&mut client, &format!("ALTER TABLE lake.shop.t DROP COLUMN x; {MERGE}"));
    client.sql(
        "CREATE COMMIT RULE frozen ON CATALOG lake CHECK (before == null \
         || !['schema', 'partition', 'order'].exists(part, part in changed))",
    );
    run(&mut client, "DROP TABLE @.shop.t; CREATE TABLE @.shop.t (a INT, b INT) PARTITION BY (a)");
    assert_refused(&mut client, errors::RULE_VIOLATED, "frozen");
    run(&mut client, "DROP TABLE @.shop.t; CREATE TABLE @.shop.t (a INT, b INT) PARTITION BY (b)");
    merge_all(&mut client);
}

#[test]
fn a_replacement_keeps_the_columns_that_a_check_of_rows_names() {
    let mut client = branched();
    run(&mut client, "ALTER DATABASE lake.shop SET ('rule.rows' = 'name IS NOT NULL AND x > 0')");
    run(&mut client, REBUILD);
    assert_refused(&mut client, errors::RULE_VIOLATED, "the condition names column name");
    run(&mut client, &REBUILD.replace("id BIGINT", "Name STRING"));
    merge_all(&mut client);
}

#[test]
fn a_view_in_the_place_of_a_table_loses_its_rows() {
    let mut client = branched();
    run(&mut client, &format!("{NO_LOSS}; DROP TABLE @.shop.orders"));
    client.done("POST", "/v1/lake@dev/namespaces/shop/views", &view("orders"));
    assert_refused(&mut client, errors::RULE_VIOLATED, "no_loss");
}

#[test]
fn a_rule_that_only_warns_does_so_once() {
    let mut client = branched();
    run(&mut client, "CREATE COMMIT RULE no ON CATALOG lake CHECK (after == null) WARN");
    run(&mut client, REBUILD);
    assert_eq!(warnings(&merge_all(&mut client)).len(), 1);
}

#[test]
fn in_the_lake_a_table_takes_the_name_of_a_dropped_one_with_a_warning() {
    let create = "CREATE TABLE lake.shop.orders (id BIGINT)";
    for (last, days) in [(create, 0), ("ALTER TABLE lake.shop.items RENAME orders", 0), (create, 2)]
    {
        let mut client = branched();
        run(&mut client, &format!("{NO_LOSS}; DROP TABLE lake.shop.orders"));
        client.pass(days * DAY_US);
        let reply = client.sql(last);
        let told = warnings(&reply).iter().any(|text| text.contains("no_loss warns"));
        assert_eq!(told, days == 0, "{last}");
    }
}

#[test]
fn a_table_that_is_registered_again_is_compared_with_its_last_state() {
    let unregister = format!("{ORDERS}/unregister");
    let on_table = NO_LOSS.replace("CATALOG lake", "TABLE lake.shop.orders");
    for (method, url, rule) in
        [("POST", &*unregister, NO_LOSS), ("DELETE", ORDERS, &on_table), ("DELETE", ORDERS, KEEP)]
    {
        let mut client = Client::with_table();
        let first = client.pointer();
        insert(&mut client, "lake", "shop.orders");
        run(&mut client, &format!("ALTER TABLE lake.shop.orders ADD COLUMN c INT; {rule}"));
        let last = client.pointer();
        client.done(method, url, &Value::Null);
        for name in ["orders", "copy"] {
            let body = json!({ "name": name, "metadata-location": first });
            let (status, _, message) = client.refused("POST", REGISTER, &body);
            assert!(status == 403 && message.contains("Commit rule"), "{message}");
        }
        client.register("orders", &last);
        let body = json!({ "name": "orders", "metadata-location": first, "overwrite": true });
        assert_eq!(client.refused("POST", REGISTER, &body).0, 403);
        client.check();
    }
}

#[test]
fn a_table_that_returns_to_a_database_is_compared_with_the_one_that_left() {
    let no_loss = NO_LOSS.replace("CATALOG lake", "DATABASE lake.shop");
    for rule in [KEEP, &no_loss] {
        let mut client = branched();
        run(&mut client, &format!("CREATE DATABASE lake.a; CREATE DATABASE lake.b; {rule}"));
        assert_eq!(client.rename("shop.orders", "a.orders"), 204);
        assert_eq!(client.rename("a.orders", "shop.orders"), 204);
        run(&mut client, "CREATE TAG m ON CATALOG lake");
        assert_eq!(client.rename("shop.orders", "a.t"), 204);
        client.change("a.t", json!({ "action": "remove-snapshot-ref", "ref-name": "main" }));
        run(&mut client, "ALTER TABLE lake.a.t DROP COLUMN name");
        assert_eq!(client.rename("a.t", "b.t"), 204);
        assert_eq!(client.rename("b.t", "shop.orders"), 403);
        client.check();
        client.sql("RESTORE TABLE lake.shop.orders TO 'm'");
        assert_eq!(client.rename("shop.orders", "a.t"), 204);
        run(&mut client, "DROP BRANCH dev ON CATALOG lake; DROP CATALOG lake FORCE");
        client.pass(100 * DAY_US);
        client.check();
    }
}

#[test]
fn explain_names_a_purge_and_the_changed_properties() {
    let mut client = branched();
    run(&mut client, "ALTER TABLE @.shop.orders SET ('owner' = 'ann', 'b' = '1')");
    run(&mut client, "DROP TABLE @.shop.items FORCE; ALTER DATABASE @.shop SET ('note' = 'x')");
    let details = |client: &mut Client| {
        Vec::from_iter(texts(&client.sql(EXPLAIN)).into_iter().map(|mut row| row.remove(8)))
    };
    assert_eq!(
        details(&mut client),
        ["properties; sets note", "properties; sets b, owner", "purges the files"]
    );
    run(&mut client, &format!("{MERGE}; DROP TABLE @.shop.orders FORCE"));
    run(&mut client, "CREATE TABLE @.shop.orders (a INT) PROPERTIES ('b' = '2')");
    assert_eq!(
        details(&mut client),
        ["adds column a; drops columns id, name; sets b; removes owner; purges the earlier files"]
    );
}
