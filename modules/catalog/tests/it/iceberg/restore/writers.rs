//! The writer whose work a restore undoes cannot make the restore fail.

use catalog_iceberg::state::keys::{self, DEFINITIONS};
use serde_json::{Value, json};

use super::content::partition_by;
use super::{CATALOG, DAY_US, TABLE, new_query, tagged, warnings};
use crate::iceberg::client::{
    Client, JACK, NAMESPACES, ORDERS, REGISTER, TABLES, placed, to_schema,
};
use crate::iceberg::views::view;

const SHOP: &str = "RESTORE DATABASE lake.shop TO 'm'";
const IN_STEPS: &str = "ALTER CATALOG lake SET ('restore.step-size' = '1')";

/// Returns a client at which `jack` writes, and the first metadata file of `orders`.
fn with_writer() -> (Client, String) {
    let mut client = Client::with_table();
    let first = client.pointer();
    client.write_rows("shop.orders");
    client.create("items");
    client.run_for_jack(&[
        "CREATE DATABASE lake.attic",
        "ALTER CATALOG lake SET ('creator-privileges' = 'true')",
        "GRANT WRITER ON CATALOG lake TO USER jack",
        "CREATE TAG m ON CATALOG lake",
    ]);
    (client, first)
}

/// Checks that `root` gets `orders` back after a deed, by each statement, and can undo that.
fn assert_undone(deed: impl Fn(&mut Client, &str)) {
    for statements in [&[TABLE][..], &[SHOP], &[CATALOG], &[IN_STEPS, CATALOG]] {
        let (mut client, first) = with_writer();
        deed(&mut client, &first);
        client.run_as_root(&[]);
        client.pass(100 * DAY_US);
        let before = client.content("lake");
        let restored = statements.iter().map(|it| client.sql(it)).last().unwrap();
        let [now, then] = ["lake", "lake@m"].map(|it| client.content(it));
        for part in ["uuid", "refs", "columns"] {
            assert_eq!(now["shop.orders"][part], then["shop.orders"][part], "{statements:?}");
        }
        assert!(!statements.contains(&CATALOG) || now.keys().eq(then.keys()));
        client.check();
        client.sql("DROP COMMIT RULE IF EXISTS mine");
        client.undo(&restored);
        assert!(client.content("lake").keys().eq(before.keys()), "{statements:?}");
        client.check();
    }
}

fn overwrite(client: &mut Client, name: &str, file: &str) {
    let body = json!({ "name": name, "metadata-location": file, "overwrite": true });
    client.done("POST", REGISTER, &body);
}

#[test]
fn a_table_that_was_dropped_and_registered_again_goes_back() {
    for name in ["orders", "copy"] {
        assert_undone(|client, first| {
            client.sql("DROP TABLE lake.shop.orders");
            client.register(name, first);
        });
    }
    assert_undone(|client, first| {
        client.done("POST", &format!("{ORDERS}/unregister"), &Value::Null);
        client.register("orders", first);
    });
    assert_undone(|client, first| {
        for _ in 0..2 {
            client.sql("DROP TABLE lake.shop.orders");
            client.register("orders", first);
        }
        client.sql("DROP TABLE lake.shop.orders FORCE");
    });
}

#[test]
fn a_table_whose_file_was_registered_over_another_one_comes_back() {
    assert_undone(|client, first| {
        client.sql("DROP TABLE lake.shop.orders");
        client.create("orders");
        overwrite(client, "orders", first);
    });
    assert_undone(|client, first| {
        client.done("POST", &format!("{ORDERS}/unregister"), &Value::Null);
        overwrite(client, "items", first);
    });
}

#[test]
fn only_a_user_of_all_tables_restores_into_a_folder_that_another_table_keeps() {
    let (mut client, _) = with_writer();
    let folder = client.table("shop.orders")["location"].take();
    client.sql("DROP TABLE lake.shop.orders");
    client.done("POST", TABLES, &placed("orders", folder.as_str().unwrap()));
    client.rename("shop.orders", "attic.t");
    client.run_for_jack(&[
        "REVOKE WRITER ON CATALOG lake FROM USER jack",
        "GRANT WRITER ON DATABASE lake.shop TO USER jack",
    ]);
    assert!(client.sql_refused(TABLE).contains("overlaps with the location"));
    client.run_as_root(&[]);
    let restored = client.sql(SHOP);
    assert!(warnings(&restored)[0].contains("shares its location"), "{restored:?}");
    assert_eq!(client.table("shop.orders")["current-snapshot-id"], 10);
    client.check();
}

#[test]
fn a_table_that_an_earlier_release_gave_a_new_id_goes_back() {
    for statement in [TABLE, SHOP] {
        let (mut client, first) = with_writer();
        let store = &client.harness.store;
        let lake = keys::warehouse_id(store, "lake").unwrap();
        let shop = keys::namespace_id(store, lake, &["shop".to_owned()]).unwrap();
        let id = keys::object(store, shop, "orders").unwrap().id;
        client.sql("DROP TABLE lake.shop.orders");
        // Without its definition, a table is forgotten when it is registered, as all were then.
        DEFINITIONS.delete(&mut client.harness.store, &id);
        client.register("orders", &first);
        client.run_as_root(&[statement]);
        assert_eq!(client.content("lake"), client.content("lake@m"));
    }
}

#[test]
fn the_way_back_of_an_unregistered_table_is_named_and_works() {
    let (mut client, _) = with_writer();
    client.write_rows("shop.orders");
    let last = client.pointer();
    client.done("POST", &format!("{ORDERS}/unregister"), &Value::Null);
    client.run_as_root(&[]);
    assert!(client.sql_refused(TABLE).contains(&last));
    assert!(warnings(&client.sql(SHOP))[0].contains(&last));
    client.register("orders", &last);
    client.sql(SHOP);
    assert_eq!(client.content("lake"), client.content("lake@m"));
}

#[test]
fn the_later_rules_of_a_writer_stop_no_restore() {
    for script in [
        "ALTER TABLE lake.shop.orders SET ('rule.append-only' = 'on')",
        "ALTER TABLE lake.shop.orders ADD COLUMN c INT, SET ('rule.columns' = 'keep'); \
         DROP TABLE lake.shop.orders",
        "CREATE COMMIT RULE mine ON TABLE lake.shop.orders CHECK (operation != 'restore')",
        "DROP TABLE lake.shop.orders; \
         CREATE TABLE lake.shop.orders (a INT) PROPERTIES ('rule.no-drop' = 'on')",
        "CREATE DATABASE lake.own PROPERTIES ('rule.no-drop' = 'on'); \
         CREATE TABLE lake.own.t (a INT); \
         CREATE COMMIT RULE mine ON DATABASE lake.own CHECK (operation != 'drop')",
    ] {
        assert_undone(|client, _| {
            client.write_rows("shop.orders");
            script.split("; ").for_each(|statement| _ = client.sql(statement));
        });
    }
}

#[test]
fn the_rules_of_administrators_and_those_of_the_moment_hold_for_a_restore() {
    let guard = "ALTER TABLE lake.shop.orders SET ('rule.append-only' = 'on')";
    let (mut client, _) = with_writer();
    client.sql(guard);
    client.run_for_jack(&["CREATE TAG n ON CATALOG lake"]);
    client.write_rows("shop.orders");
    assert!(client.sql_refused(TABLE).contains("rule.append-only"));
    client.run_as_root(&["ALTER DATABASE lake.shop SET ('rule.append-only' = 'on')"]);
    assert!(client.sql_refused(TABLE).contains("rule.append-only"));
    client.sql("ALTER DATABASE lake.shop SET ('rule.append-only' = 'off')");
    assert!(client.sql_refused(&TABLE.replace("'m'", "'n'")).contains("rule.append-only"));
    assert!(warnings(&client.sql(TABLE)).iter().any(|it| it.contains("rule.append-only=on warns")));

    client.log_in(JACK);
    client.write_rows("shop.orders");
    client.sql("CREATE COMMIT RULE mine ON TABLE lake.shop.orders CHECK (operation != 'restore')");
    client.run_as_root(&["ALTER COMMIT RULE mine MESSAGE 'now that of root'"]);
    assert!(client.sql_refused(TABLE).contains("now that of root"));
}

#[test]
fn a_rule_that_a_branch_has_brought_does_not_stop_the_undo_of_its_merge() {
    let mut client = tagged();
    client.sql("CREATE BRANCH dev ON CATALOG lake");
    client.sql("CREATE TABLE `lake@dev`.shop.t (a INT) PROPERTIES ('rule.no-drop' = 'on')");
    let merged = client.sql("MERGE BRANCH dev INTO lake");
    client.undo(&merged);
    assert_eq!(client.content("lake"), client.content("lake@m"));
}

#[test]
fn a_table_that_has_left_a_database_with_checks_of_rows_goes_back() {
    let (mut client, _) = with_writer();
    client.run_for_jack(&[
        "ALTER DATABASE lake.shop SET ('rule.rows' = 'id > 0', 'rule.unknown-rows' = 'refuse')",
    ]);
    client.rename("shop.orders", "attic.orders");
    client.write_rows("attic.orders");
    client.run_as_root(&[TABLE]);
    assert_eq!(client.content("lake"), client.content("lake@m"));
}

#[test]
fn a_later_partition_field_gives_up_the_name_of_a_column_of_the_moment() {
    for (column, source) in [("name", 3), ("other", 1)] {
        let (mut client, _) = with_writer();
        let fields = json!([
            { "id": 1, "name": "id", "type": "long", "required": true },
            { "id": 3, "name": column, "type": "int", "required": false },
        ]);
        let updates = to_schema(&json!({ "type": "struct", "fields": fields }));
        client.done("POST", ORDERS, &json!({ "updates": updates }));
        partition_by(&mut client, source, "name");
        client.run_as_root(&[]);
        let restored = client.sql(TABLE);
        let now = client.content("lake").remove("shop.orders").unwrap();
        assert_eq!(json!([now["columns"][1]["id"], now["columns"][1]["name"]]), json!([2, "name"]));
        let later = client.table("shop.orders")["partition-specs"][1]["fields"][0].take();
        assert!(later["source-id"] == source && later["name"] != "name", "{later}");
        client.undo(&restored);
        assert_eq!(client.content("lake")["shop.orders"]["columns"][1]["id"], 3);
    }
}

#[test]
fn a_view_goes_back_from_a_query_in_more_dialects() {
    let mut client = Client::with_table();
    let views = format!("{NAMESPACES}/shop/views");
    client.done("POST", &views, &view("v"));
    client.sql("CREATE TAG m ON CATALOG lake");
    let mut commit = new_query("SELECT 2");
    let all = commit["updates"][0]["view-version"]["representations"].as_array_mut().unwrap();
    all.push(json!({ "type": "sql", "sql": "SELECT 2", "dialect": "other" }));
    client.done("POST", &format!("{views}/v"), &commit);
    client.sql(SHOP);
    assert_eq!(client.content("lake"), client.content("lake@m"));
}

#[test]
fn a_database_comes_back_although_another_one_has_taken_its_folder() {
    let mut client = Client::with_table();
    let located = |name| {
        format!("CREATE DATABASE lake.{name} PROPERTIES ('location' = 's3://bucket/lake/x')")
    };
    client.run_as_root(&[&located("a"), "CREATE TAG m ON CATALOG lake", "DROP DATABASE lake.a"]);
    client.sql(&located("b"));
    client.sql(CATALOG);
    assert_eq!(client.content("lake"), client.content("lake@m"));
    client.check();
}
