//! A leap of the time deletes nothing, and `MEND TIMES` leaves no time in the future.

use super::*;
use crate::iceberg::branches::{self, column, metadata, on_dev};
use crate::iceberg::client::{JACK, set};

const LEAP: u64 = 400 * DAY;
const BRANCHES: &str = "SHOW BRANCHES FROM lake";

/// Lets a client make things that have a time, with names that end in `suffix`.
fn use_all(client: &mut Client, suffix: &str) {
    client.commit(files(500));
    client.commit(files(600));
    for statement in [
        "CREATE BRANCH branch# ON CATALOG lake PROPERTIES ('expire-after' = '7d')",
        "CREATE DATABASE lake.db#",
        "CREATE TABLE lake.db#.kept (id INT)",
        "CREATE TABLE lake.db#.dropped (id INT)",
        "DROP TABLE lake.db#.dropped",
        "CREATE TAG tag# ON CATALOG lake",
        "ALTER TABLE lake.db#.kept SET ('changed' = 'yes')",
        "CREATE WEBHOOK hook# ON TABLE lake.shop.orders TO receiver",
        "HOLD BACKUP",
        "CREATE DATABASE inner#",
        "CREATE TABLE inner#.kept (id INT)",
        "CREATE TABLE inner#.dropped (id INT)",
        "DROP TABLE inner#.dropped",
        "CREATE VIEW inner#.shown AS SELECT id FROM inner#.kept",
        "CREATE DATABASE gone#",
        "CREATE TABLE gone#.kept (id INT)",
        "DROP DATABASE gone#",
        "RESTORE CATALOG lake TO 'tag#'",
    ] {
        client.sql(&statement.replace('#', suffix));
    }
    client.done("POST", &on_dev(ORDERS), &set(json!({ "on": suffix })));
    client.work();
}

/// Returns a client that has used all of the catalog, and whose time has then leapt.
fn after_a_leap() -> (Client, u64) {
    let mut client = maintained();
    client.sql("ALTER CATALOG lake SET ('history.retention' = '7d')");
    client.sql(&format!("{} PROPERTIES ('expire-after' = '7d')", branches::CREATE));
    use_all(&mut client, "1");
    let right_us = client.harness.time_us;
    client.harness.store.pause_deletion(Some(right_us));
    client.pass(LEAP);
    (client, right_us)
}

#[test]
fn nothing_is_deleted_by_age_until_the_pause_ends() {
    let (mut client, _) = after_a_leap();
    let moment = "/v1/config?warehouse=lake@2026-01-01T12:00:00Z";
    let kept = |client: &mut Client| {
        client.commit(files(1));
        client.work();
        let recovers = |name: &str| {
            let mut copy = Client::empty();
            copy.harness.store = client.harness.store.clone();
            copy.harness.documents = client.harness.documents.clone();
            (copy.harness.time_us, copy.harness.lsn) = (client.harness.time_us, client.harness.lsn);
            copy.harness.text(&format!("RECOVER TABLE {name}")).is_ok()
        };
        let recovered = ["lake.db1.dropped", "inner1.dropped"].map(recovers);
        (column(client, BRANCHES, 0).len(), client.get(moment).status == 200, recovered)
    };
    assert_eq!(kept(&mut client), (2, true, [true; 2]));
    assert_eq!(client.snapshots(), [1, 2, 3]);
    client.harness.store.pause_deletion(None);
    client.pass(SECOND);
    assert_eq!(kept(&mut client), (0, false, [false; 2]));
}

/// Returns whether some bytes could be a time after `from_us`, in any unit and encoding.
fn has_time(bytes: &[u8], from_us: u64) -> bool {
    let is_late = |number: u64| {
        let as_us = [number, number.saturating_mul(1000), (number / 2).saturating_mul(1000)];
        as_us.iter().any(|us| (from_us..from_us + 60 * DAY).contains(us))
    };
    (0..bytes.len()).any(|at| {
        let varint =
            <u64 as quorate_guest::Codec>::decode(&mut quorate_guest::Reader::new(&bytes[at..]));
        let fixed = bytes[at..].first_chunk().map(|eight| u64::from_be_bytes(*eight));
        varint.ok().into_iter().chain(fixed).any(is_late)
    })
}

#[test]
fn mending_leaves_no_row_job_or_table_in_the_future() {
    let (mut client, right_us) = after_a_leap();
    use_all(&mut client, "2");
    assert!(client.sql_refused("MEND TIMES").contains("in doubt"));
    let (wrong_us, now_us) = (client.harness.time_us, right_us + HOUR);
    client.harness.store.note_reset(client.harness.lsn, wrong_us, now_us);
    client.harness.time_us = now_us;
    // An operator needs no privilege on tables or branches.
    client.log_in(JACK);
    client.harness.accounts.grant("OPERATE", JACK);
    let reply = client.harness.text_to_end("MEND TIMES").unwrap();
    client.run_as_root(&[]);
    assert_eq!(reply.warnings, []);

    let is_late = |bytes: &[u8]| has_time(bytes, wrong_us - 30 * DAY);
    let rows = quorate_guest::store::range(&client.harness.store, &[], &[u8::MAX]);
    let late: Vec<_> = rows.filter(|(key, value)| is_late(key) || is_late(value)).collect();
    assert_eq!(late, []);
    for path in [ORDERS.to_owned(), on_dev(ORDERS), "/v1/lake/namespaces/db2/tables/kept".into()] {
        let table = metadata(&mut client, &path);
        let lists = ["snapshots", "snapshot-log", "metadata-log"];
        let entries = lists.iter().flat_map(|list| table[list].as_array().into_iter().flatten());
        let times = entries.map(|entry| &entry["timestamp-ms"]).chain([&table["last-updated-ms"]]);
        let latest_ms = times.map(|time| time.as_u64().unwrap()).max().unwrap();
        assert!(latest_ms <= now_us / 1000 + 1000, "{path}: {table}");
    }
    assert_eq!(client.snapshots(), [1, 2, 3, 4]);
    client.commit(files(1));
    assert_eq!(client.harness.check().unwrap(), []);

    let documents = client.harness.documents.clone();
    client.harness.text_to_end("MEND TIMES").unwrap();
    assert!(documents == client.harness.documents, "a second run writes nothing");
    client.pass(6 * DAY);
    assert_eq!(column(&mut client, BRANCHES, 0).len(), 3);
    client.pass(2 * DAY);
    assert_eq!(column(&mut client, BRANCHES, 0), [""; 0]);
}

#[test]
fn only_an_operator_mends_times() {
    let mut client = maintained();
    client.run_for_jack(&[]);
    assert!(client.sql_refused("MEND TIMES").contains("MAINTAIN"));
    client.run_as_root(&[]);
    assert!(client.sql_refused("MEND TIMES FROM 'é1'").contains("Leave it out"));
}

#[test]
fn a_cleanup_by_hand_learns_the_age_of_files_and_the_last_trusted_time() {
    let mut client = Client::with_table();
    let ages = |client: &Client| client.shown("warehouse_ages", &[0, 2, 3]);
    client.sql("ALTER CATALOG lake SET ('maintenance.min-file-age' = '7d')");
    client.harness.store.pause_deletion(Some(5_000));
    assert_eq!(ages(&client), ["lake 604800000 5"]);
    client.sql("ALTER DATABASE lake.shop SET ('maintenance.min-file-age' = '90d')");
    assert_eq!(ages(&client), ["lake 604800000 5", "lake.shop.orders NULL NULL"]);
}
