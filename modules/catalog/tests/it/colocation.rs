//! Tests of colocation groups.

use quorate_guest::{Evaluation, Request};

use crate::client::{Client, texts};

const DAY_US: u64 = 86_400_000_000;

fn table(name: &str, distribution: &str, group: &str) -> String {
    format!(
        "CREATE TABLE {name} (k INT, l BIGINT, s VARCHAR(9)) PARTITION BY RANGE (k) () {distribution} \
         PROPERTIES ('colocate_with' = '{group}')"
    )
}

fn member(name: &str, group: &str) -> String {
    table(name, "DISTRIBUTED BY HASH(k, s) BUCKETS 8", group)
}

fn rows(client: &Client) -> Vec<Vec<String>> {
    client.check();
    texts(&client.harness.rows("quorate.colocation_groups", &[]).unwrap())
}

/// Returns the names of the members of each group.
fn groups(client: &Client) -> Vec<String> {
    rows(client).into_iter().map(|mut row| row.swap_remove(3)).collect()
}

#[test]
fn the_first_table_makes_the_group_and_the_others_must_match() {
    let mut client = Client::new();
    client.run(&member("a", "g"));
    let row = ["10001.10003", "10001_g", "10002", "a", "8", "3", "int(11), varchar(9)", "true"];
    assert_eq!(rows(&client), [row]);
    let replicas = member("t", "g").replace("'g'", "'g', 'replication_num' = '1'");
    let partition = "(PARTITION p VALUES LESS THAN (1) ('replication_num' = '1'))";
    client.refuses(
        "",
        &[
            (&table("t", "DISTRIBUTED BY HASH(k, s) BUCKETS 4", "g"), "same bucket num"),
            (&table("t", "DISTRIBUTED BY HASH(k) BUCKETS 8", "g"), "same types"),
            (&table("t", "DISTRIBUTED BY HASH(l, s) BUCKETS 8", "g"), "same types"),
            (&table("t", "DISTRIBUTED BY RANDOM BUCKETS 8", "new"), "DISTRIBUTED BY HASH"),
            (&table("t", "", "new"), "DISTRIBUTED BY HASH"),
            (&replicas, "same replication num"),
            (&member("t", "g").replace("()", partition), "same replication num"),
            (&member("t", &"g".repeat(257)), "at most 256 bytes"),
        ],
    );
    client.run(&table("t", "DISTRIBUTED BY HASH(k, s)", "g"));
    assert!(client.reprinted().contains("BUCKETS 8"));
    client.run("CREATE TABLE u LIKE t");
    client.run("CREATE DATABASE e");
    client.run(&table("e.v", "DISTRIBUTED BY HASH(l)", "g"));
    assert_eq!(groups(&client), ["a, t, u", "v"]);
}

#[test]
fn groups_follow_changes_of_their_tables() {
    let mut client = Client::new();
    client.run(&member("t", "g"));
    client.run(&member("u", ""));
    let add = "ADD PARTITION p VALUES LESS THAN (1) DISTRIBUTED BY HASH(k, s) BUCKETS 2";
    client.refuses(
        "ALTER TABLE t",
        &[
            ("DISTRIBUTED BY HASH(k, s) BUCKETS 4", "same bucket num"),
            ("SET ('replication_num' = '1')", "same replication num"),
            ("SET ('default.replication_num' = '1')", "same replication num"),
            (add, "same bucket num"),
        ],
    );
    client.run(&format!("ALTER TABLE u {add}"));
    client.refuses("ALTER TABLE u", &[("SET ('colocate_with' = 'g')", "same bucket num")]);
    client.run("ALTER TABLE u DROP PARTITION p");
    client.run("ALTER TABLE u SET ('colocate_with' = 'g'), RENAME w, RENAME COLUMN k TO j");
    assert_eq!(groups(&client), ["t, w"]);
    client.refuses("RECOVER", &[("PARTITION p FROM w", "same bucket num")]);
    client.alters("SET ('colocate_with' = 'h')", "\"colocate_with\" = \"h\"");
    assert_eq!(groups(&client), ["w", "t"]);
    client.alters("SET ('colocate_with' = '')", "PROPERTIES (\n\"replication_num\"");
    assert_eq!(groups(&client), ["w"]);
    client.run("ALTER TABLE t DISTRIBUTED BY HASH(l) BUCKETS 4, SET ('colocate_with' = 'h')");
    assert_eq!(rows(&client)[1][4..7], ["4", "3", "bigint(20)"]);
}

#[test]
fn a_table_in_the_recycle_bin_is_a_member_until_it_goes() {
    let mut client = Client::new();
    let other = table("t", "DISTRIBUTED BY HASH(l) BUCKETS 4", "g");
    client.run(&member("a", "g"));
    client.run("DROP TABLE a");
    assert_eq!(rows(&client)[0][2..4], ["10002*", "[deleted]"]);
    assert_eq!(client.code(&other), 1064);
    client.run("RECOVER TABLE a");
    assert_eq!(groups(&client), ["a"]);
    client.run("DROP DATABASE d");
    assert!(groups(&client).is_empty());
    client.run("RECOVER DATABASE d");
    assert_eq!(groups(&client), ["a"]);
    client.run("DROP TABLE a");
    client.harness.time_us += 2 * DAY_US;
    client.harness.run_jobs().unwrap();
    assert!(groups(&client).is_empty());
    client.run(&other);
    client.run("DROP TABLE t FORCE");
    assert!(groups(&client).is_empty());
    assert_eq!(client.stored(), 3, "counter, database and its name");
}

#[test]
fn many_groups_and_members_are_listed_and_removed() {
    let mut client = Client::new();
    for n in 0..1_250 {
        client.run(&member(&format!("t{n}"), &format!("g{}", n.min(230))));
    }
    let listed = groups(&client);
    assert_eq!(listed.len(), 231);
    let large = listed.iter().find(|names| names.starts_with("t230, ")).unwrap();
    assert!(large.ends_with("t1229, .."), "{large}");
    client.run("DROP DATABASE d FORCE");
    assert!(groups(&client).is_empty());
    client.harness.run_jobs().unwrap();
    assert_eq!(client.stored(), 1);
}

#[test]
fn of_two_different_first_members_only_one_is_applied() {
    let mut client = Client::new();
    let late = table("t", "DISTRIBUTED BY HASH(l)", "g");
    let Ok(Evaluation::Command(late)) = client.harness.evaluate(Request::Text(&late)) else {
        panic!("{late}")
    };
    client.run(&member("a", "g"));
    assert_eq!(client.harness.apply(&late).unwrap_err().code, 1064);
    assert_eq!(groups(&client), ["a"]);
}

#[test]
fn users_see_only_their_members() {
    let mut client = Client::new();
    client.harness.accounts.add_user(100, "jack");
    for (name, group) in [("a", "g"), ("b", "g"), ("c", "h")] {
        client.run(&member(name, group));
    }
    client.run("GRANT SELECT ON TABLE b TO USER jack");
    client.log_in(100, &[]);
    assert_eq!(groups(&client), ["b"]);
    assert_eq!(client.code("ALTER TABLE b SET ('colocate_with' = 'h')"), 5203);
}
