//! The limits of a statement cover what it produces.

use crate::client::Client;

fn list(count: usize, item: impl Fn(usize) -> String) -> String {
    (0..count).map(item).collect::<Vec<_>>().join(", ")
}

#[test]
fn the_actions_of_a_statement_share_the_limits_for_partitions() {
    let mut client = Client::new();
    client
        .run("CREATE TABLE t (k INT) PARTITION BY RANGE (k) (START ('0') END ('4000') EVERY (1))");
    let set = |of, bytes| format!("MODIFY PARTITION ({of}) SET ('x' = '{}')", "x".repeat(bytes));
    for (actions, limit) in [
        (set("*", 15_000), "8 MiB"),
        (list(5, |_| set("*", 500)), "8 MiB"),
        (list(60, |_| "DROP PARTITIONS WHERE k < -1".into()), "200000 partitions"),
    ] {
        let message = client.fail(&format!("ALTER TABLE t {actions}")).message;
        assert!(message.contains(limit), "{message}");
    }
    client.run(&format!("ALTER TABLE t {}, {}", set("*", 1000), set("p1", 15_000)));
    client.run("CREATE TABLE u LIKE t");
    for name in ["p0", "p1", "p2", "p3", "p4"] {
        client.run(&format!("ALTER TABLE t {}", set(name, 900_000)));
    }
    assert!(client.fail("CREATE TABLE v LIKE t").message.contains("8 MiB"));
}

#[test]
fn a_statement_tells_of_each_table_once() {
    let mut client = Client::new();
    client.run("CREATE TABLE a (k INT)");
    client.run("CREATE TABLE b (k INT)");
    let before = client.harness.events.len();
    client.run(&format!(
        "ALTER TABLE a {}",
        list(9, |at| format!("SWAP WITH {}", ["b", "a"][at % 2]))
    ));
    let told: Vec<_> = client.harness.events[before..].iter().map(|it| &it.key[..]).collect();
    assert_eq!(told, [b"d.a", b"d.b"]);
    client.check();
}

#[test]
fn a_short_query_cannot_multiply_names_types_or_tables() {
    let mut client = Client::new();
    let fields = list(2000, |at| format!("field_{at} INT"));
    client.run(&format!("CREATE TABLE t (k INT, s STRUCT<{fields}>)"));
    client.run("CREATE TABLE u (k INT)");
    let long = format!("(SELECT '{}')", "x".repeat(100_000));
    for query in [
        format!("SELECT 1 FROM (SELECT {} FROM {long} a) b", list(400, |_| "*".into())),
        format!("WITH w AS {long} SELECT 1 FROM {}", list(400, |at| format!("w a{at}"))),
        format!("SELECT f({}) x FROM t", list(1000, |_| "s".into())),
        format!("SELECT 1 FROM {}", list(9000, |at| format!("u a{at}"))),
    ] {
        let message = client.fail(&format!("CREATE VIEW v AS {query}")).message;
        assert!(message.contains("too many tables, or repeats"), "{message}");
    }
    let flat = list(2000, |at| format!("s.field_{at} c{at}"));
    client.run(&format!("CREATE VIEW flat AS SELECT {flat} FROM t"));
    client.run(&format!("CREATE VIEW v AS SELECT 1 FROM {}", list(2000, |at| format!("u a{at}"))));
}
