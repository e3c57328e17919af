//! Tests of partitions that come and go with time. The clock begins at noon on Thursday, 1 January
//! 2026, in UTC.

use crate::client::Client;

const HOUR_US: u64 = 3_600_000_000;

/// Returns `'dynamic_partition.key' = 'value'` for each `key=value`.
fn dynamic(pairs: &str) -> String {
    let pairs = pairs.split(' ').map(|pair| pair.split_once('=').unwrap());
    let properties = pairs.map(|(key, value)| format!("'dynamic_partition.{key}' = '{value}'"));
    properties.collect::<Vec<_>>().join(", ")
}

fn table(data_type: &str, partitions: &str, properties: &str) -> String {
    format!(
        "CREATE TABLE t (d {data_type}) PARTITION BY RANGE(d) ({partitions}) PROPERTIES ({properties})"
    )
}

fn with(data_type: &str, partitions: &str, properties: &str) -> Client {
    let mut client = Client::new();
    client.run(&table(data_type, partitions, properties));
    client
}

fn days(start: &str, end: &str) -> String {
    format!("START ('{start}') END ('{end}') EVERY (INTERVAL 1 DAY)")
}

fn names(client: &mut Client, table: &str) -> String {
    client.check();
    client.column(&format!("SHOW PARTITIONS FROM {table}"), 1).join(" ")
}

/// Moves the clock, runs the jobs that are due, and returns their number.
fn pass(client: &mut Client, hours: u64) -> u64 {
    client.harness.time_us += hours * HOUR_US;
    client.harness.run_jobs().unwrap()
}

/// Makes the tables like those of an earlier catalog, which stored only the properties.
fn forget_schedules(client: &mut Client) {
    use quorate_guest::WriteStore;
    client.harness.store.delete_range(&[78], &[79]);
}

#[test]
fn coming_partitions_appear_at_once_and_old_ones_go_at_midnight() {
    let mut client = with("DATE", "", &dynamic("time_unit=day start=-1 end=1 buckets=4"));
    assert_eq!(names(&mut client, "t"), "p20260101 p20260102");
    assert_eq!(client.column("SHOW PARTITIONS FROM t", 9), ["4", "4"]);
    pass(&mut client, 0);
    assert_eq!(pass(&mut client, 11), 0, "nothing is logged between two periods");
    pass(&mut client, 1);
    assert_eq!(names(&mut client, "t"), "p20260101 p20260102 p20260103");
    pass(&mut client, 24);
    assert_eq!(names(&mut client, "t"), "p20260102 p20260103 p20260104");
    let changes = crate::client::texts(&client.harness.rows("quorate.changes", &[]).unwrap());
    assert_eq!(
        changes[0][3..6],
        [
            "alter table",
            "default_catalog.d.t",
            r#"{"created-partitions":["p20260104"],"dropped-partitions":["p20260101"]}"#
        ]
    );
    assert_eq!(
        client.rows("SHOW DYNAMIC PARTITION TABLES")[0].join("|"),
        "t|true|DAY|-1|1|p|4|3|NULL|2026-01-01 12:00:00|2026-01-03 00:00:00|NORMAL|NULL|NULL|true"
    );
    assert_eq!(client.code("SHOW DYNAMIC PARTITION TABLES FROM nowhere"), 1049);
    client.harness.assert_replays();
}

#[test]
fn periods_follow_the_unit_its_first_day_and_the_time_zone() {
    for (data_type, properties, expected, first) in [
        ("DATETIME", "time_unit=HOUR prefix=h", "h2026010112 h2026010113", "2026-01-01 12:00:00"),
        ("DATETIME", "time_unit=HOUR time_zone=-3:30", "p2026010108 p2026010109", "08:00:00"),
        ("INT", "time_unit=DAY history_partition_num=1", "p20251231 p20260101 p20260102", "1231"),
        ("DATE", "time_unit=DAY time_zone=Pacific/Auckland", "p20260102 p20260103", "01-02"),
        ("DATE", "time_unit=WEEK", "p2025_53 p2026_02", "2025-12-29"),
        ("DATE", "time_unit=WEEK start_day_of_week=5", "p2025_52 p2026_01", "2025-12-26"),
        ("DATE", "time_unit=MONTH start_day_of_month=28", "p202512 p202601", "2025-12-28"),
        ("DATE", "time_unit=YEAR start=-2000000000", "p2026 p2027", "2026-01-01"),
    ] {
        let mut client = with(data_type, "", &dynamic(&format!("{properties} end=1")));
        pass(&mut client, 0);
        assert_eq!(names(&mut client, "t"), expected, "{properties}");
        let range = client.column("SHOW PARTITIONS FROM t", 7).remove(0);
        assert!(range.contains(&format!("{first}]; ..")), "{properties}: {range}");
    }
}

#[test]
fn days_begin_at_local_midnight_when_the_clocks_are_changed() {
    let mut client =
        with("DATE", "", &dynamic("time_unit=DAY end=1 start=-1 time_zone=europe/berlin"));
    // Summer time begins on 29 March and ends on 25 October. The clock stops at 00:00 UTC.
    pass(&mut client, 12 + 86 * 24);
    pass(&mut client, 21);
    assert!(names(&mut client, "t").ends_with("p20260330"));
    pass(&mut client, 1);
    assert!(names(&mut client, "t").ends_with("p20260331"));
    pass(&mut client, 209 * 24);
    pass(&mut client, 24);
    assert!(names(&mut client, "t").ends_with("p20261026"));
    pass(&mut client, 1);
    assert!(names(&mut client, "t").ends_with("p20261027"));
}

#[test]
fn partitions_that_exist_are_left_alone() {
    let own = "PARTITION a VALUES LESS THAN ('2026-01-01 06:00:00'), PARTITION p20260102 VALUES \
               [('2026-01-03'), ('2026-01-04'))";
    let mut client = with("DATETIME", own, &dynamic("time_unit=DAY end=3"));
    assert_eq!(names(&mut client, "t"), "a p20260101 p20260102 p20260104");
    let row = client.rows("SHOW DYNAMIC PARTITION TABLES").remove(0);
    assert_eq!(row[11..13], ["ERROR", "Duplicate partition name p20260102"]);
    assert_eq!(client.code("ALTER TABLE t DROP PARTITION a"), 1064);
    assert_eq!(client.code("ALTER TABLE t DROP PARTITIONS (a)"), 1064);
    client.run("ALTER TABLE t RENAME PARTITION p20260102 b");
    pass(&mut client, 1);
    assert_eq!(names(&mut client, "t"), "a p20260101 p20260102 b p20260104");
    client.run(&format!("ALTER TABLE t SET ({})", dynamic("enable=false")));
    assert_eq!(pass(&mut client, 100), 0);
    client.run("ALTER TABLE t DROP PARTITION a");
}

#[test]
fn partitions_go_after_a_time_or_beyond_a_number() {
    let some = days("2025-12-29", "2026-01-04");
    for (property, now, tomorrow) in [
        ("'partition_ttl' = '1 day 6 hours'", "p20251231", "p20260101"),
        ("'partition_live_number' = '3'", "p20251230", "p20251231"),
        ("'partition_ttl_number' = '1'", "p20260101", "p20260102"),
        ("'partition_ttl' = '1 MONTH', 'partition_live_number' = '1'", "p20251229", "p20251229"),
        ("'partition_ttl' = '0 day', 'partition_live_number' = '-1'", "p20251229", "p20251229"),
    ] {
        let mut client = with("DATE", &some, property);
        client.run("ALTER TABLE t ADD TEMPORARY PARTITION x VALUES LESS THAN ('2000-01-01')");
        pass(&mut client, 0);
        assert!(names(&mut client, "t").starts_with(now), "{property}");
        assert_eq!(pass(&mut client, 11), 0, "{property}");
        pass(&mut client, 13);
        assert!(names(&mut client, "t").starts_with(tomorrow), "{property}");
        assert_eq!(client.column("SHOW TEMPORARY PARTITIONS FROM t", 1), ["x"]);
    }
    let mut client =
        with("INT", "START ('0') END ('900') EVERY (1)", "'partition_live_number' = '2'");
    assert!(pass(&mut client, 0) > 10, "many partitions go in steps");
    client.run("ALTER TABLE t ADD PARTITION z VALUES LESS THAN MAXVALUE");
    pass(&mut client, 1);
    assert_eq!(names(&mut client, "t"), "p899 z");
}

#[test]
fn a_printed_table_prints_the_same_in_another_cluster() {
    let all = dynamic("time_unit=DAY start=-9 end=2 history_partition_num=5 time_zone=CST");
    for more in ["'partition_live_number' = '2'", "'partition_ttl' = '2 DAY'"] {
        let mut client = with("DATE", "", &format!("{all}, {more}"));
        pass(&mut client, 0);
        let (printed, mut other) = (client.create_table("t"), Client::new());
        assert!(other.run(&printed).warnings.is_empty());
        assert_eq!(other.create_table("t"), printed);
        pass(&mut other, 0);
        assert_eq!(other.create_table("t"), printed);
    }
}

#[test]
fn properties_of_an_earlier_catalog_stay_idle_until_they_are_set_again() {
    let all = format!("{}, 'partition_ttl' = '1 DAY'", dynamic("time_unit=DAY start=-4 end=1"));
    let mut client = with("DATE", "", &all);
    forget_schedules(&mut client);
    client.run("CREATE TABLE copy LIKE t");
    client.run("ALTER TABLE t SET ('replication_num' = '1')");
    client.run("ALTER TABLE t SWAP WITH copy");
    client.run("ALTER TABLE copy RENAME u");
    let printed = client.create_table("t");
    assert!(printed.contains(r#""quorate.idle_properties" = "dynamic_partition,partition_ttl""#));
    client.run(&printed.replace("`t`", "loaded"));
    pass(&mut client, 4 * 24);
    for table in ["t", "u", "loaded"] {
        assert_eq!(names(&mut client, table), "p20260101 p20260102");
    }
    assert_eq!(client.create_table("loaded").replace("`loaded`", "`t`"), printed);
    assert_eq!(client.column("SHOW DYNAMIC PARTITION TABLES", 14), ["false"; 3]);

    client.run(&format!("ALTER TABLE t SET ({})", dynamic("enable=true")));
    client.run("ALTER TABLE u SET ('partition_ttl' = '3 DAY')");
    client.run("CREATE TABLE copy LIKE t");
    client.run("ALTER TABLE t SWAP WITH loaded");
    pass(&mut client, 0);
    assert_eq!(names(&mut client, "u"), "p20260102");
    pass(&mut client, 24);
    assert_eq!(names(&mut client, "t"), "p20260101 p20260102");
    for table in ["loaded", "copy"] {
        assert_eq!(names(&mut client, table), "p20260102 p20260105 p20260106 p20260107");
    }
}

#[test]
fn wrong_idle_properties_can_be_loaded_and_switched_off_but_not_on() {
    let idle =
        format!("{}, 'quorate.idle_properties' = 'dynamic_partition'", dynamic("time_unit=EON"));
    let mut client = with("DATE", "", &idle);
    assert_eq!(client.code(&format!("ALTER TABLE t SET ({})", dynamic("end=1"))), 5065);
    assert_eq!(client.code("ALTER TABLE t SET ('quorate.idle_properties' = '')"), 1064);
    client.run(&format!("ALTER TABLE t SET ({})", dynamic("enable=false")));
    let printed = client.create_table("t");
    Client::new().run(&printed);
    client.check();
}

#[test]
fn wrong_properties_are_refused() {
    let mut client = Client::new();
    for (code, data_type, pairs) in [
        (5065, "DATE", "time_unit=EON"),
        (5066, "DATE", "start=0"),
        (5066, "DATE", "end=0"),
        (5067, "DATE", "buckets=many"),
        (5068, "DATE", "enable=1"),
        (5069, "DATE", "prefix=1"),
        (1064, "DATE", "time_unit=HOUR"),
        (1064, "DATE", "end=400 history_partition_num=101"),
        (1064, "DATE", "start_day_of_month=29"),
        (1064, "DATE", "time_zone=Mars/Olympus"),
        (1064, "SMALLINT", "end=1"),
    ] {
        let properties = dynamic(&format!("time_unit=DAY end=1 {pairs}"));
        assert_eq!(client.code(&table(data_type, "", &properties)), code, "{pairs}");
    }
    for (code, by, property) in [
        (1064, "PARTITION BY RANGE(d) ()", dynamic("time_unit=DAY").as_str()),
        (1064, "PARTITION BY RANGE(d) ()", "'partition_ttl' = '3 eons'"),
        (1064, "PARTITION BY RANGE(n) ()", "'partition_ttl' = '3 days'"),
        (1064, "PARTITION BY RANGE(d) ()", "'partition_live_number' = '0'"),
        (1064, "", "'partition_live_number' = '3'"),
    ] {
        let statement = format!("CREATE TABLE t (n INT, d DATE) {by} PROPERTIES ({property})");
        assert_eq!(client.code(&statement), code, "{by} {property}");
    }
}

#[test]
fn a_dropped_table_leaves_neither_rows_nor_a_job() {
    for drop in ["DROP TABLE t", "DROP TABLE t FORCE", "DROP DATABASE d", "DROP DATABASE d FORCE"] {
        let mut client = with("DATE", "", &dynamic("time_unit=DAY end=500"));
        client.run(drop);
        client.check();
        for _ in 0..3 {
            pass(&mut client, 25);
            client.check();
        }
        assert_eq!(client.harness.store.jobs().count(), 0, "{drop}");
        assert!(client.harness.store.pairs().all(|(key, _)| key[0] != 78), "{drop}");
    }
}

#[test]
fn partitions_that_went_by_time_or_by_a_condition_can_be_recovered() {
    let mut client =
        with("DATE", &days("2025-12-29", "2026-01-02"), "'partition_live_number' = '3'");
    pass(&mut client, 0);
    client.run("RECOVER PARTITION p20251229 FROM t");
    assert_eq!(pass(&mut client, 0), 0, "there is time to change the property");
    pass(&mut client, 1);
    assert_eq!(names(&mut client, "t"), "p20251230 p20251231 p20260101");
    client.run("ALTER TABLE t SET ('partition_live_number' = '-1')");
    client.run("ALTER TABLE t DROP PARTITIONS WHERE d < '2025-12-31'");
    client.run("ALTER TABLE t DROP PARTITIONS (p20251231) FORCE");
    client.run("RECOVER PARTITION p20251229 FROM t");
    client.run("RECOVER PARTITION p20251230 FROM t");
    client.refuses("RECOVER PARTITION", &[("p20251231 FROM t", "No partition named 'p20251231'")]);
    pass(&mut client, 1);
    assert_eq!(names(&mut client, "t"), "p20251229 p20251230 p20260101");
}

#[test]
fn the_partitions_of_a_recovered_table_go_on() {
    for object in ["TABLE t", "DATABASE d"] {
        let mut client = with("DATE", "", &dynamic("time_unit=DAY end=1"));
        client.run(&format!("DROP {object}"));
        pass(&mut client, 13);
        client.run(&format!("RECOVER {object}"));
        pass(&mut client, 1);
        assert_eq!(names(&mut client, "d.t"), "p20260101 p20260102 p20260103");
    }
}

#[test]
fn partitions_keep_the_numbers_of_a_colocation_group() {
    let mut client = Client::new();
    client.run(&format!(
        "CREATE TABLE t (d DATE) PARTITION BY RANGE(d) () DISTRIBUTED BY HASH(d) BUCKETS 4 \
         PROPERTIES ('colocate_with' = 'g', {})",
        dynamic("time_unit=DAY end=1 buckets=4")
    ));
    for action in [
        &format!("SET ({})", dynamic("buckets=5")),
        "MODIFY PARTITION (*) SET ('replication_num' = '1')",
        "PARTITIONS (p20260101) DISTRIBUTED BY HASH(d) BUCKETS 5",
    ] {
        let failure = client.fail(&format!("ALTER TABLE t {action}"));
        assert!(failure.message.to_lowercase().contains("colocat"), "{action}: {failure}");
    }
    assert_eq!(names(&mut client, "t"), "p20260101 p20260102");
}

#[test]
fn only_users_who_may_alter_a_table_change_its_partitions() {
    let mut client = with("DATE", "", &dynamic("time_unit=DAY end=1"));
    client.harness.accounts.add_user(100, "ann");
    client.log_in(100, &[]);
    for action in ["SET ('partition_ttl' = '1 DAY')", "DROP ALL TEMPORARY PARTITIONS"] {
        assert_eq!(client.code(&format!("ALTER TABLE t {action}")), 5203);
    }
    assert!(client.rows("SHOW DYNAMIC PARTITION TABLES").is_empty());
}

#[test]
fn a_property_that_cannot_act_on_these_partitions_stays_idle() {
    let listed = "LIST (n) (PARTITION a VALUES IN ('1'), PARTITION b VALUES IN ('2'))";
    for (by, property) in [
        ("(n)", "'partition_live_number' = '1'"),
        (listed, "'partition_live_number' = '1'"),
        ("(n, d)", "'partition_ttl' = '1 day'"),
        ("date_trunc('day', d)", &dynamic("time_unit=DAY end=1")),
    ] {
        let mut client = Client::new();
        let rest = format!("(n INT NOT NULL, d DATE NOT NULL) PARTITION BY {by} PROPERTIES");
        client.warns(&format!("CREATE TABLE u {rest} ({property})"), "no effect");
        client.run(&format!("CREATE TABLE t {rest} ('partition_live_number' = '-1')"));
        client.warns(&format!("ALTER TABLE t SET ({property})"), "no effect");
        assert_eq!(client.harness.store.jobs().count(), 0, "{by}");
        assert!(client.reprinted().contains("quorate.idle_properties"), "{by}");
    }
}
