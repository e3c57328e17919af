//! The folder of an Iceberg catalog cannot be written, is full, or is gone.

use std::fs;

use quorate_tests::disk::Disk;
use quorate_tests::lake::http::{Client, Miss};
use quorate_tests::lake::{self, appender};
use quorate_tests::{Cluster, eventually};
use serde_json::{Value, json};
use tokio::runtime::Runtime;

const DISK_BYTES: u64 = 32 << 20;
/// Free space of the full disk. Each metadata file of the tests is larger.
const FREE_BYTES: u64 = 64 << 10;
const TABLE: &str = "/namespaces/shop/tables/orders";

/// A client of one frontend, and the number of changes that the table has taken.
struct Shop {
    runtime: Runtime,
    client: Client,
    changes: u64,
}

impl Shop {
    fn new(cluster: &Cluster) -> Self {
        let runtime = Runtime::new().expect("threads can be started");
        let mut client = Client::new(lake::addresses(cluster), 0);
        let created = runtime.block_on(async {
            appender::create_namespace(&mut client, "shop").await?;
            appender::create_table(&mut client, "shop", "orders").await
        });
        created.expect("the table is created");
        Self { runtime, client, changes: 0 }
    }

    fn call(&mut self, method: &str, path: &str, body: Option<&Value>) -> Result<Value, Miss> {
        self.runtime.block_on(self.client.call(method, path, body))
    }

    /// Changes a property of the table.
    fn change(&mut self) -> Result<(), Miss> {
        let filler = "x".repeat(2 * FREE_BYTES as usize);
        let updates = json!({ "changes": (self.changes + 1).to_string(), "filler": filler });
        let update = json!({ "action": "set-properties", "updates": updates });
        self.call("POST", TABLE, Some(&json!({ "requirements": [], "updates": [update] })))?;
        self.changes += 1;
        Ok(())
    }

    /// Checks that a change is refused with an error of the specification, and that the table has
    /// not changed.
    fn assert_refused(&mut self, cluster: &Cluster) {
        match self.change() {
            Err(Miss::Unavailable(reason)) => {
                assert!(reason.contains("\"code\":503") && reason.contains("file://"), "{reason}");
            }
            other => panic!("the change was not refused: {other:?}"),
        }
        // What needs no file still works.
        let client = cluster.frontends[1].mariadb();
        assert_eq!(client.ok("SHOW TABLES FROM lake.shop").rows(), [["orders"]]);
        client.ok("CREATE DATABASE d; DROP DATABASE d");
    }

    /// Checks that changes work again, and that all of them are there.
    fn assert_works(&mut self) {
        eventually("the table takes changes again", || self.change().ok());
        let table = self.call("GET", TABLE, None).expect("the table can be loaded");
        let changes = &table["metadata"]["properties"]["changes"];
        assert_eq!(changes.as_str(), Some(&*self.changes.to_string()));
    }
}

/// Waits until `SHOW FRONTENDS` shows this problem for every frontend.
fn assert_problems(cluster: &Cluster, problem: &str) {
    eventually("all frontends have noticed", || {
        let shown = cluster.frontends[0].mariadb().ok("SHOW FRONTENDS");
        let is_shown =
            |text: &&str| text.contains(problem) && text.is_empty() == problem.is_empty();
        shown.column("ErrMsg").iter().all(is_shown).then_some(())
    });
}

#[test]
fn a_warehouse_that_another_cluster_took_over_is_only_read() {
    let dir = crate::folder();
    let warehouse = dir.path().join("lake");
    let cluster = Cluster::start(1);
    lake::create(&cluster, &warehouse);
    let mut shop = Shop::new(&cluster);
    shop.assert_works();
    let take_over = format!("ALTER SYSTEM TAKE OVER WAREHOUSE 'file://{}'", warehouse.display());
    let other = Cluster::start(1);
    other.frontends[0].mariadb().ok(&take_over);

    let client = cluster.frontends[0].mariadb();
    for statement in [
        "DROP TABLE lake.shop.orders",
        "ALTER TABLE lake.shop.orders RENAME goods",
        "CREATE DATABASE lake.more",
        "DROP DATABASE lake.shop FORCE",
    ] {
        client.error(statement, "belongs to");
    }
    assert!(shop.change().is_err());
    assert_eq!(client.ok("SHOW TABLES FROM lake.shop").rows(), [["orders"]]);
    client.ok(&take_over);
    shop.assert_works();
    client.ok("DROP TABLE lake.shop.orders");
}

#[test]
fn a_warehouse_that_is_read_only_full_or_gone_refuses_commits_until_it_is_back() {
    let dir = crate::folder();
    let place = dir.path().join("disk");
    let disk = Disk::mount(&place, DISK_BYTES);
    let cluster = Cluster::start(3);
    lake::create(&cluster, &place.join("lake"));
    let mut shop = Shop::new(&cluster);
    shop.assert_works();

    disk.set_read_only(true);
    shop.assert_refused(&cluster);
    let problems = cluster.frontends[0].mariadb().ok("SHOW FRONTENDS").column("Problems").concat();
    assert!(problems.contains("store_failed") && problems.contains("Read-only"), "{problems}");
    disk.set_read_only(false);
    shop.assert_works();

    disk.leave(FREE_BYTES);
    shop.assert_refused(&cluster);
    disk.clear();
    shop.assert_works();

    fs::rename(place.join("lake"), place.join("away")).expect("a test may rename folders");
    assert_problems(&cluster, "mount it there");
    shop.assert_refused(&cluster);
    assert!(!place.join("lake").exists(), "a frontend has created another warehouse");
    fs::rename(place.join("away"), place.join("lake")).expect("a test may rename folders");
    shop.assert_works();
    assert_problems(&cluster, "");

    fs::rename(place.join("lake"), place.join("away")).expect("a test may rename folders");
    cluster.frontends[2].mariadb().ok("DROP TABLE lake.shop.orders");
    assert!(matches!(shop.call("GET", TABLE, None), Err(Miss::Refused(_))));
}
