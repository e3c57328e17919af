//! Tests of `DROP` without `FORCE`, and of `RECOVER`.

use quorate_guest::roles::{ROOT_ROLE, ROOT_USER};
use quorate_guest::{Evaluation, Request};

use crate::client::{Client, texts};

const HOUR_US: u64 = 3_600_000_000;
const JACK: u64 = 100;
const READERS: u64 = 101;
const RANGES: &str = "CREATE TABLE t (a INT, b INT) DUPLICATE KEY (a) COMMENT 'first' PARTITION BY \
                      RANGE (a) (PARTITION p VALUES LESS THAN (5), PARTITION Q VALUES LESS THAN (9))";

/// Returns a client with the table `d.t`, and with a user and a role without privileges.
fn client() -> Client {
    let mut client = Client::new();
    client.harness.accounts.add_user(JACK, "jack");
    client.harness.accounts.add_role(READERS, "readers");
    client.run(RANGES);
    client
}

/// Runs statements, and checks the state after each.
fn run(client: &mut Client, statements: &[&str]) {
    for statement in statements {
        client.run(statement);
        client.check();
    }
}

/// Runs statements for `root`, and then continues as `jack`.
fn as_root(client: &mut Client, statements: &[&str]) {
    client.log_in(ROOT_USER, &[ROOT_ROLE]);
    run(client, statements);
    client.log_in(JACK, &[]);
}

fn pass(client: &mut Client, time_us: u64) -> u64 {
    client.harness.time_us += time_us;
    let jobs = client.harness.run_jobs().unwrap();
    client.check();
    jobs
}

fn bin(client: &mut Client) -> Vec<String> {
    client.column("SHOW CATALOG RECYCLE BIN", 0)
}

/// Returns all that can be seen of the table `d.t`.
fn seen(client: &mut Client) -> (String, Vec<Vec<String>>) {
    let mut partitions = client.rows("SHOW PARTITIONS FROM d.t");
    partitions.extend(client.rows("SHOW TEMPORARY PARTITIONS FROM d.t"));
    (client.create_table("d.t"), partitions)
}

fn grants(client: &Client) -> Vec<Vec<String>> {
    texts(&client.harness.rows("quorate.object_grants", &[]).unwrap())
}

/// The statements that drop and recover each kind of object.
const KINDS: [(&str, &str); 3] = [
    ("DROP DATABASE d", "RECOVER DATABASE d"),
    ("DROP TABLE d.t", "RECOVER TABLE d.t"),
    ("ALTER TABLE d.t DROP PARTITION q", "RECOVER PARTITION q FROM d.t"),
];

#[test]
fn what_was_dropped_comes_back_whole_and_then_stays() {
    for (drop, recover) in KINDS {
        let mut client = client();
        client.run("ALTER TABLE t ADD TEMPORARY PARTITION x VALUES LESS THAN (3)");
        client.run("GRANT SELECT ON TABLE t TO USER jack WITH GRANT OPTION");
        client.run("GRANT ALTER ON ALL TABLES IN DATABASE d TO ROLE readers");
        let before = (seen(&mut client), grants(&client), client.stored());
        run(&mut client, &[drop]);
        assert_eq!(pass(&mut client, 24 * HOUR_US - 1), 0);
        run(&mut client, &[recover]);
        pass(&mut client, 48 * HOUR_US);
        assert_eq!((seen(&mut client), grants(&client), client.stored()), before, "{drop}");
        assert!(bin(&mut client).is_empty() && client.harness.store.jobs().next().is_none());
        client.harness.assert_replays();
    }
}

#[test]
fn a_day_leaves_as_little_as_force() {
    for ((drop, recover), code) in KINDS.into_iter().zip([1049, 1051, 1064]) {
        let left = [" FORCE", ""].map(|force| {
            let mut client = client();
            client.run("GRANT SELECT ON TABLE t TO USER jack");
            run(&mut client, &[&format!("{drop}{force}")]);
            if force.is_empty() {
                assert_eq!(pass(&mut client, 24 * HOUR_US), 1);
            }
            let failure = client.fail(recover);
            assert!(failure.code == code && failure.message.contains("a day ago"), "{failure}");
            assert!(bin(&mut client).is_empty() && client.harness.store.jobs().next().is_none());
            client.stored()
        });
        assert_eq!(left[0], left[1], "{drop}");
    }
}

#[test]
fn the_bin_lists_what_can_be_recovered_now() {
    let mut client = client();
    run(&mut client, &["CREATE DATABASE e", "DROP DATABASE e", "CREATE TABLE u (a INT)"]);
    run(&mut client, &["CREATE VIEW v AS SELECT 1", "DROP VIEW v", "DROP TABLE u"]);
    run(&mut client, &["ALTER TABLE t ADD TEMPORARY PARTITION x VALUES LESS THAN (3)"]);
    run(&mut client, &["ALTER TABLE t DROP TEMPORARY PARTITION x, DROP PARTITION q"]);
    let row = |name, kind, database| {
        let (at, until) = ("2026-01-01 12:00:00", "2026-01-02 12:00:00");
        [name, kind, "default_catalog", database, at, until, "root", "false"]
    };
    let all = [row("e", "Database", "e"), row("u", "Table", "d"), row("t.Q", "Partition", "d")];
    assert_eq!(client.rows("SHOW CATALOG RECYCLE BIN"), all);
    assert_eq!(client.rows("SHOW CATALOG RECYCLE BIN WHERE Type = 'Table'"), [all[1]]);
    run(&mut client, &["CREATE TABLE w LIKE t", "ALTER TABLE w DROP PARTITION p"]);
    assert_eq!(bin(&mut client), ["e", "u", "t.Q", "w.p"]);
    run(&mut client, &["DROP TABLE t"]);
    assert_eq!(bin(&mut client), ["e", "t", "u", "w.p"]);
    run(&mut client, &["DROP DATABASE d"]);
    assert_eq!(bin(&mut client), ["d", "e"]);
    assert!(client.select("tables", &[(1, "d")]).is_empty());
}

#[test]
fn of_several_with_one_name_the_last_dropped_comes_back_first() {
    let mut client = client();
    // The older table is dropped later.
    run(&mut client, &["ALTER TABLE t RENAME old", "CREATE TABLE t (a INT) COMMENT 'second'"]);
    run(&mut client, &["DROP TABLE t", "ALTER TABLE old RENAME t", "DROP TABLE t"]);
    assert_eq!(client.code("RECOVER TABLE T"), 1051);
    run(&mut client, &["RECOVER TABLE t"]);
    assert!(client.create_table("t").contains("first"));
    assert_eq!(client.code("RECOVER TABLE t"), 1050);
    run(&mut client, &["ALTER TABLE t RENAME old", "RECOVER TABLE t"]);
    assert!(client.create_table("t").contains("second"));

    run(&mut client, &["DROP DATABASE d", "CREATE DATABASE d"]);
    assert_eq!(client.code("RECOVER DATABASE d"), 1007);
    run(&mut client, &["DROP DATABASE d", "RECOVER SCHEMA d"]);
    assert!(client.rows("SHOW TABLES").is_empty());
    run(&mut client, &["DROP DATABASE d FORCE", "RECOVER DATABASE default_catalog.d"]);
    assert_eq!(client.column("SHOW TABLES", 0), ["old", "t"]);
    assert_eq!(client.code("RECOVER DATABASE information_schema"), 1044);
}

#[test]
fn a_dropped_object_belongs_to_its_parent_and_not_to_the_name_of_that() {
    let mut client = client();
    run(&mut client, &["ALTER TABLE t DROP PARTITION p", "ALTER TABLE t RENAME u", "DROP TABLE u"]);
    run(&mut client, &["ALTER DATABASE d RENAME e", "CREATE DATABASE d", RANGES]);
    assert_eq!(client.code("RECOVER TABLE d.u"), 1051);
    assert_eq!(client.code("RECOVER PARTITION p FROM d.t"), 1064);
    run(&mut client, &["DROP DATABASE e"]);
    assert_eq!(client.code("RECOVER TABLE e.u"), 1049);
    run(&mut client, &["RECOVER DATABASE e"]);
    assert!(client.rows("SHOW TABLES FROM e").is_empty());
    assert_eq!(client.code("RECOVER PARTITION p FROM e.u"), 1146);
    run(&mut client, &["RECOVER TABLE e.u", "RECOVER PARTITION p FROM e.u"]);
    assert_eq!(client.column("SHOW PARTITIONS FROM e.u", 1), ["p", "Q"]);
}

#[test]
fn each_object_has_its_own_day() {
    let mut client = client();
    run(&mut client, &["GRANT SELECT ON TABLE t TO USER jack", "ALTER TABLE t DROP PARTITION p"]);
    pass(&mut client, 10 * HOUR_US);
    run(&mut client, &["DROP TABLE t"]);
    pass(&mut client, 10 * HOUR_US);
    run(&mut client, &["DROP DATABASE d"]);
    pass(&mut client, 10 * HOUR_US);
    run(&mut client, &["RECOVER DATABASE d", "RECOVER TABLE t"]);
    assert_eq!(client.code("RECOVER PARTITION p FROM t"), 1064);

    run(&mut client, &["ALTER TABLE t DROP PARTITION q", "DROP TABLE t", "DROP DATABASE d FORCE"]);
    assert!(bin(&mut client).is_empty());
    pass(&mut client, 24 * HOUR_US);
    assert_eq!(client.stored(), 1, "the counter of ids");
}

#[test]
fn a_partition_needs_its_name_and_its_range_or_values() {
    let mut client = client();
    client.run("CREATE TABLE l (a INT) PARTITION BY LIST (a) (PARTITION q VALUES IN (1, NULL))");
    for (table, other, code) in [
        ("t", "q VALUES [(20), (30))", 1517),
        ("t", "r VALUES [(8), (30))", 1493),
        ("t", "r VALUES [(6), (7))", 1493),
        ("l", "r VALUES IN (NULL)", 1495),
    ] {
        let recover = format!("RECOVER PARTITION q FROM {table}");
        run(
            &mut client,
            &[&format!("ALTER TABLE {table} DROP PARTITION q, ADD PARTITION {other}")],
        );
        assert_eq!(client.code(&recover), code, "{other}");
        let away = format!("ALTER TABLE {table} DROP PARTITION {} FORCE", &other[..1]);
        run(&mut client, &[&away, &recover]);
    }
}

#[test]
fn a_recovered_partition_has_the_present_columns() {
    let mut client = client();
    run(&mut client, &["ALTER TABLE t DROP PARTITION p", "ALTER TABLE t RENAME COLUMN a TO k"]);
    run(&mut client, &["ALTER TABLE t ADD COLUMN c INT, DROP COLUMN b", "TRUNCATE TABLE t"]);
    run(&mut client, &["RECOVER PARTITION P FROM t"]);
    assert_eq!(client.column("DESC t", 0), ["k", "c"]);
    assert_eq!(client.column("SHOW PARTITIONS FROM t", 1), ["p", "Q"]);
    assert_eq!(client.code("ALTER TABLE t ADD PARTITION r VALUES [(1), (2))"), 1493);
}

#[test]
fn recovery_needs_the_privileges_that_starrocks_demands() {
    let needs: [&[&str]; 3] = [
        &["CREATE DATABASE ON CATALOG default_catalog"],
        &["CREATE TABLE ON DATABASE d"],
        &["INSERT ON TABLE d.t", "ALTER ON TABLE d.t"],
    ];
    for ((drop, recover), privileges) in KINDS.into_iter().zip(needs) {
        let mut client = client();
        as_root(&mut client, &[drop]);
        assert!(bin(&mut client).is_empty());
        for privilege in privileges {
            let failure = client.fail(recover);
            let word = privilege.split(" ON ").next().unwrap();
            assert!(failure.code == 5203 && failure.message.contains(word), "{failure}");
            as_root(&mut client, &[&format!("GRANT {privilege} TO USER jack")]);
        }
        run(&mut client, &[recover]);
        assert_eq!(client.code("DROP TABLE d.t"), 5203);
    }
}

#[test]
fn grants_on_a_dropped_object_show_only_its_entry_in_the_bin() {
    for ((drop, recover), name) in KINDS.into_iter().zip(["d", "t"]) {
        let mut client = client();
        as_root(&mut client, &["GRANT SELECT ON TABLE d.t TO USER jack", drop]);
        assert!(grants(&client).is_empty());
        assert_eq!(client.column("SHOW DATABASES", 0), ["information_schema"]);
        assert_eq!(bin(&mut client), [name]);
        as_root(&mut client, &[recover]);
        assert_eq!(client.column("SHOW TABLES FROM d", 0), ["t"]);
    }
}

#[test]
fn a_new_user_with_the_name_of_a_grantee_gets_nothing_from_a_recovery() {
    let mut client = client();
    run(&mut client, &["GRANT SELECT ON TABLE t TO USER jack", "DROP TABLE t"]);
    client.harness.accounts = Client::empty().harness.accounts;
    client.harness.accounts.add_user(JACK + 9, "jack");
    run(&mut client, &["RECOVER TABLE t"]);
    client.log_in(JACK + 9, &[]);
    assert_eq!(client.code("DESC t"), 5203);
}

#[test]
fn a_recovery_is_checked_again_when_it_is_applied() {
    let taken = [
        ("CREATE DATABASE d", 1007, 1049),
        ("CREATE VIEW t AS SELECT 1", 1050, 1051),
        ("ALTER TABLE t ADD PARTITION r VALUES LESS THAN (7)", 1493, 1064),
    ];
    for ((drop, recover), (rival, in_use, ended)) in KINDS.into_iter().zip(taken) {
        let mut client = client();
        client.run(drop);
        let Ok(Evaluation::Command(late)) = client.harness.evaluate(Request::Text(recover)) else {
            panic!("{recover}")
        };
        let before = client.harness.store.clone();
        client.run(rival);
        assert_eq!(client.harness.apply(&late).unwrap_err().code, in_use);
        client.harness.store = before;
        pass(&mut client, 24 * HOUR_US);
        assert_eq!(client.harness.apply(&late).unwrap_err().code, ended);
    }
}

#[test]
fn thousands_of_dropped_objects_have_one_job_and_end_in_steps() {
    let mut client = Client::new();
    client
        .run("CREATE TABLE t (a INT) PARTITION BY RANGE (a) (START ('0') END ('2000') EVERY (1))");
    let drops: Vec<_> = (0..1_500).map(|number| format!("DROP PARTITION p{number}")).collect();
    client.run(&format!("ALTER TABLE t {}", drops.join(", ")));
    assert_eq!(bin(&mut client).len(), 1_500);
    run(&mut client, &["DROP DATABASE d", "RECOVER DATABASE d", "DROP DATABASE d"]);
    assert_eq!(client.harness.store.jobs().count(), 1);
    assert!(pass(&mut client, 24 * HOUR_US) > 1_500 / 128);
    assert_eq!(client.stored(), 1, "the counter of ids");
}

#[test]
fn a_recovery_is_a_change_and_an_event() {
    let mut client = client();
    let mut told = Vec::new();
    for (drop, recover) in KINDS {
        run(&mut client, &[drop, recover]);
        let change = client.harness.rows("quorate.changes", &[]).unwrap().swap_remove(0);
        let kind = client.harness.events.last().unwrap().body[1];
        told.push(format!("{kind} {}", texts(&[change[3..6].to_vec()])[0].join(" ")));
    }
    let partition = r#"1 alter table default_catalog.d.t {"recovered-partition":"q"}"#;
    let table = "3 recover table default_catalog.d.t {}";
    assert_eq!(told, ["3 recover database default_catalog.d {}", table, partition]);
}
