//! The privilege `CREATE BRANCH`, and the rule `rule.merge-only`.

use super::*;
use crate::iceberg::client::{JACK, ORDERS, reference, set, update};

const JOB: [&str; 2] =
    ["GRANT WRITER ON CATALOG lake TO jack", "GRANT CREATE BRANCH ON CATALOG lake TO jack"];
const PROTECT: &str = "ALTER CATALOG lake SET ('rule.merge-only' = 'on')";

/// Returns a client of the job `jack`, which has the branch.
fn job(protection: &str) -> Client {
    let mut client = branched();
    run(
        &mut client,
        "DROP BRANCH dev ON CATALOG lake; CREATE DATABASE lake.open; CREATE TABLE lake.open.t (a INT)",
    );
    client.run_for_jack(&[JOB[0], JOB[1], protection]);
    client.sql(CREATE);
    client
}

#[test]
fn a_job_manages_only_its_own_branches_and_tags_and_ends_no_guard() {
    let mut client = job("CREATE COMMIT RULE r ON CATALOG lake CHECK (true)");
    client
        .run_for_jack(&["CREATE BRANCH other ON CATALOG lake", "CREATE TAG month ON CATALOG lake"]);
    run(&mut client, "CREATE TAG own ON CATALOG lake; DROP TAG own ON CATALOG lake");
    run(&mut client, "CREATE OR REPLACE BRANCH dev ON CATALOG lake; DROP TABLE @.shop.items");
    let way_back = texts(&client.sql(MERGE))[0][2].clone();
    for statement in [
        "CREATE OR REPLACE BRANCH other ON CATALOG lake",
        "ALTER BRANCH other ON CATALOG lake SET ('expire-after' = '1s')",
        "DROP BRANCH other ON CATALOG lake",
        "MERGE BRANCH other INTO lake",
        "CREATE BRANCH main ON CATALOG lake",
        "DROP TAG month ON CATALOG lake",
        &format!("DROP TAG {way_back} ON CATALOG lake"),
        "DROP COMMIT RULE r",
        "ALTER CATALOG lake SET ('rule.no-drop' = 'off')",
        JOB[1],
    ] {
        assert!(client.sql_refused(statement).contains("Access denied"), "{statement}");
    }
    client.check();
}

#[test]
fn the_privilege_is_listed_revoked_and_advised() {
    for revoke in ["REVOKE CREATE BRANCH", "REVOKE USAGE, create branch", "REVOKE ALL"] {
        let mut client = job(PROTECT);
        let rows = client.harness.rows("quorate.object_grants", &[]).unwrap();
        assert_eq!(rows.iter().filter(|row| row.contains(&"CREATE BRANCH".into())).count(), 1);
        client.run_for_jack(&[&format!("{revoke} ON CATALOG lake FROM jack")]);
        let message = client.sql_refused("CREATE TAG m ON CATALOG lake");
        client.run_for_jack(&[message.split_once("An admin can run: ").unwrap().1]);
        client.sql("CREATE TAG m ON CATALOG lake");
        assert!(client.sql_refused(PROTECT).contains("Access denied"));
    }
    let mut client = branched();
    for wrong in [
        "CREATE BRANCH ON DATABASE lake.shop",
        "CREATE BRANCH ON CATALOG `lake@dev`",
        "DROP BRANCH ON CATALOG lake",
    ] {
        client.sql_refused(&format!("GRANT {wrong} TO jack"));
    }
}

#[test]
fn a_protected_place_takes_each_change_by_merge_and_none_directly() {
    for protection in [PROTECT, "ALTER DATABASE lake.shop SET ('rule.merge-only' = 'on')"] {
        for change in [
            "CREATE TABLE @.shop.t (a INT)",
            "CREATE DATABASE @.`shop.eu`",
            "ALTER DATABASE @.shop SET ('note' = 'b')",
            "ALTER TABLE @.shop.orders SET ('a' = 'b')",
            "ALTER TABLE @.shop.orders DROP COLUMN name",
            "ALTER TABLE @.shop.orders RENAME sales",
            "DROP TABLE @.shop.orders",
            "DROP DATABASE @.shop FORCE",
        ] {
            let mut client = job(protection);
            client.run_as_root(&[]);
            let message = client.sql_refused(&change.replace("@.", "lake."));
            assert!(message.contains("only by merge"), "{change}: {message}");
            client.harness.run_epilogue().unwrap().unwrap();
            assert_eq!(client.harness.rows("quorate.rule_refusals", &[]).unwrap().len(), 1);
            run(&mut client, change);
            merge_all(&mut client);
            client.check();
        }
    }
}

#[test]
fn a_job_has_no_way_around_the_merge_and_an_administrator_restores() {
    for setting in [SINGLY, JOB[1]] {
        let mut client = job("ALTER DATABASE lake.shop SET ('rule.merge-only' = 'on')");
        client.run_for_jack(&[setting]);
        let before = client.content("lake");
        let head = client.table("shop.orders")["current-snapshot-id"].take();
        let append = insertion(&mut client, ORDERS);
        let mut disguised = set(json!({ "rule.no-drop": "on" }));
        disguised["updates"].as_array_mut().unwrap().push(reference("tag", "t", &head));
        let emptying = update(json!({ "action": "remove-snapshot-ref", "ref-name": "main" }));
        for commit in [append, disguised, emptying, set(json!({ "rule.merge-only": "off" }))] {
            assert_eq!(client.refused("POST", ORDERS, &commit).0, 403, "{commit}");
        }
        assert_eq!(
            [client.rename("shop.items", "open.items"), client.rename("open.t", "shop.t")],
            [403; 2]
        );

        insert(&mut client, DEV, "shop.orders");
        run(&mut client, "DROP TABLE @.shop.items");
        let merged = merge_all(&mut client);
        client.harness.text_to_end(&texts(&merged)[0][3]).unwrap_err();
        assert!(client.sql_refused("RECOVER TABLE lake.shop.items").contains("administrator"));
        client.run_as_root(&[]);
        client.undo(&merged);
        assert_eq!(client.content("lake"), before);
        client.check();
    }
}

#[test]
fn guards_and_the_compactions_of_a_maintainer_need_no_merge() {
    let mut client = job(PROTECT);
    client.sql("ALTER TABLE lake.shop.orders SET ('rule.no-drop' = 'on')");
    client.sql("CREATE DATABASE IF NOT EXISTS lake.shop");
    let mut compaction = insertion(&mut client, ORDERS);
    compaction["updates"][0]["snapshot"]["summary"] = json!({ "operation": "replace" });
    assert_eq!(client.refused("POST", ORDERS, &compaction).0, 403);
    client.run_as_root(&["ALTER DATABASE lake.shop SET ('maintenance' = 'on')"]);
    client.done("POST", ORDERS, &compaction);
    client.run_for_jack(&["ALTER CATALOG lake SET ('rule.merge-only' = 'warn')"]);
    for statement in ["CREATE DATABASE lake.more", "DROP TABLE lake.shop.items"] {
        assert!(warnings(&client.sql(statement))[0].contains("only by merge"));
    }
}

#[test]
fn nobody_upgrades_the_format_of_a_protected_table_by_a_property() {
    let mut client = job(PROTECT);
    for _ in ["jack", "root"] {
        for upgrade in [
            json!({ "format-version": "3" }),
            json!({ "format-version": "3", "rule.no-drop": "on" }),
        ] {
            let (status, _, message) = client.refused("POST", ORDERS, &set(upgrade));
            assert!(status == 403 && message.contains("only by merge"), "{message}");
        }
        client.run_as_root(&[]);
    }
}

#[test]
fn a_writer_sets_no_property_that_lets_a_protected_table_lose_files_or_checks() {
    for (earlier, name, value) in [
        (None, "history.expire.max-snapshot-age-ms", Some("1")),
        (None, "history.expire.max-ref-age-ms", Some("1")),
        (Some("100"), "history.expire.min-snapshots-to-keep", Some("1")),
        (Some("100"), "history.expire.min-snapshots-to-keep", None),
        (None, "maintenance.longest-pause", Some("1s")),
        (None, "maintenance", Some("on")),
        (Some("false"), "gc.enabled", Some("true")),
        (Some("false"), "gc.enabled", None),
        (None, "commit.check-appends", Some("false")),
        (None, "commit.merge-appends", Some("true")),
        (None, "write.data.path", Some("s3://bucket/lake/elsewhere")),
        (None, "write.metadata.path", Some("s3://bucket/lake/elsewhere")),
        (None, "encryption.algorithm", Some("none")),
    ] {
        let mut client = job(PROTECT);
        client.run_as_root(&[]);
        earlier.map(|earlier| client.done("POST", ORDERS, &set(json!({ name: earlier }))));
        let removal = update(json!({ "action": "remove-properties", "removals": [name] }));
        let commit = value.map_or(removal, |value| set(json!({ name: value })));
        client.log_in(JACK);
        let (status, _, message) = client.refused("POST", ORDERS, &commit);
        assert!(status == 403 && message.contains("rule.merge-only"), "{name}: {message}");
        assert!(message.contains(name), "{message}");
        client.run_as_root(&[]);
        client.done("POST", ORDERS, &commit);
    }
}

#[test]
fn a_writer_sets_the_properties_that_keep_more_or_cost_nothing() {
    let mut client = job(PROTECT);
    for (name, value) in [
        ("history.expire.max-snapshot-age-ms", "999999999999"),
        ("history.expire.min-snapshots-to-keep", "100"),
        ("maintenance", "off"),
        ("maintenance.interval", "1d"),
        ("gc.enabled", "false"),
        ("commit.check-appends", "true"),
        ("write.metadata.previous-versions-max", "10"),
        ("format-version", "2"),
    ] {
        client.done("POST", ORDERS, &set(json!({ name: value })));
    }
}

#[test]
fn a_user_who_may_alter_a_protected_database_lets_its_tables_lose_no_snapshots() {
    let mut client = job(PROTECT);
    client.run_for_jack(&["GRANT ALTER ON DATABASE lake.shop TO jack"]);
    for harm in ["'history.expire.max-snapshot-age-ms' = '1'", "'maintenance' = 'on'"] {
        let message = client.sql_refused(&format!("ALTER DATABASE lake.shop SET ({harm})"));
        assert!(message.contains("rule.merge-only"), "{message}");
    }
    client.sql("ALTER DATABASE lake.shop SET ('maintenance' = 'off', 'rule.no-drop' = 'on')");
}

#[test]
fn a_writer_expires_only_the_snapshots_of_a_protected_table_that_maintenance_would() {
    let expiry =
        |arguments| format!("ALTER TABLE lake.shop.orders EXECUTE expire_snapshots({arguments})");
    let at_once = expiry("older_than => '2026-01-01 12:00:00'");
    let mut client = job(PROTECT);
    assert!(client.sql_refused(&expiry("")).contains("rule.merge-only"));
    client.run_for_jack(&[
        "ALTER CATALOG lake SET ('maintenance' = 'on')",
        "ALTER CATALOG lake SET ('history.expire.min-snapshots-to-keep' = '5')",
    ]);
    for statement in [&at_once, &expiry("retain_last => 1")] {
        assert!(client.sql_refused(statement).contains("rule.merge-only"), "{statement}");
    }
    client.sql(&expiry(""));
    client.run_as_root(&[&at_once]);
}

#[test]
fn an_expression_tells_a_merge_from_a_commit() {
    let mut client = job("CREATE COMMIT RULE r ON CATALOG lake CHECK (merge || user == 'root')");
    let append = insertion(&mut client, ORDERS);
    assert_eq!(client.refused("POST", ORDERS, &append).0, 403);
    insert(&mut client, DEV, "shop.items");
    run(&mut client, REBUILD);
    merge_all(&mut client);
}
