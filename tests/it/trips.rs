//! The trips to a bucket that commits and loads wait for, with warm, lost and stale caches.

mod bucket;

use std::sync::Arc;
use std::time::Duration;

use quorate_avro::lists::{Entry, Writer};
use quorate_avro::manifests::{self, ADDED, File};
use quorate_tests::lake::appender::append_to;
use quorate_tests::{Cluster, eventually, lake};
use serde_json::{Value, json};

use self::bucket::Bucket;

const SHOP: &str = "/v1/lake/namespaces/shop";
const ORDERS: &str = "/tables/orders";
const ONE_TRIP: &str = "GET avro, PUT json";

/// Returns a manifest list with a row of each of the first snapshots of the table in a folder.
pub fn list_of(folder: &str, rows: i64) -> Vec<u8> {
    let mut writer = Writer::new(2, [0; 16]);
    for snapshot in 1..=rows {
        let entry = Entry {
            path: format!("{folder}/metadata/{snapshot}.avro"),
            bytes: Some(500),
            spec: Some(0),
            sequence: Some(snapshot),
            min_sequence: Some(snapshot),
            snapshot: Some(snapshot),
            files: [1, 0, 0].map(Some),
            rows: [1, 0, 0].map(Some),
            ..Entry::default()
        };
        writer.add(&entry).expect("the entry is complete");
    }
    writer.list(&[]).expect("the list is small")
}

struct Lake {
    cluster: Cluster,
    bucket: Arc<Bucket>,
}

impl Lake {
    fn start(dir: &std::path::Path) -> Self {
        let (bucket, url) = Bucket::start();
        let cluster = Cluster::start_prepared(dir, 3, None, |_, frontend| {
            for (name, value) in [
                ("AWS_ENDPOINT_URL", &*url),
                ("AWS_ACCESS_KEY_ID", "key"),
                ("AWS_SECRET_ACCESS_KEY", "secret"),
                ("AWS_REGION", "us-east-1"),
                ("AWS_ALLOW_HTTP", "true"),
                ("AWS_EC2_METADATA_DISABLED", "true"),
            ] {
                frontend.set_environment(name, value);
            }
        });
        lake::create_at(&cluster, "s3://bucket/lake");
        let sql = cluster.frontends[0].mariadb();
        sql.ok("CREATE DATABASE lake.shop");
        let merging = "'commit.merge-appends' = 'true'";
        sql.ok(&format!("CREATE TABLE lake.shop.orders (id BIGINT) PROPERTIES ({merging})"));
        Self { cluster, bucket }
    }

    fn post(&self, at: usize, path: &str, body: &Value) -> u16 {
        self.cluster.frontends[at].ask("POST", &format!("{SHOP}{path}"), &body.to_string()).0
    }

    #[track_caller]
    fn load(&self, at: usize, trips: &[&str]) -> Value {
        let load = || self.cluster.frontends[at].ask("GET", &format!("{SHOP}{ORDERS}"), "");
        let (status, body) = self.bucket.expect(trips, load);
        assert_eq!(status, 200, "{body}");
        serde_json::from_str(&body).expect("the answer is JSON")
    }

    /// Waits until all frontends have the same documents. On a busy machine, a copy can be later
    /// than the answer to its commit.
    fn wait_for_copies(&self) {
        eventually("each frontend has the new document", || {
            let bytes =
                |at: usize| self.cluster.frontends[at].metric("quorate_document_cache_bytes");
            (bytes(0) == bytes(1) && bytes(1) == bytes(2)).then_some(())
        });
    }

    /// Returns an append to a loaded table. Its list has a row of each of the first snapshots.
    fn append(&self, table: &Value, id: i64, rows: i64) -> Value {
        let folder = table["metadata"]["location"].as_str().expect("a table has a folder");
        let list = format!("{folder}/metadata/snap-{id}.avro");
        self.bucket.files.lock().insert(list.clone(), list_of(folder, rows));
        append_to(&table["metadata"], id, &list).expect("the metadata is complete").0
    }

    #[track_caller]
    fn commit(&self, at: usize, commit: &Value, trips: &[&str]) {
        assert_eq!(self.bucket.expect(trips, || self.post(at, ORDERS, commit)), 200);
    }

    /// Sends an append that would lose rows.
    fn assert_checks(&self, at: usize, table: &Value) {
        let lossy = self.append(table, 99, 1);
        let before = self.bucket.files.lock().clone();
        assert_eq!(self.post(at, ORDERS, &lossy), 400);
        eventually("its document is deleted", || {
            (*self.bucket.files.lock() == before).then_some(())
        });
    }
}

#[test]
fn a_commit_takes_one_trip_at_any_frontend_a_load_none_and_no_cache_decides_anything() {
    let dir = crate::folder();
    let mut lake = Lake::start(dir.path());
    for (id, at) in (1..).zip([1, 2, 0]) {
        lake.wait_for_copies();
        let table = lake.load(at, &[]);
        lake.commit(at, &lake.append(&table, id, id), &[ONE_TRIP]);
    }
    lake.wait_for_copies();
    let third = lake.load(2, &[]);
    lake.assert_checks(2, &third);

    // A frontend that has lost its memory and missed a copy reads the document once.
    let [leader, lost, other] = lake.cluster.leader_and_followers();
    lake.cluster.frontends[lost].kill();
    lake.commit(leader, &lake.append(&third, 4, 4), &[ONE_TRIP]);
    lake.cluster.frontends[lost].start_and_wait();
    let fourth = lake.load(lost, &["GET json"]);
    assert_eq!(fourth["metadata"]["current-snapshot-id"], 4);
    lake.assert_checks(lost, &fourth);
    lake.wait_for_copies();

    // This append has missed the fourth. It has no rows, and so needs no manifest.
    let mut stale = lake.append(&third, 5, 3);
    stale["updates"][0]["snapshot"]["summary"] = json!({ "operation": "append" });
    lake.commit(other, &stale, &["GET avro, GET avro", "GET avro, PUT avro, PUT json"]);
    // A read that had given up before the write would have left its append unchecked.
    let sql = lake.cluster.frontends[other].mariadb();
    let health = sql.ok("SELECT * FROM quorate.table_health");
    assert_eq!(health.column("MergedAppends"), ["1"]);
    assert_eq!(health.column("UncheckedAppends"), ["0"]);

    // The frontends remember a file that the store no longer has.
    let newest = lake.load(other, &[])["metadata-location"].take();
    lake.bucket.files.lock().retain(|url, _| newest != *url);
    let again = json!({ "name": "orders", "metadata-location": newest, "overwrite": true });
    for at in 0..3 {
        assert_eq!(lake.post(at, "/register", &again), 404);
    }
}

#[test]
fn a_store_that_is_too_slow_for_the_checks_of_a_commit_only_delays_a_merge() {
    let dir = crate::folder();
    let lake = Lake::start(dir.path());
    let (frontend, sql) = (&lake.cluster.frontends[0], lake.cluster.frontends[0].mariadb());
    sql.ok("CREATE BRANCH dev ON CATALOG lake");

    let path = "/v1/lake-branch-dev/namespaces/shop/tables/orders";
    let table: Value =
        serde_json::from_str(&frontend.ask("GET", path, "").1).expect("the table is JSON");
    let folder = table["metadata"]["location"].as_str().expect("a table has a location");
    let mut file = File::default();
    (file.path, file.status) = (format!("{folder}/data/1.parquet"), Some(ADDED));
    let manifest = manifests::sketch(&[file]).expect("the file is valid");
    lake.bucket.files.lock().insert(format!("{folder}/metadata/1.avro"), manifest);
    assert_eq!(frontend.ask("POST", path, &lake.append(&table, 1, 1).to_string()).0, 200);

    *lake.bucket.avro_delay.lock() = Duration::from_millis(2300);
    sql.ok("MERGE BRANCH dev INTO lake");
    assert_eq!(lake.load(0, &[])["metadata"]["current-snapshot-id"], 1);
}
