//! Trino, PyIceberg and DuckDB on the same tables. `make test-engines` runs these tests.

use quorate_tests::lake::{self, Minio, Python, Trino};
use quorate_tests::{Cluster, Frontend};

use crate::lake::run;

/// The scripts call this program for `quorate sql` and `quorate lake`.
fn program(cluster: &Cluster) -> Vec<(String, String)> {
    vec![
        ("QUORATE_PROGRAM".to_owned(), quorate_tests::binary().display().to_string()),
        ("QUORATE_ENDPOINTS".to_owned(), cluster.frontends[0].rpc()),
    ]
}

#[test]
fn three_engines_share_tables_in_a_folder() {
    let dir = crate::folder();
    let cluster = Cluster::start(3);
    lake::create(&cluster, &dir.path().join("lake"));
    let trino = Trino::start(&dir.path().join("trino"));
    let python = Python::of(&cluster).with(trino.environment()).with(program(&cluster));
    run(&python, &["test_trino.Statements", "test_trino.Alterations"]);
    cluster.assert_agreement(0);
}

#[test]
fn three_engines_share_tables_on_minio_with_keys_from_the_catalog() {
    let dir = crate::folder();
    let minio = Minio::start(&Python::new(), &dir.path().join("minio"));
    let keys = dir.path().join("engine.keys");
    std::fs::write(&keys, minio.engine_keys()).expect("a test may write files");
    let cluster = Cluster::start_prepared(dir.path(), 3, None, |_, frontend: &mut Frontend| {
        for (name, value) in minio.environment() {
            frontend.set_environment(&name, &value);
        }
        frontend.set_environment("QUORATE_ENGINE_KEYS_FILE", &keys.to_string_lossy());
    });
    lake::create_at(&cluster, &format!("s3://{}/lake", lake::BUCKET));
    cluster.frontends[0]
        .mariadb()
        .ok("ALTER CATALOG lake SET ('iceberg.catalog.vended-credentials-enabled' = 'true')");
    let trino = Trino::start(&dir.path().join("trino"));
    let python = Python::of(&cluster).with(trino.environment()).with(program(&cluster));
    run(&python.with(minio.for_trino()), &["test_trino.Statements", "test_trino.Keys"]);
    cluster.assert_agreement(0);
}
