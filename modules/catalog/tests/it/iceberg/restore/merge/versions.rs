//! The identity and the version of a branch, and the names of versions.

use super::*;

const REPLACE: &str = "CREATE OR REPLACE BRANCH dev ON CATALOG lake RETURNING VERSION";
const DROP: &str = "DROP BRANCH dev ON CATALOG lake";

fn version(client: &mut Client) -> String {
    texts(&client.sql("SHOW BRANCHES FROM lake"))[0][8].clone()
}

#[track_caller]
fn assert_conflict(client: &mut Client, statement: &str) {
    let before = client.harness.store.clone();
    let failure = client.harness.text_to_end(statement).expect_err(statement);
    assert!(errors::CONFLICT.is(&failure) && before == client.harness.store, "{failure}");
}

#[test]
fn any_change_after_the_review_fails_the_merge_and_the_drop() {
    for later in [
        "ALTER TABLE @.shop.orders SET ('a' = 'b')",
        "ALTER DATABASE @.shop SET ('a' = 'b')",
        "ALTER TABLE @.shop.items RENAME parts",
        "DROP TABLE @.shop.items",
        &format!("{REPLACE}; DROP TABLE @.shop.items"),
        MERGE,
        DROP,
    ] {
        let mut client = branched();
        insert(&mut client, DEV, "shop.orders");
        let reviewed = version(&mut client);
        assert_eq!(texts(&client.sql(EXPLAIN))[0][11], reviewed);
        let dropping = format!("{DROP} IF VERSION '{reviewed}'");
        let evaluated = client.harness.evaluate(quorate_guest::Request::Text(&dropping));
        let Ok(quorate_guest::Evaluation::Command(command)) = evaluated else { panic!() };
        run(&mut client, later);
        for statement in [MERGE, EXPLAIN, DROP] {
            assert_conflict(&mut client, &format!("{statement} IF VERSION '{reviewed}'"));
        }
        assert!(errors::CONFLICT.is(&client.harness.apply(&command).unwrap_err()), "{later}");
    }
}

#[test]
fn a_cluster_from_a_backup_repeats_no_version_and_no_pinned_name() {
    for is_replaced in [false, true] {
        let [mut lost, mut restored] = [1_234, 61_567_890].map(|later_us| {
            let mut client = branched();
            client.harness.time_us += later_us;
            if is_replaced {
                client.sql(REPLACE);
            }
            run(&mut client, "DROP TABLE @.shop.items");
            client
        });
        let reviewed = version(&mut lost);
        assert_conflict(&mut restored, &format!("{MERGE} IF VERSION '{reviewed}'"));
        let pinned =
            format!("MERGE BRANCH `dev~{}` INTO lake", reviewed.split_once('.').unwrap().0);
        assert_eq!(restored.harness.text_to_end(&pinned).is_err(), is_replaced);
    }
}

#[test]
fn a_merge_of_the_reviewed_version_counts_as_one_change_and_can_be_sent_again_at_each_step() {
    for steps in 0..8 {
        let mut client = branched();
        run(&mut client, &format!("{SINGLY}; DROP TABLE @.shop.items; DROP TABLE @.shop.orders"));
        let reviewed = version(&mut client);
        let merge = format!("{MERGE} IF VERSION '{reviewed}'");
        for _ in 0..steps {
            if version(&mut client) == reviewed {
                client.harness.text(&merge).unwrap();
            }
        }
        assert_eq!(texts(&client.sql(&merge))[0][0], "2");
        client.sql(&format!("{DROP} IF VERSION '{}'", reviewed.replace(".2", ".3")));
    }
    assert!(branched().sql_refused(&format!("{MERGE} IF VERSION ''")).contains("Invalid version"));
}

#[test]
fn a_pinned_name_never_reaches_a_later_branch() {
    let mut client = branched();
    let pinned = texts(&client.sql(REPLACE))[0][0].clone();
    let config = client.get(&format!("/v1/config?warehouse=lake@{pinned}"));
    let url = path(config.text("/overrides/prefix"), "tables", "shop.orders");
    insert(&mut client, config.text("/overrides/prefix"), "shop.orders");
    client.sql(&format!("DROP TABLE `lake@{pinned}`.shop.items"));
    assert_eq!(texts(&client.sql(&format!("MERGE BRANCH `{pinned}` INTO lake")))[0][0], "2");

    let commit = insertion(&mut client, &url);
    client.sql(REPLACE);
    assert!(client.refused("POST", &url, &commit).2.contains("replaced by another run"));
    assert!(
        client.sql_refused(&format!("DROP TABLE `lake@{pinned}`.shop.orders")).contains("gone")
    );
    assert_conflict(&mut client, &format!("MERGE BRANCH `{pinned}` INTO lake"));
    assert_conflict(&mut client, &format!("DROP BRANCH IF EXISTS `{pinned}` ON CATALOG lake"));
    client.check();
}

#[test]
fn main_means_the_catalog_unless_a_branch_has_that_name() {
    let mut client = branched();
    run(
        &mut client,
        "DROP TABLE `lake@main`.shop.items; CREATE TAG m ON CATALOG lake AS OF 'main'",
    );
    let lake = client.content("lake");
    assert!(!lake.contains_key("shop.items") && client.content("lake@main") == lake);
    assert!(client.sql_refused("DROP CATALOG `lake@main` FORCE").contains("whole catalog"));
    assert_eq!(warnings(&client.sql("CREATE BRANCH main ON CATALOG lake AS OF 'main'")).len(), 1);
    client.sql("DROP TABLE `lake@main`.shop.orders");
    assert_eq!(client.content("lake"), lake);
}

#[test]
fn each_listed_statement_reads_each_kind_of_comment_and_blank() {
    let client = branched();
    let outcome = |text: &str| {
        let evaluated = client.harness.evaluate(quorate_guest::Request::Text(text));
        // The reason follows the place of a syntax error.
        evaluated.map(drop).map_err(|why| (why.code, why.message.contains("expected")))
    };
    let listed = <catalog::Catalog as quorate_guest::Machine>::describe().statements;
    let whole = [MERGE, EXPLAIN, DROP, REPLACE, "SHOW BRANCHES FROM lake", "SHOW WEBHOOKS"];
    for statement in listed.iter().map(|kind| kind.syntax.as_str()).chain(whole) {
        for gap in ["-- nightly\n", "--\n", "# a\n", "/* a */", "/*!*/", "\u{a0}", "\u{b}"] {
            let text = format!("{gap}{}", statement.replacen(' ', &format!(" {gap}"), 1));
            assert_eq!(outcome(&text), outcome(statement), "{text:?}");
        }
        assert_eq!(outcome(&format!("/*! {statement} */")), outcome(statement), "{statement}");
    }
}
