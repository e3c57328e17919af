//! Tests of the holds of backups, take-overs, streaming writers and shared folders.

use catalog::Command;
use catalog_iceberg::state::holds::PinCommand;
use catalog_iceberg::state::holds::ledger::LEDGERS;
use catalog_iceberg::state::holds::sharing::{FOLDER_SHARINGS, Sharing};
use quorate_guest::Codec;
use serde_json::json;

use super::super::client::{Client, JACK, LAKE, ORDERS, REGISTER, TABLES, placed, set, update};
use super::{DAY, HOUR, Maintained, assert_idle, maintained};

/// Returns a column of the holds of one kind, as a clean gets them.
fn for_clean(client: &Client, kind: &str, column: usize) -> Vec<String> {
    let rows = client.shown("warehouse_holds", &[1, column]);
    rows.iter().filter_map(|row| row.strip_prefix(&format!("{kind} "))).map(Into::into).collect()
}

/// Returns the sharing of the folders of a table.
fn sharing(client: &Client, table: &str) -> Vec<String> {
    let (rows, name) = (client.shown("warehouse_folders", &[1, 8]), format!("lake.shop.{table} "));
    rows.iter().filter_map(|row| row.strip_prefix(&name)).map(Into::into).collect()
}

#[test]
fn a_backup_keeps_its_snapshot_and_its_metadata_file_until_it_is_released() {
    let mut client = maintained();
    let tidy = json!({ "write.metadata.delete-after-commit.enabled": "true",
        "write.metadata.previous-versions-max": "1" });
    client.done("POST", ORDERS, &set(tidy));
    client.commit(json!({}));
    let (saved, lsn) = (client.pointer(), client.sql("HOLD BACKUP").remove(0));
    client.commit(json!({ "operation": "overwrite" }));
    let unsaved = client.pointer();
    (0..2).for_each(|_| client.commit(json!({})));
    let expiry = json!({ "action": "remove-snapshots", "snapshot-ids": [1] });
    client.done("POST", ORDERS, &update(expiry));
    client.pass(9 * DAY);
    client.work();
    assert_eq!(client.snapshots(), [1, 4]);
    let log = client.get(ORDERS).body["metadata"]["metadata-log"].take();
    assert_eq!((&log[0]["metadata-file"], log.as_array().unwrap().len()), (&json!(saved), 2));
    assert_eq!(log[0]["timestamp-ms"], log[1]["timestamp-ms"]);
    let exists = [&saved, &unsaved].map(|url| client.harness.documents.get(url).is_some());
    assert_eq!((exists, for_clean(&client, "DOCUMENT", 3)), ([true, false], vec![saved]));
    assert_eq!(client.shown("holds", &[3, 4]), [format!("BACKUP {lsn}")]);
    assert_eq!(
        (client.sql("SHOW TAGS FROM lake"), client.shown("history", &[0])),
        (vec![], vec![])
    );
    client.check();

    client.sql(&format!("RELEASE BACKUP {lsn}"));
    client.pass(HOUR);
    client.work();
    assert_eq!((client.snapshots(), for_clean(&client, "DOCUMENT", 3)), (vec![4], vec![]));
    client.check();
}

#[test]
fn a_backup_keeps_its_metadata_file_after_the_table_was_dropped_and_registered() {
    let mut client = maintained();
    let tidy = json!({ "write.metadata.delete-after-commit.enabled": "true",
        "write.metadata.previous-versions-max": "1" });
    client.done("POST", ORDERS, &set(tidy));
    let (saved, lsn) = (client.pointer(), client.sql("HOLD BACKUP").remove(0));
    client.commit(json!({}));
    for _ in 0..2 {
        let last = client.pointer();
        client.sql("DROP TABLE lake.shop.orders");
        client.register("orders", &last);
        (0..2).for_each(|_| client.commit(json!({})));
        assert!(client.harness.documents.get(&saved).is_some());
    }
    client.sql(&format!("RELEASE BACKUP {lsn}"));
    client.commit(json!({}));
    assert!(client.harness.documents.get(&saved).is_none());
    client.check();
}

/// Returns a client whose table deletes its old metadata files.
fn tidy() -> Client {
    let mut client = maintained();
    let tidy = json!({ "write.metadata.delete-after-commit.enabled": "true",
        "write.metadata.previous-versions-max": "4" });
    client.done("POST", ORDERS, &set(tidy));
    client.commit(json!({}));
    client
}

/// Returns whether a metadata file is in the log, and in the store, after an expiry and more
/// commits than the log has room for.
fn outlasts(client: &mut Client, file: &str) -> [bool; 2] {
    client.commit(json!({}));
    client.pass(9 * DAY);
    let oldest = client.snapshots()[0];
    client.done(
        "POST",
        ORDERS,
        &update(json!({ "action": "remove-snapshots", "snapshot-ids": [oldest] })),
    );
    (0..5).for_each(|_| client.commit(json!({})));
    let log = client.get(ORDERS).body["metadata"]["metadata-log"].to_string();
    client.check();
    [log.contains(file), client.harness.documents.get(file).is_some()]
}

#[test]
fn a_backup_keeps_the_metadata_file_of_a_table_that_comes_back_from_its_recycle_bin() {
    for (is_registered, end) in [
        (true, "RELEASE BACKUPS BEFORE 1000"),
        (false, "ERASE TABLE lake.shop.orders FROM HISTORY"),
    ] {
        let mut client = tidy();
        let saved = client.pointer();
        for is_first in [true, false] {
            let last = client.pointer();
            client.sql("DROP TABLE lake.shop.orders");
            if is_first {
                client.sql("HOLD BACKUP");
            }
            match is_registered {
                true => drop(client.register("orders", &last)),
                false => drop(client.sql("RECOVER TABLE lake.shop.orders")),
            }
            assert_eq!(outlasts(&mut client, &saved), [true; 2], "{is_registered}");
            assert_eq!(for_clean(&client, "DOCUMENT", 3), [&*saved]);
        }
        client.sql(end);
        assert_eq!(outlasts(&mut client, &saved), [false; 2], "{end}");
    }
}

#[test]
fn a_tag_keeps_its_metadata_file_however_the_table_is_registered_again() {
    for way in ["dropped", "replaced", "created again"] {
        let mut client = tidy();
        client.sql("CREATE TAG t ON CATALOG lake");
        client.commit(json!({}));
        let (file, table) = (client.pointer(), client.get(ORDERS));
        for is_first in [true, false] {
            let last = client.pointer();
            if way != "replaced" {
                client.sql("DROP TABLE lake.shop.orders");
            }
            if way == "created again" && is_first {
                client.done("POST", TABLES, &placed("orders", table.text("/metadata/location")));
            }
            let body = json!({ "name": "orders", "metadata-location": last, "overwrite": true });
            client.done("POST", REGISTER, &body);
            assert_eq!(outlasts(&mut client, &file), [true; 2], "{way}");
        }
        let then = client.get("/v1/lake@t/namespaces/shop/tables/orders");
        assert_eq!(then.body["metadata"]["current-snapshot-id"], 1, "{way}");
        client.sql("DROP TAG t ON CATALOG lake");
        assert_eq!(outlasts(&mut client, &file), [false; 2], "{way}");
    }
}

#[test]
fn a_backup_delays_a_purge_and_one_with_a_time_outlasts_the_schedule() {
    let mut client = maintained();
    client.sql("HOLD BACKUP FOR '30d'");
    (0..20).for_each(|_| drop(client.sql("HOLD BACKUP")));
    client.sql("DROP TABLE lake.shop.orders FORCE");
    client.sql("RELEASE BACKUPS BEFORE 1000");
    let rest = client.harness.follow_up().unwrap();
    client.sql(&rest);
    client.pass(29 * DAY);
    assert_eq!(client.shown("holds", &[3]), ["BACKUP"]);
    assert_eq!(client.shown("warehouse_tables", &[3]), ["DROPPED"]);
    client.pass(2 * DAY);
    assert_eq!(client.shown("warehouse_tables", &[3]), ["PURGED"]);
    client.check();
}

#[test]
fn the_backups_of_an_idle_lake_make_no_work_due_and_hinder_no_drop() {
    let mut client = maintained();
    client.work();
    for _ in 0..3 {
        let lsn = client.sql("HOLD BACKUP").remove(0);
        client.sql(&format!("RELEASE BACKUPS BEFORE {lsn}"));
    }
    assert_idle(&mut client);
    client.sql("DROP DATABASE lake.shop FORCE");
    client.sql("DROP CATALOG lake");
    assert_eq!(client.sql("HOLD BACKUP"), [""; 0]);
    client.check();
}

#[test]
fn a_take_over_remembers_where_the_histories_part_whatever_is_committed_later() {
    let mut client = maintained();
    let mut table = client.get(ORDERS).body["metadata"].take();
    let (base, uuid) = (client.pointer(), table["table-uuid"].as_str().unwrap().to_owned());
    client.sql(&format!("HOLD WAREHOUSE '{LAKE}/'"));
    client.commit(json!({}));
    let first = client.pointer();
    client.commit(json!({}));
    assert_eq!(for_clean(&client, "FORK", 3), [&*base]);
    assert_eq!(for_clean(&client, "FORK", 4), [format!("{uuid} {first}")]);

    let displaced = client.pointer();
    let lost = format!("{}/metadata/00001-x.metadata.json", table["location"].as_str().unwrap());
    client.harness.documents.put(&lost, table.take().to_string());
    client.overwrite(&lost);
    assert_eq!(for_clean(&client, "FORK", 3), [&*base]);
    assert_eq!(for_clean(&client, "REGISTERED", 3), [lost]);
    assert_eq!(for_clean(&client, "DOCUMENT", 3), [displaced, base]);

    client.sql(&format!("RELEASE WAREHOUSE '{LAKE}'"));
    assert!(
        ["FORK", "DOCUMENT", "TAKE-OVER"].iter().all(|it| for_clean(&client, it, 3).is_empty())
    );
    client.check();
}

#[test]
fn a_streaming_writer_holds_its_pending_files_as_long_as_its_snapshot() {
    for summary in [json!({ "flink.job-id": "j" }), json!({ "kafka.connect.offsets.t.c": "{}" })] {
        let mut client = maintained();
        client.commit(summary.clone());
        let pending = for_clean(&client, "LAST-WRITER", 5);
        assert_eq!(pending.len(), 1);
        client.pass(40 * DAY);
        client.commit(json!({ "operation": "replace" }));
        // After a pause, it may have several checkpoints to commit.
        client.commit(summary);
        client.commit(json!({}));
        client.pass(29 * DAY);
        assert_eq!(for_clean(&client, "WRITER", 5), pending);
        client.pass(2 * DAY);
        assert_eq!(client.shown("holds", &[3]), [""; 0]);
        client.check();
    }
}

#[test]
fn a_streaming_writer_does_not_end_while_its_longest_pause_is_not_understood() {
    let mut client = maintained();
    client.sql("ALTER DATABASE lake.shop SET ('maintenance.longest-pause' = '1y')");
    client.commit(json!({ "flink.job-id": "j" }));
    let pending = for_clean(&client, "LAST-WRITER", 5).remove(0);
    client.pass(40 * DAY);
    client.commit(json!({}));
    assert_eq!(for_clean(&client, "WRITER", 5), [pending.as_str()]);
    client.sql("ALTER DATABASE lake.shop SET ('maintenance.longest-pause' = '365d')");
    assert_eq!(for_clean(&client, "WRITER", 5), [pending]);
}

#[test]
fn a_registered_table_has_the_writers_of_its_document_and_the_holds_of_its_dropped_self() {
    let mut client = maintained();
    client.commit(json!({ "flink.job-id": "j" }));
    let (older, pending) = (client.pointer(), for_clean(&client, "LAST-WRITER", 5));
    client.pass(9 * DAY);
    client.commit(json!({}));
    let last = client.pointer();
    LEDGERS.clear(&mut client.harness.store);
    client.sql(&format!("HOLD WAREHOUSE '{LAKE}'"));
    client.sql("DROP TABLE lake.shop.orders");
    client.done("POST", REGISTER, &json!({ "name": "orders", "metadata-location": older }));
    assert_eq!(for_clean(&client, "LAST-WRITER", 5), pending);
    assert_eq!(["FORK", "RETIRED"].map(|kind| for_clean(&client, kind, 3)), [[&*last]; 2]);
    assert_eq!(sharing(&client, "orders"), ["OWN"]);
}

#[test]
fn a_folder_is_a_tables_own_only_if_it_was_empty_when_the_table_got_it() {
    let mut client = maintained();
    let folder = |name: &str| format!("{LAKE}/shop/{name}");
    for name in ["hive", "sales", "crm"] {
        client.harness.documents.put(&format!("{}/a.parquet", folder(name)), "rows");
    }
    for name in ["staged", "abandoned"] {
        let mut staged = placed(name, &folder(name));
        staged["stage-create"] = true.into();
        client.done("POST", TABLES, &staged);
        client.harness.documents.put(&format!("{}/data/a.parquet", folder(name)), "rows");
    }
    let updates = json!([{ "action": "add-schema", "schema": placed("", "")["schema"] },
        { "action": "set-current-schema", "schema-id": -1 },
        { "action": "add-spec", "spec": { "spec-id": 0, "fields": [] } },
        { "action": "set-default-spec", "spec-id": -1 },
        { "action": "add-sort-order", "sort-order": { "order-id": 0, "fields": [] } },
        { "action": "set-default-sort-order", "sort-order-id": -1 },
        { "action": "set-location", "location": folder("staged") }]);
    let commit = json!({ "requirements": [{ "type": "assert-create" }], "updates": updates });
    client.done("POST", &format!("{TABLES}/staged"), &commit);
    for name in ["empty", "hive", "abandoned"] {
        client.done("POST", TABLES, &placed(name, &folder(name)));
    }
    assert_eq!(sharing(&client, "abandoned"), ["SHARED"]);
    let mut crm = client.get(ORDERS).body["metadata"].take();
    crm["location"] = folder("crm").into();
    client.harness.documents.put(&folder("crm.metadata.json"), crm.to_string());
    client.run_for_jack(&[
        "GRANT ALTER ON TABLE lake.shop.orders TO jack",
        "GRANT CREATE TABLE ON DATABASE lake.shop TO jack",
    ]);
    client.done("POST", ORDERS, &set(json!({ "write.data.path": folder("sales") })));
    client.register("crm", &folder("crm.metadata.json"));
    client.run_as_root(&["DROP TABLE lake.shop.hive"]);
    client.done("POST", TABLES, &placed("hive", &folder("hive")));

    let found =
        ["empty", "staged", "hive", "orders", "crm"].map(|it| sharing(&client, it).join(" "));
    assert_eq!(found, ["OWN", "OWN", "SHARED SHARED", "OWN FOREIGN", "FOREIGN"]);
    assert!(!for_clean(&client, "FOLDER", 3).contains(&folder("sales")));
    client.sql("ALTER TABLE lake.shop.crm EXECUTE own_folders()");
    client.sql("ALTER TABLE `lake`.shop.empty EXECUTE share_folders();");
    assert_eq!([sharing(&client, "crm"), sharing(&client, "empty")], [["OWN"], ["SHARED"]]);
    client.check();
}

#[test]
fn the_path_of_a_dropped_table_is_not_the_own_folder_of_the_next_one() {
    let mut client = maintained();
    client
        .sql(&format!("ALTER CATALOG lake SET ('table-default.write.data.path' = '{LAKE}/data')"));
    client.create("first");
    client.harness.documents.put(&format!("{LAKE}/data/a.parquet"), "rows");
    client.create("beside");
    assert_eq!(sharing(&client, "beside"), ["OWN", "OWN"]);
    client.run_as_root(&["DROP TABLE lake.shop.first", "DROP TABLE lake.shop.beside"]);
    client.create("next");
    assert_eq!(sharing(&client, "next"), ["OWN", "SHARED"]);
}

#[test]
fn a_weak_user_does_not_inherit_the_right_to_make_files_dead_in_a_given_path() {
    let mut client = maintained();
    client.harness.documents.put(&format!("{LAKE}/data/hive.parquet"), "rows");
    client
        .sql(&format!("ALTER CATALOG lake SET ('table-default.write.data.path' = '{LAKE}/data')"));
    client.create("strong");
    client.sql("GRANT CREATE TABLE ON DATABASE lake.shop TO jack");
    client.log_in(JACK);
    client.create("weak");
    client.run_as_root(&[]);
    let found = ["strong", "weak"].map(|table| sharing(&client, table));
    assert_eq!(found, [["OWN", "SHARED"], ["OWN", "FOREIGN"]]);
}

#[test]
fn folders_of_an_earlier_release_are_shared_until_an_administrator_says_otherwise() {
    let mut client = maintained();
    client.done("POST", TABLES, &placed("chosen", &format!("{LAKE}/shop/chosen-0123abcd")));
    FOLDER_SHARINGS.clear(&mut client.harness.store);
    client.commit(json!({}));
    assert_eq!(client.shown("holds", &[2, 3]), ["orders FOLDER", "chosen FOLDER"]);
    client.sql("ALTER CATALOG lake EXECUTE own_folders()");
    assert_eq!(client.shown("holds", &[2, 3]), ["chosen FOLDER"]);
}

#[test]
fn alter_on_a_table_neither_ends_a_hold_nor_deletes_files_nor_shows_other_tables() {
    let mut client = Client::with_table();
    client.create("hidden");
    client.sql("ALTER TABLE lake.shop.hidden EXECUTE share_folders()");
    let lsn = client.sql("HOLD BACKUP").remove(0);
    client.sql("GRANT ALTER, SELECT ON TABLE lake.shop.orders TO jack");
    client.log_in(JACK);
    for statement in [
        "HOLD BACKUP",
        &format!("RELEASE BACKUP {lsn}"),
        "RELEASE BACKUPS BEFORE 1000",
        &format!("HOLD WAREHOUSE '{LAKE}'"),
        &format!("RELEASE WAREHOUSE '{LAKE}'"),
        "ALTER CATALOG lake EXECUTE own_folders()",
        "ALTER TABLE lake.shop.orders EXECUTE own_folders()",
        "ALTER TABLE lake.shop.orders EXECUTE remove_orphan_files()",
    ] {
        assert_eq!(client.harness.text(statement).unwrap_err().code, 5203, "{statement}");
    }
    assert_eq!(client.harness.rows("quorate.warehouse_holds", &[]).unwrap_err().code, 5203);
    assert_eq!(client.shown("holds", &[3]), ["BACKUP"]);
}

#[test]
fn a_backup_job_ends_the_pin_of_a_backup_and_a_subscriber_does_not() {
    for privileges in [&["BACKUP"][..], &["REPOSITORY", "GRANT"], &["REPOSITORY"], &["GRANT"]] {
        let mut client = Client::with_table();
        let lsn = client.sql("HOLD BACKUP").remove(0);
        for &privilege in privileges {
            client.harness.accounts.grant(privilege, JACK);
        }
        client.log_in(JACK);

        let refusal = matches!(privileges, ["REPOSITORY" | "GRANT"]).then_some(5203);
        for statement in
            [&format!("RELEASE BACKUP {lsn}"), "HOLD BACKUP", "RELEASE BACKUPS BEFORE 1000"]
        {
            let code = client.harness.text(statement).err().map(|failure| failure.code);
            assert_eq!(code, refusal, "{privileges:?}: {statement}");
        }
    }
}

#[test]
fn long_lists_of_holds_come_whole() {
    let mut client = Client::with_table();
    (0..70).for_each(|number| drop(client.create(&format!("t{number}"))));
    (0..510).for_each(|number| drop(client.sql(&format!("CREATE TAG t{number} ON CATALOG lake"))));
    FOLDER_SHARINGS.clear(&mut client.harness.store);
    let mut rows = client.shown("holds", &[4]);
    assert_eq!(rows.len(), 581);
    rows.dedup();
    assert_eq!(rows.len(), 581);
}

#[test]
fn the_commands_keep_their_bytes() {
    for (care, bytes) in [
        (PinCommand::HoldBackup { for_us: Some(7) }, [1, 1, 7]),
        (PinCommand::HoldWarehouse { warehouse: 7, is_held: true }, [2, 7, 1]),
        (PinCommand::Share { object: 7, sharing: Sharing::Foreign }, [3, 7, 2]),
        (PinCommand::TrustNames { warehouse: 7, trusts: true }, [4, 7, 1]),
        (PinCommand::ReleaseBackups { lsns: vec![7] }, [100, 1, 7]),
    ] {
        assert_eq!(care.pack(), bytes);
        let logged = [&[128], &bytes[..]].concat();
        assert_eq!(Command::unpack(&logged).unwrap().pack(), logged);
    }
}
