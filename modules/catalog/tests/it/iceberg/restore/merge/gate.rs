//! Privileges and commit rules as the gate of a merge.

use super::*;
use crate::iceberg::client::{JACK, ORDERS, renaming};

const RIGHT: &str = "GRANT USAGE ON CATALOG `lake@dev` TO jack";
const BIND: &str = "CREATE COMMIT RULE no_x ON TABLE lake.shop.orders \
                    CHECK (after == null || !has(after.properties.x))";

#[test]
fn a_merge_needs_the_right_on_the_branch_and_the_privileges_of_its_changes() {
    let mut client = branched();
    insert(&mut client, DEV, "shop.orders");
    client.run_for_jack(&["GRANT SELECT ON TABLE lake.shop.orders TO jack"]);
    assert_refused(&mut client, errors::DENIED, "USAGE on the branch");
    client.run_for_jack(&[RIGHT]);
    assert_refused(&mut client, errors::DENIED, "INSERT");
    client.run_for_jack(&["GRANT INSERT ON TABLE lake.shop.orders TO jack"]);
    let writing = client.prepared(MERGE);
    client.run_for_jack(&["REVOKE INSERT ON TABLE lake.shop.orders FROM jack"]);
    assert!(errors::DENIED.is(&client.harness.write(&writing).unwrap_err()));
    client.run_for_jack(&["GRANT INSERT ON TABLE lake.shop.orders TO jack"]);
    merge_all(&mut client);
    insert(&mut client, DEV, "shop.orders");
}

#[test]
fn a_user_neither_merges_nor_sees_the_tables_of_others() {
    for change in ["CREATE TABLE @.shop.items2 (a INT)", "DROP TABLE @.shop.items"] {
        let mut client = branched();
        run(&mut client, &format!("{change}; CREATE TABLE lake.shop.items3 (a INT)"));
        client.run_for_jack(&[RIGHT, "GRANT CREATE TABLE ON DATABASE lake.shop TO jack"]);
        assert_refused(&mut client, errors::DENIED, "objects on which you have no privilege");
        assert!(!format!("{:?}", client.sql(EXPLAIN)).contains("items"));
    }
}

#[test]
fn a_creator_gets_the_privileges_on_merged_databases_and_tables() {
    for size in ["", &format!("{SINGLY}; GRANT ALTER ON CATALOG lake TO jack")] {
        let mut client = branched();
        run(
            &mut client,
            &format!("ALTER CATALOG lake SET ('creator-privileges' = 'true'); {size}"),
        );
        client.run_for_jack(&[RIGHT, "GRANT CREATE DATABASE ON CATALOG lake TO jack"]);
        run(&mut client, "CREATE DATABASE @.mart; CREATE TABLE @.mart.t (a INT)");
        run(&mut client, "CREATE TABLE @.mart.u (a INT)");
        merge_all(&mut client);
        insert(&mut client, "lake", "mart.u");
        client.check();
    }
}

#[test]
fn a_rebuilt_table_keeps_grants_and_rules_and_a_restore_gives_them_back() {
    for size in ["", SINGLY] {
        let mut client = branched();
        run(&mut client, "ALTER TABLE lake.shop.orders SET ('rule.columns' = 'keep')");
        run(
            &mut client,
            &format!("GRANT SELECT ON TABLE lake.shop.orders TO jack; {BIND}; {size}"),
        );
        run(&mut client, &format!("{REBUILD}; ALTER TABLE @.shop.orders SET ('x' = '1')"));
        insert(&mut client, DEV, "shop.items");
        assert_refused(&mut client, errors::RULE_VIOLATED, "Commit rule no_x forbids");
        run(&mut client, &REBUILD.replace("id BIGINT", "id BIGINT, name STRING"));
        let uuids =
            [DEV, "lake", DEV].map(|it| client.content(it)["shop.orders"]["uuid"][0].clone());
        let mut statement = MERGE.to_owned();
        for uuid in uuids {
            statement = texts(&client.sql(&statement))[0][3].clone();
            let message = client.sql_refused("ALTER TABLE lake.shop.orders SET ('x' = '1')");
            assert!(message.contains("no_x"), "{message}");
            client.log_in(JACK);
            let table = client.get(ORDERS);
            assert_eq!(table.text("/metadata/table-uuid"), uuid);
            assert_eq!(table.text("/metadata/properties/rule.columns"), "keep");
            client.run_as_root(&[]);
        }
        client.pass(9 * DAY_US);
        client.check();
    }
}

#[test]
fn a_branch_cannot_switch_off_its_gate() {
    let keep = "ALTER DATABASE lake.shop SET ('rule.columns' = 'keep')";
    let stay = "ALTER TABLE lake.shop.orders SET ('rule.no-drop' = 'on')";
    let owner = "ALTER CATALOG lake SET ('rule.required-properties' = 'owner')";
    let off = "SET ('rule.columns' = 'off'); ALTER TABLE @.shop.orders DROP COLUMN name";
    let aside = "ALTER TABLE @.shop.orders RENAME old";
    let exempt = "CREATE DATABASE @.d PROPERTIES ('rule.required-properties' = 'off'); \
                  CREATE TABLE @.d.t (a INT)";
    for (rule, change, code) in [
        (keep, format!("ALTER DATABASE @.shop {off}"), errors::RULE_VIOLATED),
        (keep, format!("ALTER TABLE @.shop.orders {off}"), errors::RULE_VIOLATED),
        (stay, REBUILD.to_owned(), errors::RULE_VIOLATED),
        (owner, exempt.to_owned(), errors::RULE_VIOLATED),
        (stay, format!("{aside}; ALTER TABLE @.shop.items RENAME orders"), errors::CONFLICT),
        (BIND, format!("{aside}; CREATE TABLE @.shop.orders (a INT)"), errors::CONFLICT),
    ] {
        let mut client = branched();
        run(&mut client, &format!("{rule}; {MERGE}; {change}"));
        assert_refused(&mut client, code, "ommit rule");
    }
}

#[test]
fn a_table_carries_no_unjudged_change_into_a_database_with_rules() {
    let mut client = branched();
    run(
        &mut client,
        &format!("CREATE DATABASE lake.gold PROPERTIES ('rule.rows' = 'id > 0'); {MERGE}"),
    );
    client.done(
        "POST",
        "/v1/lake@dev/tables/rename",
        &renaming(["shop", "items"], ["gold", "items"]),
    );
    insert(&mut client, DEV, "gold.items");
    assert_refused(&mut client, errors::CONFLICT, "a database with further commit rules");
}

#[test]
fn explain_has_a_verdict_for_each_table_and_the_merge_passes_after_the_repair() {
    let mut client = branched();
    run(&mut client, "ALTER DATABASE lake.shop SET ('rule.no-drop' = 'warn')");
    run(&mut client, "ALTER DATABASE lake.shop SET ('rule.required-properties' = 'owner')");
    run(&mut client, "DROP TABLE @.shop.items; CREATE TABLE @.shop.a (a INT)");
    run(&mut client, "CREATE TABLE @.shop.b (a INT) PROPERTIES ('owner' = 'ann')");
    let rows = texts(&client.sql(EXPLAIN));
    let verdicts: Vec<_> = rows.iter().map(|row| row[7].split(" rule.").next().unwrap()).collect();
    assert_eq!(verdicts, ["warning: Commit rule", "refused: Commit rule", "passed"]);
    assert_refused(&mut client, errors::RULE_VIOLATED, "Cannot merge table shop.a: ");
    run(&mut client, "ALTER TABLE @.shop.a SET ('owner' = 'ann')");
    assert!(warnings(&merge_all(&mut client))[0].contains("rule.no-drop"));
}

#[test]
fn a_revoke_also_holds_for_the_tables_that_merges_have_replaced() {
    let mut client = branched();
    run(&mut client, "CREATE TAG past ON CATALOG lake; CREATE BRANCH other ON CATALOG lake");
    run(&mut client, "GRANT SELECT, INSERT ON TABLE lake.shop.orders TO jack");
    run(&mut client, &format!("{REBUILD}; {MERGE}; {REBUILD}; {MERGE}"));
    for (statement, status) in [
        ("GRANT USAGE ON CATALOG lake TO jack", 200),
        ("REVOKE INSERT ON TABLE lake.shop.orders FROM jack", 200),
        ("REVOKE SELECT ON TABLE lake.shop.orders FROM jack", 403),
        ("RESTORE CATALOG lake TO 'past'", 403),
    ] {
        client.run_for_jack(&[statement]);
        let paths = ["lake", "lake@past", "lake@other"].map(|it| path(it, "tables", "shop.orders"));
        assert_eq!(paths.map(|path| client.get(&path).status), [status; 3], "{statement}");
    }
    client.check();
}

#[test]
fn a_revoke_after_an_undo_also_holds_for_the_table_of_the_merge() {
    let mut client = branched();
    run(&mut client, "CREATE TAG past ON CATALOG lake");
    run(&mut client, "GRANT SELECT ON TABLE lake.shop.orders TO jack");
    run(&mut client, &format!("{REBUILD}; {MERGE}; CREATE TAG merged ON CATALOG lake"));
    let merged = path("lake@merged", "tables", "shop.orders");
    client.run_for_jack(&["GRANT USAGE ON CATALOG lake TO jack", "RESTORE CATALOG lake TO 'past'"]);
    assert_eq!(client.get(&merged).status, 200);
    client.run_for_jack(&["REVOKE SELECT ON TABLE lake.shop.orders FROM jack"]);
    assert_eq!(client.get(&merged).status, 403);
    client.check();
}

#[test]
fn without_a_merge_a_revoke_spares_a_dropped_table_of_the_same_name() {
    let mut client = branched();
    client.run_for_jack(&[
        "GRANT USAGE ON CATALOG lake TO jack",
        "GRANT SELECT ON TABLE lake.shop.orders TO jack",
        "DROP TABLE lake.shop.orders",
        "CREATE TABLE lake.shop.orders (a INT)",
        "REVOKE SELECT ON TABLE lake.shop.orders FROM jack",
        "ALTER TABLE lake.shop.orders RENAME second",
        "RECOVER TABLE lake.shop.orders",
    ]);
    assert_eq!(client.get(&path("lake", "tables", "shop.orders")).status, 200);
}

#[test]
fn only_a_reader_gives_a_new_table_the_name_and_so_the_grants_of_another() {
    let mut client = branched();
    run(&mut client, "CREATE DATABASE @.hr; CREATE TABLE @.hr.wages (a INT)");
    run(&mut client, "CREATE TABLE @.shop.wages (a INT); DROP TABLE @.shop.items");
    client.run_for_jack(&[RIGHT, "GRANT ALTER, DROP ON ALL TABLES IN CATALOG lake TO jack"]);
    let rename = |client: &mut Client, database| {
        let names = renaming([database, "wages"], ["shop", "items"]);
        client.ask("POST", "/v1/lake@dev/tables/rename", &names).status
    };
    assert_eq!(["shop", "hr"].map(|database| rename(&mut client, database)), [403, 403]);
    client.run_for_jack(&["GRANT READER ON DATABASE lake.shop TO jack"]);
    assert_eq!(rename(&mut client, "shop"), 204);
}

#[test]
fn a_rebuilt_table_needs_no_client_setting_that_an_earlier_release_has_stored() {
    use catalog_iceberg::state::keys::DEFINITIONS;
    let mut client = Client::with_table();
    let (id, mut definition) = DEFINITIONS.iter(&client.harness.store).next().unwrap();
    definition.properties.insert("s3.endpoint".into(), "http://127.0.0.1:9".into());
    DEFINITIONS.put(&mut client.harness.store, &id, &definition);
    client.run_as_root(&[
        "CREATE COMMIT RULE r ON CATALOG lake CHECK (before == null || after == null || \
         before.properties.all(name, name in after.properties))",
        "CREATE BRANCH dev ON CATALOG lake",
    ]);
    run(&mut client, "DROP TABLE @.shop.orders; CREATE TABLE @.shop.orders (id BIGINT)");
    merge_all(&mut client);
}

#[test]
fn a_rebuilt_table_must_spell_a_kept_column_as_its_readers_do() {
    let mut client = Client::with_table();
    client.run_as_root(&[
        "CREATE TABLE lake.shop.t (id BIGINT) PROPERTIES ('rule.columns' = 'keep')",
        "CREATE BRANCH dev ON CATALOG lake",
    ]);
    run(&mut client, "DROP TABLE @.shop.t; CREATE TABLE @.shop.t (ID BIGINT)");
    assert_refused(&mut client, errors::RULE_VIOLATED, "column id must stay");
}
