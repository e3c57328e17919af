//! Tests of expiries in tables that have lost files.

use super::*;

/// Lets a worker expire the snapshots of a table, after `harm` has changed its files.
async fn expire_after(harm: impl FnOnce(&Lake)) -> Script {
    let mut lake = Lake::new();
    lake.add_history();
    harm(&lake);

    let mut indexes = Indexes::default();
    indexes.follow(lake.inventory.clone());
    indexes.ordered = Some(0);
    let script = Script { due: vec![Kind::Expire], indexes: Some(indexes), ..Script::default() };
    run(lake, script).await.0
}

#[tokio::test(start_paused = true)]
async fn no_snapshot_expires_while_the_current_one_lacks_a_file() {
    for (file, readable) in [
        ("t/metadata/list3", 2),
        ("t/metadata/manifest3", 2),
        ("t/data/3", 2),
        ("t/metadata/manifest2", 1),
        ("t/data/2", 1),
    ] {
        let script = expire_after(|lake| drop(lake.delete(file))).await;
        assert!(script.sent("RUN").is_empty(), "{file}");
        assert_finished(&script, &["'failed'", file, &format!("rollback_to_snapshot({readable})")]);
    }
}

#[tokio::test(start_paused = true)]
async fn no_snapshot_expires_while_a_file_is_damaged_or_its_store_fails() {
    let script = expire_after(|lake| lake.put("t/metadata/list3", "x")).await;
    assert!(script.sent("RUN").is_empty());
    assert_finished(&script, &["'failed'", "rollback_to_snapshot(2)"]);

    let script = expire_after(|lake| lake.fail("t/metadata/list3", u32::MAX)).await;
    assert!(script.sent("RUN").is_empty());
    assert_finished(&script, &["'yielded'", "SlowDown"]);
}

#[tokio::test(start_paused = true)]
async fn an_expiry_runs_if_the_table_can_be_read_or_has_no_way_back() {
    let scripts = [
        expire_after(|_| {}).await,
        expire_after(|lake| drop(lake.delete("t/metadata/list2"))).await,
        expire_after(|lake| lake.store.lock().unlisted.push(at("t/data"))).await,
        expire_after(|lake| drop(lake.delete("t/data/1"))).await,
    ];
    for script in scripts {
        assert_eq!(script.sent("RUN"), ["RUN TASK 0 LEASE 1"], "{:?}", script.events);
    }
}
