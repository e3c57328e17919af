//! Merges of created, dropped and renamed databases, tables and views.

use super::*;
use crate::iceberg::client::{ORDERS, reference, update};

#[test]
fn changes_of_both_sides_that_exclude_each_other_are_refused_with_name_and_reason() {
    let (drop, alter) = ("DROP TABLE @.shop.orders", "ALTER TABLE @.shop.orders ADD COLUMN c INT");
    let (create, rename) = ("CREATE TABLE @.shop.t (a INT)", "ALTER TABLE @.shop.orders RENAME t");
    let (clear, note) = ("DROP DATABASE @.shop FORCE", "ALTER DATABASE @.shop SET ('note' = 'a')");
    for (in_lake, on_branch, part) in [
        (drop, alter, "table shop.orders: the branch has changed it, and main has dropped it"),
        (drop, rename, "main has dropped it"),
        (alter, drop, "table shop.orders: the branch has dropped or replaced it"),
        (alter, REBUILD, "table shop.orders: the branch has dropped or replaced it"),
        (alter, &alter.replace("c INT", "d STRING"), "table shop.orders: "),
        (rename, drop, "main has renamed shop.orders to shop.t"),
        (rename, &format!("{rename}2"), "given it another name"),
        (&format!("{rename}; CREATE TABLE @.shop.orders (a INT)"), alter, "its name to another"),
        (create, create, "table shop.t: another table or view has this name"),
        (create, rename, "table shop.t: another table or view has this name"),
        (REBUILD, REBUILD, "table shop.orders: another table or view has this name"),
        (create, clear, "database shop: the branch has dropped it"),
        ("CREATE DATABASE @.`shop.eu`", clear, "database shop: the branch has dropped it"),
        (clear, create, "table shop.t: main has dropped database shop"),
        (clear, "CREATE DATABASE @.`shop.eu`", "main has dropped database shop"),
        (note, &note.replace("'a'", "'b'"), "have changed property note"),
    ] {
        let mut client = branched();
        run(&mut client, &in_lake.replace('@', "lake"));
        run(&mut client, on_branch);
        assert_refused(&mut client, errors::CONFLICT, part);
        let rows = texts(&client.sql(EXPLAIN));
        assert_eq!(rows.iter().filter(|row| row[6] != "NULL").count(), 1, "{part}: {rows:?}");
    }
}

#[test]
fn changes_of_both_sides_that_agree_are_merged() {
    let mut client = branched();
    for (side, table) in [("lake", "a"), ("@", "b")] {
        run(&mut client, &format!("DROP TABLE {side}.shop.items; CREATE DATABASE {side}.mart"));
        run(&mut client, &format!("CREATE TABLE {side}.mart.{table} (a INT)"));
    }
    run(&mut client, "ALTER TABLE lake.shop.orders RENAME sales");
    insert(&mut client, DEV, "shop.orders");
    let orders = client.content(DEV)["shop.orders"].clone();
    assert_eq!(texts(&client.sql(MERGE))[0][0], "2");
    let lake = client.content("lake");
    assert_eq!(Vec::from_iter(lake.keys()), ["mart", "mart.a", "mart.b", "shop", "shop.sales"]);
    assert_eq!((&lake["shop.sales"], &client.content(DEV)), (&orders, &lake));
}

#[test]
fn a_drop_passes_a_compaction_in_the_lake_but_no_new_rows() {
    for (operation, branch) in [("replace", "main"), ("append", "main"), ("append", "audit")] {
        let mut client = branched();
        run(&mut client, REBUILD);
        let mut commit = insertion(&mut client, ORDERS);
        let snapshot = &mut commit["updates"][0]["snapshot"];
        snapshot["summary"] = json!({ "operation": operation });
        let [id, parent] = ["snapshot-id", "parent-snapshot-id"].map(|it| snapshot[it].clone());
        commit["updates"][1] = reference("branch", branch, id);
        client.done("POST", ORDERS, &commit);
        if operation == "append" {
            assert_refused(&mut client, errors::CONFLICT, "main has changed it");
            continue;
        }
        let expiry = json!({ "action": "remove-snapshots", "snapshot-ids": [parent] });
        client.done("POST", ORDERS, &update(expiry));
        merge_all(&mut client);
    }
}

#[test]
fn an_erasure_of_a_live_table_lets_no_half_of_a_job_merge() {
    let mut client = branched();
    insert(&mut client, DEV, "shop.orders");
    insert(&mut client, DEV, "shop.items");
    let erased = client.sql("ERASE TABLE lake.shop.items FROM HISTORY");
    assert!(warnings(&erased).iter().any(|text| text.contains("lose the table, among them: dev")));

    let before = client.content("lake");
    let failure = client.harness.text_to_end(MERGE).unwrap_err();
    assert!(errors::CONFLICT.is(&failure) && failure.message.contains("ERASE TABLE"), "{failure}");
    assert_eq!(client.content("lake"), before);
}

#[test]
fn a_table_that_is_dropped_and_erased_is_no_change_of_the_branch() {
    let mut client = branched();
    insert(&mut client, DEV, "shop.orders");
    run(&mut client, "DROP TABLE lake.shop.orders");
    run(
        &mut client,
        "ERASE TABLE lake.shop.orders FROM HISTORY; ERASE TABLE lake.shop.items FROM HISTORY",
    );
    assert_eq!(texts(&client.sql(MERGE))[0][0], "0");
    assert_eq!(Vec::from_iter(client.content("lake").keys()), ["shop", "shop.items"]);
}

#[test]
fn a_purge_on_the_branch_becomes_one_in_the_lake() {
    let mut client = branched();
    run(&mut client, "DROP TABLE @.shop.orders FORCE; DROP TABLE @.shop.items");
    merge_all(&mut client);
    let dropped = keys::DROPPED.iter(&client.harness.store);
    let dropped: Vec<_> = dropped.map(|(_, it)| (it.object.name, it.purge)).collect();
    assert_eq!(dropped, [("items".to_owned(), false), ("orders".to_owned(), true)]);
}

#[test]
fn no_table_takes_the_name_of_one_that_has_new_rows_in_the_lake() {
    for successor in
        ["CREATE TABLE @.shop.orders (a INT)", "ALTER TABLE @.shop.items RENAME orders"]
    {
        let mut client = branched();
        run(&mut client, &format!("ALTER TABLE @.shop.orders RENAME old; {successor}"));
        insert(&mut client, "lake", "shop.orders");
        assert_refused(&mut client, errors::CONFLICT, "lacks the later changes of main");
    }
}
