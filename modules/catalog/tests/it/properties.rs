//! Tests of the properties of tables and databases, and of quotas.

use crate::client::{Client, texts};

const START: &str = "CREATE TABLE t (k INT, a INT, s STRING, f FLOAT, y TINYINT) DUPLICATE KEY (k)";

#[test]
fn known_properties_have_their_values() {
    for (key, right, wrong) in [
        ("compression", "lz4", "zip9"),
        ("compression", "ZSTD(3)", "zstd(23)"),
        ("write_quorum", "all", "TWO"),
        ("storage_medium", "ssd", "tape"),
        ("storage_cooldown_time", "2030-01-31 12:00:00", "2030-02-31 12:00:00"),
        ("storage_cooldown_ttl", "1 MONTH", "1 eon"),
        ("datacache.partition_duration", "1 year 10 days", "10"),
        ("bucket_size", "0", "-1"),
        ("bloom_filter_fpp", "0.05", "0.5"),
        ("labels.location", "rack:a, zone : *", "rack"),
        ("bloom_filter_columns", "K, s", "nope"),
        ("bloom_filter_columns", "", "k, K"),
        ("bloom_filter_columns", "a", "f"),
        ("bloom_filter_columns", "a", "y"),
        ("unique_constraints", "k, a; d.t.s", "k; nope"),
        ("foreign_key_constraints", "(k, a) REFERENCES d.p(x, y); (k) references q(x)", "k"),
        ("foreign_key_constraints", "(k) REFERENCES p(x)", "(nope) REFERENCES p(x)"),
    ] {
        let mut client = Client::new();
        let (wrong, part) = (format!("('{key}' = '{wrong}')"), format!("Invalid {key}"));
        client.refuses(&format!("{START} PROPERTIES"), &[(&wrong, &part)]);
        let reply = client.run(&format!("{START} PROPERTIES ('{key}' = '{right}')"));
        assert!(reply.warnings.is_empty(), "{key}");
        client.refuses("ALTER TABLE t SET", &[(&wrong, &part)]);
        client.alters(&format!("SET ('{key}' = '{right}')"), &format!("\"{key}\" = \"{right}\""));
    }
    let merged = "(k INT, v INT) UNIQUE KEY (k) DISTRIBUTED BY HASH(k) PROPERTIES \
                  ('bloom_filter_columns' = 'v')";
    let partition = "(k INT) PARTITION BY RANGE (k) (PARTITION p VALUES LESS THAN (1) \
                     ('storage_medium' = 'tape'))";
    Client::new().refuses("CREATE TABLE t", &[(merged, "key column"), (partition, "HDD, SSD")]);
}

#[test]
fn an_unknown_property_is_kept_with_a_warning() {
    let mut client = Client::new();
    let many: Vec<_> = (0..200).map(|n| format!("'p{n}' = '1'")).collect();
    for (count, statement) in [
        (1, "CREATE DATABASE e PROPERTIES ('colour' = 'red', 'storage_volume' = 'v')"),
        (1, "ALTER DATABASE e SET ('compression' = 'red')"),
        (
            4,
            "CREATE TABLE t (k INT, s STRING, INDEX i (k) ('a' = '1')) PARTITION BY RANGE (k) \
             (PARTITION p VALUES LESS THAN (1) ('b' = '1'), PARTITION q VALUES LESS THAN (2) ('b' = \
             '1')) ROLLUP (r (k) PROPERTIES ('c' = '1')) PROPERTIES ('colour' = 'red')",
        ),
        (2, "ALTER TABLE t SET ('owner' = 'ann', 'write_quorum' = 'ONE', 'team' = 'x')"),
        (1, "ALTER TABLE t ADD PARTITION r VALUES LESS THAN (3) ('b' = '1')"),
        (1, "ALTER TABLE t ADD INDEX j (s) USING GIN ('a' = '1')"),
        (64, &format!("ALTER TABLE t SET ({})", many.join(", "))),
    ] {
        let warnings = client.run(statement).warnings;
        assert_eq!(warnings.len(), count, "{statement}: {warnings:?}");
        assert!(warnings.iter().all(|warning| warning.message.starts_with("Unknown property '")));
    }
    assert!(client.reprinted().contains("\"colour\" = \"red\""));
}

#[test]
fn any_value_of_a_boolean_or_a_quota_is_kept_with_a_warning() {
    let mut client = Client::new();
    client.warns(&format!("{START} PROPERTIES ('in_memory' = '0')"), "true or false");
    assert!(client.reprinted().contains("\"in_memory\" = \"0\""));
    client.warns("ALTER DATABASE d SET ('data_quota' = '-1')", "no effect");
    assert_eq!(client.select("schemata", &[(1, "d")])[0][5], i64::MAX.to_string());
}

#[test]
fn one_change_sets_several_properties() {
    let mut client = Client::new();
    client.run(START);
    client.warns("ALTER TABLE t SET ('write_quorum' = 'ALL', 'bucket_size' = '7')", "StarRocks");
    let printed = client.reprinted();
    assert!(printed.contains("write_quorum") && printed.contains("bucket_size"), "{printed}");
    client.alters("SET ('binlog_enable' = 'true', 'binlog_ttl_second' = '5')", "binlog_ttl_second");
    client.alters("SET ('default.replication_num' = '2')", "\n\"replication_num\" = \"2\"");
}

#[test]
fn properties_follow_the_columns_that_they_name() {
    let mut client = Client::new();
    client.run(&format!(
        "{START} PROPERTIES ('bloom_filter_columns' = 'a, S', 'unique_constraints' = 'k, t.a; s', \
         'foreign_key_constraints' = '(a) REFERENCES p(a); (k, s) REFERENCES q(a, s)')"
    ));
    client.refuses(
        "ALTER TABLE t",
        &[
            ("MODIFY COLUMN a DOUBLE", "no Bloom filters"),
            ("ADD INDEX i (s) USING NGRAMBF", "only one Bloom"),
            ("RENAME COLUMN a TO `x,z`", "is no column"),
        ],
    );
    let shown = |bloom: &str, foreign: &str, unique: &str| {
        format!(
            "\"bloom_filter_columns\" = \"{bloom}\",\n\"foreign_key_constraints\" = \"{foreign}\",\n\
             \"replication_num\" = \"3\",\n\"unique_constraints\" = \"{unique}\"\n"
        )
    };
    let renamed = shown("b, S", "(b) REFERENCES p(a); (k, s) REFERENCES q(a, s)", "k, t.b; s");
    client.alters("RENAME COLUMN a TO b", &renamed);
    client.alters("DROP COLUMN b", &shown("S", "(k, s) REFERENCES q(a, s)", "s"));
    client.alters("DROP COLUMN s", "PROPERTIES (\n\"replication_num\" = \"3\"\n)");
}

#[test]
fn quotas_are_kept_and_shown() {
    let mut client = Client::new();
    let quotas = |client: &Client| client.select("schemata", &[(1, "d")])[0][5..].to_vec();
    assert_eq!(quotas(&client), [i64::MAX.to_string(), i64::MAX.to_string()]);
    for (size, bytes) in [("5b", 5_u64), ("7", 7), ("2k", 2048), ("10TB", 10 << 40)] {
        assert!(client.run(&format!("ALTER DATABASE d SET DATA QUOTA {size}")).warnings.is_empty());
        assert_eq!(quotas(&client)[0], bytes.to_string());
    }
    client.run("ALTER DATABASE d SET REPLICA QUOTA 1024");
    let changes = texts(&client.harness.rows("quorate.changes", &[]).unwrap());
    assert!(changes[0][5].contains("replica_quota"), "{changes:?}");
    client.refuses(
        "ALTER DATABASE d SET",
        &[
            ("DATA QUOTA 0GB", "a size above 0"),
            ("DATA QUOTA 10XB", "a size above 0"),
            ("DATA QUOTA 1.5GB", "a size above 0"),
            ("DATA QUOTA 8192PB", "a size above 0"),
            ("REPLICA QUOTA 0", "replica quota"),
        ],
    );
    assert_eq!(client.code("ALTER DATABASE nothing SET REPLICA QUOTA 1"), 1049);
    let printed = client.rows("SHOW CREATE DATABASE d")[0][1].clone();
    for statements in
        [["DROP DATABASE d", "RECOVER DATABASE d"], ["DROP DATABASE d FORCE", &printed]]
    {
        statements.iter().for_each(|statement| drop(client.run(statement)));
        assert_eq!(quotas(&client), ["10995116277760", "1024"]);
    }
    client.harness.accounts.add_user(100, "jack");
    client.log_in(100, &[]);
    assert_eq!(client.code("ALTER DATABASE d SET DATA QUOTA 1GB"), 5203);
}
