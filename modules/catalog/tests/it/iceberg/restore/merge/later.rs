//! An `Undo` beside the work that has come after its statement.

use super::*;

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
fn an_undo_names_a_later_commit_that_it_takes_back_and_drops_no_later_table() {
    for size in [WHOLE, SINGLY] {
        let mut client = branched();
        let before = client.content("lake");
        run(&mut client, &format!("{size}; {REBUILD}; ALTER TABLE @.shop.items SET ('a' = 'b')"));
        let undo = texts(&client.sql(MERGE))[0][3].clone();
        insert(&mut client, "lake", "shop.items");
        run(&mut client, REBUILD);
        let second = client.sql(MERGE);
        let failure = client.harness.text_to_end(&undo).unwrap_err();
        assert!(failure.message.contains("Undo the later change first"), "{failure}");
        client.undo(&second);
        let told = warnings(&client.sql(&undo)).join("\n");
        assert!(told.contains("shop.items: it has changed again since"), "{told}");
        assert_eq!(client.content("lake"), before);
    }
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
