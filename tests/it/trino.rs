//! Trino, PyIceberg and DuckDB on the same tables. `make test-engines` runs these tests.

use std::path::Path;

use quorate_tests::lake::{self, Minio, Python, Trino};
use quorate_tests::{Cluster, Frontend, Provider};

use crate::lake::run;

/// Starts three frontends whose catalog lies on MinIO, and gives temporary keys to engines.
pub fn start_on_minio(dir: &Path) -> (Minio, Cluster) {
    let minio = Minio::start(&Python::new(), &dir.join("minio"));
    let keys = dir.join("engine.keys");
    std::fs::write(&keys, minio.engine_keys()).expect("a test may write files");
    let cluster = Cluster::start_prepared(dir, 3, None, |_, frontend: &mut Frontend| {
        for (name, value) in minio.environment() {
            frontend.set_environment(&name, &value);
        }
        frontend.set_environment("QUORATE_ENGINE_KEYS_FILE", &keys.to_string_lossy());
    });
    lake::create_at(&cluster, &format!("s3://{}/lake", lake::BUCKET));
    cluster.frontends[0]
        .mariadb()
        .ok("ALTER CATALOG lake SET ('iceberg.catalog.vended-credentials-enabled' = 'true')");
    (minio, cluster)
}

#[test]
fn three_engines_share_tables_in_a_folder() {
    let dir = crate::folder();
    let trino = Trino::start(&dir.path().join("trino"));
    let cluster = Cluster::start_prepared(dir.path(), 3, None, |_, next| trino.merge_for(next));
    lake::create(&cluster, &dir.path().join("lake"));
    let python = Python::of(&cluster).with(trino.environment()).with(lake::tools(&cluster));
    run(
        &python,
        &["test_trino.Statements", "test_trino.Alterations", "test_trino_moments.Moments"],
    );
    run(&python, &["test_trino_writers.Writers", "test_trino_rules", "row_checks.ByTrino"]);
    cluster.assert_agreement(0);
}

#[test]
fn three_engines_share_tables_on_minio_with_keys_from_the_catalog() {
    let dir = crate::folder();
    let (minio, cluster) = start_on_minio(dir.path());
    let trino = Trino::start(&dir.path().join("trino"));
    let python = Python::of(&cluster).with(trino.environment()).with(lake::tools(&cluster));
    let tests = ["test_trino.Statements", "test_trino.Keys", "test_trino_moments.Keys"];
    run(&python.with(minio.for_trino()), &tests);
    cluster.assert_agreement(0);
}

#[test]
fn trino_has_the_rights_of_its_group_at_an_identity_provider() {
    let dir = crate::folder();
    let (trino, provider) = (Trino::start(&dir.path().join("trino")), Provider::start(&[]));
    let mut cluster = Cluster::start(1);
    lake::create(&cluster, &dir.path().join("lake"));
    let python = crate::providers::trust(&mut cluster, &provider).with(trino.environment());
    run(&python, &["test_provider.WithTrino"]);
}

#[test]
fn each_user_of_a_shared_trino_has_their_own_privileges() {
    let dir = crate::folder();
    let trino = Trino::start(&dir.path().join("trino"));
    let (_cluster, python) = crate::shared_engine::start(dir.path());
    run(&python.with(trino.environment()), &["test_shared.WithTrino"]);
}
