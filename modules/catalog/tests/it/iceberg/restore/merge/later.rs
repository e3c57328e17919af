//! An `Undo` beside the work that has come after its statement.

use catalog_iceberg::state::restore::footprints::FOOTPRINTS;

use super::*;
use crate::iceberg::client::{ORDERS, reference};

const WHOLE: &str = "ALTER CATALOG lake SET ('restore.step-size' = '100')";

#[test]
fn an_undo_and_its_own_undo_leave_later_work_alone() {
    for size in [WHOLE, SINGLY] {
        let mut client = branched();
        run(
            &mut client,
            &format!("{size}; {REBUILD}; CREATE DATABASE @.mart; CREATE DATABASE @.gone"),
        );
        run(&mut client, "CREATE TABLE @.mart.t (a INT)");
        let before = client.content("lake");
        let merged = client.sql(MERGE);
        run(&mut client, "CREATE DATABASE lake.third; CREATE TABLE lake.third.t (a INT)");
        run(
            &mut client,
            "CREATE TABLE lake.mart.late (a INT); ALTER DATABASE lake.shop SET ('note' = 'x')",
        );
        insert(&mut client, "lake", "shop.items");
        let mut later = client.content("lake");

        let undo = &texts(&merged)[0][3];
        assert_eq!(texts(&client.sql(&format!("EXPLAIN {undo}"))).len(), 4);
        let undone = client.sql(undo);
        assert_eq!(
            warnings(&undone),
            ["mart: it stays, because it has later tables, views or databases"]
        );
        let mut wanted = later.clone();
        wanted.retain(|name, _| name != "gone" && name != "mart.t");
        wanted.insert("shop.orders".into(), before["shop.orders"].clone());
        assert_eq!(client.content("lake"), wanted);

        client.sql("DROP TABLE lake.third.t");
        later.remove("third.t");
        client.undo(&undone);
        assert_eq!(client.content("lake"), later);
        client.check();
    }
}

#[test]
fn an_undo_drops_no_later_table_and_works_once_the_later_merge_is_undone() {
    for size in [WHOLE, SINGLY] {
        let mut client = branched();
        let before = client.content("lake");
        run(&mut client, &format!("{size}; {REBUILD}; ALTER TABLE @.shop.items SET ('a' = 'b')"));
        let undo = texts(&client.sql(MERGE))[0][3].clone();
        insert(&mut client, DEV, "shop.items");
        run(&mut client, &format!("{REBUILD}; ALTER TABLE @.shop.items ADD COLUMN note STRING"));
        let second = client.sql(MERGE);
        let failure = client.harness.text_to_end(&undo).unwrap_err();
        assert!(failure.message.contains("Undo the later change first"), "{failure}");
        client.undo(&second);
        client.sql(&undo);
        assert_eq!(client.content("lake"), before);
        assert_eq!(texts(&client.sql(&undo))[0][0], "0");
    }
}

/// Returns a client that has changed the rows of `shop.orders` and other objects, and the `Undo`.
fn with_undo(size: &str, statement: &str) -> (Client, String) {
    let mut client = branched();
    run(&mut client, &format!("{size}; CREATE TAG m ON CATALOG lake"));
    insert(&mut client, DEV, "shop.orders");
    run(&mut client, "CREATE TABLE @.shop.new (a INT); ALTER TABLE @.shop.items RENAME parts");
    if statement != MERGE {
        client.sql(MERGE);
    }
    let undo = texts(&client.sql(statement))[0][3].clone();
    (client, undo)
}

const UNDOABLE: [(&str, &str); 5] = [
    (WHOLE, MERGE),
    (SINGLY, MERGE),
    (WHOLE, "RESTORE DATABASE lake.shop TO 'm'"),
    (SINGLY, "RESTORE CATALOG lake TO 'm'"),
    (WHOLE, "RESTORE TABLE lake.shop.orders TO 'm'"),
];

#[test]
fn an_undo_is_refused_if_it_would_take_a_later_change_along() {
    let changes: [fn(&mut Client); 7] = [
        |client| insert(client, "lake", "shop.orders"),
        |client| run(client, "ALTER TABLE lake.shop.orders ADD COLUMN note STRING"),
        |client| run(client, "ALTER TABLE lake.shop.orders SET ('owner' = 'ann')"),
        |client| run(client, "ALTER TABLE lake.shop.orders RENAME sales"),
        |client| run(client, "DROP TABLE lake.shop.orders"),
        |client| super::super::content::partition_by(client, 2, "name"),
        |client| {
            let head = client.table("shop.orders")["current-snapshot-id"].take();
            client.change("shop.orders", reference("tag", "audited", head));
        },
    ];
    for (size, statement) in UNDOABLE {
        for change in changes {
            let (mut client, undo) = with_undo(size, statement);
            change(&mut client);
            let later = client.content("lake");
            let message = client.harness.text_to_end(&undo).expect_err(&undo).message;
            assert!(message.contains("shop.orders: another command has changed"), "{message}");
            let explained = client.sql(&format!("EXPLAIN {undo}"));
            assert_eq!(warnings(&explained)[0], format!("RESTORE would fail. {message}"));
            assert_eq!(client.content("lake"), later);

            // The way out that the message names.
            let moment = undo.split('"').nth(1).or(undo.split('\'').nth(1)).unwrap();
            client.sql(&format!("RESTORE TABLE lake.shop.orders TO '{moment}'"));
            client.sql(&undo);
            assert_eq!(client.content("lake"), client.content(&format!("lake@{moment}")));
        }
    }
}

#[test]
fn an_undo_keeps_the_later_rows_of_a_table_that_its_merge_has_created_or_renamed() {
    for (size, name) in [(WHOLE, "shop.new"), (SINGLY, "shop.new"), (WHOLE, "shop.parts")] {
        let (mut client, undo) = with_undo(size, MERGE);
        insert(&mut client, "lake", name);
        let later = client.content("lake");
        let message = client.harness.text_to_end(&undo).expect_err(name).message;
        assert!(message.contains("another command has changed"), "{message}");
        assert_eq!(client.content("lake"), later);
    }
}

#[test]
fn an_undo_notices_a_change_at_the_end_of_a_long_property() {
    let long = |end: &str| format!("SET ('note' = '{}{end}')", "x".repeat(300));
    let mut client = branched();
    run(&mut client, &format!("ALTER TABLE @.shop.orders {}", long("a")));
    let undo = texts(&client.sql(MERGE))[0][3].clone();
    run(&mut client, &format!("ALTER TABLE lake.shop.orders {}", long("b")));
    assert!(client.sql_refused(&undo).contains("another command has changed"));
}

#[test]
fn maintenance_and_protective_properties_do_not_stop_an_undo() {
    for (size, statement) in UNDOABLE {
        let (mut client, undo) = with_undo(size, statement);
        let head = client.table("shop.orders")["current-snapshot-id"].take();
        let mut compaction = insertion(&mut client, ORDERS);
        compaction["updates"][0]["snapshot"]["summary"] = json!({ "operation": "replace" });
        client.done("POST", ORDERS, &compaction);
        client
            .change("shop.orders", json!({ "action": "remove-snapshots", "snapshot-ids": [head] }));
        client.sql("ALTER TABLE lake.shop.orders SET ('maintenance' = 'off')");
        client.pass(DAY_US);
        assert_ne!(texts(&client.sql(&undo))[0][0], "0", "{statement}");
    }
}

#[test]
fn an_undo_with_a_wrong_command_is_refused_and_its_records_end_with_its_tag() {
    let (mut client, undo) = with_undo(WHOLE, MERGE);
    let (head, _) = undo.split_once(" OF COMMAND").unwrap();
    for wrong in ["'1'", "'x'"] {
        assert!(client.sql_refused(&format!("{head} OF COMMAND {wrong}")).contains("column Undo"));
    }
    let other_moment =
        format!("RESTORE CATALOG lake TO 'm' {}", &undo[undo.find("ONLY").unwrap()..]);
    assert!(client.sql_refused(&other_moment).contains("column Undo"));

    let records = |client: &Client| FOOTPRINTS.iter(&client.harness.store).count();
    assert_eq!(records(&client), 3);
    run(&mut client, "DROP TAG m ON CATALOG lake");
    client.pass(8 * DAY_US);
    assert_eq!(records(&client), 0);
    client.check();
}

#[test]
fn the_rules_and_grants_that_no_undo_brings_back_are_named_before_and_after() {
    for statement in ["RESTORE CATALOG lake TO 'm'", MERGE] {
        let mut client = Client::with_table();
        run(&mut client, "CREATE TAG m ON CATALOG lake; CREATE DATABASE lake.new");
        client.sql("CREATE COMMIT RULE keep ON DATABASE lake.new CHECK (lost_rows == 0)");
        run(
            &mut client,
            &format!("GRANT READER ON DATABASE lake.new TO jack; {CREATE}; DROP DATABASE @.new"),
        );
        for text in [&format!("EXPLAIN {statement}"), statement] {
            let told = warnings(&client.sql(text)).join("\n");
            assert!(told.contains("the commit rule keep, and the grants to 1 "), "{text}: {told}");
        }
    }
}

#[test]
fn the_undo_of_a_replacement_names_the_rules_and_grants_that_only_the_new_table_has() {
    let guards = "ALTER TABLE lake.shop.orders SET ('maintenance' = 'off'); \
                  CREATE COMMIT RULE keep ON TABLE lake.shop.orders CHECK (user == 'root'); \
                  GRANT SELECT ON TABLE lake.shop.orders TO jack";
    let lost = "the property maintenance, the commit rule keep, the grants to 1 ";
    for (size, is_later) in [(WHOLE, true), (SINGLY, true), (WHOLE, false)] {
        let mut client = branched();
        if !is_later {
            run(&mut client, &format!("{guards}; {MERGE}"));
        }
        run(&mut client, &format!("{size}; {REBUILD}"));
        let undo = texts(&client.sql(MERGE))[0][3].clone();
        if is_later {
            run(&mut client, guards);
        }
        for text in [&format!("EXPLAIN {undo}"), &undo] {
            let told = warnings(&client.sql(text)).join("\n");
            assert_eq!(
                [told.contains("successor"), told.contains(lost)],
                [is_later; 2],
                "{text}: {told}"
            );
        }
    }
}
